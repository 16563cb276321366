//! The `fence` step: makes the source database enforce the boundary.

use std::time::Duration;

use lamport_seq::{SequenceName, StoreHandle};

use super::checks::{Checked, check_entries};
use super::shard::{Shard, collect_all};
use super::{Change, Measured, Report};
use crate::error::{EntryError, Error};
use crate::plan::Plan;
use crate::sequences::Sequences;
use crate::source::{Limit, Source};

/// The result of [`fence()`] for one sequence.
#[derive(Clone, Debug)]
pub struct Fenced {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The SQL that was run, or would be in a dry run. Empty if the source was already fenced.
    pub statements: Vec<String>,
    /// The number of IDs that the source may still issue, in the shard that runs out first.
    pub left: u64,
    /// The source's position and allocation rate.
    pub measured: Measured,
}

/// Prevents the source from issuing IDs in the target's range.
///
/// The plan must have been seeded into `store`. The source's allocation rate is measured for the
/// duration `over`.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source, or a configured
///   watermark location is missing.
/// - [`Unavailable`](crate::ErrorKind::Unavailable) if the source does not respond.
pub async fn fence(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    over: Duration,
) -> Result<Report<Fenced>, Error> {
    let mut shards = Shard::locked(plan, source, change, over).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;

    let mut report = Report::new();
    let checked = check_entries(&mut shards, plan, &sequences, over).await?;
    for (entry, (planned, status)) in plan.sequences.iter().zip(checked).enumerate() {
        let fenced = fence_entry(&mut shards, entry, &planned.name, status, change).await;
        report.add(&planned.name, fenced);
    }
    Ok(report)
}

/// Fences an entry in every shard, and reports the headroom of the one that runs out first.
async fn fence_entry(
    shards: &mut [Shard<'_>],
    entry: usize,
    name: &SequenceName,
    status: Checked,
    change: Change,
) -> Result<Fenced, EntryError> {
    let (_, measurements) = status?;

    let mut statements = Vec::new();
    let mut headrooms = Vec::new();
    for (shard, measured) in shards.iter_mut().zip(measurements) {
        let planned = shard.plan.sequences[entry].clone();
        let limit = Limit::Fence(planned.last_of_source());
        // A problem in one shard must not leave the others without a fence.
        statements.push(change.set(shard, entry, &planned, limit).await);
        headrooms.push((planned.left(measured.furthest), measured));
    }
    let statements = collect_all(statements)?.concat();

    headrooms.sort_by_key(|(left, measured)| measured.urgency(*left));
    let (left, measured) = headrooms[0];
    Ok(Fenced { sequence: name.clone(), statements, left, measured })
}
