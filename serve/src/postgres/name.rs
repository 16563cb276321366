//! The arguments of `nextval`. Sequence names follow PostgreSQL's identifier rules, and keys are
//! the text of their arguments.

use std::borrow::Cow;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::spelling::Timestamp;
use lamport_seq::__private::text::split_quoted;
use lamport_seq::Key;

use super::argument::Argument;
use super::datum::{Datum, Input, Kind, check_spellings, excerpt, unsupported};
use super::error::PgError;
use super::spellings::Spellings;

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
    /// One of the above, with typed parts that earlier releases may have spelled differently.
    Typed { target: Box<Self>, spellings: Spellings },
}

impl Name {
    /// Evaluates the arguments now unless they have parameters.
    pub(crate) fn new(
        sequence: Vec<Argument>,
        key: Option<Vec<Argument>>,
    ) -> Result<Self, PgError> {
        let mut parts = sequence.iter().chain(key.iter().flatten());
        let is_constant = parts.all(Argument::is_literal);
        let name = Self::Bound { sequence, key };
        Ok(if is_constant { Self::Known(Box::new(name.resolve(&[])?.into_owned())) } else { name })
    }

    /// Evaluates the arguments of `nextval` or `currval` with the statement's `parameters`, and
    /// returns the sequence or key that they name.
    pub(crate) fn resolve(&self, parameters: &[Input]) -> Result<Cow<'_, Target>, PgError> {
        let (sequence, key) = match self {
            Self::Known(target) => return Ok(Cow::Borrowed(target)),
            Self::Bound { sequence, key } => (sequence, key),
        };

        let (text, parts) = concatenate("sequence name", sequence, parameters)?;
        // PostgreSQL reads a lone integer as the OID of a relation, not as a name.
        if matches!(&parts[..], [only] if only.kind.is_integer()) {
            return Err(PgError::no_relation(&text));
        }

        // Applying a type can change the text that the client `sent`, for example by lowercasing a
        // UUID. That is allowed only in the key of `sequence:key`, because a change to the
        // sequence's name would select another sequence.
        let spellings = Spellings::of(parts);
        if let Some(sent) = spellings.as_ref().and_then(Spellings::sent) {
            let prefix = |name| Key::split(name).map(|(prefix, _)| prefix);
            let changes_only_key =
                key.is_none() && prefix(&text).is_some() && prefix(&text) == prefix(&sent);
            if !changes_only_key {
                return Err(renamed(&sent));
            }
        }

        let (target, spellings) = match key {
            None => (Target::parse(&text)?, spellings),
            Some(key) => {
                let (key, parts) = concatenate("key", key, parameters)?;
                if parts.iter().any(|part| part.kind == Kind::Regclass) {
                    return Err(unsupported("a key of type regclass"));
                }
                (Target::Key { sequence: read(&text)?, key }, Spellings::of(parts))
            }
        };

        // Keep the other spellings, so that the key can be advanced past their counters.
        Ok(Cow::Owned(match spellings {
            Some(spellings) => Target::Typed { target: Box::new(target), spellings },
            None => target,
        }))
    }
}

/// Evaluates the operands of an argument, and returns them with their concatenation.
fn concatenate(
    what: &str,
    operands: &[Argument],
    parameters: &[Input],
) -> Result<(String, Vec<Datum>), PgError> {
    let mut text = String::new();
    let mut parts = Vec::new();
    let mut bytes = 0;
    for operand in operands {
        let part = operand.evaluate(parameters)?;
        let part = part.ok_or_else(|| PgError::new("22004", format!("{what} is null")))?;
        check_untyped(&part)?;

        bytes += part.text.len().max(part.sent.len());
        if operands.len() > 1 && bytes > MAX_ARGUMENT_BYTES {
            return Err(PgError::limit(format!("{what} exceeds {MAX_ARGUMENT_BYTES} bytes")));
        }
        text += &part.text;
        parts.push(part);
    }
    Ok((text, parts))
}

/// Rejects a date object that a driver sent without a type. Its text differs between drivers, and
/// often between calls.
fn check_untyped(part: &Datum) -> Result<(), PgError> {
    let is_date_object = part.kind == Kind::Unknown
        && Timestamp::parse(&part.text).is_some_and(|(timestamp, rest)| {
            // Go appends the name of the time zone.
            timestamp.is_from_driver() && (rest.is_empty() || rest.starts_with(' '))
        });
    if !is_date_object {
        return Ok(());
    }
    let message = format!("\"{}\" has no type, and could be a date or text", excerpt(&part.text));
    Err(PgError::new("42P18", message).hint(format!(
        "add a cast: $1::date has one counter for each day, and $1::text uses the value as \
         written; {}",
        check_spellings()
    )))
}

/// Returns the error for a type that changes the name of a sequence, rather than a key.
pub(crate) fn renamed(sent: &str) -> PgError {
    let message = format!("a type or cast changes the sequence name `{}`", excerpt(sent));
    PgError::new("42602", message)
        .hint(format!("send the name as text, spelled as {} shows it", Suggestion::List))
}

impl Target {
    /// Returns the key that `text` would select as this target's last argument.
    pub(crate) fn key_in(&self, text: String) -> Option<String> {
        if let Self::Key { .. } = self {
            return Some(text);
        }
        match Self::parse(&text).ok()? {
            Self::Exact(name) => Key::split(&name).map(|(_, key)| key.to_owned()),
            Self::Ambiguous { key, .. } => Some(key),
            _ => None,
        }
    }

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
        (part, rest) =
            if rest.starts_with('"') { split_quoted(rest, '"')? } else { unquoted(rest) };
        // A name has at most three parts, and none may be empty.
        if part.is_empty() || parts.len() == 3 {
            return None;
        }
        parts.push(part.into_owned());
        rest = rest.trim_ascii_start();
        if rest.is_empty() {
            return Some(parts);
        }
        rest = rest.strip_prefix('.')?.trim_ascii_start();
    }
}

fn unquoted(text: &str) -> (Cow<'_, str>, &str) {
    let end = text.find(|c: char| c == '.' || c.is_ascii_whitespace()).unwrap_or(text.len());
    let (name, rest) = text.split_at(end);
    (name.to_ascii_lowercase().into(), rest)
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
