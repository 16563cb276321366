//! The `extend` step: gives the source a range of IDs that it reserves from the target.
//!
//! The range is recorded in the plan before the source changes. An interrupted run leaves at most
//! an unused range, and the next run reserves another.
//!
//! For example, the source's fence stops it at 1000, and the target is at 5000. This step reserves
//! 5001 to 6000, moves the boundary and the fence to 6000, and makes the source's counter continue
//! at 5001. The IDs from 1001 to 5000 remain the target's.

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::{SequenceName, StoreHandle};

use super::checks::{check_entries, check_sharding};
use super::propose::default_headroom;
use super::shard::{Shard, collect_all};
use super::watch::is_low;
use super::{Change, Measured, Report};
use crate::error::{EntryError, Error, with_hint};
use crate::plan::{Plan, Planned};
use crate::rules::limits::pending_statements;
use crate::rules::{Counter, State, end_of_columns};
use crate::sequences::Sequences;
use crate::source::{Limit, Source};
use crate::supply::Fence;

/// Options for [`add_headroom`].
#[derive(Clone, Debug)]
pub struct Headroom {
    /// How many IDs to give the source. Defaults as in [`Discover`](crate::Discover).
    pub ids: Option<u64>,
    /// How long to measure the source's ID rate.
    pub over: Duration,
    /// Entries whose headroom lasts fewer days than this count as low.
    pub days: u32,
    /// The sequences to extend. Empty means those whose headroom is low.
    pub only: Vec<SequenceName>,
}

impl Default for Headroom {
    /// Extends the sequences that have less than a week left, as `lseq migrate extend` does.
    fn default() -> Self {
        Self { ids: None, over: Duration::from_secs(10), days: 7, only: Vec::new() }
    }
}

/// The result of [`add_headroom`] for one sequence.
#[derive(Clone, Debug)]
pub struct Extended {
    /// The sequence name.
    pub sequence: SequenceName,
    /// The first and last ID of the source's new range.
    pub range: [i64; 2],
    /// The SQL that was run, or would be in a dry run.
    pub statements: Vec<String>,
}

/// Gives the source more IDs while both sides keep running, and records them in the plan's file.
///
/// # Errors
///
/// Those of [`cutover()`](crate::cutover()).
pub async fn add_headroom(
    plan: &mut Plan,
    source: &mut Source,
    store: &StoreHandle,
    change: Change,
    options: &Headroom,
) -> Result<Report<Extended>, Error> {
    let chosen = plan.chosen(&options.only)?;
    let mut shards = Shard::locked(plan, source, change, options.over).await?;
    // Another run may have recorded a range while this one waited for the lock. The shards have the
    // latest records.
    plan.seeded.clone_from(&shards[0].plan.seeded);
    let sequences = Sequences::checked(store, &shards[0].source.options).await?;

    let mut report = Report::new();
    let checked = check_entries(&mut shards, plan, &sequences, options.over).await?;
    for (entry, status) in checked.into_iter().enumerate() {
        if !chosen.contains(&entry) {
            continue;
        }

        // A failure in this block affects only this entry. `None` means that it needs no more IDs.
        let extended = async {
            let (target, measured) = status?;
            let value = target.timestamp.value;
            check_sharding(&mut shards, entry).await?;

            // Of shards with separate ranges, only the furthest moves to the new range.
            let shards = shards.iter_mut().zip(measured);
            let mut shards: Vec<_> =
                shards.filter(|(shard, _)| !shard.has_own_range(entry)).collect();
            let Some(need) = Need::of(plan, entry, value, &mut shards, options).await? else {
                return Ok(None);
            };

            let range = need.reserve(plan, entry, value, &sequences, change).await?;
            need.grant(plan, entry, &mut shards, range, change).await.map(Some)
        };

        if let Some(extended) = extended.await.transpose() {
            report.add(&plan.sequences[entry].name, extended);
        }
    }
    Ok(report)
}

/// What the shards of one entry need.
struct Need {
    /// How many IDs to reserve.
    ids: u64,
    /// The fewest IDs that are of any use to the counter.
    fewest: u64,
    /// How many IDs a counter skips at the start of its range, to keep its offset and its pools.
    skipped: u64,
    /// The last ID that the columns can store.
    end: i64,
    /// Why only the operator can move the generator.
    manual: Option<String>,
}

