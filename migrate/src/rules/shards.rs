//! Checks what the operator says about how shards divide an ID space.
//!
//! To pass the target's IDs, interleaved shards all advance, each keeping its offset. Of shards
//! with separate ranges only the furthest does: the others would land on its IDs, and they cannot
//! reach the target's without crossing its range first. Treating either kind as the other causes
//! duplicates. The catalog and the rows can contradict an answer, but cannot prove it.

use std::collections::BTreeSet;

use crate::error::EntryError;
use crate::plan::{ShardPosition, Sharding};
use crate::source::{Database, Found, Reading, Survey};
use crate::supply::Supply;

/// A shard with another's IDs this close ahead of its counter has no range of its own.
const NEARBY: u64 = 100;

/// How many rows of each shard must agree with interleaving. Older ones may predate it.
const NEWEST_ROWS: usize = 3;

/// One supply in one shard.
pub(crate) struct Part<'a> {
    pub(crate) source: &'a mut Database,
    pub(crate) survey: &'a Survey,
    pub(crate) supply: Supply,
    pub(crate) reading: Reading,
}

/// Returns the position of each shard, or the evidence against `sharding`. `first` describes the
/// supply in the first shard.
pub(crate) async fn positions(
    parts: &mut [Part<'_>],
    first: &Found,
    sharding: Sharding,
) -> Result<Vec<ShardPosition>, EntryError> {
    let direction = first.direction();
    // `counters` is `None` unless every shard has a counter that a step can move. Only the operator
    // moves other generators, so there is nothing to check for them.
    let counters: Option<Vec<i64>> = parts.iter().map(|part| part.reading.counter).collect();
    let counters = counters.filter(|_| parts[0].source.has_counters());

    let mut furthest_counter = None;
    match (sharding, &counters) {
        (_, None) => {}
        // The offset of an auto-increment column is a session setting, so only its rows show it.
        (Sharding::Interleaved, Some(_)) if first.supply.counter.is_none() => {
            let tables = parts.iter_mut().map(|part| (&mut *part.source, &part.supply)).collect();
            if let Some(evidence) = against_interleaving(tables, [i64::MIN, i64::MAX]).await? {
                return Err(mismatch(&evidence));
            }
        }
        (Sharding::Interleaved, Some(counters)) => check_offsets(parts, first, counters)?,
        (Sharding::Ranges, Some(counters)) => {
            check_ranges(parts, first, counters).await?;
            furthest_counter = counters.iter().copied().reduce(|a, b| direction.furthest(a, b));
        }
    }

    // With separate ranges, only the furthest shard ever moves past the target's IDs. The others
    // keep their ranges.
    let position = |Part { reading, .. }: &Part<'_>| ShardPosition {
        furthest: reading.furthest(direction),
        keeps_range: furthest_counter.is_some() && reading.counter != furthest_counter,
    };
    Ok(parts.iter().map(position).collect())
}

/// Returns the evidence that auto-increment counters do not interleave. Their increment and offsets
/// are settings of the application's sessions, so only the newest rows within `range` show them.
pub(crate) async fn against_interleaving(
    mut tables: Vec<(&mut Database, &Supply)>,
    range: [i64; 2],
) -> Result<Option<String>, EntryError> {
    if !tables[0].0.is_mysql() {
        return Ok(Some("cannot interleave, because SQLite always counts by 1".to_owned()));
    }

    let newest = newest_ids(&mut tables, range).await?;

    // The increment divides every distance within a shard, and none between two shards.
    let distances = newest.iter().flat_map(|ids| ids.windows(2)).map(|ids| ids[0].abs_diff(ids[1]));
    let step = distances.fold(0, common_divisor);
    if step == 0 {
        return Ok(None);
    }

    let mut offsets = BTreeSet::new();
    let mut last_ids = newest.iter().filter_map(|ids| ids.first());
    let has_distinct_offsets = last_ids.all(|id| offsets.insert(id.unsigned_abs() % step));
    if step >= newest.len() as u64 && has_distinct_offsets {
        return Ok(None);
    }
    Ok(Some(format!("do not interleave: the newest IDs are {newest:?}")))
}

/// Returns the largest IDs of each shard within `range`, except those that another also has.
async fn newest_ids(
    tables: &mut [(&mut Database, &Supply)],
    range: [i64; 2],
) -> Result<Vec<Vec<i64>>, EntryError> {
    let mut newest = Vec::new();
    for index in 0..tables.len() {
        let (source, supply) = &mut tables[index];
        let largest = source.largest_ids(&supply.columns[0], range, NEWEST_ROWS).await?;

        let mut unique = Vec::new();
        for id in largest {
            // A row that several shards have is from before they were split.
            let mut copies = 0;
            for (source, supply) in tables.iter_mut() {
                copies += usize::from(source.has_rows(&supply.columns[0], [id, id], 1).await?);
            }
            if copies == 1 {
                unique.push(id);
            }
        }
        newest.push(unique);
    }
    Ok(newest)
}

fn common_divisor(a: u64, b: u64) -> u64 {
    if b == 0 { a } else { common_divisor(b, a % b) }
}

/// Fails unless the sequences have one increment and different offsets.
fn check_offsets(parts: &[Part<'_>], first: &Found, counters: &[i64]) -> Result<(), EntryError> {
    let mut offsets = BTreeSet::new();
    for (Part { survey, supply, .. }, counter) in parts.iter().zip(counters) {
        let own = survey.found.iter().find(|found| found.supply.counter == supply.counter);
        let increment = own.unwrap_or(first).increment_by;
        if increment != first.increment_by || !offsets.insert(counter.checked_rem_euclid(increment))
        {
            return Err(mismatch("do not have one increment and a different offset in each shard"));
        }
    }
    Ok(())
}

/// Fails if the counter of one shard is close to the counter or the rows of another.
async fn check_ranges(
    parts: &mut [Part<'_>],
    first: &Found,
    counters: &[i64],
) -> Result<(), EntryError> {
    let direction = first.direction();
    for (index, &counter) in counters.iter().enumerate() {
        let [near, far] = [1, NEARBY].map(|ids| direction.after(counter, ids));
        for (other, part) in parts.iter_mut().enumerate().filter(|(other, _)| *other != index) {
            let mut overlaps = counters[other].abs_diff(counter) <= NEARBY;
            for column in &part.supply.columns {
                overlaps |= part.source.has_rows(column, [near.min(far), near.max(far)], 1).await?;
            }

            if overlaps {
                let shard = &part.source.address;
                return Err(mismatch(&format!(
                    "have no separate ranges: one is at {counter}, next to the IDs of shard {shard}"
                )));
            }
        }
    }
    Ok(())
}

fn mismatch(evidence: &str) -> EntryError {
    EntryError(format!(
        "its counters {evidence}. Correct --shards, or leave the table out with --ignore and give it \
         a plan of its own"
    ))
}
