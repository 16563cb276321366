//! The plain-text results table.

use super::caveat;
use super::metric::{METRICS, Metric, times};
use super::row::Row;

/// A heading, and a cell for each row.
pub(crate) type Column = Vec<String>;

/// Formats the rows as an aligned table with a header line.
///
/// A warning follows the table if a mode with a buffer had a round without a reservation.
pub fn table(rows: &[Row]) -> String {
    let table = lines(&columns(rows));
    let caveat = caveat::sentences(rows).join("\n");
    if caveat.is_empty() { table } else { format!("{table}\n\n{caveat}") }
}

/// Builds the columns, omitting those that carry no information.
pub(crate) fn columns(rows: &[Row]) -> Vec<Column> {
    let any_row = |condition: &dyn Fn(&Row) -> bool| rows.iter().any(condition);

    let mut columns = vec![column("MODE", rows, |row| row.case.mode.to_string())];
    columns.push(column("CLIENTS", rows, |row| row.case.clients.to_string()));
    if any_row(&|row| row.case.callers > 1) {
        columns.push(column("CALLERS", rows, |row| row.case.callers.to_string()));
    }

    // Throughput comes first, followed by the columns that are derived from it.
    let [throughput, others @ ..] = &METRICS;
    columns.push(metric(throughput, rows));
    if let Some(first) = rows.first().map(|row| row.case) {
        // The spread is the whole range as a fraction. Show half of it, in percent.
        columns.push(column("SPREAD", rows, |row| format!("±{:.0}%", row.spread() * 50.0)));
        // An "X" column shows throughput as a multiple: of the first mode, and then of the first
        // row of the same mode.
        if any_row(&|row| row.case.mode != first.mode) {
            let heading = format!("x {}", first.mode).to_uppercase();
            columns.push(column(&heading, rows, |row| relative(row.to_first_mode)));
        }
        if any_row(&|row| (row.case.clients, row.case.callers) != (first.clients, first.callers)) {
            columns.push(column("X FIRST", rows, |row| relative(row.to_first_size)));
        }
    }

    let is_shown =
        |metric: &&Metric| !metric.hide_if_zero || any_row(&|row| row.median(metric) > 0.0);
    columns.extend(others.iter().filter(is_shown).map(|other| metric(other, rows)));
    columns
}

/// Formats a ratio of two rows, which is 0 if either has issued nothing.
fn relative(ratio: f64) -> String {
    if ratio > 0.0 { times(ratio) } else { "-".to_owned() }
}

/// Explains the column with this heading.
pub(crate) fn meaning(heading: &str) -> Option<&'static str> {
    Some(match heading {
        "MODE" => "The source of the IDs; lseq bench --help describes each mode",
        "CLIENTS" => "Generators, which share only the row in the store",
        "CALLERS" => "Tasks that share each generator",
        "IDS/S" => "Total IDs per second",
        "SPREAD" => "Half the difference between the best and worst round, relative to the median",
        "X FIRST" => "Throughput relative to the first row of the same mode",
        "RESERVED/S" => "Successful reservations per second",
        "CONFLICTS" => "Reservations that lost a race",
        "UNKNOWN" => "Reservations with an unknown outcome, whose IDs may be burned",
        "WAITS" => "Calls that found the buffer empty",
        "FAILED" => "Calls that returned no ID within the timeout",
        "LATE" => "Calls that were due but never started, because the rate was too high",
        "SLOWEST" => "The throughput of the slowest client, relative to the mean of all clients",
        "P50" => "The median latency of a call",
        "P99" => "The 99th percentile of latency",
        "P99.9" => "The 99.9th percentile of latency",
        "MAX" => "The highest latency",
        "START" => "The initial wait until every client had a steady supply of IDs",
        _ if heading.starts_with("X ") => {
            "Throughput relative to that mode with the same number of clients"
        }
        _ => return None,
    })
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
