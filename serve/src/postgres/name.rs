//! Sequence name resolution, following PostgreSQL's identifier rules.

use std::borrow::Cow;

use super::error::PgError;
use super::value::Value;

/// A sequence name, written as a literal or a parameter.
#[derive(Debug)]
pub(crate) enum Name {
    Known(Box<str>),
    /// A zero-based parameter index.
    Parameter(usize),
}

impl Name {
    pub(crate) fn resolve<'a>(&'a self, parameters: &[Value]) -> Result<Cow<'a, str>, PgError> {
        match self {
            Self::Known(name) => Ok((&**name).into()),
            Self::Parameter(index) => match parameters.get(*index) {
                Some(Value::Text(text)) => Ok(String::from(read(text)?).into()),
                Some(Value::Integer(oid)) => Err(PgError::no_relation(&oid.to_string())),
                _ => Err(PgError::new("22004", "sequence name is null")),
            },
        }
    }
}

/// Parses a name such as `orders`, `public.orders` or `"Orders"`. Unquoted parts are lowercased.
pub(crate) fn read(text: &str) -> Result<Box<str>, PgError> {
    let parts = parts(text).ok_or_else(|| {
        PgError::new("42602", format!("invalid sequence name `{text}`"))
            .hint("double-quote names that contain whitespace, dots or double quotes")
    })?;
    match parts.as_slice() {
        // The database part of a qualified name is ignored.
        [name] => Ok(name.as_str().into()),
        [schema, name] | [_, schema, name] if schema == "public" => Ok(name.as_str().into()),
        _ => Err(PgError::no_relation(text)
            .hint("all sequences are in schema public; double-quote names that contain a dot")),
    }
}

/// Splits a qualified name at unquoted dots.
fn parts(text: &str) -> Option<Vec<String>> {
    let mut parts = Vec::new();
    let mut rest = text.trim_ascii();
    loop {
        let part;
        (part, rest) = if rest.starts_with('"') { quoted(rest)? } else { unquoted(rest) };
        // A name has at most three parts, and none may be empty.
        if part.is_empty() || parts.len() == 3 {
            return None;
        }
        parts.push(part);
        rest = rest.trim_ascii_start();
        if rest.is_empty() {
            return Some(parts);
        }
        rest = rest.strip_prefix('.')?.trim_ascii_start();
    }
}

fn unquoted(text: &str) -> (String, &str) {
    let end = text.find(|c: char| c == '.' || c.is_ascii_whitespace()).unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    (name.to_ascii_lowercase(), rest)
}

fn quoted(text: &str) -> Option<(String, &str)> {
    let mut name = String::new();
    let mut rest = text;
    while let Some(quoted) = rest.strip_prefix('"') {
        // A doubled quote is an escaped quote.
        if !name.is_empty() || rest.len() < text.len() {
            name.push('"');
        }
        let (part, after) = quoted.split_once('"')?;
        name.push_str(part);
        rest = after;
    }
    Some((name, rest))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn names_follow_postgresql_rules() {
        for (text, name) in [
            ("orders", "orders"),
            ("Orders", "orders"),
            ("public.orders", "orders"),
            (" shop . PUBLIC . orders ", "orders"),
            ("\"Orders\"", "Orders"),
            ("\"public\".\"My \"\"orders\"\"\"", "My \"orders\""),
            ("my-orders", "my-orders"),
            ("\"a.b\"", "a.b"),
        ] {
            assert_eq!(&*read(text).unwrap(), name, "{text}");
        }
        for (text, code) in [
            ("", "42602"),
            ("a b", "42602"),
            ("\"a", "42602"),
            ("a.", "42602"),
            ("\"\"", "42602"),
            ("a.b.c.d", "42602"),
            ("other.orders", "42P01"),
        ] {
            assert_eq!(read(text).unwrap_err().code, code, "{text}");
        }
    }

    proptest! {
        #[test]
        fn quoted_names_round_trip(name in ".{1,40}") {
            let quoted = format!("\"{}\"", name.replace('"', "\"\""));
            prop_assert_eq!(&*read(&quoted).unwrap(), name);
        }

        #[test]
        fn arbitrary_names_do_not_panic(text in r#"(["\. ]|.){0,20}"#) {
            drop(read(&text));
        }
    }
}
