//! The SQL lexer.

use std::borrow::Cow;

use lamport_seq::__private::text::split_quoted;

use super::error::PgError;

/// The token limit per statement. The longest driver queries have a few hundred.
const MAX_TOKENS: usize = 5_000;

/// A token. Comments and whitespace are skipped.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Token<'a> {
    /// A keyword or unquoted identifier, lowercased.
    Word(&'a str),
    /// A name in double quotes.
    Quoted(Cow<'a, str>),
    /// A single-quoted or dollar-quoted string.
    Text(Cow<'a, str>),
    /// A token that starts with a digit.
    Number(&'a str),
    /// A one-based parameter, such as `$1`.
    Parameter(usize),
    /// `::`
    Cast,
    /// Any other character.
    Symbol(char),
}

/// Splits a query string into statements and tokens.
pub(crate) struct Lexer<'a> {
    text: &'a str,
    /// `text` in lowercase. Byte offsets match because, as in PostgreSQL, only ASCII is folded.
    folded: &'a str,
    at: usize,
}

impl<'a> Lexer<'a> {
    /// Creates a lexer. `folded` must be `text.to_ascii_lowercase()`.
    pub(crate) fn new(text: &'a str, folded: &'a str) -> Self {
        Self { text, folded, at: 0 }
    }

    /// Returns the tokens of the next statement, or `None` at the end of input.
    pub(crate) fn statement(&mut self) -> Result<Option<Vec<Token<'a>>>, PgError> {
        let mut tokens = Vec::new();
        while let Some(token) = self.token()? {
            if token == Token::Symbol(';') {
                return Ok(Some(tokens));
            }
            if tokens.len() == MAX_TOKENS {
                return Err(PgError::limit(format!("statement has over {MAX_TOKENS} tokens")));
            }
            tokens.push(token);
        }
        Ok(Some(tokens).filter(|tokens| !tokens.is_empty()))
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Consumes `length` bytes and returns them in lowercase.
    fn take(&mut self, length: usize) -> &'a str {
        let start = self.at;
        self.at += length;
        &self.folded[start..self.at]
    }

    /// Reads the next token, or returns `None` at the end of the text.
    fn token(&mut self) -> Result<Option<Token<'a>>, PgError> {
        self.skip_whitespace()?;
        let rest = self.rest();
        let Some(first) = rest.chars().next() else { return Ok(None) };

        let token = match first {
            '\'' => Token::Text(self.quoted('\'')?),
            '"' => Token::Quoted(self.quoted('"')?),
            // `E'...'` is a string with backslash escapes.
            'e' | 'E' if rest[1..].starts_with('\'') => Token::Text(self.escaped()?.into()),
            '$' => self.dollar()?,
            '0'..='9' => {
                // Keep forms such as `1.5` and `0x1F` whole, so that no part is taken for an
                // integer.
                let accepts = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_');
                Token::Number(self.take(length_of(rest, accepts)))
            }
            ':' if rest.starts_with("::") => {
                self.at += 2;
                Token::Cast
            }
            first if is_name(first) => Token::Word(self.take(length_of(rest, is_in_name))),
            sign => {
                self.at += sign.len_utf8();
                Token::Symbol(sign)
            }
        };
        Ok(Some(token))
    }

    fn skip_whitespace(&mut self) -> Result<(), PgError> {
        loop {
            let rest = self.rest();
            if rest.starts_with("--") {
                self.at += length_of(rest, |c| c != '\n');
            } else if rest.starts_with("/*") {
                self.skip_comment()?;
            } else {
                let spaces = length_of(rest, |c| c.is_ascii_whitespace() || c == '\u{b}');
                if spaces == 0 {
                    return Ok(());
                }
                self.at += spaces;
            }
        }
    }

    /// Skips a block comment, which may be nested.
    fn skip_comment(&mut self) -> Result<(), PgError> {
        let mut depth = 0_u32;
        loop {
            let rest = self.rest();
            if rest.starts_with("/*") {
                depth += 1;
                self.at += 2;
            } else if rest.starts_with("*/") {
                depth -= 1;
                self.at += 2;
                if depth == 0 {
                    return Ok(());
                }
            } else {
                let next = rest.chars().next().ok_or_else(|| unterminated("comment"))?;
                self.at += next.len_utf8();
            }
        }
    }

    /// Reads a quoted string or identifier, in which a doubled quote is an escaped quote.
    fn quoted(&mut self, quote: char) -> Result<Cow<'a, str>, PgError> {
        let (text, rest) =
            split_quoted(self.rest(), quote).ok_or_else(|| unterminated("quoted text"))?;
        self.at = self.text.len() - rest.len();
        Ok(text)
    }

    /// Reads an `E'...'` string with backslash escapes.
    fn escaped(&mut self) -> Result<String, PgError> {
        let start = self.at + "E'".len();
        let mut chars = self.text[start..].char_indices().peekable();
        let mut text = String::new();

        while let Some((at, next)) = chars.next() {
            match next {
                // A doubled quote stands for one quote, and a single one ends the string.
                '\'' if chars.next_if(|(_, next)| *next == '\'').is_none() => {
                    self.at = start + at + 1;
                    return Ok(text);
                }
                '\\' => {
                    let Some((_, escape)) = chars.next() else { break };
                    text.push(unescape(escape)?);
                }
                other => text.push(other),
            }
        }
        Err(unterminated("quoted text"))
    }

    /// Reads a parameter, or a string delimited by `$$` or `$tag$`.
    fn dollar(&mut self) -> Result<Token<'a>, PgError> {
        let rest = self.rest();
        let digits = length_of(&rest[1..], |c| c.is_ascii_digit());
        if digits > 0 {
            self.at += 1 + digits;
            return match rest[1..=digits].parse() {
                Ok(number) if number > 0 => Ok(Token::Parameter(number)),
                _ => Err(PgError::new(
                    "42P02",
                    format!("there is no parameter {}", &rest[..=digits]),
                )),
            };
        }

        let tag_end = 1 + length_of(&rest[1..], |c| is_in_name(c) && c != '$');
        if !rest[tag_end..].starts_with('$') {
            self.at += 1;
            return Ok(Token::Symbol('$'));
        }

        let (tag, text) = rest.split_at(tag_end + 1);
        let end = text.find(tag).ok_or_else(|| unterminated("quoted text"))?;
        self.at += end + 2 * tag.len();
        Ok(Token::Text(text[..end].into()))
    }
}

