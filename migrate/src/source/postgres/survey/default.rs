//! Recognizes column defaults that return a sequence's value unchanged.

/// Returns whether `expression`, as PostgreSQL prints it, is a single call of `function` on one
/// sequence. A trailing cast is allowed, since it preserves the value.
pub(super) fn is_call(function: &str, expression: &str, is_only_of_its_name: bool) -> bool {
    let is_type = |kind: &str| kind.chars().all(|c| c.is_alphanumeric() || " _(),.\"".contains(c));
    let inner = expression.strip_prefix('(').and_then(|rest| rest.rsplit_once(")::"));
    let call = inner.filter(|(_, kind)| is_type(kind)).map_or(expression, |(call, _)| call);

    let argument = call.strip_prefix(function).and_then(|rest| rest.strip_prefix('('));
    let Some(mut argument) = argument.and_then(|rest| rest.strip_suffix("::regclass)")) else {
        return false;
    };

    // A text argument is resolved on each call, so an unqualified name depends on the caller's
    // search path if several sequences have it.
    if let Some(text) = argument.strip_prefix('(').and_then(|rest| rest.strip_suffix("::text)")) {
        if !is_only_of_its_name && !text.contains('.') {
            return false;
        }
        argument = text;
    }

    // The argument must be a single string literal.
    let literal = argument.trim_start_matches('E');
    let name = literal.strip_prefix('\'').and_then(|rest| rest.strip_suffix('\''));
    name.is_some_and(|name| !name.replace("''", "").contains('\''))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_bare_call_is_recognized() {
        for expression in [
            "nextval('s'::regclass)",
            "nextval('shop.\"o''s\"'::regclass)",
            "nextval(('shop.s'::text)::regclass)",
            "(nextval('s'::regclass))::integer",
            "(nextval('s'::regclass))::numeric(18,0)",
        ] {
            assert!(is_call("nextval", expression, false), "{expression}");
        }
        assert!(is_call("nextval", "nextval(('s'::text)::regclass)", true));
        for expression in [
            "",
            "7",
            "currval('s'::regclass)",
            "((nextval('s'::regclass) * 2) - 1)",
            "((nextval('s'::regclass))::integer + 5)",
            "(nextval('a'::regclass) + nextval('b'::regclass))",
            "nextval('a'::regclass) + nextval('b'::regclass)",
            "pseudo_encrypt(nextval('s'::regclass))",
            "nextval(('s'::text)::regclass)",
            "nextval((('open'::text || '_id_seq'::text))::regclass)",
        ] {
            assert!(!is_call("nextval", expression, false), "{expression}");
        }
    }
}
