//! Goes back to the source.

use lamport_seq::{Error as StoreError, SequenceInfo, SequenceName, StoreHandle};

use super::checks::entry_problem;
use super::{Change, Report};
use crate::error::{Error, Problem};
use crate::plan::{Plan, Planned};
use crate::sequences::{Sequences, StoredSequence, is_unused};
use crate::source::{Limit, Source};
use crate::supply::{Fence, dotted};

/// A sequence whose source goes on beyond all that the new side has reserved, or would.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// The sequence. It is dropped.
    pub sequence: SequenceName,
    /// The last id that it had reserved; the source's own last where there is none.
    pub reserved: i64,
    /// What was run in the source, or would be; empty if it goes on already.
    pub statements: Vec<String>,
}

/// Goes back to the source: it goes on beyond every id that the new side has reserved. `only`: these sequences alone; empty: all of
/// the plan.
///
/// Each sequence is dropped first, so that nothing is reserved after that; clients with
/// [`Verify::OnDoubt`](lamport_seq::Verify::OnDoubt) don't see it, and have to be stopped before. Then the source's counter
/// is raised and its limits are taken away. A new plan can bring the sequences back later.
///
/// # Errors
///
/// [`Invalid`](crate::ErrorKind::Invalid): the plan lacks a sequence that is named in `only`.
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn rollback(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    only: &[SequenceName],
) -> Result<Report<Returned>, Error> {
    let chosen = plan.chosen(only)?;
    let survey = plan.survey(source).await?;
    let sequences = Sequences::new(store, &source.options);
    let mut report = Report::new();
    for planned in chosen {
        // It could move a counter that gives no ids here any more.
        let returned = match entry_problem(plan, planned, &survey) {
            None => one(plan, planned, source, &sequences, change).await,
            Some(problem) => Err(problem),
        };
        match returned {
            Ok(returned) => report.done.extend(returned),
            Err(problem) => report.problems.push(problem),
        }
    }
    report.problems.extend(sequences.orphaned(plan).await);
    Ok(report)
}

async fn one(
    plan: &Plan,
    planned: &Planned,
    source: &mut Source,
    sequences: &Sequences,
    change: Change,
) -> Result<Option<Returned>, Problem> {
    let refused = |error: Error| Problem::new(&planned.name, error.in_one_line());
    let Some(known) = known(plan, planned, sequences).await? else { return Ok(None) };
    let name = &planned.name;
    if known.info.retired && is_back(planned, source, &known.info).await.map_err(refused)? {
        let reserved = last_of_both(planned, source, &known.info).await.map_err(refused)?;
        return Ok(Some(Returned { sequence: name.clone(), reserved, statements: Vec::new() }));
    }
    // The sequence stays if the source can't go on.
    let limit = reopen(planned, &known.info);
    check_maker(planned, source, &known.info).map_err(|problem| Problem::new(name, problem))?;
    let statements =
        source.statements(&planned.supply, planned.fence, limit).await.map_err(refused)?;
    if change.execute && !known.info.retired && !statements.is_empty() {
        let rehearsed = source.rehearse(&statements, change.lock_timeout).await;
        rehearsed.map_err(|error| refused(error.about(&planned.supply)))?;
    }
    let info = if change.execute && !known.info.retired {
        let dropped = sequences.catalog().drop(name).await;
        dropped.map_err(|error| Problem::from_store(name, &error))?
    } else {
        known.info
    };
    // It may have given more until it was dropped.
    check_maker(planned, source, &info).map_err(|problem| Problem::new(name, problem))?;
    let statements = change.set(source, planned, reopen(planned, &info)).await;
    let statements = statements.map_err(|error| {
        let dropped = if info.retired {
            "; the sequence is dropped already, and the source does not go on yet: run this step again before you do anything else"
        } else {
            ""
        };
        Problem::new(name, error.in_one_line() + dropped)
    })?;
    let reserved = last_of_both(planned, source, &info).await.map_err(refused)?;
    Ok(Some(Returned { sequence: name.clone(), reserved, statements }))
}

