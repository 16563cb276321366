//! Decodes the text encodings that editors, spreadsheets and shells produce.

use std::borrow::Cow;
use std::io;

/// The error for bytes that cannot be decoded as text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line} {problem}")]
pub struct NotText {
    /// The 1-based line of the first invalid byte.
    pub line: usize,
    problem: Problem,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
enum Problem {
    #[error("is not UTF-8: save the file as UTF-8")]
    NotUtf8,
    #[error("is invalid UTF-16: save the file as UTF-8")]
    BrokenUtf16,
    #[error("contains a NUL byte (UTF-16 without a byte-order mark?): save the file as UTF-8")]
    Zero,
    #[error("starts a workbook or an archive, not text: save the sheet as CSV, or unpack the file")]
    Archive,
}

/// Decodes UTF-8, or UTF-16 with a byte-order mark. Strips byte-order marks and normalizes line
/// endings to `\n`.
///
/// # Errors
///
/// [`NotText`] for any other encoding, because guessing could misread a name.
pub fn saved(bytes: &[u8]) -> Result<String, NotText> {
    let text = match bytes {
        // ZIP (including .xlsx and .ods), .xls and gzip.
        [b'P', b'K', 3, 4, ..] | [0xd0, 0xcf, 0x11, 0xe0, ..] | [0x1f, 0x8b, ..] => {
            return Err(NotText::after("", Problem::Archive));
        }
        [0xff, 0xfe, units @ ..] => Cow::Owned(utf16(units, u16::from_le_bytes)?),
        [0xfe, 0xff, units @ ..] => Cow::Owned(utf16(units, u16::from_be_bytes)?),
        _ => Cow::Borrowed(utf8(bytes)?),
    };

    // Some programs add another byte-order mark on every save.
    let text = text.trim_start_matches('\u{feff}');
    if let Some(zero) = text.find('\0') {
        return Err(NotText::after(&text[..zero], Problem::Zero));
    }

    // A list can be large, so copy it only as often as necessary.
    let text = text.replace("\r\n", "\n");
    Ok(if text.contains('\r') { text.replace('\r', "\n") } else { text })
}

/// Returns `text` with the line endings and byte-order mark of `before`. UTF-16 becomes UTF-8.
pub fn saved_like(before: &[u8], text: &str) -> String {
    let boms: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];
    let bom = if boms.iter().any(|bom| before.starts_with(bom)) { "\u{feff}" } else { "" };
    let is_windows = before.windows(2).any(|pair| pair == b"\r\n");
    format!("{bom}{}", if is_windows { text.replace('\n', "\r\n") } else { text.to_owned() })
}

fn utf8(bytes: &[u8]) -> Result<&str, NotText> {
    std::str::from_utf8(bytes).map_err(|error| {
        let before = String::from_utf8_lossy(&bytes[..error.valid_up_to()]);
        NotText::after(&before, Problem::NotUtf8)
    })
}

fn utf16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, NotText> {
    let (pairs, rest) = bytes.as_chunks::<2>();
    let mut text = String::with_capacity(pairs.len());
    for decoded in char::decode_utf16(pairs.iter().map(|pair| unit(*pair))) {
        match decoded {
            Ok(decoded) => text.push(decoded),
            Err(_) => return Err(NotText::after(&text, Problem::BrokenUtf16)),
        }
    }
    if rest.is_empty() { Ok(text) } else { Err(NotText::after(&text, Problem::BrokenUtf16)) }
}

impl NotText {
    fn after(text: &str, problem: Problem) -> Self {
        let ends = text.replace("\r\n", "\n").matches(['\n', '\r']).count();
        Self { line: ends + 1, problem }
    }
}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn utf16_bytes(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn unsupported_encodings_are_rejected_with_a_line_number() {
        let refusal = |bytes: &[u8]| saved(bytes).unwrap_err().to_string();
        assert_eq!(refusal(b"a\r\ncaf\xe9\n"), "line 2 is not UTF-8: save the file as UTF-8");
        assert_eq!(refusal(b"a\rb\r\xff"), "line 3 is not UTF-8: save the file as UTF-8");
        let mut cut = utf16_bytes("a\nb", u16::to_le_bytes);
        assert!(refusal(&cut[2..]).starts_with("line 1 contains a NUL byte (UTF-16 without"));
        cut.pop();
        assert_eq!(refusal(&cut), "line 2 is invalid UTF-16: save the file as UTF-8");
        assert_eq!(
            refusal(&[0xfe, 0xff, 0xd8, 0]),
            "line 1 is invalid UTF-16: save the file as UTF-8"
        );
    }

    #[test]
    fn rewriting_preserves_line_endings_and_byte_order_mark() {
        for before in ["a\nb", "a\r\nb", "\u{feff}a\r\nb"] {
            assert_eq!(saved_like(before.as_bytes(), "a\nb"), before);
        }
    }

    proptest! {
        #[test]
        fn all_supported_encodings_decode_to_the_same_text(
            lines in prop::collection::vec("[^\r\n\0\u{feff}]{0,9}", 0..6)
        ) {
            let text = lines.join("\n");
            for end in ["\n", "\r\n", "\r"] {
                let saved_as = lines.join(end);
                prop_assert_eq!(saved(saved_as.as_bytes()), Ok(text.clone()));
                prop_assert_eq!(saved(format!("\u{feff}{saved_as}").as_bytes()), Ok(text.clone()));
                for bytes in [u16::to_le_bytes, u16::to_be_bytes] {
                    prop_assert_eq!(saved(&utf16_bytes(&saved_as, bytes)), Ok(text.clone()));
                }
            }
        }

        #[test]
        fn arbitrary_bytes_are_normalized_or_rejected(bytes: Vec<u8>) {
            match saved(&bytes) {
                Ok(text) => prop_assert!(!text.contains(['\r', '\0'])),
                Err(error) => prop_assert!(error.line <= bytes.len() + 1),
            }
        }
    }
}
