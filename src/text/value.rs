//! Values of one line: an address, a path, a name in an option, a variable or a configuration.

use std::fmt;

use super::visible::is_hidden;

/// Why a value can't be what a person means. It repeats nothing of the value but a character that can't be seen: there
/// may be a password in it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NotAValue {
    /// Nothing, or blanks and quotation marks alone.
    Empty,
    /// More than one line.
    SeveralLines,
    /// A character that can't be seen, and its place, from 1.
    Hidden(char, usize),
    /// A quotation mark at one end only.
    HalfQuoted,
    /// A variable that was to be replaced by what it holds.
    Unfilled,
}

/// What a person means by a value of one line.
///
/// What files of variables leave around it is dropped: blanks, line ends and quotation marks.
pub fn value(given: &str) -> Result<&str, NotAValue> {
    let text = bare(given);
    if text.is_empty() {
        return Err(NotAValue::Empty);
    }
    if let Some((before, hidden)) = text.char_indices().find(|(_, c)| is_hidden(*c)) {
        return Err(NotAValue::Hidden(hidden, text[..before].chars().count() + 1));
    }
    if text.starts_with(QUOTES) || text.ends_with(QUOTES) {
        return Err(NotAValue::HalfQuoted);
    }
    if is_unfilled(text) {
        return Err(NotAValue::Unfilled);
    }
    Ok(text)
}

/// The password in a file or a variable: the one line that is not blank, exactly as it is but for a byte-order mark. A
/// password may begin and end with anything.
pub fn password(given: &str) -> Result<&str, NotAValue> {
    let lines = given.trim_start_matches('\u{feff}').split(['\r', '\n']);
    let mut passwords = lines.filter(|line| !line.trim().is_empty());
    match (passwords.next(), passwords.next()) {
        (None, _) => Err(NotAValue::Empty),
        (Some(password), None) => Ok(password),
        (Some(_), Some(_)) => Err(NotAValue::SeveralLines),
    }
}

const QUOTES: [char; 2] = ['"', '\''];

/// Without blanks, line ends, byte-order marks and pairs of quotation marks around it.
fn bare(mut text: &str) -> &str {
    loop {
        let inner = text.trim_matches(|c: char| c.is_ascii_whitespace() || c == '\u{feff}');
        let between = |quote| inner.strip_prefix(quote)?.strip_suffix(quote);
        match QUOTES.into_iter().find_map(between) {
            Some(unquoted) => text = unquoted,
            None => return inner,
        }
    }
}

/// Whether there is a `${NAME}`, `$(COMMAND)` or `{{ NAME }}` in it.
fn is_unfilled(text: &str) -> bool {
    ["${", "$(", "{{"].iter().any(|begin| text.contains(begin))
}

impl fmt::Display for NotAValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Empty => f.write_str("is empty"),
            Self::SeveralLines => f.write_str("has more than one line"),
            Self::Hidden(hidden, place) => {
                let shown = hidden.escape_default();
                write!(
                    f,
                    "contains the invisible character `{shown}` at position {place}; remove it"
                )
            }
            Self::HalfQuoted => f.write_str("has an unmatched quotation mark; remove it"),
            Self::Unfilled => {
                f.write_str("contains an unexpanded variable; replace it with its value")
            }
        }
    }
}

impl std::error::Error for NotAValue {}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn what_files_of_variables_leave_around_a_value_is_dropped() {
        for given in [
            "sqlite:my ids.db",
            "sqlite:my ids.db\r",
            " sqlite:my ids.db\t\r\n",
            "\"sqlite:my ids.db\"\r",
            "'sqlite:my ids.db'",
            "\u{feff}sqlite:my ids.db",
        ] {
            assert_eq!(value(given), Ok("sqlite:my ids.db"), "{given:?}");
        }
    }

    #[test]
    fn what_is_in_doubt_is_refused_and_only_a_hidden_character_is_repeated() {
        for (given, expected) in [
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
            assert_eq!(value(given).unwrap_err().to_string(), expected, "{given:?}");
        }
    }

    #[test]
    fn a_password_is_its_one_line_whatever_is_in_it() {
        for given in ["\" s3 ${cret}' ", "\u{feff}\" s3 ${cret}' \r\n", "\n\" s3 ${cret}' \n \n"] {
            assert_eq!(password(given), Ok("\" s3 ${cret}' "), "{given:?}");
        }
        assert_eq!(password("\u{feff}\r\n"), Err(NotAValue::Empty));
        assert_eq!(password("a\nb\n"), Err(NotAValue::SeveralLines));
    }

    proptest! {
        /// Whatever surrounds it, a value is either the one that a person sees, or none.
        #[test]
        fn a_value_is_seen_as_it_is(given in "[ -~\r\n\t\u{a0}\u{200b}\u{feff}é]{0,12}") {
            if let Ok(text) = value(&given) {
                prop_assert!(!text.is_empty() && !text.chars().any(is_hidden));
                prop_assert!(given.contains(text));
                for given in [format!("\"{text}\"\r"), format!("'{text}' "), format!("\u{feff}{text}\n")] {
                    prop_assert_eq!(value(&given), Ok(text));
                }
            }
        }
    }
}
