//! Corrects a seeded plan that says `rows = "move"`, although its tables must store target IDs.
//!
//! The names and boundaries stay the same, so the store needs no change. Only the table fences go,
//! and only where a bound on the counter is enough to keep the source within its range.

use lamport_seq::__private::boxed;

use super::checks::read_failure;
use super::shard::Shard;
use crate::error::Error;
use crate::plan::{Plan, Rows};
use crate::source::Source;
use crate::supply::Fence;

const NOT_COUNTED: &str = "its IDs are not a counter's own values";

const AHEAD_OF_COUNTER: &str = "it has rows ahead of its counter. If they were only loaded with \
    fixed keys, advance the counter past them, and remove `fence = \"table\"` from the entry";

const ACCEPTED: &str = "its `accepted` would waive the checks that a counter fence needs. If that \
    reason holds without a table fence, remove `fence = \"table\"` from the entry";

/// Corrects a seeded plan and its file from `rows = "move"` to `"stay"`, and refuses any other
/// change of `rows`. Table fences become counter fences wherever that is safe.
///
/// Returns a problem for each table that will still reject target IDs.
#[boxed]
pub(super) async fn correct_rows(
    plan: &mut Plan,
    source: &mut Source,
    rows: Rows,
) -> Result<Vec<String>, Error> {
    check_correction(plan, rows)?;

    let timeout = source.options().timeout;
    let mut shards = Shard::all(plan, source).await?;
    let mut opened = Vec::new();
    let mut problems = Vec::new();

    for (entry, planned) in plan.sequences.iter().enumerate() {
        let name = &planned.name;
        // A column can reject explicit IDs whatever its fence, as `GENERATED ALWAYS` does.
        let rejections = shards[0].survey.of(planned).flat_map(|found| &found.rejections);
        problems.extend(rejections.map(|rejection| format!("{name}: {rejection}")));

        if planned.fence == Fence::Counter {
            continue;
        }
        match reason_for_table_fence(&mut shards, entry).await? {
            None => opened.push(name.clone()),
            Some(reason) => problems.push(format!(
                "{name}: its table fence stays and rejects target IDs, because {reason}. See \
                 \"Keys that need a table fence\" in docs/reference/migration-reference.md"
            )),
        }
    }

    plan.save_rows_stay(&opened, timeout)?;
    Ok(problems)
}

/// Refuses every change but that of a seeded plan from `move` to `stay`, and names the alternative.
fn check_correction(plan: &Plan, rows: Rows) -> Result<(), Error> {
    let advice = match (plan.rows, rows) {
        _ if !plan.is_seeded() => "the plan is not seeded yet, so delete it and write a new one",
        (Some(Rows::Move), Rows::Stay) => return Ok(()),
        (_, Rows::Stay) => {
            "leave the option out. This plan already lets the source store target IDs, except in \
             entries with `fence = \"table\"`"
        }
        (_, Rows::Move) => {
            "leave the option out. This plan also works if the source never stores a target ID, \
             and `lseq alter` widens a sequence to a bigint"
        }
    };

    Err(Error::invalid("--rows differs from what the plan states")
        .with_hint(format!("nothing was changed: {advice}")))
}

/// Returns why a bound on the entry's counter would not limit its IDs, if that is so in any shard.
async fn reason_for_table_fence(
    shards: &mut [Shard<'_>],
    entry: usize,
) -> Result<Option<&'static str>, Error> {
    for shard in shards {
        let planned = &shard.plan.sequences[entry];
        let reading = shard.source.read(&planned.supply).await.map_err(|error| {
            Error::new(error.kind(), format!("{}: {}", planned.name, read_failure(planned, error)))
                .with_hint("nothing was changed")
        })?;

        if !stores_counter_values(shard, entry) {
            return Ok(Some(NOT_COUNTED));
        }

        // An operator has waived this entry's checks, and may have relied on its table fence.
        if planned.accepted.is_some() {
            return Ok(Some(ACCEPTED));
        }

        // Rows ahead of the counter suggest another generator or hi/lo, unless the plan lists them
        // as seed rows. A shard with its own range may also have received them from a later shard.
        let last_seed_row = shard.plan.details(planned).last_seed_row;
        let is_ahead = reading.is_ahead(planned.direction()) && reading.stored > last_seed_row;
        if is_ahead && !shard.has_own_range(entry) {
            return Ok(Some(AHEAD_OF_COUNTER));
        }
    }

    Ok(None)
}

/// Returns whether every column of the entry is known to take its IDs directly from a counter.
fn stores_counter_values(shard: &Shard<'_>, entry: usize) -> bool {
    let planned = &shard.plan.sequences[entry];
    let is_counted = |column| {
        shard.survey.found.iter().any(|found| {
            let has_counter = planned.supply.counter.is_some() || found.is_auto_increment();
            found.supply.columns.contains(column) && has_counter && !found.is_computed
        })
    };

    !shard.plan.details(planned).is_clock && planned.supply.columns.iter().all(is_counted)
}