impl Need {
    /// Works out how many IDs an entry needs, and checks that its shards can move past `value`, the
    /// last ID that the target has reserved.
    ///
    /// Returns `None` if the entry is closed or has enough headroom, unless the operator has named
    /// it.
    async fn of(
        plan: &Plan,
        entry: usize,
        value: i64,
        shards: &mut [(&mut Shard<'_>, Measured)],
        options: &Headroom,
    ) -> Result<Option<Self>, EntryError> {
        let planned = &plan.sequences[entry];
        let is_named = !options.only.is_empty();
        let direction = planned.direction();

        // This starts without any restriction, and `add_shard` adds those of each shard.
        let mut need =
            Self { ids: 0, fewest: 1, skipped: 0, end: direction.after(0, u64::MAX), manual: None };
        let mut is_needed = is_named;
        let mut per_day = 0.0_f64;
        let mut counters = Vec::new();
        for (shard, measured) in shards.iter_mut() {
            let watched = shard.position(entry, *measured).await;
            if watched.is_closed && is_named {
                return Err(shard.locate("the source is closed by `cutover`"));
            }
            if watched.is_closed {
                return Ok(None);
            }

            let runs_out_soon =
                measured.days(watched.left).is_some_and(|days| days < options.days.into());
            is_needed |= runs_out_soon || is_low(plan, &watched);
            per_day = per_day.max(measured.per_day());

            let counter = shard.counter(entry, measured.reading).await;
            let counter = counter.map_err(|error| shard.locate(error))?;
            // A new range also repairs an interrupted extension, a restore, or a counter that was
            // set back.
            is_needed |= shard.lacks_last_range(entry)
                || counter.state == State::BeforeRange
                || (counter.state == State::Repeating && counter.manual.is_none());

            need.add_shard(shard, entry, &counter);
            counters.push(counter);
        }
        if !is_needed {
            return Ok(None);
        }

        need.check_generator(plan, planned, options)?;
        check_shards(shards, &counters, entry, value).await?;

        let ids = options.ids.unwrap_or_else(|| default_headroom(per_day, need.end));
        // The counter cannot issue the IDs that it skips at the start of the range, so they are
        // extra.
        need.ids = ids.max(need.fewest).saturating_add(need.skipped);
        need.fewest = need.fewest.saturating_add(need.skipped);
        Ok(Some(need))
    }

    /// Takes the counter and the columns of one shard into account.
    fn add_shard(&mut self, shard: &Shard<'_>, entry: usize, counter: &Counter) {
        if self.manual.is_none() {
            self.manual.clone_from(&counter.manual);
        }
        // A SQLite table without `AUTOINCREMENT` continues after its largest row.
        if self.manual.is_none() && counter.reading.counter.is_none() {
            self.manual = Some("its IDs do not come from a counter".to_owned());
        }

        let planned = &shard.plan.sequences[entry];
        self.end = planned.direction().nearest(self.end, end_of_columns(planned, &shard.survey));

        let pool = shard.source.counter_table(&planned.supply).map(|(_, pool)| pool.into());
        let step = shard.increment(entry);
        self.skipped = self.skipped.max(pool.unwrap_or((step - 1).saturating_mul(2)));

        // A sequence needs several values between its bounds.
        if planned.supply.counter.is_some() {
            self.fewest = self.fewest.max(pool.unwrap_or(step.saturating_mul(2).saturating_add(1)));
        }
    }

    /// Fails if the IDs come from a generator that this step can neither move nor predict.
    fn check_generator(
        &self,
        plan: &Plan,
        planned: &Planned,
        options: &Headroom,
    ) -> Result<(), EntryError> {
        if planned.fence == Fence::Counter
            && let Some(why) = &self.manual
        {
            return Err(EntryError(format!(
                "cannot move the source past the target's IDs, because {why}"
            )));
        }
        if plan.details(planned).is_clock && options.ids.is_none() {
            return Err("its IDs come from a clock: state how far it may go with --headroom".into());
        }
        Ok(())
    }

    /// Reserves a range for the source from the target sequence, which is at `value`, and records
    /// it in the plan. Returns its first and last ID. A dry run only predicts them.
    async fn reserve(
        &self,
        plan: &mut Plan,
        entry: usize,
        value: i64,
        sequences: &Sequences,
        change: Change,
    ) -> Result<[i64; 2], EntryError> {
        let planned = plan.sequences[entry].clone();
        let direction = planned.direction();
        let definition = planned.definition;
        let target_end = direction.furthest(definition.min_value(), definition.max_value());

        // The range must fit in the source's columns, and leave the target at least half of its
        // IDs.
        let ids = self.ids.min(direction.distance(value, self.end));
        let ids = ids.min(direction.distance(value, target_end) / 2);

        let no_ids_left = |value| {
            format!(
                "the target is at {value} and the source's columns end at {}, so no IDs are left for \
                 the source: cut over, or widen the columns",
                self.end
            )
        };
        if ids < self.fewest {
            return Err(EntryError(no_ids_left(value)));
        }
        // The source gets every ID in the range, so the reserved IDs must be consecutive.
        if definition.increment_by() != direction.unit() {
            return Err("its sequence must count by 1".into());
        }

        if !change.execute {
            return Ok([direction.after(value, 1), direction.after(value, ids)]);
        }

        let timeout = sequences.options.timeout;
        let sequence = open_sequence(&sequences.store, &planned.name).timeout(timeout);
        // This generator makes a single reservation, which may exceed the usual limit on a jump.
        // Prefetching would only waste IDs.
        let sequence = sequence.max_jump(ids).prefetch(false);
        let reserved = async { sequence.await?.reserve(ids).await }.await;
        let reserved = reserved.map_err(|error| with_hint(&error))?;

        // The target's clients may have reserved more since `value` was read, so the range can lie
        // partly or wholly beyond the end of the columns.
        let range = [reserved.first(), direction.nearest(reserved.last(), self.end)];
        if direction.is_beyond(range[0], range[1]) {
            return Err(EntryError(no_ids_left(reserved.last())));
        }

        plan.add_range(&planned, range, timeout).map_err(|error| {
            format!("{}; the source was not changed, so run this step again", error.in_one_line())
        })?;
        Ok(range)
    }

    /// Moves the counter and the fence of each shard to the range.
    ///
    /// If only the operator can move the generator, the fence still moves, and the error says what
    /// is left to do.
    async fn grant(
        &self,
        plan: &Plan,
        entry: usize,
        shards: &mut [(&mut Shard<'_>, Measured)],
        range @ [first, last]: [i64; 2],
        change: Change,
    ) -> Result<Extended, EntryError> {
        let planned = &plan.sequences[entry];
        let before_range = first.saturating_sub(planned.direction().unit());

        let mut changes = Vec::new();
        let mut has_gap = false;
        for (shard, measured) in shards {
            // The IDs between the source's ranges are the target's, so the new fence must reject
            // them. The shard's copy of the plan also needs the range that was just recorded.
            shard.set_gaps(&plan.gaps(planned, Some(range)), entry);
            shard.plan.seeded.clone_from(&plan.seeded);
            let in_shard = &shard.plan.sequences[entry];
            has_gap |= in_shard.last_of_source() != before_range;

            // IDs that are computed from a counter would overshoot the new range if the counter
            // jumped there. Such a counter is left alone, and only the fences of the tables move.
            let has_ids_ahead_of_counter = measured.reading.is_ahead(planned.direction());
            let supply = if self.manual.is_some() && has_ids_ahead_of_counter {
                in_shard.supply.without_counter()
            } else {
                in_shard.supply.clone()
            };
            let in_shard = Planned { supply, ..in_shard.clone() };
            let limit = Limit::Extend { last: before_range, boundary: last };
            changes.push(change.set(shard, entry, &in_shard, limit).await);
        }

        let unfinished = |problem| {
            format!("{problem}. To finish, run this step again with `--only {}`", planned.name)
        };
        let statements = collect_all(changes).map_err(unfinished)?.concat();

        // A generator reaches the new range unaided if that adjoins the old one, or if it is a
        // clock.
        match &self.manual {
            Some(why) if has_gap && !plan.details(planned).is_clock => Err(EntryError(format!(
                "the fence {} the IDs from {first} to {last}, but the source may not have moved \
                 there, because {why}: if its generator is still before {first}, advance it to that",
                if change.execute { "now allows" } else { "would allow" }
            ))),
            _ => Ok(Extended { sequence: planned.name.clone(), range, statements }),
        }
    }
}

/// Fails unless every shard can be fenced, and its tables accept the first ID past `value`.
async fn check_shards(
    shards: &mut [(&mut Shard<'_>, Measured)],
    counters: &[Counter],
    entry: usize,
    value: i64,
) -> Result<(), EntryError> {
    let mut checks = Vec::new();
    for ((shard, _), counter) in shards.iter_mut().zip(counters) {
        let (planned, source) = shard.entry(entry);
        let can_fence =
            pending_statements(source, planned, Limit::Fence(planned.last_of_source())).await;
        checks.push(can_fence.map(drop).map_err(|error| shard.locate(error)));

        let can_move = shard.check_move(entry, counter, value).await;
        checks.push(can_move.map_err(|why| shard.locate(why)));
    }
    collect_all(checks).map(drop)
}
