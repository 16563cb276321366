//! The check that a source's next ID is in its own range, and that its tables accept that ID.
//!
//! `verify` and `watch` report it. A step that changes the source runs it at its end, and first
//! checks the ID that it would move a counter to.

use std::time::Duration;

use lamport_seq::__private::Suggestion;

use super::checks::{check_crossing, read_failure};
use super::measure::Measured;
use super::resumption::why_manual;
use super::shard::Shard;
use super::watch::Watched;
use crate::error::EntryError;
use crate::plan::Planned;
use crate::rules::limits::{has_fence, is_closed, pending_statements};
use crate::rules::{check_ids_follow_counter, manual_generator, repeats_ids};
use crate::source::{Limit, Reading};
use crate::supply::{Fence, dotted};

impl Shard<'_> {
    /// Interprets a measurement, assuming that stored IDs beyond the boundary came from the target.
    pub(super) async fn position(&mut self, entry: usize, measured: Measured) -> Watched {
        let planned = &self.plan.sequences[entry];
        let end = planned.direction().after(0, u64::MAX);
        let measured = measured.without_target_ids(self.source, planned, end);
        let left = planned.left(measured.furthest);
        // The fence rejects a value unless its whole increment fits.
        let left = if left < self.increment(entry) { 0 } else { left };
        let is_closed = is_closed(self.source, planned).await;
        Watched { sequence: planned.name.clone(), left, measured, is_closed }
    }

    /// Like [`check_position`](Self::check_position), but also fails if the IDs may not come from the
    /// counter, which no step can repair.
    pub(super) async fn audit_position(
        &mut self,
        entry: usize,
        position: &Watched,
    ) -> Result<(), EntryError> {
        self.check_position(entry, position).await?;
        // Rows of the later ranges may have moved here.
        if self.has_own_range(entry) {
            return Ok(());
        }
        let (planned, reading) = (&self.plan.sequences[entry], position.measured.reading);
        check_ids_follow_counter(self.source, planned, &self.survey, reading).await
    }

    /// Fails unless the entry is closed, or its next ID is in its range and accepted by its tables.
    async fn check_position(&mut self, entry: usize, position: &Watched) -> Result<(), EntryError> {
        let (planned, reading) = (&self.plan.sequences[entry].clone(), position.measured.reading);
        if position.is_closed || !has_fence(planned, self.source) {
            return Ok(());
        }
        let problem = if self.is_set_back(entry, reading).await {
            match manual_generator(planned, &self.survey, reading) {
                // `extend` leaves such a counter where it is.
                Some(_) => "the source has no IDs left, because its counter is before its range",
                None => {
                    "its counter was set back, and would reach the target's IDs before its range"
                }
            }
        } else if self.repeats_ids(entry, reading).await? {
            "its counter was set back or overtaken, and would repeat IDs of the source"
        } else if position.left > 0 {
            return self.check_next_id(entry, reading).await;
        } else if self.is_meant_to_stop(entry) {
            return Ok(());
        } else {
            "the source has no IDs left, so its inserts fail"
        };
        Err(EntryError(format!(
            "{problem}: cut over, or run {}",
            Suggestion::Extend(&self.plan.file)
        )))
    }

    /// Returns whether the plan gave the source no headroom, or is from release 0.1.0, which closed
    /// a counter by exhausting it.
    fn is_meant_to_stop(&self, entry: usize) -> bool {
        let planned = &self.plan.sequences[entry];
        planned.left(planned.furthest) < self.increment(entry)
            || self.plan.seed_record(planned).is_some_and(|record| record.start_value.is_some())
    }

    /// Returns whether a counter, or any row of a counter table, is before the range that `extend`
    /// gave it.
    pub(super) async fn is_set_back(&mut self, entry: usize, reading: Reading) -> bool {
        let planned = &self.plan.sequences[entry];
        let (direction, mut ranges) = (planned.direction(), self.plan.ranges(planned).iter());
        let range = ranges.find(|[_, last]| *last == planned.last_of_source());
        let Some((&[first, _], counter)) = range.zip(reading.nearest_counter()) else {
            return false;
        };
        if !direction.is_beyond(first, direction.after(counter, 1)) {
            return false;
        }
        // `extend` leaves a counter behind its old fence if the IDs are computed from it.
        let counter = planned.supply.without_columns();
        let is_left_behind = reading.is_ahead(direction)
            && counter.counter.is_some()
            && self.source.holds(&counter, planned.fence, Limit::Fence(first)).await;
        !is_left_behind
    }

    /// Returns whether a counter that `extend` can move is behind the source's own IDs.
    pub(super) async fn repeats_ids(
        &mut self,
        entry: usize,
        reading: Reading,
    ) -> Result<bool, EntryError> {
        let planned = &self.plan.sequences[entry];
        Ok(!self.has_own_range(entry)
            && repeats_ids(self.source, planned, &self.survey, reading).await?
            && why_manual(self, entry, reading).await?.is_none())
    }

    async fn check_next_id(&mut self, entry: usize, reading: Reading) -> Result<(), EntryError> {
        let before_all = self.plan.sequences[entry].direction().before_all();
        self.check_move(entry, reading, before_all).await
    }

    /// Fails if a table would reject the ID that the counter issues once it is past `last`.
    pub(super) async fn check_move(
        &mut self,
        entry: usize,
        reading: Reading,
        last: i64,
    ) -> Result<(), EntryError> {
        let manual = why_manual(self, entry, reading).await?;
        // Only the operator knows the next ID of any other generator.
        let Some(counter) = reading.nearest_counter().filter(|_| manual.is_none()) else {
            return Ok(());
        };
        let planned = &self.plan.sequences[entry].clone();
        let direction = planned.direction();
        let increment = self.increment(entry);
        let pool = self.source.counter_table(&planned.supply).map(|(_, pool)| pool.into());
        let next = direction.after(counter, u64::from(pool.is_none()));
        let from = direction.furthest(next, direction.after(last, pool.unwrap_or(increment)));
        let id = direction.align(from, next, increment.try_into().unwrap_or(1));
        // Hibernate starts a row at 0, and its IDs at 1.
        self.check_accepts(planned, if id == 0 { direction.unit() } else { id }).await
    }

    /// Fails if one of the entry's tables would reject `id`.
    pub(super) async fn check_accepts(
        &mut self,
        planned: &Planned,
        id: i64,
    ) -> Result<(), EntryError> {
        for column in &planned.supply.columns {
            // An entry may have been accepted for any other reason.
            let waiver = format!("{} gets no new IDs", dotted(&column[..2]));
            if planned.accepted.as_ref().is_some_and(|reason| reason.contains(&waiver)) {
                continue;
            }
            if let Some(rejection) = self.source.rejection(column, id).await? {
                return Err(EntryError(format!(
                    "{rejection}: add a partition or change the constraint. If the table never \
                     gets such an ID, set `accepted = {waiver:?}` in the plan entry"
                )));
            }
        }
        Ok(())
    }

    /// Fails unless the whole fence of an entry is in place.
    pub(super) async fn check_fence(&mut self, entry: usize) -> Result<(), EntryError> {
        let planned = &self.plan.sequences[entry];
        let limit = Limit::Fence(planned.last_of_source());
        let pending = pending_statements(self.source, planned, limit).await?;
        // A table fence, which the first release always installed, is stricter and also suffices.
        if pending.is_empty() || self.source.holds(&planned.supply, Fence::Table, limit).await {
            return Ok(());
        }
        let fence = Suggestion::Fence(&self.plan.file);
        Err(EntryError(format!("the source is not fenced, or only in part; run {fence}")))
    }

    /// Reads the database again, and fails unless a step has left it as `limit` requires.
    pub(super) async fn check_result(
        &mut self,
        entry: usize,
        limit: Limit,
    ) -> Result<(), EntryError> {
        if let Limit::Extend { boundary, .. } = limit {
            self.plan.sequences[entry].move_boundary(boundary);
        }
        let (planned, source) = self.entry(entry);
        let reading = source.read(&planned.supply).await;
        let reading = reading.map_err(|error| read_failure(planned, error))?;
        if let Limit::Reopen { .. } = limit {
            if source.has_counters() && !source.holds(&planned.supply, planned.fence, limit).await {
                return Err("the source was changed meanwhile".into());
            }
            return self.check_next_id(entry, reading).await;
        }
        let measured = Measured::new(reading, reading, Duration::ZERO, planned.direction());
        let position = self.position(entry, measured).await;
        self.check_fence(entry).await?;
        let (planned, source) = self.entry(entry);
        check_crossing(source, planned, &position.measured).await?;
        if matches!(limit, Limit::Close(_)) && !position.is_closed && has_fence(planned, source) {
            return Err("the source is still open: run this step again".into());
        }
        self.check_position(entry, &position).await
    }
}
