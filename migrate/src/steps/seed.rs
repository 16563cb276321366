//! The `seed` step: creates or advances a plan's sequences.
//!
//! Each sequence starts after its entry's boundary. That is safe only if no shard has a high-water
//! mark beyond the boundary.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::{Error as StoreError, SequenceName, StoreHandle};

use super::checks::{check_bounds, check_crossing, check_ranges};
use super::shard::{Shard, collect_all, measure_entries};
use super::{Measured, Report};
use crate::error::{EntryError, Error, Problem, with_hint};
use crate::plan::{Plan, Planned};
use crate::sequences::{
    Lookup, Placed, Placement, PriorState, STORE_UNAVAILABLE, SeedResult, Sequences, WriteMode,
    check_definition, check_ownership, stored,
};
use crate::source::Source;

/// Options for [`seed()`].
#[derive(Clone, Copy, Debug, Default)]
pub struct Seed {
    /// Whether to apply the changes. `false` is a dry run.
    pub execute: bool,
    /// Whether to take over unused sequences that an earlier plan for the same database created,
    /// and this plan's own sequences after a recovery has given them a new identity.
    pub adopt: bool,
    /// Whether to restore sequences whose row is missing, for example after an interrupted
    /// creation. Only safe if they have issued no ID at or after the planned start.
    pub recreate: bool,
}

/// The result of [`seed()`] for one sequence.
#[derive(Clone, Debug)]
pub struct Seeded {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The target's first ID.
    pub start_value: i64,
    /// The change made to the sequence.
    pub placed: Placed,
    /// The source's high-water mark.
    pub furthest: i64,
    /// The number of IDs that the source has issued since discovery.
    pub moved: u64,
    /// The number of IDs that the source may still issue.
    pub left: u64,
    /// Whether the sequence and the source may already have issued the same IDs.
    pub may_overlap: bool,
}

/// Creates a plan's sequences, or advances them to their planned start. Idempotent, and never moves
/// a sequence backward.
///
/// Rereads the source and rejects entries whose start it has reached. Records the store in the plan
/// file, so that later steps reject any other store.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused) if the plan is for another source or store, if its file
///   cannot be written, or if a configured watermark location is missing.
///
/// Failures of individual sequences are returned in the report.
pub async fn seed(
    plan: &mut Plan,
    source: &mut Source,
    store: &StoreHandle,
    options: Seed,
) -> Result<Report<Seeded>, Error> {
    let Seed { execute, adopt, recreate } = options;
    if execute && plan.file.as_os_str().is_empty() {
        let message = "the plan has no file in which to record the store, so nothing was seeded";
        return Err(Error::refused(message)
            .with_hint("save it with `Discovery::write`, and load it with `Plan::read`"));
    }

    let sequences = Sequences::new(store, source.options());
    let mut shards = Shard::all(plan, source).await?;
    let before = loop {
        let before = sequences.lookup_plan(plan, adopt).await?;
        // A concurrent run updates the plan before and after seeding. Retry until the lookups and
        // the plan are consistent.
        if !plan.refresh(sequences.options.timeout) {
            break before;
        }
    };

    let mut report = Report::new();
    let ready = ready(plan, &mut shards, &before, adopt, &mut report).await?;
    // New sequences are recorded as pending before they are created, so that the run after an
    // interruption can tell them from another plan's.
    if execute && !ready.is_empty() {
        let new: Vec<_> = ready.iter().filter(|ready| ready.is_new(plan)).collect();
        sequences.save_pending(plan, new.iter().map(|ready| &ready.planned))?;
    }

    let planned = ready.iter().map(|ready| (&ready.planned, ready.prior));
    let results = sequences.place(planned, WriteMode { execute, recreate }).await;
    let mut placed = Vec::new();
    for (ready, result) in ready.iter().zip(results) {
        match placement(plan, &ready.planned.name, result) {
            Ok(placement) => placed.push((ready, placement)),
            Err(problem) => report.problems.push(problem),
        }
    }

    // The plan now gets the identity of each sequence, which later steps compare with the store.
    if execute {
        let results: Vec<_> = placed
            .iter()
            .map(|(ready, placement)| SeedResult {
                planned: &ready.planned,
                before: stored(ready.before),
                placement,
            })
            .collect();
        report.problems.extend(sequences.save_seeded(plan, &results).await?);
    }

    report.done = placed.iter().map(|(ready, placement)| ready.seeded(placement.placed)).collect();
    Ok(report)
}

