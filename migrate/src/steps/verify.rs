//! The `verify` step: checks that source and target cannot issue the same ID.
//!
//! For each plan entry, a fence must stop every shard before the target's IDs.

use std::time::Duration;

use lamport_seq::{SequenceInfo, SequenceName, StoreHandle};

use super::checks::{Checked, check_entries, check_sharding, furthest};
use super::shard::{Shard, collect_all};
use super::{Measured, Report};
use crate::error::{EntryError, Error};
use crate::plan::{Plan, Planned, Rows};
use crate::rules::end_of_columns;
use crate::sequences::Sequences;
use crate::source::Source;
use crate::supply::Fence;

/// A plan entry whose sequence and fence passed verification.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Verified {
    /// The name of the target sequence.
    pub sequence: SequenceName,
    /// The last ID that the target has reserved.
    pub value: i64,
    /// The source's high-water mark.
    pub furthest: i64,
}

/// Checks that the plan is complete and that source and target cannot issue the same ID.
///
/// Changes nothing. The result applies to the current schema, so verify again after changing it.
/// `docs/reference/migration-reference.md` lists what the check cannot see.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused): the plan is for another source, or a configured
///   watermark location is missing.
/// - [`Unavailable`](crate::ErrorKind::Unavailable): the source is unreachable.
pub async fn verify(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
) -> Result<Report<Verified>, Error> {
    let (report, warnings) = verify_with_warnings(plan, source, store).await?;
    for warning in warnings {
        tracing::warn!("{warning}");
    }
    Ok(report)
}

/// Like [`verify()`], but returns its warnings instead of logging them.
pub async fn verify_with_warnings(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
) -> Result<(Report<Verified>, Vec<String>), Error> {
    let mut shards = Shard::all(plan, source).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;
    let problems = shards.iter().flat_map(Shard::coverage_problems).collect();
    let mut report = Report { done: Vec::new(), problems };
    let mut warnings = Vec::new();

    // Check the fences first, so that the readings include every ID issued before they existed.
    let mut fences = vec![Vec::new(); plan.sequences.len()];
    for shard in &mut shards {
        for (entry, fences) in fences.iter_mut().enumerate() {
            fences.push(shard.check_fence(entry).await);
        }
    }

    // If the entry of a seeded sequence was removed from the plan, its fence was not checked.
    report.problems.extend(sequences.orphaned(plan).await);
    // The rate of new IDs does not matter here, so the source is read once, without waiting.
    let checked = check_entries(&mut shards, plan, &sequences, Duration::ZERO).await?;
    for (entry, (checked, fences)) in checked.into_iter().zip(fences).enumerate() {
        let planned = &plan.sequences[entry];
        let verified =
            verify_entry(&mut shards, entry, planned, checked, fences, &mut warnings).await;
        report.add(&planned.name, verified);
    }

    // Shards with the same schema give the same warning.
    warnings.dedup();
    Ok((report, warnings))
}

/// Verifies one entry in every shard. `fences` has the result of checking each shard's fence.
async fn verify_entry(
    shards: &mut [Shard<'_>],
    entry: usize,
    planned: &Planned,
    checked: Checked,
    fences: Vec<Result<(), EntryError>>,
    warnings: &mut Vec<String>,
) -> Result<Verified, EntryError> {
    let (target, measured) = checked?;

    let mut checks = Vec::new();
    for ((shard, measured), fence) in shards.iter_mut().zip(&measured).zip(fences) {
        let checked = fence.and(check_shard(shard, entry, *measured, &target).await);
        checks.push(checked.map_err(|why| shard.locate(why)));
    }
    warnings.extend(collect_all(checks)?.into_iter().flatten());
    check_sharding(shards, entry).await?;

    let value = target.timestamp.value;
    let furthest = furthest(planned, &measured);
    Ok(Verified { sequence: planned.name.clone(), value, furthest })
}

/// Checks the next IDs of both sides against one database, and returns any warning.
async fn check_shard(
    shard: &mut Shard<'_>,
    entry: usize,
    measured: Measured,
    target: &SequenceInfo,
) -> Result<Option<String>, EntryError> {
    let position = shard.position(entry, measured).await;
    let source = shard.audit_position(entry, &position).await.map(|()| None);

    // After the cutover, the rows may have moved to another database.
    let target =
        if position.is_closed { Ok(None) } else { check_target(shard, entry, target).await };

    Ok(collect_all([source, target])?.into_iter().flatten().next())
}

/// Fails if a table that stores target IDs cannot hold the next one. Returns a warning if it cannot
/// hold later ones.
async fn check_target(
    shard: &mut Shard<'_>,
    entry: usize,
    target: &SequenceInfo,
) -> Result<Option<String>, EntryError> {
    let planned = &shard.plan.sequences[entry].clone();
    // A table fence admits no target IDs. Of shards with separate ranges, only the one with the
    // last range is checked.
    if planned.fence == Fence::Table || shard.has_own_range(entry) {
        return Ok(None);
    }

    let direction = planned.direction();
    let next = direction.after(target.timestamp.value, 1);
    let last = direction.furthest(target.definition.min_value(), target.definition.max_value());
    let end = end_of_columns(planned, &shard.survey);
    let is_wider = direction.is_beyond(last, end);

    if is_wider && direction.is_beyond(next, end) {
        return Err(EntryError(format!(
            "the sequence's next ID is {next}, but its columns in the source end at {end}: widen \
             them, or cut over and stop writing to the source"
        )));
    }
    // If the rows stay in the source, its partitions and constraints must accept the ID too.
    if shard.plan.rows == Some(Rows::Stay) {
        shard.check_accepts(planned, next).await?;
    }

    Ok(is_wider.then(|| {
        format!(
            "{}: its columns in the source end at {end}, so they can hold only the next {} IDs of \
             the sequence; before then, widen them or stop writing to the source",
            planned.name,
            direction.distance(target.timestamp.value, end)
        )
    }))
}
