//! Characters that nobody sees, made visible: a name or a file that looks like another is told apart.

use std::borrow::Cow;
use std::fmt::Write as _;

/// A line for a person to read: what is not drawn, or has what follows drawn in another order, is escaped as Rust does
/// it.
pub fn visible(line: &str) -> Cow<'_, str> {
    if !line.chars().any(is_hidden) {
        return Cow::Borrowed(line);
    }
    let mut seen = String::with_capacity(line.len() + 16);
    for c in line.chars() {
        if is_hidden(c) {
            seen.extend(c.escape_default());
        } else {
            seen.push(c);
        }
    }
    Cow::Owned(seen)
}

/// Controls, formats, blanks but for the space, what is not assigned; and letters and marks that are drawn as nothing.
pub fn is_hidden(c: char) -> bool {
    match c {
        ' '..='~' => false,
        // Those of Unicode's Default_Ignorable_Code_Point that Rust takes for printable, and the blank of braille.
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
        // Behind a letter, so that marks that are drawn above it stay.
        _ => ['x', c].iter().collect::<String>().escape_debug().nth(1) == Some('\\'),
    }
}

/// Whether a name may look like another one: by a character that can't be seen, or a blank at an end.
pub fn is_deceptive(name: &str) -> bool {
    name.starts_with(' ') || name.ends_with(' ') || name.chars().any(is_hidden)
}

/// A name for a person to read: as [`visible`], and with blanks at its ends escaped too.
pub fn visible_name(name: &str) -> Cow<'_, str> {
    let inner = name.trim_matches(' ');
    if inner.len() == name.len() {
        return visible(name);
    }
    let blanks = |count| r"\u{20}".repeat(count);
    let before = name.len() - name.trim_start_matches(' ').len();
    let after = name.len() - inner.len() - before;
    Cow::Owned(blanks(before) + &visible(inner) + &blanks(after))
}

/// The line of a text that byte `at` is on, as an error names it, with a character on it that can't be seen: it may be
/// the cause.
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

/// A text as one line. Blanks within its lines stay: they may be of a name.
pub fn one_line(text: &str) -> String {
    text.lines().map(str::trim_ascii).collect::<Vec<_>>().join(" ")
}

/// A word for a shell, quoted where it must be. What can't be seen is written as bash, ksh and zsh read it.
pub fn shell_word(word: &str) -> String {
    if word.chars().any(is_hidden) {
        return ansi_quoted(word);
    }
    let is_plain = |c: char| c.is_alphanumeric() || "_-./:@%+,=".contains(c);
    if word.chars().all(is_plain) {
        return word.to_owned();
    }
    format!("'{}'", word.replace('\'', r"'\''"))
}

/// `$'...'`, whose escapes have a fixed length.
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
    fn what_can_be_seen_stays_as_it_is() {
        for text in
            ["naïve", "o'brien", "\"a\\b\"", "हिन्दी", "ภาษาไทย", "注文", "e\u{301}", "🦀", ""]
        {
            assert_eq!(visible(text), text);
            assert_eq!(visible_name(text), text);
            assert!(!is_deceptive(text), "{text}");
        }
    }

    #[test]
    fn what_can_not_be_seen_is_escaped() {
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
    fn a_blank_at_the_end_of_a_name_is_seen() {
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
    fn an_error_names_its_line_and_what_can_not_be_seen_there() {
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

    /// Hints can be pasted: bash must read what was meant.
    #[test]
    fn a_shell_reads_a_word_as_it_is() {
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
