//! Detects the separator, the header and the columns of a list, and reads its entries.
//!
//! A skipped or misread line would restart a key, so anything ambiguous is an error.

use lamport_seq::__private::text::table::{self, SEPARATORS, normalize};
use lamport_seq::__private::text::visible_name;
use lamport_seq::Key;

use super::Entry;
use super::chunks::Chunk;
use super::rows::{self, Row};
use crate::id_list::is_header;

/// The number of rows to search for a header.
const SAMPLE_ROWS: usize = 20;
const EXPECTED: &str = "expected a key and its last value, or a header with `key` and `value`";
/// Headings that identify the value column in any position.
const VALUE_HEADINGS: [&str; 6] = ["value", "last_value", "last", "last_id", "max", "max_id"];
/// Words that confirm the second of two columns as the value, as in `max(id)`.
const VALUE_WORDS: [&str; 7] = ["value", "last", "max", "min", "counter", "number", "seq"];

pub(super) struct Layout {
    separator: u8,
    /// The header, or the first entry if there is none.
    first: Row,
    has_header: bool,
    key: usize,
    value: usize,
}

impl Layout {
    /// Detects the layout from the start of a list.
    pub(super) fn detect(chunk: &Chunk) -> Result<Self, String> {
        let declared = chunk.text.lines().next().and_then(table::separator);
        let separators = declared.map_or(SEPARATORS.to_vec(), |separator| vec![separator]);
        let sample = |separator| {
            let rows = rows::read(chunk, separator).skip(usize::from(declared.is_some()));
            rows.take(SAMPLE_ROWS)
        };
        let first_row = |is_wanted: fn(&Row) -> bool| {
            let found = separators.iter().filter_map(|&separator| {
                Some((separator, sample(separator).map_while(Result::ok).find(is_wanted)?))
            });
            found.min_by_key(|(_, row)| (row.line, !is_entry(row)))
        };
        let found = first_row(|row| is_entry(row) || columns(row).is_some_and(|(.., named)| named));
        let Some((separator, mut first)) = found.or_else(|| first_row(has_several_cells)) else {
            let row = sample(separators[0]).next().ok_or("it is empty")??;
            return Err(row.problem(EXPECTED));
        };
        let before = sample(separator).map_while(Result::ok);
        let mut titles: Vec<_> = before.take_while(|row| row.line < first.line).collect();
        // A header with unfamiliar names directly precedes the first entry.
        if is_entry(&first)
            && let Some(header) = titles.pop()
        {
            first = header;
        }
        let has_header = !is_entry(&first);
        let (key, value, _) = columns(&first).ok_or_else(|| first.problem(EXPECTED))?;
        let layout = Self { separator, first, has_header, key, value };
        layout.check_start(&titles, declared.is_some())?;
        Ok(layout)
    }

    /// Checks that no entry is mistaken for a title or a header, or split at the wrong place.
    fn check_start(&self, titles: &[Row], is_declared: bool) -> Result<(), String> {
        let Self { first, separator, .. } = self;
        let is_named = columns(first).is_some_and(|(.., named)| named);
        if let Some(title) = titles.iter().find(|row| !is_named && has_several_cells(row)) {
            return Err(title.problem(EXPECTED));
        }
        let (key, value) = (first.cell(self.key), first.cell(self.value));
        let is_recognized = is_named || suggests_value(value) && !suggests_value(key);
        if self.has_header && !(is_recognized && is_header(value)) {
            let advice = "if this is a header, name its columns `key` and `value`";
            self.entry(first).map_err(|problem| first.problem(format!("{problem}; {advice}")))?;
        }
        // `a;1,234` is either key `a` with a grouped number, or key `a;1`.
        let is_other = |byte| byte != *separator && SEPARATORS.contains(&byte);
        if !self.has_header && !is_declared && key.bytes().any(is_other) {
            return Err(first.problem("the separator is ambiguous: add a header"));
        }
        Ok(())
    }

    pub(super) fn entries(&self, chunk: &Chunk) -> Result<Vec<Entry>, String> {
        let mut entries = Vec::new();
        for row in rows::read(chunk, self.separator) {
            let row = row?;
            // Database clients repeat the header on each page.
            if row.line >= self.first.line && !(self.has_header && row.cells == self.first.cells) {
                entries.push(self.entry(&row).map_err(|problem| row.problem(problem))?);
            }
        }
        Ok(entries)
    }

    fn entry(&self, row: &Row) -> Result<Entry, String> {
        // An unnamed first column is a row index, as written by pandas and R.
        let is_known = |index| !self.first.cell(index).is_empty() || index == 0 && self.has_header;
        let is_aligned = row.cells.len() == self.first.cells.len();
        let mut others = row.filled().filter(|(index, _)| ![self.key, self.value].contains(index));
        if let Some((_, cell)) = others.find(|(index, _)| !(is_aligned && is_known(*index))) {
            return Err(format!(
                "unexpected cell `{}`: quote keys that contain the separator, and write numbers \
                 without separators",
                visible_name(cell)
            ));
        }
        let key = Key::new(row.cell(self.key)).map_err(|error| error.to_string())?;
        let value = table::number(row.cell(self.value))?;
        let value = value.ok_or_else(|| format!("key `{key}` has no value"))?;
        Ok(Entry { key, value, line: row.line })
    }
}

/// Returns the key column and the value column, and whether `row` names either of them.
fn columns(row: &Row) -> Option<(usize, usize, bool)> {
    let filled: Vec<_> = row.filled().collect();
    let only = |matches: fn(&str) -> bool| {
        let mut found = filled.iter().filter(|(_, cell)| matches(cell) && !is_entry(row));
        found.next().filter(|_| found.next().is_none()).map(|(index, _)| *index)
    };
    match (only(|cell| normalize(cell) == "key"), only(is_value_heading), &filled[..]) {
        (Some(key), Some(value), _) => Some((key, value, true)),
        (key, value, &[(a, _), (b, _)]) if key == Some(b) || value == Some(a) => Some((b, a, true)),
        (key, value, &[(a, _), (b, _)]) => Some((a, b, key.or(value).is_some())),
        _ => None,
    }
}

fn is_value_heading(cell: &str) -> bool {
    VALUE_HEADINGS.contains(&normalize(cell).as_str())
}

fn suggests_value(cell: &str) -> bool {
    normalize(cell).split(['_', '.', '(']).any(|word| VALUE_WORDS.contains(&word))
}

fn has_several_cells(row: &Row) -> bool {
    row.filled().count() > 1
}

/// Returns whether a number follows the first cell.
fn is_entry(row: &Row) -> bool {
    row.filled().skip(1).any(|(_, cell)| table::number(cell).is_ok())
}
