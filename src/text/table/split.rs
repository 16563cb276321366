//! Splits a row into cells.
//!
//! Common CSV parsers drop a misplaced quotation mark, which would change a key. Here, quotation
//! marks are removed only if they enclose a whole cell.

/// How a quotation mark is written inside a quoted cell.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Escape {
    /// `""`, as in RFC 4180.
    Doubled,
    /// `\"`, as in `cqlsh` and `redis-cli`. The backslash stays in the cell.
    Backslash,
}

/// Returns the cells of the row at the start of `text` and its length in bytes, or `None` if a
/// quotation mark is not closed.
pub(super) fn row(text: &str, separator: char) -> Option<(Vec<String>, usize)> {
    let (mut cells, mut rest) = (Vec::new(), text);
    // The length of the text that follows the current line.
    let mut beyond_line = text.len() - line_length(text);
    loop {
        let line = &rest[..rest.len() - beyond_line];
        let unquoted = || {
            let end = line.find(separator).unwrap_or(line.len());
            (line[..end].to_owned(), end)
        };
        let in_line = |escape| quoted(line, separator, escape);
        let (cell, length) = if !line.starts_with('"') {
            unquoted()
        } else if let Some(cell) = in_line(Escape::Doubled).or_else(|| in_line(Escape::Backslash)) {
            cell
        } else if line[1..].replace("\"\"", "").contains('"') {
            // Text follows the closing quotation mark, so this exporter does not quote cells.
            unquoted()
        } else {
            let (cell, length) = quoted(rest, separator, Escape::Doubled)?;
            beyond_line = rest.len() - length - line_length(&rest[length..]);
            (cell, length)
        };
        cells.push(if cell.trim().len() == cell.len() { cell } else { cell.trim().to_owned() });
        rest = &rest[length..];
        if rest.len() == beyond_line {
            return Some((cells, text.len() - rest.len()));
        }
        rest = &rest[separator.len_utf8()..];
    }
}

fn line_length(text: &str) -> usize {
    text.find('\n').unwrap_or(text.len())
}

/// Returns the quoted cell at the start of `text` and its length in bytes, provided that a
/// separator or the end of a line follows it.
fn quoted(text: &str, separator: char, escape: Escape) -> Option<(String, usize)> {
    let (mut cell, mut chars) = (String::new(), text[1..].chars());
    loop {
        match chars.next()? {
            '\\' if escape == Escape::Backslash => cell.extend(['\\', chars.next()?]),
            '"' if escape == Escape::Doubled && chars.as_str().starts_with('"') => {
                cell.extend(chars.next());
            }
            '"' => break,
            other => cell.push(other),
        }
    }
    let rest = chars.as_str().trim_start_matches(|c| c != separator && matches!(c, ' ' | '\t'));
    (rest.is_empty() || rest.starts_with([separator, '\n']))
        .then(|| (cell, text.len() - rest.len()))
}
