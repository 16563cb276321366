//! Keeps a spreadsheet from evaluating a key as a formula.

use super::checks::is_digits;

const FORMULA_SIGNS: [char; 4] = ['=', '+', '-', '@'];
/// The apostrophe makes the cell text. No key contains a no-break space, so the reader can tell
/// this mark from a key that starts with an apostrophe.
const TEXT_PREFIX: &str = "'\u{a0}";

/// Formats a key as a CSV cell.
pub(super) fn cell(key: &str) -> String {
    // In many locales, spreadsheets split at semicolons.
    let mut later_cells = key.split(';').skip(1);
    let needs_quotes = later_cells.any(|cell| is_formula(cell.trim_start()));
    let prefix = if is_formula(key) { TEXT_PREFIX } else { "" };
    let text = format!("{prefix}{key}");
    if needs_quotes { quote(&text) } else { quote_if_needed(&text) }
}

/// Returns whether `written` is how this or an earlier release formats `key`.
pub(super) fn is_cell_of(key: &str, written: &str) -> bool {
    written == quote_if_needed(key) || written == cell(key)
}

/// Removes the mark that [`cell`] adds.
pub(super) fn unmark(cell: &str) -> &str {
    cell.strip_prefix(TEXT_PREFIX).unwrap_or(cell)
}

fn is_formula(text: &str) -> bool {
    let is_negative_number = text.strip_prefix('-').is_some_and(is_digits);
    text.starts_with(FORMULA_SIGNS) && !is_negative_number
}

fn quote_if_needed(text: &str) -> String {
    if text.contains([',', '"']) { quote(text) } else { text.to_owned() }
}

fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('"', "\"\""))
}
