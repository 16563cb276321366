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
    let mut cells = Vec::new();
    let mut start = 0;
    let mut line_end = line_length(text);

    loop {
        let (cell, length) = first_cell(&text[start..], &text[start..line_end], separator)?;
        cells.push(if cell.trim().len() == cell.len() { cell } else { cell.trim().to_owned() });

        let end = start + length;
        if end > line_end {
            // The cell contains a line break, so the row continues on a later line.
            line_end = end + line_length(&text[end..]);
        }
        if end == line_end {
            return Some((cells, end));
        }
        start = end + separator.len_utf8();
    }
}

/// Returns the cell at the start of `text` and its length in bytes, or `None` if a quotation mark
/// is not closed. `line` is the first line of `text`.
fn first_cell(text: &str, line: &str, separator: char) -> Option<(String, usize)> {
    if let Some(after_quote) = line.strip_prefix('"') {
        for escape in [Escape::Doubled, Escape::Backslash] {
            if let Some(cell) = quoted(line, separator, escape) {
                return Some(cell);
            }
        }

        let is_closed_in_line = after_quote.replace("\"\"", "").contains('"');
        if !is_closed_in_line {
            return quoted(text, separator, Escape::Doubled);
        }
        // Text follows the closing quotation mark, so this exporter does not quote cells.
    }

    let end = line.find(separator).unwrap_or(line.len());
    Some((line[..end].to_owned(), end))
}

fn line_length(text: &str) -> usize {
    text.find('\n').unwrap_or(text.len())
}

/// Returns the quoted cell at the start of `text` and its length in bytes, provided that a
/// separator or the end of a line follows it.
fn quoted(text: &str, separator: char, escape: Escape) -> Option<(String, usize)> {
    let mut cell = String::new();
    let mut chars = text[1..].chars();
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
    let is_whole_cell = rest.is_empty() || rest.starts_with([separator, '\n']);
    is_whole_cell.then(|| (cell, text.len() - rest.len()))
}
