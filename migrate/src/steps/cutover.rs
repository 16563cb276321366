//! Closes the source for good.

use std::time::Duration;

use lamport_seq::{SequenceName, StoreHandle};

use super::checks::{check_entries, coverage_problems};
use super::limits::pending_statements;
use super::{Change, Measured, Report};
use crate::error::{Error, Problem};
use crate::plan::{Plan, Planned};
use crate::sequences::Sequences;
use crate::source::{Limit, Source, Survey};

/// When [`cutover()`] closes the source, and how much of it.
#[derive(Clone, Debug)]
pub struct Cutover {
    /// For how long the source is watched.
    pub over: Duration,
    /// Close it though it gives ids meanwhile: the application brings them from then on. Not in PostgreSQL, where both kinds of
    /// rows are taken side by side.
    pub in_use: bool,
    /// These sequences alone; empty: all of the plan.
    pub only: Vec<SequenceName>,
}

/// A sequence whose source gives no ids any more, or would not.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Closed {
    /// The sequence.
    pub sequence: SequenceName,
    /// What was run in the source, or would be; empty if it was closed already.
    pub statements: Vec<String>,
    /// The last id that the source has given.
    pub furthest: i64,
    /// The trigger that fills its table and brings no id. Such a table is not closed, or every statement that runs the trigger
    /// would fail. Its fence stays.
    pub filled_by: Option<String>,
}

/// Closes the source for good, once it stands still and every sequence is in place.
///
/// Watches the source first. While anything is open, that is returned as the inner error, and nothing is changed. Then every
/// counter of the source ends where it is: what still asks it for an id gets an error, instead of an id that nobody looks for there.
/// A table in MySQL, MariaDB or SQLite takes rows that bring an id of the new side from then on.
///
/// # Errors
///
/// [`Invalid`](crate::ErrorKind::Invalid): the plan lacks a sequence that is named in `only`.
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source, or this one can't be closed while it is in use.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn cutover(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    options: &Cutover,
) -> Result<Result<Report<Closed>, Vec<Problem>>, Error> {
    let Cutover { over, in_use, only } = options;
    let chosen = plan.chosen(only)?;
    if *in_use && source.limits_counters() {
        let message = "a PostgreSQL is closed when it stands still";
        return Err(Error::refused(message).with_hint(
            "until then it takes rows with an id of the new side beside those that want one of its own",
        ));
    }
    let survey = plan.survey(source).await?;
    let mut open = coverage_problems(plan, &survey);
    open.extend(Sequences::new(store, &source.options).orphaned(plan).await);
    let advice = if source.limits_counters() {
        ""
    } else {
        ": stop what writes to it, or, if that can bring its ids from now on, close it with `--in-use`"
    };
    let mut still = Vec::new();
    for (planned, judged) in check_entries(source, plan, store, *over).await? {
        if !chosen.contains(&planned) {
            continue;
        }
        // One that can't be closed keeps all others open.
        let (filler, last) = (filler(planned, &survey), planned.last_of_source());
        let limit = if filler.is_some() { Limit::Fence(last) } else { Limit::Close(last) };
        let can_close = pending_statements(source, planned, limit).await;
        let checked = judged.and_then(|(_, Measured { moved, furthest, over, .. })| {
            can_close.map_err(|error| error.in_one_line())?;
            match moved {
                0 => Ok(furthest),
                _ if *in_use || filler.is_some() => Ok(furthest),
                _ => {
                    Err(format!("the source has given {moved} more ids within {over:.0?}{advice}"))
                }
            }
        });
        match checked {
            Ok(furthest) => still.push((planned, limit, furthest, filler)),
            Err(problem) => open.push(Problem::new(&planned.name, problem)),
        }
    }
    if !open.is_empty() {
        return Ok(Err(open));
    }
    let mut report = Report::new();
    for (planned, limit, furthest, filler) in still {
        let statements = change.set(source, planned, limit).await;
        let closed = statements.map_err(|error| error.in_one_line()).map(|statements| Closed {
            sequence: planned.name.clone(),
            statements,
            furthest,
            filled_by: filler.map(str::to_owned),
        });
        report.add(&planned.name, closed);
    }
    Ok(Ok(report))
}

/// The trigger that fills its table and leaves the ids to it, if one does.
fn filler<'s>(planned: &Planned, survey: &'s Survey) -> Option<&'s str> {
    let mut filled = survey.filled.iter().filter(|(supply, _)| planned.supply.covers(supply));
    filled.next().map(|(_, trigger)| &**trigger)
}
