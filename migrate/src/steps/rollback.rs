//! The `rollback` step: returns ID allocation to the source.

use std::fmt::Display;

use lamport_seq::__private::Suggestion;
use lamport_seq::recovery::Observation;
use lamport_seq::{Error as StoreError, SequenceInfo, SequenceName, StoreHandle};

use super::checks::read_failure;
use super::{Change, Report};
use crate::error::{Error, Problem};
use crate::plan::{Plan, Planned};
use crate::rules::limits::is_fenced;
use crate::rules::{dependents, ids_ahead_of_counter, manual_generator};
use crate::sequences::{Sequences, StoredSequence, is_unused};
use crate::source::{Limit, Source, Survey};

/// The result of [`rollback()`] for one sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Returned {
    /// The name of the dropped sequence.
    pub sequence: SequenceName,
    /// The last ID that the sequence reserved, or the source's last ID if it reserved none.
    pub reserved: i64,
    /// The SQL that was run, or would be in a dry run. Empty if the source had already resumed.
    pub statements: Vec<String>,
}

/// Makes the source resume after every ID that the target has reserved. `only` selects sequences;
/// empty means all.
///
/// Each sequence is dropped first, to prevent further reservations. Clients that use
/// [`Verify::OnDoubt`](lamport_seq::Verify::OnDoubt) do not notice the drop and must be stopped
/// beforehand. The source counter is then advanced and its fence removed. A new plan can recreate
/// the sequences later.
///
/// A sequence whose row is missing or behind any evidence is refused until it is
/// [recovered](lamport_seq::Catalog::recover).
///
/// # Errors
///
/// - [`Invalid`](crate::ErrorKind::Invalid) if `only` names a sequence that is not in the plan.
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source, or a configured
///   watermark location is missing.
/// - [`Unavailable`](crate::ErrorKind::Unavailable) if the source does not respond.
pub async fn rollback(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    only: &[SequenceName],
) -> Result<Report<Returned>, Error> {
    let mut chosen = plan.chosen(only)?;
    let survey = plan.survey(source).await?;
    let sequences = Sequences::checked(store, &source.options).await?;
    let mut report = Report::new();
    chosen.sort_by_cached_key(|planned| !dependents(planned, plan, &survey).is_empty());
    for planned in chosen {
        let waiting = dependents(planned, plan, &survey);
        if let Some(other) = first_active(plan, &waiting, &report.done, &sequences).await {
            let problem = format!(
                "its counter may feed `{other}`, which has no other fence: roll that back first, \
                 or list its key in `independent` under [scope] if no counter feeds it"
            );
            report.problems.push(Problem::new(&planned.name, problem));
            continue;
        }
        match roll_back_entry(plan, planned, source, &survey, &sequences, change).await {
            Ok(returned) => report.done.extend(returned),
            Err(problem) => report.problems.push(problem),
        }
    }
    report.problems.extend(sequences.orphaned(plan).await);
    Ok(report)
}

/// Returns the first of `entries` that has not been rolled back, in this run or an earlier one.
async fn first_active<'p>(
    plan: &Plan,
    entries: &[&'p Planned],
    done: &[Returned],
    sequences: &Sequences,
) -> Option<&'p SequenceName> {
    for &planned in entries {
        let is_inactive = done.iter().any(|returned| returned.sequence == planned.name)
            || seeded_sequence(plan, planned, sequences)
                .await
                .is_ok_and(|stored| stored.is_none_or(|stored| stored.info.retired));
        if !is_inactive {
            return Some(&planned.name);
        }
    }
    None
}

async fn roll_back_entry(
    plan: &Plan,
    planned: &Planned,
    source: &mut Source,
    survey: &Survey,
    sequences: &Sequences,
    change: Change,
) -> Result<Option<Returned>, Problem> {
    let refused = |error: Error| Problem::new(&planned.name, error.in_one_line());
    let Some(stored) = seeded_sequence(plan, planned, sequences).await? else { return Ok(None) };
    let name = &planned.name;
    check_evidence(plan, name, sequences).await?;
    if stored.info.retired && has_resumed(planned, source, &stored.info).await.map_err(refused)? {
        let reserved = last_used_id(planned, source, &stored.info).await.map_err(refused)?;
        return Ok(Some(Returned { sequence: name.clone(), reserved, statements: Vec::new() }));
    }
    // Do not drop the sequence unless the source can resume.
    let limit = reopen(planned, &stored.info);
    let reading = source.read(&planned.supply).await;
    let reading = reading.map_err(|error| Problem::new(name, read_failure(planned, error)))?;
    let manual = if source.has_counters() {
        let ahead =
            ids_ahead_of_counter(source, planned, survey, reading).await.map_err(refused)?;
        manual_generator(planned, survey, reading).or(ahead)
    } else {
        Some("it is a CSV source".to_owned())
    };
    check_can_resume(planned, manual.as_deref(), &stored.info)?;
    let statements =
        source.statements(&planned.supply, planned.fence, limit).await.map_err(refused)?;
    if change.execute && !stored.info.retired && !statements.is_empty() {
        let rehearsed = source.rehearse(&statements, change.lock_timeout).await;
        rehearsed.map_err(|error| refused(error.about(&planned.supply)))?;
    }
    let info = if change.execute && !stored.info.retired {
        let dropped = sequences.catalog().drop(name).await;
        let dropped = dropped.map_err(|error| Problem::from_store(name, &error))?;
        // The store may have lost writes since the last check, and a drop succeeds regardless.
        if let Some(cause) = &dropped.rollback {
            return Err(needs_recovery(plan, name, cause));
        }
        dropped
    } else {
        stored.info
    };
    // The sequence may have reserved more IDs before it was dropped.
    check_can_resume(planned, manual.as_deref(), &info)?;
    let statements = change.set(source, planned, reopen(planned, &info)).await;
    let statements = statements.map_err(|error| {
        let dropped = if info.retired {
            format!(
                "; the sequence is already dropped but the source has not resumed: run {} again \
                 before any other step",
                Suggestion::RollBack(&plan.file)
            )
        } else {
            String::new()
        };
        Problem::new(name, error.in_one_line() + &dropped)
    })?;
    let reserved = last_used_id(planned, source, &info).await.map_err(refused)?;
    Ok(Some(Returned { sequence: name.clone(), reserved, statements }))
}

