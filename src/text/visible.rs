//! Escapes invisible characters, so that look-alike names can be told apart.

use std::borrow::Cow;
use std::fmt::Write as _;

use unicode_properties::{GeneralCategoryGroup, UnicodeGeneralCategory as _};

/// Escapes invisible and bidirectional control characters in `line`, using Rust syntax.
pub fn visible(line: &str) -> Cow<'_, str> {
    if !line.chars().any(is_hidden) {
        return Cow::Borrowed(line);
    }
    let mut escaped = String::with_capacity(line.len() + 16);
    for c in line.chars() {
        if is_hidden(c) {
            escaped.extend(c.escape_default());
        } else {
            escaped.push(c);
        }
    }
    Cow::Owned(escaped)
}

/// Returns whether `c` is invisible: a control, format or unassigned character, whitespace other
/// than a space, or a letter or mark with no glyph.
pub fn is_hidden(c: char) -> bool {
    match c {
        ' '..='~' => false,
        // Default-ignorable letters and marks, and the blank Braille pattern.
        '\u{34f}'
        | '\u{115f}'
        | '\u{1160}'
        | '\u{17b4}'
        | '\u{17b5}'
        | '\u{180b}'..='\u{180f}'
        | '\u{2800}'
        | '\u{3164}'
        | '\u{fe00}'..='\u{fe0f}'
        | '\u{ffa0}'
        | '\u{e0100}'..='\u{e01ef}' => true,
        _ => matches!(
            c.general_category_group(),
            GeneralCategoryGroup::Other | GeneralCategoryGroup::Separator
        ),
    }
}

/// Returns whether `name` has an invisible character, or a leading or trailing space.
pub fn is_deceptive(name: &str) -> bool {
    name.starts_with(' ') || name.ends_with(' ') || name.chars().any(is_hidden)
}

/// Like [`visible`], but also escapes leading and trailing spaces.
pub fn visible_name(name: &str) -> Cow<'_, str> {
    let inner = name.trim_matches(' ');
    if inner.len() == name.len() {
        return visible(name);
    }
    let spaces = |count| r"\u{20}".repeat(count);
    let before = name.len() - name.trim_start_matches(' ').len();
    let after = name.len() - inner.len() - before;
    Cow::Owned(spaces(before) + &visible(inner) + &spaces(after))
}

/// Describes the line containing byte `at` for an error message, mentioning any invisible character
/// on it as a likely cause.
pub fn line_at(text: &str, at: usize) -> String {
    let before = text.get(..at).unwrap_or_default();
    let number = before.matches('\n').count() + 1;
    let line = text.lines().nth(number - 1).unwrap_or_default();
    match line.chars().find(|c| is_hidden(*c) && *c != '\t') {
        Some(hidden) => {
            format!("line {number}, which contains `{}`", hidden.escape_default())
        }
        None => format!("line {number}"),
    }
}

/// Joins trimmed lines with spaces. Whitespace within a line is kept, as it may be part of a name.
pub fn one_line(text: &str) -> String {
    text.lines().map(str::trim_ascii).collect::<Vec<_>>().join(" ")
}

/// Quotes `word` for a shell if needed. Invisible characters use the `$'...'` syntax of bash, ksh
/// and zsh.
pub fn shell_word(word: &str) -> String {
    if word.chars().any(is_hidden) {
        return ansi_quoted(word);
    }
    let is_plain = |c: char| c.is_alphanumeric() || "_-./:@%+,=".contains(c);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// Quotes the last argument of a command, after `--` if it looks like an option.
pub fn shell_argument(argument: &str) -> String {
    let word = shell_word(argument);
    if argument.starts_with('-') { format!("-- {word}") } else { word }
}

/// Quotes `word` as `$'...'`, using fixed-width escapes.
fn ansi_quoted(word: &str) -> String {
    let mut quoted = "$'".to_owned();
    for c in word.chars() {
        // Writing to a string does not fail.
        let _ = match u32::from(c) {
            _ if matches!(c, '\'' | '\\') => write!(quoted, "\\{c}"),
            _ if !is_hidden(c) => write!(quoted, "{c}"),
            code @ 0..=0xffff => write!(quoted, "\\u{code:04x}"),
            code => write!(quoted, "\\U{code:08x}"),
        };
    }
    quoted + "'"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn visible_characters_are_unchanged() {
        for text in
            ["naïve", "o'brien", "\"a\\b\"", "हिन्दी", "ภาษาไทย", "注文", "e\u{301}", "🦀", ""]
        {
            assert_eq!(visible(text), text);
            assert_eq!(visible_name(text), text);
            assert!(!is_deceptive(text), "{text}");
        }
    }

    #[test]
    fn invisible_characters_are_escaped() {
        for (text, expected) in [
            ("a\u{202e}b", r"a\u{202e}b"),
            ("a\u{2066}b", r"a\u{2066}b"),
            ("a\u{200b}b", r"a\u{200b}b"),
            ("a\u{200d}b", r"a\u{200d}b"),
            ("\u{feff}a", r"\u{feff}a"),
            ("a\u{ad}b", r"a\u{ad}b"),
            ("a\u{a0}b", r"a\u{a0}b"),
            ("a\u{2028}b", r"a\u{2028}b"),
            ("a\u{e0041}b", r"a\u{e0041}b"),
            ("a\u{fe0f}b", r"a\u{fe0f}b"),
            ("a\u{3164}b", r"a\u{3164}b"),
            ("a\u{1b}[31m\t\n", r"a\u{1b}[31m\t\n"),
        ] {
            assert_eq!(visible(text), expected);
            assert!(is_deceptive(text), "{expected}");
        }
    }

    #[test]
    fn leading_and_trailing_spaces_in_names_are_escaped() {
        for (name, expected) in [
            ("a ", r"a\u{20}"),
            ("  a b ", r"\u{20}\u{20}a b\u{20}"),
            (" \u{200b} ", r"\u{20}\u{200b}\u{20}"),
            ("  ", r"\u{20}\u{20}"),
        ] {
            assert_eq!(visible_name(name), expected);
            assert!(is_deceptive(name), "{expected}");
        }
        assert!(!is_deceptive("a b"));
    }

    #[test]
    fn line_at_reports_the_line_and_any_invisible_character() {
        let text = "a =\t1\nb =\u{a0}2\nc";
        for (at, expected) in [
            (0, "line 1"),
            (4, "line 1"),
            (7, r"line 2, which contains `\u{a0}`"),
            (text.len(), "line 3"),
            (99, "line 1"),
        ] {
            assert_eq!(line_at(text, at), expected);
        }
    }

    #[test]
    fn an_empty_word_is_quoted() {
        assert_eq!(shell_word(""), "''");
    }

    /// Commands in hints must work when pasted into a shell.
    #[test]
    #[ignore = "needs bash"]
    fn tools_quoted_words_round_trip_through_bash() {
        for word in
            ["orders", "o'brien", "a b", "a\\\u{200b}1", "a\r", "\u{e0041}f'", "é\u{a0}", "$x"]
        {
            let command = format!("printf %s {}", shell_word(word));
            let mut shell = std::process::Command::new("bash");
            let output = shell.env("LC_ALL", "C.UTF-8").args(["-c", &command]).output().unwrap();
            assert_eq!(output.stdout, word.as_bytes(), "{command}");
        }
    }
}
