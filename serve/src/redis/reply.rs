//! Encoding of Redis replies.

use std::fmt::Display;

/// The negotiated RESP version, which affects the encoding of maps and nulls.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Version {
    #[default]
    Two = 2,
    Three = 3,
}

impl Version {
    pub(super) fn null(self, output: &mut Vec<u8>) {
        output.extend_from_slice(match self {
            Self::Two => b"$-1\r\n",
            Self::Three => b"_\r\n",
        });
    }

    /// Writes a map header. The key-value pairs must follow.
    pub(super) fn map(self, output: &mut Vec<u8>, entries: usize) {
        match self {
            Self::Two => array(output, entries * 2),
            Self::Three => head(output, b'%', entries),
        }
    }
}

/// Writes a simple string, which must not contain a line break.
pub(super) fn simple(output: &mut Vec<u8>, word: &'static str) {
    output.push(b'+');
    output.extend_from_slice(word.as_bytes());
    output.extend_from_slice(b"\r\n");
}

pub(super) fn integer(output: &mut Vec<u8>, number: impl itoa::Integer) {
    head(output, b':', number);
}

pub(super) fn bulk(output: &mut Vec<u8>, text: &[u8]) {
    head(output, b'$', text.len());
    output.extend_from_slice(text);
    output.extend_from_slice(b"\r\n");
}

/// Writes an array header. The elements must follow.
pub(super) fn array(output: &mut Vec<u8>, entries: usize) {
    head(output, b'*', entries);
}

/// Writes an error, escaping control characters so that client input cannot inject a reply.
pub(super) fn error(output: &mut Vec<u8>, error: &impl Display) {
    output.push(b'-');
    for character in error.to_string().chars() {
        if character.is_control() {
            output.extend(character.escape_default().map(|escaped| escaped as u8));
        } else {
            output.extend_from_slice(character.encode_utf8(&mut [0; 4]).as_bytes());
        }
    }
    output.extend_from_slice(b"\r\n");
}

fn head(output: &mut Vec<u8>, kind: u8, number: impl itoa::Integer) {
    output.push(kind);
    output.extend_from_slice(itoa::Buffer::new().format(number).as_bytes());
    output.extend_from_slice(b"\r\n");
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_escape_control_characters() {
        let mut output = Vec::new();
        error(&mut output, &"ERR no `a\r\n+OK\r\n\u{85}é`");
        assert_eq!(String::from_utf8(output).unwrap(), "-ERR no `a\\r\\n+OK\\r\\n\\u{85}é`\r\n");
    }

    #[test]
    fn encodes_the_full_integer_range() {
        let mut output = Vec::new();
        integer(&mut output, i64::MIN);
        integer(&mut output, i64::MAX);
        assert_eq!(output, b":-9223372036854775808\r\n:9223372036854775807\r\n");
    }
}
