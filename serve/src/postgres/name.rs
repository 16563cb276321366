//! The arguments of `nextval`. Sequence names follow PostgreSQL's identifier rules, and keys are
//! taken as written.

use std::borrow::Cow;

use super::error::PgError;
use super::statement::Argument;
use super::value::Value;

/// The limit on a concatenation, which can repeat a large parameter many times.
const MAX_ARGUMENT_BYTES: usize = 4096;

/// The arguments of `nextval` or `currval`.
#[derive(Debug)]
pub(crate) enum Name {
    Known(Box<Target>),
    /// Arguments that depend on parameters. Each is the concatenation of its parts.
    Bound {
        sequence: Vec<Argument>,
        key: Option<Vec<Argument>>,
    },
}

/// The counter that evaluated arguments refer to.
#[derive(Clone, Debug)]
pub(crate) enum Target {
    /// An ordinary sequence or a view, never a key.
    Ordinary(Box<str>),
    /// A name that means what it does over Redis and HTTP, or a view.
    Exact(Box<str>),
    /// A key given as a separate argument.
    Key { sequence: Box<str>, key: String },
    /// A name such as `tickets:Acme`, whose key identifier rules would alter. They apply only if
    /// `prefix` is not a per-key sequence.
    Ambiguous { prefix: Box<str>, key: String, folded: Result<Box<str>, Box<PgError>> },
}

impl Name {
    /// Evaluates the arguments now unless they have parameters.
    pub(crate) fn new(
        sequence: Vec<Argument>,
        key: Option<Vec<Argument>>,
    ) -> Result<Self, PgError> {
        let mut parts = sequence.iter().chain(key.iter().flatten());
        let is_constant = parts.all(|part| matches!(part, Argument::Value(_)));
        let name = Self::Bound { sequence, key };
        Ok(if is_constant { Self::Known(Box::new(name.resolve(&[])?.into_owned())) } else { name })
    }

    pub(crate) fn resolve(&self, parameters: &[Value]) -> Result<Cow<'_, Target>, PgError> {
        let (sequence, key) = match self {
            Self::Known(target) => return Ok(Cow::Borrowed(target)),
            Self::Bound { sequence, key } => (sequence, key),
        };
        if let [only] = &sequence[..]
            && let Value::Integer(oid) = only.resolve(parameters)
        {
            return Err(PgError::no_relation(&oid.to_string()));
        }
        let text = concatenate("sequence name", sequence, parameters)?;
        let Some(key) = key else { return Target::parse(&text).map(Cow::Owned) };
        let key = concatenate("key", key, parameters)?.into_owned();
        Ok(Cow::Owned(Target::Key { sequence: read(&text)?, key }))
    }
}

fn concatenate<'a>(
    what: &str,
    parts: &'a [Argument],
    parameters: &'a [Value],
) -> Result<Cow<'a, str>, PgError> {
    let mut text = Cow::Borrowed("");
    for part in parts {
        match part.resolve(parameters) {
            Value::Text(part) => text += &**part,
            Value::Integer(number) => text.to_mut().push_str(itoa::Buffer::new().format(*number)),
            _ => return Err(PgError::new("22004", format!("{what} is null"))),
        }
        if parts.len() > 1 && text.len() > MAX_ARGUMENT_BYTES {
            return Err(PgError::limit(format!("{what} exceeds {MAX_ARGUMENT_BYTES} bytes")));
        }
    }
    Ok(text)
}

impl Target {
    /// Parses the single argument of `nextval`.
    fn parse(text: &str) -> Result<Self, PgError> {
        let folded = read(text);
        let Some((prefix, key)) = text.split_once(':') else { return folded.map(Self::Ordinary) };
        let Ok(prefix) = read(prefix) else {
            // The colon is inside quotes, or does not follow a sequence name.
            let is_quoted = text.trim_ascii_end().ends_with('"');
            return folded.map(if is_quoted { Self::Exact } else { Self::Ordinary });
        };
        Ok(match folded {
            Ok(name) if name.split_once(':') == Some((&prefix, key)) => Self::Exact(name),
            folded => Self::Ambiguous { prefix, key: key.into(), folded: folded.map_err(Box::new) },
        })
    }
}

/// Parses a name such as `orders`, `public.orders` or `"Orders"`. Unquoted parts are lowercased.
fn read(text: &str) -> Result<Box<str>, PgError> {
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
        fn arbitrary_names_do_not_panic(text in r#"(["\.: ]|.){0,20}"#) {
            drop(Target::parse(&text));
        }

        #[test]
        fn keys_are_never_altered(
            prefix in r#"(public\.)?(tickets|Tickets|"tickets")"#,
            key in r#"(["\.: aA]|\.public\.|.){0,8}"#,
        ) {
            let name = match Target::parse(&format!("{prefix}:{key}")).unwrap() {
                Target::Exact(name) => name.into(),
                Target::Ambiguous { prefix, key, .. } => format!("{prefix}:{key}"),
                other => panic!("{other:?}"),
            };
            prop_assert_eq!(name, format!("tickets:{key}"));
        }
    }
}
