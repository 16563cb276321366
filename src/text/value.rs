//! Parses single-line values from options, environment variables and configuration files.

use super::visible::is_hidden;

/// The reason a value is invalid. The value may contain a password, so messages quote only the
/// offending invisible character.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotAValue {
    /// The value is empty, apart from whitespace and quotes.
    #[error("is empty")]
    Empty,
    /// The value has more than one line.
    #[error("has more than one line")]
    SeveralLines,
    /// The value has this invisible character at this 1-based position.
    #[error(
        "contains the invisible character `{c}` at position {1}; remove it",
        c = .0.escape_default()
    )]
    Hidden(char, usize),
    /// The value has an unmatched quote at one end.
    #[error("has an unmatched quotation mark; remove it")]
    HalfQuoted,
    /// The value has an unexpanded shell or template variable.
    #[error("contains an unexpanded variable; replace it with its value")]
    Unfilled,
}

/// Validates a single-line value, stripping the whitespace and quotes that environment files often
/// leave around it.
pub fn value(input: &str) -> Result<&str, NotAValue> {
    let text = unquote(input);
    if text.is_empty() {
        return Err(NotAValue::Empty);
    }
    if let Some((before, hidden)) = text.char_indices().find(|(_, c)| is_hidden(*c)) {
        return Err(NotAValue::Hidden(hidden, text[..before].chars().count() + 1));
    }
    if text.starts_with(QUOTES) || text.ends_with(QUOTES) {
        return Err(NotAValue::HalfQuoted);
    }
    if has_unexpanded_variable(text) {
        return Err(NotAValue::Unfilled);
    }
    Ok(text)
}

/// Extracts a password: the only non-blank line, without any byte-order mark. Whitespace and quotes
/// are kept, because they may be part of the password.
pub fn password(input: &str) -> Result<&str, NotAValue> {
    let lines = input.trim_start_matches('\u{feff}').split(['\r', '\n']);
    let mut passwords = lines.filter(|line| !line.trim().is_empty());
    match (passwords.next(), passwords.next()) {
        (None, _) => Err(NotAValue::Empty),
        (Some(password), None) => Ok(password),
        (Some(_), Some(_)) => Err(NotAValue::SeveralLines),
    }
}

const QUOTES: [char; 2] = ['"', '\''];

/// Strips surrounding whitespace, byte-order marks and matching quotes.
fn unquote(mut text: &str) -> &str {
    loop {
        let inner = text.trim_matches(|c: char| c.is_ascii_whitespace() || c == '\u{feff}');
        let between = |quote| inner.strip_prefix(quote)?.strip_suffix(quote);
        match QUOTES.into_iter().find_map(between) {
            Some(unquoted) => text = unquoted,
            None => return inner,
        }
    }
}

/// Returns whether `text` contains `${NAME}`, `$(COMMAND)` or `{{ NAME }}`.
fn has_unexpanded_variable(text: &str) -> bool {
    ["${", "$(", "{{"].iter().any(|begin| text.contains(begin))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn surrounding_whitespace_and_quotes_are_stripped() {
        for input in [
            "sqlite:my ids.db",
            "sqlite:my ids.db\r",
            " sqlite:my ids.db\t\r\n",
            "\"sqlite:my ids.db\"\r",
            "'sqlite:my ids.db'",
            "\u{feff}sqlite:my ids.db",
        ] {
            assert_eq!(value(input), Ok("sqlite:my ids.db"), "{input:?}");
        }
    }

    #[test]
    fn ambiguous_values_are_rejected_without_echoing_them() {
        for (input, expected) in [
            ("", "is empty"),
            (" \r\n", "is empty"),
            ("\"\"", "is empty"),
            (
                "s3cret\u{200b}",
                r"contains the invisible character `\u{200b}` at position 7; remove it",
            ),
            ("s3cr\u{a0}et", r"contains the invisible character `\u{a0}` at position 5; remove it"),
            ("s3c\nret", r"contains the invisible character `\n` at position 4; remove it"),
            ("\"s3cret", "has an unmatched quotation mark; remove it"),
            ("s3cret'", "has an unmatched quotation mark; remove it"),
            ("${s3cret}", "contains an unexpanded variable; replace it with its value"),
            ("$(s3cret)", "contains an unexpanded variable; replace it with its value"),
            ("{{ s3cret }}", "contains an unexpanded variable; replace it with its value"),
        ] {
            assert_eq!(value(input).unwrap_err().to_string(), expected, "{input:?}");
        }
    }

    #[test]
    fn a_password_line_is_taken_verbatim() {
        for input in ["\" s3 ${cret}' ", "\u{feff}\" s3 ${cret}' \r\n", "\n\" s3 ${cret}' \n \n"] {
            assert_eq!(password(input), Ok("\" s3 ${cret}' "), "{input:?}");
        }
        assert_eq!(password("\u{feff}\r\n"), Err(NotAValue::Empty));
        assert_eq!(password("a\nb\n"), Err(NotAValue::SeveralLines));
    }

    proptest! {
        #[test]
        fn accepted_values_are_visible_and_survive_quoting(
            input in "[ -~\r\n\t\u{a0}\u{200b}\u{feff}é]{0,12}"
        ) {
            if let Ok(text) = value(&input) {
                prop_assert!(!text.is_empty() && !text.chars().any(is_hidden));
                prop_assert!(input.contains(text));
                for (before, after) in [("\"", "\"\r"), ("'", "' "), ("\u{feff}", "\n")] {
                    let input = format!("{before}{text}{after}");
                    prop_assert_eq!(value(&input), Ok(text));
                }
            }
        }
    }
}