/// The last id that the sequence has reserved; the source's own last where there is none.
async fn last_of_both(
    planned: &Planned,
    source: &mut Source,
    info: &SequenceInfo,
) -> Result<i64, Error> {
    if !is_unused(info) {
        return Ok(info.timestamp.value);
    }
    let reading = source.read(&planned.supply).await?;
    Ok(reading.furthest(planned.direction()))
}

/// Whether the source goes on already, beyond all that the dropped sequence had reserved. A fence that is there is another plan's then.
async fn is_back(
    planned: &Planned,
    source: &mut Source,
    info: &SequenceInfo,
) -> Result<bool, Error> {
    let line = Limit::Fence(planned.last_of_source());
    if is_unused(info) {
        return Ok(!source.holds(&planned.supply, planned.fence, line).await);
    }
    let reading = source.read(&planned.supply).await?;
    let furthest = reading.counter.or(reading.stored);
    let last = info.timestamp.value;
    if furthest.is_none_or(|id| planned.direction().is_beyond(last, id)) {
        return Ok(false);
    }
    // A step that was killed may have moved the counter, and left a trigger.
    let is_open = source.limits_counters()
        || source.holds(&planned.supply, planned.fence, reopen(planned, info)).await;
    Ok(is_open)
}

/// The sequence in the store, if it is the one that was seeded. `None`: this plan has never come so far as to create it.
async fn known(
    plan: &Plan,
    planned: &Planned,
    sequences: &Sequences,
) -> Result<Option<StoredSequence>, Problem> {
    let known = match StoredSequence::get(&sequences.catalog(), &planned.name).await {
        Err(StoreError::NotFound { .. }) if plan.is_untouched(planned) => return Ok(None),
        // That a store doesn't know it never shows that nothing was given: another one may have given ids.
        Err(StoreError::NotFound { .. }) => None,
        known => Some(known.map_err(|error| Problem::from_store(&planned.name, &error))?),
    };
    let is_own = known.as_ref().is_some_and(|StoredSequence { info, .. }| {
        // Another plan may have brought it back and dropped it since: the source goes on beyond all that it has given.
        let is_dropped = info.retired && plan.is_seeded_into(sequences.store.location());
        is_dropped || plan.has_begun(planned, info.timestamp.value)
    });
    let refused = |problem: String| Problem::new(&planned.name, problem);
    if !is_own {
        let identity = known.as_ref().map(|known| &*known.identity);
        plan.check_seed_record(planned, identity).map_err(refused)?;
    }
    known.map(Some).ok_or_else(|| refused("it is not there".to_owned()))
}

/// A counter is moved beyond what the new side has reserved. Where that is nothing, it stays where it is.
fn reopen(planned: &Planned, info: &SequenceInfo) -> Limit {
    let last =
        if is_unused(info) { planned.direction().before_all() } else { info.timestamp.value };
    Limit::Reopen { last, line: planned.last_of_source() }
}

/// Only a counter can be moved on from here. Of whatever else makes the ids, the operator has to say that it goes on beyond the very
/// last one: what he has accepted before was about the fence.
fn check_maker(planned: &Planned, source: &Source, info: &SequenceInfo) -> Result<(), String> {
    let last = info.timestamp.value;
    let is_moved =
        planned.fence == Fence::Counter && planned.accepted.is_none() && source.has_counters();
    let is_said = |text: &String| {
        let sign = |c: char| !c.is_ascii_digit() && c != '-';
        text.split_whitespace().any(|word| word.trim_matches(sign) == last.to_string())
    };
    if is_moved || is_unused(info) || planned.accepted.as_ref().is_some_and(is_said) {
        return Ok(());
    }
    if let Some(counter) = &planned.supply.counter {
        return Err(format!(
            "this step moves {} beyond {last}, and can't tell whether that is all that makes its ids: have whatever else does go on beyond \
             that too, and write into its line that it does, with that number: `accepted = \"... {last} ...\"`",
            dotted(counter)
        ));
    }
    let why = if source.has_counters() {
        "its ids are not a counter's values"
    } else {
        "a list alone tells of it"
    };
    Err(format!(
        "{why}, so the source can't be moved beyond {last} from here: stop the new side, have whatever makes the ids go on beyond that, and \
         write into the plan what was done, with that number: `accepted = \"... {last} ...\"`"
    ))
}
