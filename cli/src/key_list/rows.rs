//! Splits decoded text into rows of cells.

use csv::ReaderBuilder;
use lamport_seq::__private::text::table::is_decoration;

use super::chunks::Chunk;

pub(super) struct Row {
    /// The 1-based line on which the row starts.
    pub(super) line: usize,
    pub(super) cells: Vec<String>,
}

impl Row {
    /// Returns the cells that are not empty, with their column indexes.
    pub(super) fn filled(&self) -> impl Iterator<Item = (usize, &str)> {
        self.cells.iter().map(String::as_str).enumerate().filter(|(_, cell)| !cell.is_empty())
    }

    pub(super) fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }

    pub(super) fn problem(&self, problem: impl std::fmt::Display) -> String {
        format!("line {}: {problem}", self.line)
    }
}

/// Returns the rows of `chunk`, without blank rows, table borders and row counts.
pub(super) fn read(chunk: &Chunk, separator: u8) -> impl Iterator<Item = Result<Row, String>> {
    let mut builder = ReaderBuilder::new();
    builder.has_headers(false).flexible(true).delimiter(separator);
    let records = builder.from_reader(chunk.text.as_bytes()).into_records();
    // The reader skips empty lines, and a record of several lines is an error.
    let lines = (chunk.first_line..).zip(chunk.text.lines()).filter(|(_, text)| !text.is_empty());
    let rows = lines.zip(records).map(|((line, _), record)| {
        let record = record.map_err(|error| format!("line {line}: {error}"))?;
        let row = Row { line, cells: record.iter().map(|cell| cell.trim().to_owned()).collect() };
        if record.as_slice().contains('\n') {
            return Err(row.problem("a quotation mark is not closed on this line"));
        }
        if record.iter().any(|cell| !cell.starts_with('"') && cell.trim_start().starts_with('"')) {
            return Err(row.problem("remove the space before the opening quotation mark"));
        }
        Ok(row)
    });
    rows.filter(|row| !row.as_ref().is_ok_and(|row| is_decoration(&row.cells)))
}
