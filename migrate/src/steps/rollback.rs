//! The `rollback` step: returns ID allocation to the source.
//!
//! For each plan entry, the step drops the target sequence. It then moves the counter of each shard
//! past the target's IDs, and removes the fence.

use std::collections::BTreeSet;
use std::fmt::Display;
use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::recovery::{Evidence, Observation};
use lamport_seq::{Error as StoreError, SequenceInfo, SequenceName, StoreHandle};

use super::checks::{check_ranges, check_sharding};
use super::resumption::Resumption;
use super::shard::{Shard, collect_all};
use super::{Change, Report};
use crate::error::{EntryError, Error, Problem};
use crate::plan::{Plan, Planned};
use crate::rules::dependents;
use crate::sequences::{Lookup, STORE_UNAVAILABLE, Sequences, StoredSequence, is_unused};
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
/// The sequences are dropped first, to prevent further reservations. Each source counter is then
/// advanced and its fence removed. A new plan can recreate the sequences later.
///
/// A sequence whose row is missing or behind any evidence is refused until it is
/// recovered.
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
    let chosen: BTreeSet<_> = plan.chosen(only)?.into_iter().collect();
    let no_measuring_time = Duration::ZERO;
    let mut shards = Shard::locked(plan, source, change, no_measuring_time).await?;
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;

    // An interrupted run may have left sequences partly dropped. Those drops are completed first.
    let mut finished = vec![Ok(()); chosen.len()];
    if change.execute {
        let names = chosen.iter().map(|entry| plan.sequences[*entry].name.clone());
        finished = sequences.finish_drops(names.collect()).await;
    }

    // The fence of one entry's counter may be all that bounds the IDs of other entries. Such a
    // counter is reopened in a second stage, after those entries have been rolled back.
    let mut report = Report::new();
    let mut first_stage = Vec::new();
    let mut second_stage = Vec::new();
    for (entry, finished) in chosen.into_iter().zip(finished) {
        let dependent_entries = dependents(&plan.sequences[entry], plan, &shards[0].survey);
        match finished {
            Ok(()) if dependent_entries.is_empty() => first_stage.push((entry, dependent_entries)),
            Ok(()) => second_stage.push((entry, dependent_entries)),
            Err(problem) => report.problems.push(problem),
        }
    }

    for stage in [first_stage, second_stage] {
        let ready = prepare_stage(plan, stage, &mut shards, &sequences, change, &mut report).await;
        drop_and_resume(plan, ready, &mut shards, &sequences, change, &mut report).await;
    }

    // A seeded sequence whose entry was removed from the plan has not been rolled back.
    report.problems.extend(sequences.orphaned(plan).await);
    Ok(report)
}

