//! Quoted names and strings in SQL.

use std::borrow::Cow;

/// Splits `text`, which starts with `quote`, into its quoted part and the rest. A doubled `quote`
/// stands for one. Returns `None` if the closing one is missing.
pub fn split_quoted(text: &str, quote: char) -> Option<(Cow<'_, str>, &str)> {
    let (first, mut rest) = text.strip_prefix(quote)?.split_once(quote)?;
    let mut content = Cow::Borrowed(first);
    while let Some(continued) = rest.strip_prefix(quote) {
        let (part, after) = continued.split_once(quote)?;
        content.to_mut().push(quote);
        content.to_mut().push_str(part);
        rest = after;
    }
    Some((content, rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn doubled_quote_stands_for_one() {
        for (text, content, rest) in
            [("'é'.b", "é", ".b"), ("''", "", ""), ("''''", "'", ""), ("'a''b' 'c'", "a'b", " 'c'")]
        {
            assert_eq!(split_quoted(text, '\''), Some((content.into(), rest)), "{text}");
        }
    }

    #[test]
    fn both_quotes_are_required() {
        for text in ["", "a'", "'a", "'a''"] {
            assert_eq!(split_quoted(text, '\''), None, "{text}");
        }
    }
}
