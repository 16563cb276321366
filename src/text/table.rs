//! Conventions of the tables that database clients and spreadsheets export.

use super::visible::visible_name;

/// The separators to try, unless the file declares one with a first line such as `sep=;`.
pub const SEPARATORS: [u8; 4] = *b",;\t|";

/// Parses a spreadsheet's separator declaration, such as `sep=;`.
pub fn separator(line: &str) -> Option<u8> {
    let line = line.trim_matches('"');
    let (name, sign) = line.split_at_checked(4)?;
    match sign.as_bytes() {
        [sign] if name.eq_ignore_ascii_case("sep=") && sign.is_ascii() => Some(*sign),
        _ => None,
    }
}

/// Returns whether a row is blank, a table border, or a footer such as `(2 rows)`.
pub fn is_decoration(cells: &[String]) -> bool {
    let mut content = cells.iter().filter(|cell| !cell.chars().all(|c| "-+=: ".contains(c)));
    let Some(first) = content.next() else { return true };
    let mut words = first.trim_matches(['(', ')']).split(' ');
    content.next().is_none()
        && words.next().is_some_and(|count| count.parse::<u64>().is_ok())
        && matches!(words.next(), Some("row" | "rows"))
}

/// Converts a heading to lowercase with underscores.
pub fn normalize(cell: &str) -> String {
    cell.to_ascii_lowercase().replace([' ', '-'], "_")
}

/// An `f64` represents every integer up to this magnitude exactly.
const MAX_EXACT_FLOAT: u64 = 1 << 53;

/// Parses an ID or a NULL marker. Scientific notation and digit grouping are rejected, because a
/// misread value would cause duplicate IDs.
pub fn number(cell: &str) -> Result<Option<i64>, String> {
    if cell.is_empty() || cell == r"\N" || cell.eq_ignore_ascii_case("null") {
        return Ok(None);
    }
    // Tools such as pandas write nullable integer columns as floats.
    let integer = cell.strip_suffix(".0").and_then(|integer| integer.parse::<i64>().ok());
    let number =
        integer.filter(|integer| integer.unsigned_abs() <= MAX_EXACT_FLOAT).or(cell.parse().ok());
    number.map(Some).ok_or_else(|| {
        let cell = visible_name(cell);
        format!("`{cell}` is not a bigint: write all its digits, without separators")
    })
}
