//! Reads the tables that database clients and spreadsheets export.
//!
//! This module defines separators, quoting, borders, footers and numbers for every command that
//! reads a table. Each command has its own rules for the header.

mod decoration;
mod split;
#[cfg(test)]
mod tests;

use std::fmt::Display;

use self::decoration::Decorations;
use super::visible::visible_name;

/// The separators to try, unless the file declares one with a first line such as `sep=;`.
pub const SEPARATORS: [char; 5] = [',', ';', '\t', '|', '│'];

/// The number of characters of a cell that an error message shows.
const EXCERPT_CHARS: usize = 40;
/// An `f64` represents every integer up to this magnitude exactly.
const MAX_EXACT_FLOAT: u64 = 1 << 53;
/// The text that exporters write for a missing value, in lowercase.
const PLACEHOLDERS: [&str; 12] =
    ["null", "(null)", "<null>", "\\n", "nan", "n/a", "#n/a", "na", "none", "nil", "(nil)", "-"];

/// The reason why a table cannot be read.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum TableError {
    /// A problem on the line with this 1-based number.
    #[error("line {0}: {1}")]
    Line(usize, String),
    /// A problem with the table as a whole.
    #[error("{0}")]
    Table(String),
}

/// The error for a cell that is neither an ID nor a NULL marker.
#[derive(Debug, thiserror::Error)]
#[error("`{0}` is not a bigint: write all its digits, without separators")]
pub struct NotANumber(String);

/// A row with at least one cell that is not empty.
#[derive(Clone, Debug)]
pub struct Row<'a> {
    /// The 1-based line on which the row starts.
    pub line: usize,
    /// The row as it was written, without the line ending.
    pub text: &'a str,
    /// The cells, without quotation marks and padding.
    pub cells: Vec<String>,
    /// Whether an empty row lies between this row and the previous one.
    pub follows_empty_row: bool,
}

impl Row<'_> {
    /// Returns the cells that are not empty, with their column indexes.
    pub fn filled(&self) -> impl Iterator<Item = (usize, &str)> {
        self.cells.iter().map(String::as_str).enumerate().filter(|(_, cell)| !cell.is_empty())
    }

    /// Returns a cell, which is empty if the row is shorter.
    pub fn cell(&self, index: usize) -> &str {
        self.cells.get(index).map_or("", String::as_str)
    }

    /// Returns an error on this row's line.
    pub fn problem(&self, problem: impl Display) -> TableError {
        TableError::Line(self.line, problem.to_string())
    }
}

/// Splits text into rows, and skips empty rows, table borders and the messages of database clients.
#[derive(Debug)]
pub struct Reader {
    separator: char,
    lines_read: usize,
    follows_empty_row: bool,
    decorations: Decorations,
}

impl Reader {
    /// Creates a reader for a table that starts at line 1.
    pub fn new(separator: char) -> Self {
        let decorations = Decorations::default();
        Self { separator, lines_read: 0, follows_empty_row: false, decorations }
    }

    /// Returns the rows of `text`, whose lines end with `\n`. An error names the line.
    ///
    /// A table can be passed in several parts, provided that no row spans two of them.
    pub fn rows<'a>(
        &mut self,
        mut text: &'a str,
    ) -> impl Iterator<Item = Result<Row<'a>, TableError>> {
        std::iter::from_fn(move || self.next_row(&mut text))
    }

    /// Consumes `rest` up to the end of the next row that has data, and returns that row. Skips
    /// empty rows, the table's decorations, and a first line that only declares the separator.
    fn next_row<'a>(&mut self, rest: &mut &'a str) -> Option<Result<Row<'a>, TableError>> {
        while !rest.is_empty() {
            let line = self.lines_read + 1;
            let first_line = rest.split('\n').next().unwrap_or_default();
            let is_declaration = line == 1 && declared_separator(first_line).is_some();
            let is_skipped = is_declaration || self.decorations.matches(first_line, self.separator);

            let (cells, length) = if is_skipped {
                (Vec::new(), first_line.len())
            } else if let Some(row) = split::row(rest, self.separator) {
                row
            } else {
                *rest = "";
                return Some(Err(TableError::Line(line, "a quotation mark is not closed".into())));
            };

            // A row spans several lines if a quoted cell contains line breaks.
            let text = &rest[..length];
            *rest = rest.get(length + 1..).unwrap_or_default();
            self.lines_read = line + text.matches('\n').count();

            if cells.iter().any(|cell| !cell.is_empty()) {
                let follows_empty_row = std::mem::take(&mut self.follows_empty_row);
                return Some(Ok(Row { line, text, cells, follows_empty_row }));
            }
            self.follows_empty_row |= !is_skipped;
        }
        None
    }
}

/// Returns the separators that the table in `text` may use: the declared one, or all of them.
///
/// # Errors
///
/// If the text is JSON.
pub fn separators(text: &str) -> Result<Vec<char>, TableError> {
    let mut start = text.chars().filter(|c| !c.is_whitespace());
    if let (Some('{'), Some('"')) | (Some('['), Some('{' | '[' | '"')) =
        (start.next(), start.next())
    {
        let line = text.lines().take_while(|line| line.trim().is_empty()).count() + 1;
        return Err(TableError::Line(line, "JSON is not supported: export the data as CSV".into()));
    }

    let declared = text.lines().next().and_then(declared_separator);
    Ok(declared.map_or(SEPARATORS.to_vec(), |separator| vec![separator]))
}

/// Parses a spreadsheet's separator declaration, such as `sep=;`.
fn declared_separator(line: &str) -> Option<char> {
    let (name, sign) = line.trim_matches('"').split_at_checked(4)?;
    sign.parse().ok().filter(|_| name.eq_ignore_ascii_case("sep="))
}

/// Converts a heading to lowercase with underscores.
pub fn normalize(cell: &str) -> String {
    cell.to_ascii_lowercase().replace([' ', '-'], "_")
}

/// Returns whether `cell` stands for a missing value, as `NULL` and `n/a` do.
pub fn is_placeholder(cell: &str) -> bool {
    PLACEHOLDERS.iter().any(|placeholder| cell.eq_ignore_ascii_case(placeholder))
}

/// Returns whether `cell` can only be a heading, and not a damaged or missing number.
pub fn is_heading(cell: &str) -> bool {
    !cell.contains(char::is_numeric) && !is_placeholder(cell)
}

/// Shortens `text` for an error message, and escapes its invisible characters.
pub fn excerpt(text: &str) -> String {
    match text.char_indices().nth(EXCERPT_CHARS) {
        Some((end, _)) => format!("{}...", visible_name(text[..end].trim_end())),
        None => visible_name(text).into_owned(),
    }
}

/// Parses an ID or a NULL marker. Scientific notation and digit grouping are rejected, because a
/// misread value would cause duplicate IDs.
pub fn number(cell: &str) -> Result<Option<i64>, NotANumber> {
    if cell.is_empty() || cell == r"\N" || cell.eq_ignore_ascii_case("null") {
        return Ok(None);
    }

    // Tools such as pandas write nullable integer columns as floats.
    let integer = cell.strip_suffix(".0").and_then(|integer| integer.parse::<i64>().ok());
    let number =
        integer.filter(|integer| integer.unsigned_abs() <= MAX_EXACT_FLOAT).or(cell.parse().ok());
    number.map(Some).ok_or_else(|| NotANumber(excerpt(cell)))
}