/// Interprets one result of [`Sequences::place`].
fn placement(
    plan: &Plan,
    name: &SequenceName,
    result: Option<Result<Option<Placement>, StoreError>>,
) -> Result<Placement, Problem> {
    match result {
        Some(Ok(Some(placement))) => Ok(placement),
        Some(Ok(None)) => {
            let problem = format!(
                "the sequence was dropped or repaired while this step ran, and it stays \
                 dropped; unless a rollback is in progress, run {} again",
                Suggestion::Seed(&plan.file)
            );
            Err(Problem::new(name, problem))
        }
        Some(Err(error)) => Err(Problem::from_store(name, &error)),
        None => Err(Problem::new(name, STORE_UNAVAILABLE)),
    }
}

/// A plan entry that has passed all checks for seeding.
struct Ready<'b> {
    planned: Planned,
    /// The high-water mark of all shards.
    furthest: i64,
    /// The least headroom of any shard.
    left: u64,
    /// The stored sequence before seeding.
    before: &'b Lookup,
    prior: PriorState,
}

/// Returns the entries whose sequence the plan can claim and whose boundary the source has not
/// crossed.
async fn ready<'b>(
    plan: &Plan,
    shards: &mut [Shard<'_>],
    before: &'b [Lookup],
    adopt: bool,
    report: &mut Report<Seeded>,
) -> Result<Vec<Ready<'b>>, Error> {
    let readings = measure_entries(shards, Duration::ZERO).await?;

    let mut ready = Vec::new();
    for (entry, (readings, lookup)) in readings.into_iter().zip(before).enumerate() {
        let planned = &plan.sequences[entry];
        match check_entry(plan, shards, entry, readings, lookup, adopt).await {
            Ok(checked) => ready.push(checked),
            Err(problem) => report.problems.push(Problem::new(&planned.name, problem)),
        }
    }
    Ok(ready)
}

/// Checks that every shard and the stored sequence allow an entry to be seeded.
async fn check_entry<'b>(
    plan: &Plan,
    shards: &mut [Shard<'_>],
    entry: usize,
    readings: Vec<Result<Measured, Error>>,
    lookup: &'b Lookup,
    adopt: bool,
) -> Result<Ready<'b>, EntryError> {
    let planned = &plan.sequences[entry];
    let mut high_water_marks = Vec::new();
    for (shard, measured) in shards.iter_mut().zip(readings) {
        let mark = check_shard(plan, shard, entry, measured, lookup, adopt).await;
        high_water_marks.push(mark.map_err(|problem| shard.locate(problem)));
    }

    // The report shows the worst case: the furthest ID and the least headroom of any shard.
    let mut furthest = planned.direction().before_all();
    let mut left = u64::MAX;
    for (shard, mark) in shards.iter().zip(collect_all(high_water_marks)?) {
        furthest = planned.direction().furthest(furthest, mark);
        left = left.min(shard.plan.sequences[entry].left(mark));
    }

    let prior = match lookup {
        Some(Err(StoreError::NotFound { .. })) => PriorState::Absent,
        Some(Ok(stored)) if stored.info.retired => PriorState::Dropped,
        _ if plan.seed_record(planned).is_some() => PriorState::Seeded,
        _ => PriorState::Active,
    };
    // A sequence that is behind the IDs already given to the source has lost writes. It needs a
    // recovery, and seeding must not hide that by advancing it.
    if let Some(stored) = stored(lookup) {
        check_ranges(plan, planned, stored.info.timestamp.value)?;
    }

    // If a dropped sequence has an unsuitable definition, the entry needs another name. That must
    // be reported now: `seed` next records the name in the plan, and refuses a rename from then on.
    if let Some(dropped) = stored(lookup).filter(|stored| stored.info.retired)
        && let Err(error) = check_definition(&dropped.info, planned, prior)
    {
        return Err(EntryError(format!(
            "{error}. A dropped sequence keeps its definition, so give this entry a new \
             name, and use that name in the application"
        )));
    }

    Ok(Ready { planned: planned.clone(), furthest, left, before: lookup, prior })
}

