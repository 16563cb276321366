//! The plain-text results table.

use super::metric::{METRICS, Metric, times};
use super::row::Row;

/// A heading, and a cell for each row.
pub(crate) type Column = Vec<String>;

/// Formats the rows as an aligned table with a header line.
pub fn table(rows: &[Row]) -> String {
    lines(&columns(rows))
}

/// Builds the columns, omitting those that carry no information.
pub(crate) fn columns(rows: &[Row]) -> Vec<Column> {
    let mut columns = vec![column("MODE", rows, |row| row.case.mode.to_string())];
    columns.push(column("CLIENTS", rows, |row| row.case.clients.to_string()));
    let has = |differs: &dyn Fn(&Row) -> bool| rows.iter().any(differs);
    if has(&|row| row.case.callers > 1) {
        columns.push(column("CALLERS", rows, |row| row.case.callers.to_string()));
    }
    let [ids, others @ ..] = &METRICS;
    columns.push(metric(ids, rows));
    if let Some(first) = rows.first().map(|row| row.case) {
        columns.push(column("SPREAD", rows, |row| format!("±{:.0}%", row.spread() * 50.0)));
        if has(&|row| row.case.mode != first.mode) {
            let heading = format!("x {}", first.mode).to_uppercase();
            columns.push(column(&heading, rows, |row| times(row.to_first_mode)));
        }
        if has(&|row| (row.case.clients, row.case.callers) != (first.clients, first.callers)) {
            columns.push(column("X FIRST", rows, |row| times(row.to_first_size)));
        }
    }
    let is_shown = |metric: &&Metric| !metric.hide_if_zero || has(&|row| row.median(metric) > 0.0);
    columns.extend(others.iter().filter(is_shown).map(|other| metric(other, rows)));
    columns
}

pub(crate) fn column<R>(heading: &str, rows: &[R], cell: impl Fn(&R) -> String) -> Column {
    std::iter::once(heading.to_owned()).chain(rows.iter().map(cell)).collect()
}

fn metric(metric: &Metric, rows: &[Row]) -> Column {
    column(metric.heading, rows, |row| (metric.show)(row.median(metric)))
}

/// Aligns the first column left and the others right.
pub(crate) fn lines(columns: &[Column]) -> String {
    let height = columns.first().map_or(0, Vec::len);
    let line = |index: usize| {
        let cells = columns.iter().enumerate().map(|(number, column)| {
            let width = column.iter().map(|cell| cell.chars().count()).max().unwrap_or_default();
            let cell = &column[index];
            if number == 0 { format!("{cell:<width$}") } else { format!("  {cell:>width$}") }
        });
        cells.collect::<String>()
    };
    (0..height).map(line).collect::<Vec<_>>().join("\n")
}