/// Returns the entries that can be rolled back, and reports the others. Each entry of `stage` comes
/// with those that must have been rolled back before it.
async fn prepare_stage(
    plan: &Plan,
    stage: Vec<(usize, Vec<&Planned>)>,
    shards: &mut [Shard<'_>],
    sequences: &Sequences,
    change: Change,
    report: &mut Report<Returned>,
) -> Vec<Ready> {
    // The store is read for all entries at once. Each shard has only one connection.
    let planned = stage.iter().map(|(entry, _)| &plan.sequences[*entry]);
    let names: Vec<_> = planned.clone().map(|planned| planned.name.clone()).collect();
    let lookups = sequences.lookup(planned).await;
    let readings = lookups.into_iter().zip(sequences.evidence(&names).await);

    let mut ready = Vec::new();
    for ((entry, dependent_entries), reading) in stage.into_iter().zip(readings) {
        if let Some(other) = first_active(plan, &dependent_entries, &report.done, sequences).await {
            let problem = format!(
                "its counter may feed `{other}`, which has no other fence: roll that back \
                 first, or list its key in `independent` under [scope] if no counter feeds it"
            );
            report.problems.push(Problem::new(&plan.sequences[entry].name, problem));
            continue;
        }

        match prepare(plan, entry, reading, shards, sequences, change).await {
            Ok(prepared) => ready.extend(prepared),
            Err(problem) => report.problems.push(problem),
        }
    }
    ready
}

/// Drops the sequences, so that they reserve no more IDs, and then resumes the source after each.
async fn drop_and_resume(
    plan: &Plan,
    ready: Vec<Ready>,
    shards: &mut [Shard<'_>],
    sequences: &Sequences,
    change: Change,
    report: &mut Report<Returned>,
) {
    // Dropping returns each sequence's final value. A dry run uses the value that was read earlier.
    let infos = ready.iter().map(|ready| ready.info.clone());
    let infos = if change.execute {
        sequences.drop_all(infos.collect()).await
    } else {
        infos.map(Ok).collect()
    };

    for (ready, info) in ready.into_iter().zip(infos) {
        let resumed = match info {
            Ok(info) => resume(plan, Ready { info, ..ready }, shards, change).await,
            Err(problem) => Err(problem),
        };
        match resumed {
            Ok(returned) => report.done.push(returned),
            Err(problem) => report.problems.push(problem),
        }
    }
}

/// Returns the first of `entries` that has not been rolled back, in this run or an earlier one.
async fn first_active<'p>(
    plan: &Plan,
    entries: &[&'p Planned],
    done: &[Returned],
    sequences: &Sequences,
) -> Option<&'p SequenceName> {
    let is_done = |planned: &Planned| done.iter().any(|returned| returned.sequence == planned.name);
    let others: Vec<_> = entries.iter().copied().filter(|planned| !is_done(planned)).collect();
    let lookups = sequences.lookup(others.iter().copied()).await;

    others.into_iter().zip(lookups).find_map(|(planned, lookup)| {
        let is_inactive = seeded_sequence(plan, planned, lookup, sequences)
            .is_ok_and(|stored| stored.is_none_or(|stored| stored.info.retired));
        (!is_inactive).then_some(&planned.name)
    })
}

/// An entry that every shard can resume.
struct Ready {
    entry: usize,
    info: SequenceInfo,
    /// One for each shard, or `None` for a shard that has resumed.
    resumptions: Vec<Option<Resumption>>,
}

/// Checks that an entry can be rolled back. Returns `None` if it has no sequence.
async fn prepare(
    plan: &Plan,
    entry: usize,
    (lookup, evidence): (Lookup, Result<Evidence, Problem>),
    shards: &mut [Shard<'_>],
    sequences: &Sequences,
    change: Change,
) -> Result<Option<Ready>, Problem> {
    let planned = &plan.sequences[entry];
    let Some(stored) = seeded_sequence(plan, planned, lookup, sequences)? else { return Ok(None) };
    let name = &planned.name;
    check_ranges(plan, planned, stored.info.timestamp.value)
        .map_err(|why| Problem::new(name, why))?;
    // If the store has lost writes, resuming after the sequence's value would repeat IDs.
    check_evidence(plan, name, &evidence?)?;

    // Do not drop the sequence unless every shard can resume. How the shards divide the IDs is
    // checked only if their counters have target IDs to pass.
    if !is_unused(&stored.info) {
        check_sharding(shards, entry).await.map_err(|problem| Problem::new(name, problem))?;
    }
    let mut resumptions = Vec::new();
    for shard in shards.iter_mut() {
        let resumption = Resumption::prepare(shard, entry, &stored.info, change).await;
        resumptions.push(resumption.map_err(|problem| shard.locate(problem)));
    }
    let resumptions = collect_all(resumptions).map_err(|problem| Problem::new(name, problem))?;

    // A counter fence admits explicit IDs, unlike a table fence. If one of them is beyond the
    // sequence's reservations, the store has lost writes or another generator is at work.
    let ahead = resumptions.iter().flatten().filter_map(|resumption| resumption.ahead);
    if planned.fence == Fence::Counter
        && let Some(id) = ahead.reduce(|a, b| planned.direction().furthest(a, b))
    {
        check_reserved(plan, planned, id, sequences).await?;
    }

    Ok(Some(Ready { entry, info: stored.info, resumptions }))
}

/// Moves every shard past the sequence's reservations, and removes its fence. The caller has
/// already dropped the sequence, unless this is a dry run.
async fn resume(
    plan: &Plan,
    Ready { entry, info, resumptions }: Ready,
    shards: &mut [Shard<'_>],
    change: Change,
) -> Result<Returned, Problem> {
    let name = &info.name;
    let direction = plan.sequences[entry].direction();

    // `info.rollback` means that the store has lost writes, and is unrelated to this step's name.
    // That may have happened since the last check, and a drop succeeds regardless.
    if let Some(cause) = &info.rollback {
        return Err(needs_recovery(plan, name, cause));
    }

    let mut statements = Vec::new();
    let mut last_ids = Vec::new();
    for (shard, resumption) in shards.iter_mut().zip(resumptions) {
        let planned = shard.plan.sequences[entry].clone();
        let resumed = async {
            // A shard that an earlier run has resumed needs no change.
            if let Some(resumption) = resumption {
                // The sequence may have reserved more IDs before it was dropped.
                let limit = resumption.limit(&planned, &info).map_err(|why| shard.locate(why))?;
                statements.extend(change.set(shard, entry, &planned, limit).await?);
            }
            last_used_id(&planned, shard.source, &info).await.map_err(|error| shard.locate(error))
        };
        last_ids.push(resumed.await);
    }

    let last_ids = collect_all(last_ids).map_err(|problem| not_resumed(plan, &info, problem))?;
    let reserved =
        last_ids.into_iter().fold(direction.before_all(), |a, b| direction.furthest(a, b));
    Ok(Returned { sequence: name.clone(), reserved, statements })
}

/// Reports a failure to resume, and how to finish the rollback if the sequence is already dropped.
fn not_resumed(plan: &Plan, info: &SequenceInfo, problem: EntryError) -> Problem {
    let name = &info.name;
    if !info.retired {
        return Problem::new(name, problem);
    }

    let problem = format!(
        "{problem}; the sequence is already dropped but the source has not resumed: run {} \
         again before any other step",
        Suggestion::RollBack(&plan.file)
    );
    Problem::new(name, problem)
}

/// Fails if any evidence is beyond the row. Unlike a lookup, this also reads the reservation
/// records. Those are optional, so a failure to read them is ignored.
fn check_evidence(plan: &Plan, name: &SequenceName, evidence: &Evidence) -> Result<(), Problem> {
    if evidence.was_moved() {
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

/// Checks that this plan seeded the sequence. Returns `None` if the plan never tried to create it.
fn seeded_sequence(
    plan: &Plan,
    planned: &Planned,
    lookup: Lookup,
    sequences: &Sequences,
) -> Result<Option<StoredSequence>, Problem> {
    let stored = match lookup.ok_or_else(|| Problem::new(&planned.name, STORE_UNAVAILABLE))? {
        Err(StoreError::NotFound { .. }) if plan.is_untouched(planned) => return Ok(None),
        // Absence does not prove that no IDs were issued: this may be the wrong store.
        Err(StoreError::NotFound { .. }) => None,
        stored => Some(stored.map_err(|error| Problem::from_store(&planned.name, &error))?),
    };

    // Two kinds of sequence need not match the recorded identity. One was dropped in the plan's
    // store: even if another plan recreated it first, resuming after its value is safe. The other
    // was left by an interrupted `seed`, which had not recorded an identity yet.
    let skips_identity_check = stored.as_ref().is_some_and(|StoredSequence { info, .. }| {
        let is_dropped = info.retired && plan.is_seeded_into(sequences.store.location());
        is_dropped || plan.is_pending_at(planned, info.timestamp.value)
    });

    let refused = |problem: EntryError| Problem::new(&planned.name, problem);
    if !skips_identity_check {
        let identity = stored.as_ref().map(|stored| &*stored.identity);
        if let Some(identity) = identity {
            plan.check_identity(planned, identity, sequences.store.location()).map_err(refused)?;
        }
        plan.check_seed_record(planned, identity).map_err(refused)?;
    }

    stored.map(Some).ok_or_else(|| refused("the sequence does not exist".into()))
}
