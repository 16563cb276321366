//! Recognizes tables in which an application keeps its next ID, and checks their rows.
//!
//! Such a table may have a row for each table that it feeds. One column has the next ID, and the
//! other columns (`labels`) may name the table.

use super::some_of;
use crate::error::Error;
use crate::plan::{Plan, Planned};
use crate::source::{Database, Reading, Survey};
use crate::supply::{ColumnPath, Supply, dotted};

/// What Hibernate, `EclipseLink`, `OpenJPA` and hand-written generators call the column.
const COLUMNS: [&str; 8] = [
    "next_val",
    "next_hi",
    "sequence_next_hi_value",
    "seq_count",
    "sequence_value",
    "next_value",
    "next_id",
    "nextval",
];

/// What the same generators call a row that all tables share.
const SHARED_ROWS: [&str; 5] = ["default", "seq_gen", "seq_gen_table", "0", "1"];

/// Returns the column of a table that may hold the next ID: its only one, or one with a usual name.
pub(super) fn value_column(columns: &[String]) -> Option<&String> {
    match columns {
        [only] => Some(only),
        _ => columns.iter().find(|column| COLUMNS.contains(&&*column.to_lowercase())),
    }
}

/// Returns the value column of each table that is shaped and named like a counter.
pub(crate) fn likely(survey: &Survey) -> impl Iterator<Item = ColumnPath> {
    survey.analysis.tables.iter().filter_map(|([schema, table], columns)| {
        let column = value_column(columns).filter(|_| columns.len() <= 2)?;
        let has_usual_name = COLUMNS.contains(&&*column.to_lowercase());
        (has_usual_name || table.to_lowercase().contains("seq"))
            .then(|| [schema, table, column].map(String::clone))
    })
}

/// Returns the value column and the other columns of a counter table that may have a row for each
/// of an entry's tables.
fn layout(
    source: &Database,
    supply: &Supply,
    survey: &Survey,
) -> Option<(ColumnPath, Vec<String>)> {
    let (value, _) = source.counter_table(supply)?;
    let columns = survey.analysis.tables.get(&value[..2])?.iter();
    let labels: Vec<_> = columns.filter(|column| **column != value[2]).cloned().collect();
    (!labels.is_empty() && supply.columns.len() > 1).then_some((value, labels))
}

/// Returns the reading of a counter that has issued nothing. Hibernate starts a table that stands
/// in for a sequence at 1.
pub(super) fn initial_value(source: &Database, supply: &Supply, survey: &Survey) -> i64 {
    let table = source.counter_table(supply);
    let columns = table.and_then(|(value, _)| survey.analysis.tables.get(&value[..2]));
    columns.is_some_and(|columns| columns == &["next_val"]).into()
}

/// A row of a counter table that is behind the table that it is named after.
pub(super) struct RowBehind<'s> {
    pub(super) key: &'s ColumnPath,
    /// The key's largest ID.
    pub(super) id: i64,
    pub(super) value: i64,
}

/// Compares each row with the IDs of its table up to `boundary`.
pub(super) async fn rows_behind<'s>(
    source: &mut Database,
    supply: &'s Supply,
    survey: &Survey,
    boundary: i64,
) -> Result<Vec<RowBehind<'s>>, Error> {
    let mut rows = Vec::new();
    let Some((column, labels)) = layout(source, supply, survey) else { return Ok(rows) };

    for key in &supply.columns {
        let largest = source.largest_ids(key, [1, boundary], 1).await?;
        let row = source.named_values(&column, &labels, &[&key[1]]).await?;
        if let (&[id], &[value]) = (&largest[..], &row[..])
            && id > value
        {
            rows.push(RowBehind { key, id, value });
        }
    }
    Ok(rows)
}

/// Describes a counter table that has fewer rows than at discovery.
pub(super) fn deleted_rows(plan: &Plan, planned: &Planned, reading: Reading) -> Option<String> {
    let before = plan.details(planned).counter_table.as_ref()?.rows;
    let table = planned.supply.without_columns();
    let now = reading.counter_rows();
    (now < before).then(|| format!("{table} has only {now} of the {before} rows that it had"))
}

/// Describes the tables of an entry that may have no row in its counter table. An ORM adds such a
/// row at its first insert, and would count from there into the target's IDs.
pub(crate) async fn missing_row(
    source: &mut Database,
    planned: &Planned,
    survey: &Survey,
) -> Result<Option<String>, Error> {
    // Only a counter table that may have a row for each table can lack one.
    let Some((value, labels)) = layout(source, &planned.supply, survey) else { return Ok(None) };
    // Rows need not be named after their tables. Every table can still have one if there are as
    // many rows as tables, or if there is a row that all tables share.
    let has_enough_rows = source.counter_rows(&value).await?.len() >= planned.supply.columns.len()
        || !source.named_values(&value, &labels, &SHARED_ROWS).await?.is_empty();

    let mut missing = Vec::new();
    for key in &planned.supply.columns {
        // Look for a row that is named after the table. Failing that, a table that has already
        // taken IDs is assumed to have a row under another name.
        let has_row = !source.named_values(&value, &labels, &[&key[1]]).await?.is_empty()
            || (has_enough_rows && source.has_rows(key, [1, planned.last_of_source()], 1).await?);
        if !has_row {
            missing.push(dotted(&key[..2]));
        }
    }

    Ok((!missing.is_empty()).then(|| {
        format!(
            "{} may have no row for {} (insert each missing row with the value 0 and retry, which \
             needs no confirmation if each row is named after its table)",
            dotted(&value[..2]),
            some_of(missing)
        )
    }))
}
