//! The `cutover` step: stops the source from issuing IDs.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::shell_word;
use lamport_seq::{SequenceName, StoreHandle};

use super::checks::{check_entries, furthest};
use super::shard::{Shard, collect_all};
use super::{Change, Measured, Report};
use crate::error::{EntryError, Error, Problem};
use crate::plan::{Plan, Planned};
use crate::rules::limits::pending_statements;
use crate::rules::{dynamic_trigger, filling_trigger, ignored_column};
use crate::sequences::Sequences;
use crate::source::{Limit, Source};

/// Options for [`cutover()`].
#[derive(Clone, Debug)]
pub struct Cutover {
    /// How long to observe the source for activity.
    pub over: Duration,
    /// Whether to close a source that is still issuing IDs. The application must supply IDs from
    /// then on. Not supported for PostgreSQL, which accepts generated and explicit IDs
    /// concurrently.
    pub in_use: bool,
    /// The sequences to cut over. Empty means all, except that none is closed, and a problem is
    /// reported, if a trigger may insert into any table through dynamic SQL.
    pub only: Vec<SequenceName>,
}

impl Default for Cutover {
    /// Closes every sequence once the source is idle, as `lseq migrate cutover` does.
    fn default() -> Self {
        Self { over: Duration::from_secs(10), in_use: false, only: Vec::new() }
    }
}

/// The result of [`cutover()`] for one sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The SQL that was run, or would be in a dry run. Empty if the source was already closed.
    pub statements: Vec<String>,
    /// The last ID that the source issued.
    pub furthest: i64,
    /// A trigger that may insert into the table. Such a table stays fenced instead of closed, or
    /// every statement that fires the trigger would fail.
    pub filled_by: Option<String>,
}

/// Stops the source from issuing IDs, once it is idle and every sequence is seeded.
///
/// If any precondition fails, returns the problems as the inner error and changes nothing.
/// Otherwise each source counter is stopped at its current value, so that a forgotten writer gets
/// an error. MySQL, MariaDB and SQLite tables accept explicit target IDs from then on.
///
/// # Errors
///
/// - [`Invalid`](crate::ErrorKind::Invalid) if `only` names a sequence that is not in the plan.
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source, a configured
///   watermark location is missing, or `in_use` is set for PostgreSQL.
/// - [`Unavailable`](crate::ErrorKind::Unavailable) if the source does not respond.
pub async fn cutover(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    options: &Cutover,
) -> Result<Result<Report<Closed>, Vec<Problem>>, Error> {
    cutover_with(plan, source, store, change, options, false).await
}

