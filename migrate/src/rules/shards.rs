//! Checks what the operator says about how shards divide an ID space.
//!
//! To pass the target's IDs, interleaved shards all advance, each keeping its offset. Of shards with
//! separate ranges only the furthest does: the others would land on its IDs, and they cannot reach
//! the target's without crossing its range first. Treating either kind as the other causes
//! duplicates, and neither the catalog nor the rows can tell them apart.

use std::collections::BTreeSet;

use crate::plan::{ShardPosition, Sharding};
use crate::source::{Database, Found, Reading, Survey};
use crate::supply::Supply;

/// A shard with another's IDs this close ahead of its counter has no range of its own.
const NEARBY: u64 = 100;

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
) -> Result<Vec<ShardPosition>, String> {
    let direction = first.direction();
    // Only the operator moves a generator that has no counter.
    let counters: Option<Vec<i64>> = parts.iter().map(|part| part.reading.counter).collect();
    let counters = counters.filter(|_| parts[0].source.has_counters());
    let mut last = None;
    match (sharding, &counters) {
        (_, None) => {}
        (Sharding::Interleaved, Some(counters)) => check_offsets(parts, first, counters)?,
        (Sharding::Ranges, Some(counters)) => {
            check_ranges(parts, first, counters).await?;
            last = counters.iter().copied().reduce(|a, b| direction.furthest(a, b));
        }
    }
    let position = |Part { reading, .. }: &Part<'_>| ShardPosition {
        furthest: reading.furthest(direction),
        keeps_range: last.is_some() && reading.counter != last,
    };
    Ok(parts.iter().map(position).collect())
}

/// Fails unless the sequences have one increment and different offsets. Those of an auto-increment
/// column are settings of the application's sessions, which cannot be read.
fn check_offsets(parts: &[Part<'_>], first: &Found, counters: &[i64]) -> Result<(), String> {
    if first.supply.counter.is_none() {
        return Ok(());
    }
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

async fn check_ranges(
    parts: &mut [Part<'_>],
    first: &Found,
    counters: &[i64],
) -> Result<(), String> {
    let direction = first.direction();
    for (own, &counter) in counters.iter().enumerate() {
        let [near, far] = [1, NEARBY].map(|ids| direction.after(counter, ids));
        for (other, part) in parts.iter_mut().enumerate().filter(|(other, _)| *other != own) {
            let mut overlaps = counters[other].abs_diff(counter) <= NEARBY;
            for column in &part.supply.columns {
                let rows = part.source.has_rows(column, [near.min(far), near.max(far)], 1).await;
                overlaps |= rows.map_err(|error| error.in_one_line())?;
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

fn mismatch(evidence: &str) -> String {
    format!(
        "its counters {evidence}. Correct --shards, or leave the table out with --ignore and give it \
         a plan of its own"
    )
}
