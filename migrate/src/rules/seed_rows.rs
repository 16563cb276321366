//! Recognizes *seed rows*: rows that were loaded with fixed keys instead of generated IDs, such as
//! those of a lookup table.
//!
//! A counter that was never called cannot have produced any ID, not even with hi/lo. Later, it
//! would look like one that was reset, so `discover` records the result in the plan.

use super::counter_tables::{initial_value, rows_behind};
use crate::error::Error;
use crate::source::{Database, Reading, Survey};
use crate::supply::Supply;

/// This many rows ahead of an unused counter suggest that another generator is at work.
const GENERATED_ROWS: i64 = 1000;

/// Returns the largest ID of the seed rows that lie ahead of an ascending counter.
pub(crate) async fn last_seed_row(
    source: &mut Database,
    supply: &Supply,
    survey: &Survey,
    reading: Reading,
) -> Result<Option<i64>, Error> {
    let mut candidates = Vec::new();
    if let Some((id, counter)) = reading.stored.zip(reading.counter)
        && id > counter
        && (0..=initial_value(source, supply, survey)).contains(&counter)
    {
        candidates.extend(supply.columns.iter().map(|key| (key, id)));
    }

    let rows = rows_behind(source, supply, survey, i64::MAX).await?;
    candidates.extend(rows.iter().filter(|row| row.value == 0).map(|row| (row.key, row.id)));

    for &(key, id) in &candidates {
        if source.has_rows(key, [1, id], GENERATED_ROWS).await? {
            return Ok(None);
        }
    }
    Ok(candidates.into_iter().map(|(_, id)| id).max())
}