/// Returns the character that `escape` stands for after a backslash.
fn unescape(escape: char) -> Result<char, PgError> {
    match escape {
        'n' => Ok('\n'),
        't' => Ok('\t'),
        'r' => Ok('\r'),
        'b' => Ok('\u{8}'),
        'f' => Ok('\u{c}'),
        'x' | 'u' | 'U' | '0'..='7' => {
            Err(PgError::syntax("numeric character escapes are not supported"))
        }
        other => Ok(other),
    }
}

fn is_name(first: char) -> bool {
    first.is_ascii_alphabetic() || first == '_' || !first.is_ascii()
}

fn is_in_name(next: char) -> bool {
    is_name(next) || next.is_ascii_digit() || next == '$'
}

/// Returns the byte length of the longest prefix whose characters all match.
fn length_of(text: &str, accepts: impl Fn(char) -> bool) -> usize {
    text.find(|c| !accepts(c)).unwrap_or(text.len())
}

fn unterminated(what: &str) -> PgError {
    PgError::new("42601", format!("unterminated {what}"))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::Token::{Cast, Number, Parameter, Quoted, Symbol, Text, Word};
    use super::*;

    /// Returns the tokens of each statement, or the SQLSTATE of the first error.
    fn all(text: &str) -> Result<Vec<String>, &'static str> {
        let folded = text.to_ascii_lowercase();
        let mut lexer = Lexer::new(text, &folded);
        let mut statements = Vec::new();
        while let Some(tokens) = lexer.statement().map_err(|error| error.code)? {
            statements.push(format!("{tokens:?}"));
        }
        Ok(statements)
    }

    fn one(text: &str, expected: &[Token<'_>]) {
        assert_eq!(all(text), Ok(vec![format!("{expected:?}")]), "{text}");
    }

    #[test]
    fn lexes_quotes_comments_and_escapes() {
        one("SELECT NextVal", &[Word("select"), Word("nextval")]);
        one("'it''s; --' \"A\"\"b\"", &[Text("it's; --".into()), Quoted("A\"b".into())]);
        one("$$a'b$$ $x$ $$ $x$", &[Text("a'b".into()), Text(" $$ ".into())]);
        one(r"E'a\'b\n' 'a\'", &[Text("a'b\n".into()), Text("a\\".into())]);
        one(
            "/* a /* b */ ' */ $1::text -- '\n,1.5",
            &[Parameter(1), Cast, Word("text"), Symbol(','), Number("1.5")],
        );
        one("é$1", &[Word("é$1")]);
        assert_eq!(all(" ; -- ping\n").unwrap(), ["[]"]);
        assert_eq!(all("-- ping").unwrap().len(), 0);
    }

    #[test]
    fn invalid_input_is_rejected() {
        for text in ["'a", "\"a", "/* a", "/* /* */", "$$a$", "$a$ $b$", "E'a\\'", "E'a\\"] {
            assert_eq!(all(text), Err("42601"), "{text}");
        }
        assert_eq!(all("$0"), Err("42P02"));
        assert_eq!(all("$99999999999999999999999"), Err("42P02"));
        assert_eq!(all(&"(".repeat(MAX_TOKENS + 1)), Err("54000"));
    }

    proptest! {
        #[test]
        fn arbitrary_text_does_not_panic(
            text in r#"([eE]?'|"|\$[a1]?|/\*|\*/|--|\\|[;:é \n]|[a-z0-9]|.){0,40}"#,
        ) {
            drop(all(&text));
        }

        #[test]
        fn quoted_strings_round_trip(text in ".{0,40}") {
            let written = format!("'{}'", text.replace('\'', "''"));
            one(&written, &[Text(text.into())]);
        }
    }
}
