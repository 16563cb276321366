//! The `rollback` step: returns ID allocation to the source.

use std::fmt::Display;
use std::time::Duration;

use lamport_seq::__private::{Declaration, Suggestion};
use lamport_seq::recovery::Observation;
use lamport_seq::{Error as StoreError, SequenceInfo, SequenceName, StopCause, StoreHandle};

use super::checks::{check_ranges, check_sharding};
use super::resumption::Resumption;
use super::shard::Shard;
use super::{Change, Report};
use crate::error::{EntryError, Error, Problem};
use crate::plan::{Plan, Planned};
use crate::rules::dependents;
use crate::sequences::{Sequences, StoredSequence, is_unused};
use crate::source::{Database, Source};
use crate::supply::Fence;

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
/// Each sequence is dropped first, to prevent further reservations. The source counter is then
/// advanced and its fence removed. A new plan can recreate the sequences later.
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
    let chosen = plan.chosen(only)?;
    let mut shards = Shard::locked(plan, source, change, Duration::ZERO).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;
    let mut report = Report::new();
    let waiting = |entry: usize| dependents(&plan.sequences[entry], plan, &shards[0].survey);
    let mut chosen: Vec<_> = chosen.into_iter().map(|entry| (entry, waiting(entry))).collect();
    chosen.sort_by_key(|(_, waiting)| !waiting.is_empty());
    for (entry, waiting) in chosen {
        if let Some(other) = first_active(plan, &waiting, &report.done, &sequences).await {
            let problem = format!(
                "its counter may feed `{other}`, which has no other fence: roll that back first, \
                 or list its key in `independent` under [scope] if no counter feeds it"
            );
            report.problems.push(Problem::new(&plan.sequences[entry].name, problem));
            continue;
        }
        match roll_back_entry(plan, entry, &mut shards, &sequences, change).await {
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
    entry: usize,
    shards: &mut [Shard<'_>],
    sequences: &Sequences,
    change: Change,
) -> Result<Option<Returned>, Problem> {
    let planned = &plan.sequences[entry];
    if change.execute {
        finish_drop(&planned.name, sequences).await?;
    }
    let Some(stored) = seeded_sequence(plan, planned, sequences).await? else { return Ok(None) };
    let name = &planned.name;
    check_evidence(plan, planned, &stored.info, sequences).await?;
    let refused =
        |shard: &Shard<'_>, problem: EntryError| Problem::new(name, shard.locate(problem));
    // Do not drop the sequence unless every shard can resume.
    if !is_unused(&stored.info) {
        check_sharding(shards, entry).await.map_err(|problem| Problem::new(name, problem))?;
    }
    let mut resumptions = Vec::new();
    for shard in shards.iter_mut() {
        let resumption = Resumption::prepare(shard, entry, &stored.info, change).await;
        resumptions.push(resumption.map_err(|problem| refused(shard, problem))?);
    }
    let ahead = resumptions.iter().flatten().filter_map(|resumption| resumption.ahead);
    // A table fence has admitted no explicit ID.
    if planned.fence == Fence::Counter
        && let Some(id) = ahead.reduce(|a, b| planned.direction().furthest(a, b))
    {
        check_reserved(plan, planned, id, sequences).await?;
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
    let unfinished = |problem: EntryError| {
        if !info.retired {
            return Problem::new(name, problem);
        }
        let problem = format!(
            "{problem}; the sequence is already dropped but the source has not resumed: run {} \
             again before any other step",
            Suggestion::RollBack(&plan.file)
        );
        Problem::new(name, problem)
    };
    let (mut statements, mut reserved) = (Vec::new(), planned.direction().before_all());
    for (shard, resumption) in shards.iter_mut().zip(resumptions) {
        let own = shard.plan.sequences[entry].clone();
        if let Some(resumption) = resumption {
            // The sequence may have reserved more IDs before it was dropped.
            let limit =
                resumption.limit(&own, &info).map_err(|why| unfinished(shard.locate(why)))?;
            statements.extend(change.set(shard, entry, &own, limit).await.map_err(unfinished)?);
        }
        let last = last_used_id(&own, shard.source, &info).await;
        let last = last.map_err(|error| refused(shard, error.into()))?;
        reserved = planned.direction().furthest(reserved, last);
    }
    Ok(Some(Returned { sequence: name.clone(), reserved, statements }))
}

/// Completes the drop of an interrupted run.
async fn finish_drop(name: &SequenceName, sequences: &Sequences) -> Result<(), Problem> {
    let catalog = sequences.catalog();
    match catalog.get(name).await {
        Err(StoreError::Stopped(stop)) if stop.cause == StopCause::Retired => {
            catalog.drop(name).await.map(drop).map_err(|error| Problem::from_store(name, &error))
        }
        // S33: a repeated drop fails only once the first one is on disk.
        Ok(info)
            if info.retired
                && matches!(sequences.store.declaration(), Declaration::Skip { .. }) =>
        {
            let error = catalog.drop(name).await.err().filter(|error| error.stop().is_none());
            error.map_or(Ok(()), |error| Err(Problem::from_store(name, &error)))
        }
        // The next read reports any other error.
        _ => Ok(()),
    }
}

/// Fails if any evidence is beyond the row. Unlike a lookup, this also reads the reservation
/// records. Those are optional, so a failure to read them is ignored.
async fn check_evidence(
    plan: &Plan,
    planned: &Planned,
    info: &SequenceInfo,
    sequences: &Sequences,
) -> Result<(), Problem> {
    let name = &planned.name;
    check_ranges(plan, planned, info.timestamp.value).map_err(|why| Problem::new(name, why))?;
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

/// Fails if the sequence never reserved a stored ID. Whatever issued it may have issued later ones.
async fn check_reserved(
    plan: &Plan,
    planned: &Planned,
    id: i64,
    sequences: &Sequences,
) -> Result<(), Problem> {
    let name = &planned.name;
    // Read the sequence after the rows, because its clients may still be inserting.
    let info = sequences.catalog().get(name).await;
    let info = info.map_err(|error| Problem::from_store(name, &error))?;
    // A dropped sequence cannot be advanced, so the source resumes after the stored ID.
    if info.retired || !planned.direction().is_beyond(id, info.timestamp.value) {
        return Ok(());
    }
    let problem = format!(
        "{} has ID {id}, which the sequence has not reserved. The entry was not changed. If the \
         store may have lost writes, follow docs/guides/recovery.md with {}, and add \
         `--above={id} {}`. If another generator issued the ID, stop it, and run {} with the last \
         ID that it may have issued. Then repeat this step",
        planned.supply,
        Suggestion::RecoverMigration(&plan.file),
        name.shell_argument(),
        Suggestion::Advance(name.as_str())
    );
    Err(Problem::new(name, problem))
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
    source: &mut Database,
    info: &SequenceInfo,
) -> Result<i64, Error> {
    if !is_unused(info) {
        return Ok(info.timestamp.value);
    }
    let reading = source.read(&planned.supply).await?;
    Ok(reading.furthest(planned.direction()))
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
    let refused = |problem: EntryError| Problem::new(&planned.name, problem);
    if !is_owned {
        let identity = stored.as_ref().map(|stored| &*stored.identity);
        if let Some(identity) = identity {
            plan.check_identity(planned, identity, sequences.store.location()).map_err(refused)?;
        }
        plan.check_seed_record(planned, identity).map_err(refused)?;
    }
    stored.map(Some).ok_or_else(|| refused("the sequence does not exist".into()))
}
