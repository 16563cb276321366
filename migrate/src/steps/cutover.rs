//! The `cutover` step: stops the source from issuing IDs.

use std::time::Duration;

use lamport_seq::{SequenceName, StoreHandle};

use super::checks::{check_entries, coverage_problems};
use super::{Change, Measured, Report};
use crate::error::{Error, Problem};
use crate::plan::Plan;
use crate::rules::limits::pending_statements;
use crate::rules::{dynamic_trigger, filling_trigger};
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
    /// The sequences to cut over. Empty means all, except that none is closed if a trigger may
    /// insert into any table through dynamic SQL.
    pub only: Vec<SequenceName>,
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
    let Cutover { over, in_use, only } = options;
    let chosen = plan.chosen(only)?;
    if *in_use && source.is_postgres() {
        let message = "--in-use is not supported for PostgreSQL";
        return Err(Error::refused(message).with_hint(
            "cut over once the source is idle; until then, PostgreSQL accepts both generated IDs \
             and target IDs",
        ));
    }
    let survey = plan.survey(source).await?;
    let sequences = Sequences::checked(store, &source.options).await?;
    let mut blockers = coverage_problems(plan, &survey);
    blockers.extend(sequences.orphaned(plan).await);
    let advice = if source.is_postgres() {
        ""
    } else {
        ": stop its writers, or pass `--in-use` if they can supply IDs from now on"
    };
    let dynamic = dynamic_trigger(source, &survey).filter(|_| only.is_empty());
    let mut ready = Vec::new();
    for (planned, status) in check_entries(source, plan, &sequences, *over).await? {
        if !chosen.contains(&planned) {
            continue;
        }
        // Check every entry before closing any.
        let (filling, last) = (filling_trigger(planned, &survey), planned.last_of_source());
        let dependent_trigger = filling.or(dynamic);
        let limit =
            if dependent_trigger.is_some() { Limit::Fence(last) } else { Limit::Close(last) };
        let can_close = pending_statements(source, planned, limit).await;
        let checked = status.and_then(|(_, Measured { moved, furthest, over, .. })| {
            can_close.map_err(|error| error.in_one_line())?;
            match moved {
                0 => Ok(furthest),
                _ if *in_use || filling.is_some() => Ok(furthest),
                _ => Err(format!("the source issued {moved} more IDs within {over:.0?}{advice}")),
            }
        });
        match checked {
            Ok(furthest) => ready.push((planned, limit, furthest, dependent_trigger)),
            Err(problem) => blockers.push(Problem::new(&planned.name, problem)),
        }
    }
    if !blockers.is_empty() {
        return Ok(Err(blockers));
    }
    let mut report = Report::new();
    for (planned, limit, furthest, dependent_trigger) in ready {
        let statements = change.set(source, planned, limit).await;
        let closed = statements.map_err(|error| error.in_one_line()).map(|statements| Closed {
            sequence: planned.name.clone(),
            statements,
            furthest,
            filled_by: dependent_trigger.map(str::to_owned),
        });
        report.add(&planned.name, closed);
    }
    Ok(Ok(report))
}
