//! The `watch` step: reports the source's remaining headroom.

use std::time::Duration;

use lamport_seq::SequenceName;

use super::shard::{Shard, collect_all, measure_entries};
use super::{Measured, Problem, Report};
use crate::error::{EntryError, Error};
use crate::plan::Plan;
use crate::source::Source;

/// The result of [`watch()`] for one sequence.
#[derive(Clone, Debug)]
pub struct Watched {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The number of IDs that the source may still issue, in the shard that runs out first.
    pub left: u64,
    /// The source's position and allocation rate.
    pub measured: Measured,
    /// Whether the source has been closed by a cutover.
    pub is_closed: bool,
}

/// Reports the source's remaining headroom and its allocation rate during `over`. Changes nothing.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source.
/// - [`Unavailable`](crate::ErrorKind::Unavailable) if the source does not respond.
pub async fn watch(
    plan: &Plan,
    source: &mut Source,
    over: Duration,
) -> Result<Report<Watched>, Error> {
    let mut shards = Shard::all(plan, source).await?;
    let mut report = Report::new();
    for (entry, readings) in measure_entries(&mut shards, over).await?.into_iter().enumerate() {
        let watched = watch_entry(plan, &mut shards, entry, readings, &mut report.problems).await;
        report.add(&plan.sequences[entry].name, watched);
    }
    Ok(report)
}

/// Returns an entry's position in the shard that runs out first, and adds any shard's problems.
async fn watch_entry(
    plan: &Plan,
    shards: &mut [Shard<'_>],
    entry: usize,
    readings: Vec<Result<Measured, Error>>,
    problems: &mut Vec<Problem>,
) -> Result<Watched, EntryError> {
    let readings = shards.iter().zip(readings);
    let readings =
        collect_all(readings.map(|(shard, measured)| measured.map_err(|why| shard.locate(why))))?;

    let mut positions = Vec::new();
    for (shard, measured) in shards.iter_mut().zip(readings) {
        let position = shard.position(entry, measured).await;
        // An exhausted source is not also reported as a problem, because `left` already shows it.
        if position.left > 0
            && let Err(problem) = shard.audit_position(entry, &position).await
        {
            problems.push(Problem::new(&position.sequence, shard.locate(problem)));
        }
        positions.push(position);
    }

    // `false` sorts first: open shards precede closed ones, and those that are low on headroom
    // precede the rest. The time that is left breaks ties.
    positions.sort_by_key(|position| {
        (position.is_closed, !is_low(plan, position), position.measured.urgency(position.left))
    });
    Ok(positions.swap_remove(0))
}

/// Returns whether an open source has no more than a tenth of its headroom left. Unlike the rate,
/// this also warns about a table that is seldom used.
pub fn is_low(plan: &Plan, Watched { sequence, left, is_closed, .. }: &Watched) -> bool {
    let planned = plan.sequences.iter().find(|planned| planned.name == *sequence);
    let given = planned.map_or(0, |planned| match plan.ranges(planned).last() {
        Some([first, last]) => first.abs_diff(*last),
        None => planned.left(planned.furthest),
    });
    !is_closed && *left <= given / 10
}
