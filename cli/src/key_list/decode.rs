//! Undoes the escapes and wrappers that exporters apply to keys.

use super::options::Decode;

/// The types that `mongoexport` and Python print around a value, as in `ObjectId(...)`.
const TYPES: [&str; 8] =
    ["ObjectId", "UUID", "NumberLong", "NumberInt", "Long", "Int64", "Decimal", "ISODate"];
/// Literals of Python, spreadsheets and SQL.
const QUOTES: [(&str, &str); 5] =
    [("b'", "'"), ("b\"", "\""), ("=\"", "\""), ("'", "'"), ("\"", "\"")];

/// Removes the requested wrappers and escapes. Returns `None` for an invalid escape sequence.
pub(super) fn decode(cell: &str, formats: &[Decode]) -> Option<String> {
    let unwrapped = formats.contains(&Decode::Wrappers).then(|| unwrap(cell)).flatten();
    let mut text = unwrapped.unwrap_or_else(|| cell.to_owned());
    if formats.contains(&Decode::CqlshCopy) {
        // `COPY TO` doubles each backslash before its CSV writer escapes the result.
        text = unescape(&text)?.replace(r"\\", r"\");
    } else if formats.contains(&Decode::Backslashes) {
        text = unescape(&text)?;
    }
    Some(text)
}

/// Returns the text inside a wrapper, or `None` if there is no wrapper.
pub(super) fn unwrap(text: &str) -> Option<String> {
    let typed = text.strip_suffix(')').and_then(|call| call.split_once('('));
    if let Some((_, inner)) = typed.filter(|(name, _)| TYPES.contains(name)) {
        return Some(inner.trim_matches(['"', '\'']).to_owned());
    }

    let quoted = QUOTES.iter().find_map(|&(open, close)| {
        let inner = text.strip_prefix(open)?.strip_suffix(close)?;
        // Python escapes with backslashes, and the others by doubling.
        let is_python = open.starts_with('b');
        Some(if is_python { inner.to_owned() } else { inner.replace(&close.repeat(2), close) })
    });

    // An apostrophe makes a spreadsheet treat a number or a formula as text.
    let marked_as_text = text.strip_prefix('\'').filter(|rest| {
        rest.trim_start().starts_with(|c: char| c.is_ascii_digit() || "=+-@".contains(c))
    });
    quoted.or_else(|| marked_as_text.map(|rest| rest.trim_start().to_owned()))
}

/// Returns whether `text` has an escape sequence for a character that a key can contain.
pub(super) fn has_escape(text: &str) -> bool {
    text.split('\\').skip(1).any(|rest| escape(rest).is_some()) || text.contains(r"\\")
}

fn unescape(mut text: &str) -> Option<String> {
    let mut bytes = Vec::new();
    while let Some((before, rest)) = text.split_once('\\') {
        let (decoded, length) = escape(rest)?;
        bytes.extend(before.bytes().chain(decoded));
        text = &rest[length..];
    }
    bytes.extend(text.bytes());
    String::from_utf8(bytes).ok()
}

/// Decodes the text after a backslash. Returns the bytes and the length of the sequence.
fn escape(text: &str) -> Option<(Vec<u8>, usize)> {
    let hex = |digits| {
        let digits = text.get(1..=digits)?;
        u32::from_str_radix(digits, 16).ok().filter(|_| !digits.starts_with('+'))
    };
    match *text.as_bytes().first()? {
        byte @ (b'\\' | b'"' | b'\'' | b',' | b';' | b'|') => Some((vec![byte], 1)),
        b'x' => Some((vec![u8::try_from(hex(2)?).ok()?], 3)),
        b'u' => Some((char::from_u32(hex(4)?)?.to_string().into_bytes(), 5)),
        _ => None,
    }
}