/// Fails if any evidence is beyond the row. Unlike a lookup, this also reads the reservation
/// records. Those are optional, so a failure to read them is ignored.
async fn check_evidence(
    plan: &Plan,
    name: &SequenceName,
    sequences: &Sequences,
) -> Result<(), Problem> {
    let evidence = sequences.catalog().evidence(name).await;
    let evidence = evidence.map_err(|error| Problem::from_store(name, &error))?;
    if evidence.was_moved {
        let problem = "the sequence was moved to another store, which has issued its IDs since; use \
            that store, and set `store` under [seeded] to its URL";
        return Err(Problem::new(name, problem));
    }
    let Some(Observation { source, value, .. }) = evidence.contradictions().next() else {
        return Ok(());
    };
    Err(needs_recovery(plan, name, &format!("its row is behind {value}, found in {source}")))
}

fn needs_recovery(plan: &Plan, name: &SequenceName, cause: &dyn Display) -> Problem {
    let problem = format!(
        "the store has lost reservations of the sequence: {cause}. The source was not changed. Run \
         {} to review the fix, apply it, and then run {}",
        Suggestion::Recover,
        Suggestion::RollBack(&plan.file)
    );
    Problem::new(name, problem)
}

/// Returns the last reserved ID, or the source's last ID if the sequence is unused.
async fn last_used_id(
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

/// Returns whether the source has already resumed after the dropped sequence's reservations. Any
/// remaining fence then belongs to another plan.
async fn has_resumed(
    planned: &Planned,
    source: &mut Source,
    info: &SequenceInfo,
) -> Result<bool, Error> {
    if is_unused(info) {
        return Ok(!is_fenced(source, planned, planned.last_of_source()).await);
    }
    let reading = source.read(&planned.supply).await?;
    let furthest = reading.counter.or(reading.stored);
    let last = info.timestamp.value;
    if furthest.is_none_or(|id| planned.direction().is_beyond(last, id)) {
        return Ok(false);
    }
    // An interrupted rollback may have advanced the counter but left a trigger.
    let is_open = source.is_postgres()
        || source.holds(&planned.supply, planned.fence, reopen(planned, info)).await;
    Ok(is_open)
}

/// Reads the sequence and checks that this plan seeded it. Returns `None` if the plan never tried
/// to create it.
async fn seeded_sequence(
    plan: &Plan,
    planned: &Planned,
    sequences: &Sequences,
) -> Result<Option<StoredSequence>, Problem> {
    let stored = match StoredSequence::get(&sequences.catalog(), &planned.name).await {
        Err(StoreError::NotFound { .. }) if plan.is_untouched(planned) => return Ok(None),
        // Absence does not prove that no IDs were issued: this may be the wrong store.
        Err(StoreError::NotFound { .. }) => None,
        stored => Some(stored.map_err(|error| Problem::from_store(&planned.name, &error))?),
    };
    let is_owned = stored.as_ref().is_some_and(|StoredSequence { info, .. }| {
        // Another plan may have recreated and dropped the sequence. Resuming after its value is
        // still safe.
        let is_dropped = info.retired && plan.is_seeded_into(sequences.store.location());
        is_dropped || plan.is_pending_at(planned, info.timestamp.value)
    });
    let refused = |problem: String| Problem::new(&planned.name, problem);
    if !is_owned {
        let identity = stored.as_ref().map(|stored| &*stored.identity);
        if let Some(identity) = identity {
            plan.check_identity(planned, identity, sequences.store.location()).map_err(refused)?;
        }
        plan.check_seed_record(planned, identity).map_err(refused)?;
    }
    stored.map(Some).ok_or_else(|| refused("the sequence does not exist".to_owned()))
}

/// Returns the limit that resumes the source after the target's reservations, if there are any.
fn reopen(planned: &Planned, info: &SequenceInfo) -> Limit {
    let last =
        if is_unused(info) { planned.direction().before_all() } else { info.timestamp.value };
    Limit::Reopen { last, boundary: planned.last_of_source() }
}

/// Requires confirmation if the source has a generator that only the operator can advance.
/// `accepted` must contain the last reserved ID, so that an earlier note does not count.
fn check_can_resume(
    planned: &Planned,
    manual: Option<&str>,
    info: &SequenceInfo,
) -> Result<(), Problem> {
    let last = info.timestamp.value;
    let confirms_last_id = |text: &String| {
        let is_not_numeric = |c: char| !c.is_ascii_digit() && c != '-';
        text.split_whitespace().any(|word| word.trim_matches(is_not_numeric) == last.to_string())
    };
    let is_confirmed = is_unused(info) || planned.accepted.as_ref().is_some_and(confirms_last_id);
    let Some(why) = manual.filter(|_| !is_confirmed) else { return Ok(()) };
    let problem = format!(
        "cannot advance the source past {last} because {why}: stop the target's clients, make \
         sure that the source's next ID will be beyond that number, then confirm it in the plan \
         entry, including the number: `accepted = \"... {last} ...\"`"
    );
    Err(Problem::new(&planned.name, problem))
}