/// Checks that one shard allows an entry to be seeded, and returns its high-water mark.
async fn check_shard(
    plan: &Plan,
    shard: &mut Shard<'_>,
    entry: usize,
    measured: Result<Measured, Error>,
    lookup: &Lookup,
    adopt: bool,
) -> Result<i64, EntryError> {
    let planned = with_names_of(shard, plan, entry);

    // A sequence that does not exist yet has reserved nothing beyond the boundary.
    let reserved =
        stored(lookup).map_or(planned.last_of_source(), |stored| stored.info.timestamp.value);
    let furthest = check_current_boundary(shard, entry, measured?, reserved).await;
    let furthest = furthest.map_err(|problem| explain_crossing(plan, &planned, lookup, problem))?;

    // Once the sequence is seeded, `verify` compares its actual range with the columns instead.
    if plan.seed_record(&planned).is_none() {
        check_bounds(&planned, &shard.survey)?;
    }
    // The end of a shard's own range would look like another plan's fence.
    if !shard.has_own_range(entry) {
        check_ownership(plan, &planned, lookup, furthest, adopt, shard.source).await?;
    }
    Ok(furthest)
}

/// Returns an entry of `plan` with the table and counter names of `shard`. It keeps its original
/// boundary, because that is where the sequence in the store begins.
fn with_names_of(shard: &Shard<'_>, plan: &Plan, entry: usize) -> Planned {
    let supply = shard.plan.sequences[entry].supply.clone();
    Planned { supply, ..plan.sequences[entry].clone() }
}

/// Checks that a shard has not crossed the boundary that it enforces, which `extend` may have
/// moved. Returns its high-water mark.
async fn check_current_boundary(
    shard: &mut Shard<'_>,
    entry: usize,
    measured: Measured,
    reserved: i64,
) -> Result<i64, EntryError> {
    let planned = &shard.plan.sequences[entry];
    // On a rerun, the source may already contain IDs that the target has reserved.
    let measured = measured.without_target_ids(shard.source, planned, reserved);
    check_crossing(shard.source, planned, &measured).await?;
    Ok(measured.furthest)
}

/// Explains why the source appears to have crossed its boundary.
fn explain_crossing(
    plan: &Plan,
    planned: &Planned,
    lookup: &Lookup,
    problem: EntryError,
) -> EntryError {
    match lookup {
        // The source's rows may hold IDs from the reservations that the store has lost.
        Some(Err(error)) if error.stop().is_some() => EntryError(with_hint(error)),
        // The plan cannot adopt this sequence, but it can roll back a dropped one.
        Some(Ok(stored)) if plan.is_replaced(planned, &stored.identity) && !stored.info.retired => {
            EntryError(format!(
                "{problem}. Unless another plan uses the sequence, first run {} and {}",
                Suggestion::Drop(planned.name.as_str()),
                Suggestion::RollBack(&plan.file)
            ))
        }
        _ => problem,
    }
}

impl Ready<'_> {
    /// Returns whether to record the sequence as pending. One that was seeded and then lost its row
    /// keeps its record, because a pending record would accept any sequence of that name.
    fn is_new(&self, plan: &Plan) -> bool {
        match stored(self.before) {
            Some(stored) => stored.info.retired,
            None => plan.seed_record(&self.planned).is_none(),
        }
    }

    fn seeded(&self, placed: Placed) -> Seeded {
        let Self { planned, furthest, left, .. } = self;
        let direction = planned.direction();
        // The source has already advanced past every ID of a dropped sequence.
        let may_overlap = match placed {
            Placed::Advanced { before, first } if self.prior != PriorState::Dropped => {
                !direction.is_beyond(first, direction.nearest(before, *furthest))
            }
            _ => false,
        };

        Seeded {
            sequence: planned.name.clone(),
            start_value: planned.definition.start_value(),
            placed,
            furthest: *furthest,
            moved: direction.distance(planned.furthest, *furthest),
            left: *left,
            may_overlap,
        }
    }
}
