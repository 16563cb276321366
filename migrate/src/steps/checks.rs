//! Consistency checks between a plan, its source and its target sequences.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::shell_word;
use lamport_seq::{Error as StoreError, SequenceInfo};

use super::measure::Measured;
use super::shard::{Shard, collect_all, measure_entries};
use crate::error::{EntryError, Error, ErrorKind, with_hint};
use crate::plan::{Plan, Planned, Sharding};
use crate::rules::limits::tables_hold;
use crate::rules::range_problem;
use crate::rules::shards::against_interleaving;
use crate::sequences::{Lookup, STORE_UNAVAILABLE, Sequences, StoredSequence, suits};
use crate::source::{Database, Found, Limit, Survey};
use crate::supply::Fence;

/// The target sequence and the measurement of each shard, or the problem with a plan entry.
pub(super) type Checked = Result<(SequenceInfo, Vec<Measured>), EntryError>;

/// Checks every plan entry against the source and the store. The results are in plan order.
pub(super) async fn check_entries(
    shards: &mut [Shard<'_>],
    plan: &Plan,
    sequences: &Sequences,
    over: Duration,
) -> Result<Vec<Checked>, Error> {
    let readings = measure_entries(shards, over).await?;
    let lookups = sequences.lookup(plan.sequences.iter()).await;

    let mut entries = Vec::new();
    for (entry, (readings, lookup)) in readings.into_iter().zip(lookups).enumerate() {
        entries.push(check_entry(shards, plan, entry, readings, lookup, sequences).await);
    }
    Ok(entries)
}

/// Checks that an entry's sequence matches the plan, and that no shard has crossed the boundary.
async fn check_entry(
    shards: &mut [Shard<'_>],
    plan: &Plan,
    entry: usize,
    readings: Vec<Result<Measured, Error>>,
    lookup: Lookup,
    sequences: &Sequences,
) -> Checked {
    let readings = shards.iter().zip(readings).map(|(shard, measured)| {
        measured.map_err(|error| shard.locate(read_failure(&shard.plan.sequences[entry], error)))
    });
    let mut measurements = collect_all(readings)?;

    let target = target(plan, &plan.sequences[entry], lookup, sequences.store.location())?;
    let value = target.timestamp.value;

    let roll_back = Suggestion::RollBack(&plan.file);
    let mut crossings: Vec<Result<(), _>> = Vec::new();
    for (shard, measured) in shards.iter_mut().zip(&mut measurements) {
        let (planned, source) = shard.entry(entry);
        // The store was read after the source, so `value` covers every target ID in its rows.
        *measured = measured.without_target_ids(source, planned, value);
        if let Err(problem) = check_crossing(source, planned, measured).await {
            let restart = restart_advice(source, planned).await.unwrap_or_default();
            let problem = shard.locate(format!("{problem}, after {roll_back}{restart}"));
            crossings.push(Err(problem));
        }
    }
    collect_all(crossings)?;

    Ok((target, measurements))
}

/// MariaDB accepts a restart beyond a sequence's fence, which looks as if it had issued those IDs.
async fn restart_advice(source: &mut Database, planned: &Planned) -> Option<String> {
    let counter = planned.supply.without_columns();
    let is_fenced_sequence = source.is_mysql()
        && counter.counter.is_some()
        && source.counter_table(&counter).is_none()
        && source.holds(&counter, Fence::Counter, Limit::Fence(planned.last_of_source())).await;
    is_fenced_sequence.then(|| {
        format!(
            ". Its sequence is fenced, so if that was restarted beyond its MAXVALUE, only restart \
             it with {}",
            planned.definition.start_value()
        )
    })
}

/// Returns the high-water mark of all shards.
pub(super) fn furthest(planned: &Planned, measured: &[Measured]) -> i64 {
    let each = measured.iter().map(|measured| measured.furthest);
    each.reduce(|a, b| planned.direction().furthest(a, b)).unwrap_or(planned.furthest)
}

/// The only reason in `accepted` that explains rows which do not interleave.
const MOVED_ROWS: &str = "rows were moved between shards";

/// Fails if the rows show that the auto-increment counters of an entry do not interleave as the
/// plan says. Advancing them all would then make them issue the same IDs.
pub(super) async fn check_sharding(
    shards: &mut [Shard<'_>],
    entry: usize,
) -> Result<(), EntryError> {
    let Shard { plan, survey, source, .. } = &shards[0];
    let planned = &plan.sequences[entry];
    // The rows are evidence only for auto-increment columns in a live database, and only if the
    // operator has not moved them between shards.
    if plan.sharding != Some(Sharding::Interleaved)
        || planned.accepted.as_ref().is_some_and(|reason| reason.contains(MOVED_ROWS))
        || !source.has_counters()
        || !survey.of(planned).any(Found::is_auto_increment)
    {
        return Ok(());
    }

    // After `extend`, only the rows of the current range are compared. Before it, all rows up to
    // the boundary are.
    let last = planned.last_of_source();
    let range = plan.ranges(planned).iter().copied().find(|range| range[1] == last);
    let tables = shards.iter_mut().map(|shard| shard.entry(entry));
    let tables = tables.map(|(planned, source)| (source, &planned.supply)).collect();

    match against_interleaving(tables, range.unwrap_or([i64::MIN, last])).await? {
        Some(evidence) => Err(EntryError(format!(
            "its counters {evidence}. If each shard has its own range, set `sharding = \"ranges\"` in \
             the plan, and `keeps_range = true` for all but the furthest shard of each entry. If \
             the rows were moved between shards, set `accepted = {MOVED_ROWS:?}` in the entry"
        ))),
        None => Ok(()),
    }
}

/// Fails if the source has issued an ID beyond its boundary.
pub(super) async fn check_crossing(
    source: &mut Database,
    planned: &Planned,
    measured: &Measured,
) -> Result<(), EntryError> {
    let crossing = planned.check_boundary(measured.furthest);
    // The table fences of earlier releases left the counter free, and rejected its values instead.
    if crossing.is_err() && tables_hold(source, planned, planned.last_of_source()).await {
        return measured.reading.stored.map_or(Ok(()), |stored| planned.check_boundary(stored));
    }
    crossing
}

/// Explains a failure to read a supply, typically because its table was renamed or dropped.
pub(super) fn read_failure(planned: &Planned, error: Error) -> String {
    let kind = error.kind();
    let why = error.about(&planned.supply).in_one_line();
    if kind != ErrorKind::Refused {
        return why;
    }
    format!(
        "{why}; if it was renamed, update its plan entry; if it was dropped, remove it from the \
         entry, and if that leaves nothing, remove the entry and run {}",
        Suggestion::Drop(planned.name.as_str())
    )
}

/// Rejects a sequence whose range exceeds its column's.
pub(super) fn check_bounds(planned: &Planned, survey: &Survey) -> Result<(), EntryError> {
    let mut own = survey.found.iter().filter(|found| planned.supply.covers(&found.supply));
    own.find_map(|found| range_problem(planned, found)).map(EntryError).map_or(Ok(()), Err)
}

/// Fails if a sequence at `value` has forgotten a range that the plan records for the source.
pub(super) fn check_ranges(plan: &Plan, planned: &Planned, value: i64) -> Result<(), EntryError> {
    match plan.source_end(planned) {
        Some(last) if planned.direction().is_beyond(last, value) => Err(EntryError(format!(
            "the store has lost the reservation of the source's IDs up to {last}, so both sides \
             can issue them: stop the source's writers, and follow every step of \
             docs/guides/recovery.md, because the target may have issued later IDs. Its command is \
             {}. If the source is to stay fenced, then give it a new range with {} and `--only {}`",
            Suggestion::RecoverMigration(&plan.file),
            Suggestion::Extend(&plan.file),
            shell_word(planned.name.as_str())
        ))),
        _ => Ok(()),
    }
}

/// Returns a target sequence after checking that it matches its plan entry.
fn target(
    plan: &Plan,
    planned: &Planned,
    lookup: Lookup,
    location: &str,
) -> Result<SequenceInfo, EntryError> {
    let StoredSequence { info, identity } = existing_sequence(plan, planned, lookup)?;

    let value = info.timestamp.value;
    if info.retired && plan.seed_record(planned).is_none() {
        return Err(EntryError(format!(
            "it was dropped, and this plan has not seeded it: run {}",
            Suggestion::Seed(&plan.file)
        )));
    }
    if info.retired {
        // Lost reservations are reported first, because they need a recovery before the rollback
        // that is suggested below.
        check_ranges(plan, planned, value)?;
        return Err(EntryError(format!(
            "it was dropped: if the source is to issue its IDs again, run {} with `--only {}`. Then \
             discover a new plan, or remove the entry and either list it in `ignored` or run {}. \
             After a restore, first see \"After a crash, restore or move\" in \
             docs/reference/migration-reference.md",
            Suggestion::RollBack(&plan.file),
            shell_word(planned.name.as_str()),
            plan.add_columns()
        )));
    }

    plan.check_identity(planned, &identity, location)?;
    if !suits(&info.definition, planned) {
        return Err(EntryError(format!(
            "the sequence is defined as {}, but its columns need {}",
            info.definition, planned.definition
        )));
    }

    check_ranges(plan, planned, value)?;
    let start = planned.definition.start_value();
    let is_before_start = planned.direction().is_beyond(planned.last_of_source(), value);
    match plan.check_seed_record(planned, Some(&identity)) {
        // If the entry was seeded and then edited, the edit is reported, since it also explains a
        // sequence that is before its start.
        Err(problem) if plan.seed_record(planned).is_some() => Err(problem),
        _ if is_before_start => Err(EntryError(format!(
            "the sequence is at {value} but must start at {start}: run {}",
            Suggestion::Seed(&plan.file)
        ))),
        checked => checked.map(|()| info),
    }
}

/// Returns the sequence that a lookup has found, or explains why there is none.
fn existing_sequence(
    plan: &Plan,
    planned: &Planned,
    lookup: Lookup,
) -> Result<StoredSequence, EntryError> {
    match lookup {
        Some(Ok(stored)) => Ok(stored),
        Some(Err(StoreError::NotFound { .. })) if plan.seed_record(planned).is_some() => {
            plan.check_seed_record(planned, None)?;
            Err("the sequence does not exist".into())
        }
        Some(Err(StoreError::NotFound { .. })) => {
            Err(EntryError(format!("it was not seeded: run {}", Suggestion::Seed(&plan.file))))
        }
        Some(Err(error)) => Err(EntryError(with_hint(&error))),
        None => Err(STORE_UNAVAILABLE.into()),
    }
}
