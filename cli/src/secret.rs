//! Redacts the passwords in URLs and other connection strings.

use lamport_seq::__private::text::{credentials, password_parameter};

/// Redacts passwords that appear in the process arguments. Applied to every diagnostic.
pub(crate) fn redact(text: &str) -> String {
    let arguments = std::env::args_os().skip(1);
    arguments
        .fold(text.to_owned(), |text, argument| redact_argument(text, &argument.to_string_lossy()))
}

fn redact_argument(mut text: String, argument: &str) -> String {
    if let Some(credentials) = credentials(argument) {
        text = text.replace(credentials, "...");
        let (user, password) = credentials.split_once(':').unwrap_or_default();
        text = redact_after(&text, &format!("{user}:"), password);
    }
    if let Some((name, password)) = password_parameter(argument) {
        text = redact_after(&text, name, password);
    }
    text
}

/// Redacts `secret` wherever it follows `marker`.
fn redact_after(mut text: &str, marker: &str, secret: &str) -> String {
    let mut redacted = String::new();
    while let Some((before, after)) = text.split_once(marker) {
        let length = echoed_length(after, secret);
        redacted.extend([before, marker, if length == 0 { "" } else { "..." }]);
        text = &after[length..];
    }
    redacted + text
}

/// Returns how many bytes at the start of `text` repeat `secret`. A message may have shortened an
/// argument, quoted it or changed its spacing, so an exact comparison would miss it.
fn echoed_length(text: &str, secret: &str) -> usize {
    let is_content = |c: char| !c.is_whitespace() && !matches!(c, '\\' | '\'' | '"');
    let shown = text.char_indices().filter(|(_, c)| is_content(*c));
    let expected = secret.chars().filter(|c| is_content(*c));

    let matching = shown.zip(expected).take_while(|((_, shown), expected)| shown == expected);
    matching.last().map_or(0, |((index, c), _)| index + c.len_utf8())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redacts_whole_quoted_and_shortened_arguments() {
        for (argument, message, expected) in [
            ("mysql://a:secret@h/d", "found 'mysql://a:secret@h/d'", "found 'mysql://...@h/d'"),
            ("mysql://a:sec,ret@h/d", "found 'mysql://a:sec'", "found 'mysql://a:...'"),
            ("host=h password=it's", r"'host=h password=it'\''s' is", "'host=h password=...' is"),
            ("Server=h;Pwd = sé  cret;", "`Server=h;Pwd = sé cret;`", "`Server=h;Pwd =...`"),
            ("orders", "set password=FILE", "set password=FILE"),
        ] {
            assert_eq!(redact_argument(message.to_owned(), argument), expected);
        }
    }
}
