//! Finds the furthest ID of each key of a per-key sequence.

use std::collections::HashMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use chrono::NaiveDate;
use scylla::client::session::Session;
use scylla::value::{CqlDate, CqlValue, Row};

use super::summary::integer;
use super::{Column, ScanOptions, ScanProgress, ScanSummary, for_each_page};
use crate::error::Error;
use crate::store::{StoreError, refused};
use crate::values::{Definition, Key};

/// Reads a column [with key columns](Column::keyed_by), and calls `on_key` with the furthest ID of
/// each key on each page.
///
/// Rows are [ignored](ScanSummary::ignored) if the sequence cannot have issued their ID: the key is
/// null or invalid, or the ID lies before the start or between two increments.
///
/// # Errors
///
/// Fails like [`scan()`](super::scan()), if a key column is missing or has an unsupported type, or
/// if `on_key` fails.
pub fn scan_keys<'a>(
    session: &'a Arc<Session>,
    column: &'a Column,
    options: ScanOptions,
    definition: Definition,
    on_key: &'a mut (dyn FnMut(&Key, i64) -> Result<(), Error> + Send),
    on_progress: &'a mut (dyn FnMut(ScanProgress<'_>) + Send),
) -> impl Future<Output = Result<ScanSummary, StoreError>> + Send + 'a {
    Box::pin(async move {
        if !column.has_keys() {
            return Err(refused("a per-key sequence needs key columns")
                .with_hint(format!("append them with colons, as in {column}:tenant:year")));
        }

        let mut summary = ScanSummary::default();
        let mut on_page = |rows: &[Row]| {
            for (key, id) in furthest_ids(rows, &definition, &mut summary) {
                on_key(&key, id).map_err(|error| key_rejected(&error))?;
            }
            Ok(ControlFlow::Continue(()))
        };

        summary.column_type =
            for_each_page(session, column, options, on_progress, &mut on_page).await?;
        Ok(summary)
    })
}

fn key_rejected(error: &Error) -> StoreError {
    let hint = error.hint().unwrap_or("check the column and the bounds".to_owned());
    refused(error.to_string()).with_hint(hint)
}

/// Returns the furthest ID of each key on a page, which often has many rows of the same key.
fn furthest_ids(
    rows: &[Row],
    definition: &Definition,
    summary: &mut ScanSummary,
) -> HashMap<Key, i64> {
    let can_be_issued = |id: i64| {
        definition.align(id) == Some(id) && definition.is_beyond(id, definition.initial_value())
    };

    let mut ids = HashMap::new();
    for row in rows {
        summary.rows += 1;
        let [Some(id_cell), key_cells @ ..] = &row.columns[..] else { continue };

        match (key(key_cells), integer(id_cell)) {
            (Some(key), Some(id)) if can_be_issued(id) => {
                summary.add_id(id);
                let furthest = ids.entry(key).or_insert(id);
                *furthest = definition.furthest(*furthest, id);
            }
            _ => summary.ignored += 1,
        }
    }
    ids
}

/// Joins the key columns with colons.
fn key(cells: &[Option<CqlValue>]) -> Option<Key> {
    let parts = cells.iter().map(|cell| match cell.as_ref()? {
        CqlValue::Ascii(text) | CqlValue::Text(text) => Some(text.clone()),
        CqlValue::Uuid(uuid) => Some(uuid.to_string()),
        CqlValue::Timeuuid(uuid) => Some(uuid.to_string()),
        CqlValue::Date(day) => date(*day),
        other => integer(other).map(|number| number.to_string()),
    });
    let parts: Vec<String> = parts.collect::<Option<_>>()?;
    Key::new(parts.join(":").as_str()).ok()
}

/// Formats a date as `YYYY-MM-DD`. CQL counts days, with 1970-01-01 at 2^31.
fn date(CqlDate(days): CqlDate) -> Option<String> {
    let date = NaiveDate::from_epoch_days(days.wrapping_sub(1 << 31).cast_signed())?;
    Some(date.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dates_follow_the_gregorian_calendar() {
        for (days, expected) in [
            (0, "1970-01-01"),
            (-1, "1969-12-31"),
            (11_016, "2000-02-29"),
            (21_549, "2028-12-31"),
            (47_541, "2100-03-01"),
            (-719_162, "0001-01-01"),
        ] {
            assert_eq!(date(CqlDate((1_u32 << 31).wrapping_add_signed(days))).unwrap(), expected);
        }
        assert_eq!([0, u32::MAX].map(|days| date(CqlDate(days))), [None, None]);
    }

    #[test]
    fn only_ids_that_the_sequence_can_issue_count() {
        let row = |(key, id): (Option<&str>, _)| Row {
            columns: vec![Some(CqlValue::Int(id)), key.map(|key| CqlValue::Text(key.into()))],
        };
        let a = Some("a");
        let rows =
            [(a, -3), (a, -7), (a, -5), (a, -8), (a, 1), (None, -9), (Some(""), -9)].map(row);
        let definition = Definition::builder().increment_by(-2).build().unwrap();
        let mut summary = ScanSummary::default();
        let ids = furthest_ids(&rows, &definition, &mut summary);
        assert_eq!(ids, [(Key::new("a").unwrap(), -7)].into());
        assert_eq!((summary.rows, summary.ignored), (7, 4));
    }
}
