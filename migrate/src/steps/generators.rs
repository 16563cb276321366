//! Proposes entries for generators that the catalog does not show: counter tables and clocks.
//!
//! Headroom beyond a key's own largest ID is no use to either, because they move while the key's
//! table is quiet. `discover` therefore refuses to treat their keys as independent.

use crate::plan::{Plan, Planned};
use crate::rules::counter_tables;
use crate::source::{Database, Found, Reading, Survey};
use crate::supply::{ColumnPath, Fence, Supply, dotted};

/// The milliseconds from 1970 to 2001. Counters seldom get this far, and finer clocks have.
const CLOCK_IDS: i64 = 1_000_000_000_000;

/// Puts the keys of one clock, which have the same boundary, in one supply.
pub(super) fn merge_clocks(all: impl Iterator<Item = Found>) -> Vec<Found> {
    let clock = |found: &Found| found.clock.filter(|_| found.lacks_counter());
    let mut merged: Vec<Found> = Vec::new();
    for found in all {
        match merged
            .iter_mut()
            .find(|other| clock(other).is_some() && clock(other) == clock(&found))
        {
            Some(other) => other.merge(found),
            None => merged.push(found),
        }
    }
    merged
}

pub(super) fn is_independent(found: &Found) -> bool {
    found.lacks_counter() && found.clock.is_none()
}

/// Reads the likely counter tables that the operator has said nothing about.
pub(super) async fn unexplained_tables(
    plan: &Plan,
    found: &[Found],
    source: &mut Database,
    survey: &Survey,
) -> Vec<(ColumnPath, i64)> {
    let mut values = Vec::new();
    if !found.iter().any(is_independent) {
        return values;
    }

    for column in counter_tables::likely(survey).collect::<Vec<_>>() {
        let table = Supply::of(column.clone());
        let is_explained = plan.scope.ignores(&table)
            || source.counter_tables.contains_key(&column[..2])
            || found.iter().any(|found| found.supply.overlaps(&table));
        // A column that cannot be read as a number is no counter.
        if !is_explained && let Ok(Reading { stored: Some(value), .. }) = source.read(&table).await
        {
            values.push((column, value));
        }
    }
    values
}

/// Reports a counter table that would already have used half of an independent key's headroom.
pub(super) fn table_ahead(
    tables: &[(ColumnPath, i64)],
    found: &Found,
    planned: &Planned,
) -> Option<String> {
    let half = planned.furthest.midpoint(planned.last_of_source()).saturating_add(1);
    let (column, value) =
        tables.iter().find(|(_, value)| is_independent(found) && *value > half)?;
    let table = dotted(&column[..2]);
    Some(format!(
        "{table} looks like a counter table and is at {value}, far ahead of {}, whose fence would \
         soon reject its IDs. Name the keys that it feeds with `--counter KEYS={table}`; if it feeds \
         none, add `--ignore {table}`",
        found.supply
    ))
}

/// Reports IDs that look like a clock's, if their headroom would last such a clock less than days.
pub(super) fn clock_problem(found: &Found, planned: &Planned, reading: Reading) -> Option<String> {
    let id = reading.stored.filter(|id| *id >= CLOCK_IDS)?;
    let is_counted = reading.counter.is_some_and(|counter| counter > id / 1000);
    let is_short = planned.left(id) < id.unsigned_abs() / 10_000;
    (found.clock.is_none() && planned.fence == Fence::Table && !is_counted && is_short).then(|| {
        format!(
            "{}: its IDs have reached {id} and may come from a clock, which would pass a headroom of \
             {} at once. Give the last ID that the source may issue with `--clock KEYS=LAST_ID`",
            found.supply,
            planned.left(id)
        )
    })
}