/// Like [`cutover()`]. With `only_idle`, closes the entries that issue no ID while it watches, even
/// if a trigger runs dynamic SQL. The others are reported as problems, and stay fenced.
///
/// # Errors
///
/// Those of [`cutover()`].
pub async fn cutover_with(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    Cutover { over, in_use, only }: &Cutover,
    only_idle: bool,
) -> Result<Result<Report<Closed>, Vec<Problem>>, Error> {
    let chosen = plan.chosen(only)?;
    let is_postgres = source.databases[0].is_postgres();
    if *in_use && is_postgres {
        let message = "--in-use is not supported for PostgreSQL";
        return Err(Error::refused(message).with_hint(
            "cut over once the source is idle; until then, PostgreSQL accepts both generated IDs \
             and target IDs",
        ));
    }
    let mut shards = Shard::locked(plan, source, change, *over).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;
    let mut blockers: Vec<_> = shards.iter().flat_map(Shard::coverage_problems).collect();
    blockers.extend(sequences.orphaned(plan).await);
    let advice = if is_postgres {
        ""
    } else {
        ": stop its writers, or pass `--in-use` if they can supply IDs from now on"
    };
    let dynamic = shards.iter().find_map(|shard| dynamic_trigger(shard.source, &shard.survey));
    let dynamic = dynamic.filter(|_| only.is_empty() && !only_idle).map(str::to_owned);
    let (mut report, mut ready, mut undecided) = (Report::new(), Vec::new(), 0);
    let checked = check_entries(&mut shards, plan, &sequences, *over).await?;
    for (entry, status) in checked.into_iter().enumerate().filter(|(own, _)| chosen.contains(own)) {
        let planned = &plan.sequences[entry];
        let mut own = shards.iter().map(|shard| (&shard.plan.sequences[entry], &shard.survey));
        let filling = own.find_map(|(planned, survey)| filling_trigger(planned, survey));
        let may_move = *in_use || filling.is_some();
        undecided += usize::from(filling.is_none() && dynamic.is_some());
        let filled_by = filling.map(str::to_owned).or_else(|| dynamic.clone());
        // Check every entry before closing any.
        let checked = async {
            let (_, measured) = status?;
            let mut checks = Vec::new();
            for (shard, measured) in shards.iter_mut().zip(&measured) {
                let checked = check_shard(shard, entry, measured, filled_by.is_some()).await;
                checks.push(checked.map_err(|why| shard.locate(why)));
            }
            collect_all(checks).map(|_| measured)
        };
        let measured = match checked.await {
            Ok(measured) => measured,
            Err(problem) => {
                blockers.push(Problem::new(&planned.name, problem));
                continue;
            }
        };
        let idle = shards.iter().zip(&measured).map(|(shard, Measured { moved, over, .. })| {
            let problem = format!("the source issued {moved} more IDs within {over:.0?}{advice}");
            if *moved == 0 || may_move { Ok(()) } else { Err(shard.locate(problem)) }
        });
        if let Err(problem) = collect_all(idle) {
            let problems = if only_idle { &mut report.problems } else { &mut blockers };
            problems.push(Problem::new(&planned.name, problem));
            continue;
        }
        let (sequence, furthest) = (planned.name.clone(), furthest(planned, &measured));
        ready.push((entry, Closed { sequence, statements: Vec::new(), furthest, filled_by }));
    }
    if !blockers.is_empty() {
        return Ok(Err(blockers));
    }
    for (entry, closed) in ready {
        let mut changes = Vec::new();
        for shard in &mut shards {
            let own = shard.plan.sequences[entry].clone();
            let limit = limit(&own, closed.filled_by.is_some());
            changes.push(change.set(shard, entry, &own, limit).await);
        }
        let closed = collect_all(changes).map(|all| Closed { statements: all.concat(), ..closed });
        report.add(&plan.sequences[entry].name, closed);
    }
    if let Some(trigger) = dynamic.filter(|_| undecided > 0) {
        let problem = format!(
            "it may insert into any table, so {undecided} of the entries were left open. Run {} to \
             close those that receive no rows within TIME, such as 1h, or name the ones to close with \
             --only",
            Suggestion::CutOverIdle(&plan.file)
        );
        report.problems.push(Problem::new(&format!("trigger {trigger}"), problem));
    }
    Ok(Ok(report))
}

/// Fails unless closing an entry stops all of its IDs in one database, and no ignored table.
async fn check_shard(
    shard: &mut Shard<'_>,
    entry: usize,
    measured: &Measured,
    is_filled: bool,
) -> Result<(), EntryError> {
    let planned = &shard.plan.sequences[entry];
    if pending_statements(shard.source, planned, limit(planned, is_filled)).await?.is_empty()
        || is_filled
    {
        return Ok(());
    }
    if let Some(column) = ignored_column(&shard.plan, planned) {
        return Err(EntryError(format!(
            "{column} is ignored, but shares this entry's counter. Leave the entry open with \
             `--except {}`, or remove the column from `ignored` once it takes target IDs",
            shell_word(planned.name.as_str())
        )));
    }
    let counter = shard.counter(entry, measured.reading).await?;
    shard.check_bypass(entry, &counter)
}

/// Returns the limit that closes an entry, or that keeps it fenced if a trigger depends on it.
fn limit(planned: &Planned, is_filled: bool) -> Limit {
    let last = planned.last_of_source();
    if is_filled { Limit::Fence(last) } else { Limit::Close(last) }
}
