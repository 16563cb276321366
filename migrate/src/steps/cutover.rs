//! The `cutover` step: stops the source from issuing IDs.
//!
//! Afterward, inserts that need a generated ID fail.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::shell_word;
use lamport_seq::{SequenceName, StoreHandle};

use super::checks::{Checked, check_entries, furthest};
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
    let only_idle = false;
    cutover_with(plan, source, store, change, options, only_idle).await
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
    if *in_use && source.databases[0].is_postgres() {
        let message = "--in-use is not supported for PostgreSQL";
        return Err(Error::refused(message).with_hint(
            "cut over once the source is idle; until then, PostgreSQL accepts both generated IDs \
             and target IDs",
        ));
    }

    let mut shards = Shard::locked(plan, source, change, *over).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;
    let mut blockers: Vec<_> = shards.iter().flat_map(Shard::coverage_problems).collect();
    // A seeded sequence whose entry was removed blocks the step too, as nothing checks its fence.
    blockers.extend(sequences.orphaned(plan).await);

    // A trigger that runs dynamic SQL may insert into any table, and would fail if that table were
    // closed. Unless the operator has chosen what to close, every entry then stays fenced.
    let dynamic = shards.iter().find_map(|shard| dynamic_trigger(shard.source, &shard.survey));
    let dynamic = dynamic.filter(|_| only.is_empty() && !only_idle).map(str::to_owned);

    // Every entry is checked before any is closed. One blocker cancels the whole step, whereas a
    // problem in the report affects only its own entry.
    let mut report = Report::new();
    let mut ready = Vec::new();
    let mut left_open_by_dynamic_sql = 0;
    let checked = check_entries(&mut shards, plan, &sequences, *over).await?;
    for (entry, status) in checked.into_iter().enumerate() {
        if !chosen.contains(&entry) {
            continue;
        }

        let planned = &plan.sequences[entry];
        // An entry that a trigger inserts into is left fenced instead of closed, so it need not be
        // idle.
        let filling = filling_trigger_in_any(&shards, entry);
        let may_be_active = *in_use || filling.is_some();
        if filling.is_none() && dynamic.is_some() {
            left_open_by_dynamic_sql += 1;
        }
        // `filling` is a trigger that may insert into this entry's tables, and `dynamic` one that
        // may insert into any. Either keeps the entry open.
        let filled_by = filling.or_else(|| dynamic.clone());

        let measured = match check_shards(&mut shards, entry, status, filled_by.is_some()).await {
            Ok(measured) => measured,
            Err(problem) => {
                blockers.push(Problem::new(&planned.name, problem));
                continue;
            }
        };
        if !may_be_active && let Err(problem) = check_idle(&shards, &measured) {
            let problems = if only_idle { &mut report.problems } else { &mut blockers };
            problems.push(Problem::new(&planned.name, problem));
            continue;
        }

        let sequence = planned.name.clone();
        let furthest = furthest(planned, &measured);
        ready.push((entry, Closed { sequence, statements: Vec::new(), furthest, filled_by }));
    }
    if !blockers.is_empty() {
        return Ok(Err(blockers));
    }

    for (entry, closed) in ready {
        let closed = close(&mut shards, entry, closed, change).await;
        report.add(&plan.sequences[entry].name, closed);
    }
    if left_open_by_dynamic_sql > 0
        && let Some(trigger) = dynamic
    {
        report.problems.push(left_open(plan, &trigger, left_open_by_dynamic_sql));
    }
    Ok(Ok(report))
}

/// Returns a trigger, in any shard, that would fail if the entry were closed.
fn filling_trigger_in_any(shards: &[Shard<'_>], entry: usize) -> Option<String> {
    shards
        .iter()
        .find_map(|shard| filling_trigger(&shard.plan.sequences[entry], &shard.survey))
        .map(str::to_owned)
}

/// Fails if any shard issued IDs while it was measured.
fn check_idle(shards: &[Shard<'_>], measured: &[Measured]) -> Result<(), EntryError> {
    let advice = if shards[0].source.is_postgres() {
        ""
    } else {
        ": stop its writers, or pass `--in-use` if they can supply IDs from now on"
    };

    let idle = shards.iter().zip(measured).map(|(shard, Measured { moved, over, .. })| {
        let problem = format!("the source issued {moved} more IDs within {over:.0?}{advice}");
        if *moved == 0 { Ok(()) } else { Err(shard.locate(problem)) }
    });
    collect_all(idle).map(drop)
}

/// Applies an entry's [`limit`] in every shard, and adds the statements to `closed`.
async fn close(
    shards: &mut [Shard<'_>],
    entry: usize,
    closed: Closed,
    change: Change,
) -> Result<Closed, EntryError> {
    let mut changes = Vec::new();
    for shard in shards {
        let planned = shard.plan.sequences[entry].clone();
        let limit = limit(&planned, closed.filled_by.is_some());
        changes.push(change.set(shard, entry, &planned, limit).await);
    }

    Ok(Closed { statements: collect_all(changes)?.concat(), ..closed })
}

/// Reports the entries that were not closed because `trigger` runs dynamic SQL.
fn left_open(plan: &Plan, trigger: &str, undecided: usize) -> Problem {
    let problem = format!(
        "it may insert into any table, so {undecided} of the entries were left open. Run {} to \
         close those that receive no rows within TIME, such as 1h, or name the ones to close with \
         --only",
        Suggestion::CutOverIdle(&plan.file)
    );
    Problem::new(&format!("trigger {trigger}"), problem)
}

/// Checks that every shard can close an entry, and returns their measurements.
async fn check_shards(
    shards: &mut [Shard<'_>],
    entry: usize,
    status: Checked,
    is_filled: bool,
) -> Result<Vec<Measured>, EntryError> {
    let (_, measured) = status?;

    let mut checks = Vec::new();
    for (shard, measured) in shards.iter_mut().zip(&measured) {
        let checked = check_shard(shard, entry, measured, is_filled).await;
        checks.push(checked.map_err(|why| shard.locate(why)));
    }
    collect_all(checks).map(|_| measured)
}

/// Fails unless closing an entry stops all of its IDs in one database, and no ignored table.
async fn check_shard(
    shard: &mut Shard<'_>,
    entry: usize,
    measured: &Measured,
    is_filled: bool,
) -> Result<(), EntryError> {
    let planned = &shard.plan.sequences[entry];
    let pending = pending_statements(shard.source, planned, limit(planned, is_filled)).await?;
    if pending.is_empty() || is_filled {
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
