//! The `verify` step: checks that source and target cannot issue the same ID.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::{SequenceName, StoreHandle};

use super::Report;
use super::checks::{check_entries, furthest, is_set_back};
use super::shard::Shard;
use crate::error::Error;
use crate::plan::{Plan, Planned};
use crate::rules::check_ids_follow_counter;
use crate::rules::limits::pending_statements;
use crate::sequences::Sequences;
use crate::source::{Database, Limit, Reading, Source};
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
/// `docs/reference/migration-analysis.md` lists what the check cannot see.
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
    let mut shards = Shard::all(plan, source).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;
    let problems = shards.iter().flat_map(Shard::coverage_problems).collect();
    let mut report = Report { done: Vec::new(), problems };
    // Check the fences first, so that the readings include every ID issued before they existed.
    let mut fences = vec![Ok(()); plan.sequences.len()];
    for shard in &mut shards {
        for (entry, fence) in fences.iter_mut().enumerate().filter(|(_, fence)| fence.is_ok()) {
            let (planned, source) = shard.entry(entry);
            *fence = check_fence(plan, planned, source).await.map_err(|why| shard.locate(why));
        }
    }
    report.problems.extend(sequences.orphaned(plan).await);
    let checked = check_entries(&mut shards, plan, &sequences, Duration::ZERO).await?;
    for (entry, (checked, fence)) in checked.into_iter().zip(fences).enumerate() {
        let planned = &plan.sequences[entry];
        let verified = async {
            let (value, measured) = checked?;
            fence?;
            for (shard, measured) in shards.iter_mut().zip(&measured) {
                check_counter(shard, entry, measured.reading)
                    .await
                    .map_err(|why| shard.locate(why))?;
            }
            let furthest = furthest(planned, &measured);
            Ok::<_, String>(Verified { sequence: planned.name.clone(), value, furthest })
        };
        let verified = verified.await;
        report.add(&planned.name, verified);
    }
    Ok(report)
}

/// Fails if the bound on an entry's counter does not keep its IDs apart from the target's.
async fn check_counter(
    shard: &mut Shard<'_>,
    entry: usize,
    reading: Reading,
) -> Result<(), String> {
    if is_set_back(shard, entry, reading).await {
        return Err(format!(
            "its counter was set back, and would issue the target's IDs before its range: run {}",
            Suggestion::Extend(&shard.plan.file)
        ));
    }
    // Rows of the later ranges may have moved here. The shard with the last range is checked.
    if shard.has_own_range(entry) {
        return Ok(());
    }
    let planned = &shard.plan.sequences[entry];
    check_ids_follow_counter(shard.source, planned, &shard.survey, reading).await
}

async fn check_fence(plan: &Plan, planned: &Planned, source: &mut Database) -> Result<(), String> {
    let limit = Limit::Fence(planned.last_of_source());
    match pending_statements(source, planned, limit).await {
        Ok(statements) if statements.is_empty() => Ok(()),
        // A table fence, which the first release always installed, is stricter and also suffices.
        Ok(_) if source.holds(&planned.supply, Fence::Table, limit).await => Ok(()),
        Ok(_) => Err(format!(
            "the source is not fenced, or only in part; run {}",
            Suggestion::Fence(&plan.file)
        )),
        Err(error) => Err(error.in_one_line()),
    }
}
