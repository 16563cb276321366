//! The check that a source's next ID is in its own range, and that its tables accept that ID.
//!
//! `verify` and `watch` report it. A step that changes the source runs it at its end, and first
//! checks the ID that it would move a counter to.

use std::time::Duration;

use lamport_seq::__private::Suggestion;

use super::checks::{check_crossing, read_failure};
use super::measure::Measured;
use super::shard::Shard;
use super::watch::Watched;
use crate::error::EntryError;
use crate::plan::{Planned, Rows};
use crate::rules::limits::{has_fence, is_closed, pending_statements};
use crate::rules::{Counter, State};
use crate::source::Limit;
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

    /// Fails if an open counter cannot safely issue its next ID. Besides running
    /// [`check_position`](Self::check_position), this detects changes that no step has made: IDs
    /// from another generator, a deleted row of a counter table, or a restore of the source.
    pub(super) async fn audit_position(
        &mut self,
        entry: usize,
        position: &Watched,
    ) -> Result<(), EntryError> {
        // A closed counter has no next ID, and one that cannot be fenced is left to the operator.
        let Some(counter) = self.open_counter(entry, position).await? else { return Ok(()) };
        self.check_position(entry, &counter, position.left).await?;
        // Stored IDs ahead of the counter may come from a generator that the fence does not stop.
        self.check_bypass(entry, &counter)?;

        // The application keeps this counter in a table, and takes a pool of IDs at a time from one
        // of its rows. That table now has fewer rows than the plan recorded.
        if let State::Incomplete { evidence } = counter.state {
            return Err(EntryError(format!(
                "{evidence}, and the application would start a missing row again at 0. Insert that \
                 row with a value at least one pool beyond every ID that it has issued. If its entity \
                 is gone, lower `rows` in the plan entry"
            )));
        }

        if self.lacks_last_range(entry) {
            return Err(EntryError(format!(
                "the source is not in the last range that the plan gives it: it was restored and may \
                 repeat IDs, or `extend` was interrupted. Run {}",
                Suggestion::Extend(&self.plan.file)
            )));
        }
        Ok(())
    }

    /// Classifies an entry's counter, unless it is closed or the source enforces nothing for it.
    async fn open_counter(
        &mut self,
        entry: usize,
        position: &Watched,
    ) -> Result<Option<Counter>, EntryError> {
        if position.is_closed || !has_fence(&self.plan.sequences[entry], self.source) {
            return Ok(None);
        }
        Ok(Some(self.counter(entry, position.measured.reading).await?))
    }

    /// Fails if the entry relies on the bound of a counter that its IDs are ahead of.
    pub(super) fn check_bypass(&self, entry: usize, counter: &Counter) -> Result<(), EntryError> {
        match &counter.state {
            // Rows of the later ranges may have moved to a shard with its own range.
            State::Bypassed { evidence, .. } if !self.has_own_range(entry) => {
                Err(EntryError(format!(
                    "{evidence}. If the counter was reset, or those rows were loaded with fixed keys, \
                 advance the counter past them. If they come from another generator, or are computed \
                 as with hi/lo, bounding the counter does not bound them: set `fence = \"table\"` in \
                 the plan entry, which also rejects target IDs"
                )))
            }
            _ => Ok(()),
        }
    }

    /// Fails unless an open counter's next ID is in its range and accepted by its tables.
    ///
    /// `left` is the source's remaining headroom. Having none is an error unless the plan intends
    /// it.
    async fn check_position(
        &mut self,
        entry: usize,
        counter: &Counter,
        left: u64,
    ) -> Result<(), EntryError> {
        let problem = match (&counter.state, &counter.manual) {
            // Only the operator can move this generator, so `extend` may have left its counter
            // behind. It need not have been set back.
            (State::BeforeRange, Some(_)) => {
                "the source has no IDs left, because its counter is before its range"
            }
            (State::BeforeRange, None) => {
                "its counter was set back, and would reach the target's IDs before its range"
            }
            // A shard with its own range is exempt: rows ahead of its counter may have been moved
            // there from a later shard.
            (State::Repeating, None) if !self.has_own_range(entry) => {
                "its counter was set back or overtaken, and would repeat IDs of the source"
            }
            _ if left > 0 => return self.check_next_id(entry, counter).await,
            _ if self.is_meant_to_stop(entry) => return Ok(()),
            _ => "the source has no IDs left, so its inserts fail",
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

    async fn check_next_id(&mut self, entry: usize, counter: &Counter) -> Result<(), EntryError> {
        let before_all = self.plan.sequences[entry].direction().before_all();
        self.check_move(entry, counter, before_all).await
    }

    /// Fails if a table would reject the ID that the counter issues once it is past `last`.
    pub(super) async fn check_move(
        &mut self,
        entry: usize,
        Counter { reading, manual, .. }: &Counter,
        last: i64,
    ) -> Result<(), EntryError> {
        // Only the operator knows the next ID of any other generator.
        let Some(counter) = reading.nearest_counter().filter(|_| manual.is_none()) else {
            return Ok(());
        };

        let planned = &self.plan.sequences[entry].clone();
        let direction = planned.direction();
        let increment = self.increment(entry);
        let pool = self.source.counter_table(&planned.supply).map(|(_, pool)| pool.into());

        // The reading of a counter table is its next ID, and that of any other counter its last.
        let next = if pool.is_some() { counter } else { direction.after(counter, 1) };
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
        if pending.is_empty() {
            return Ok(());
        }

        let has_table_fence = self.source.holds(&planned.supply, Fence::Table, limit).await;
        let problem = match (has_table_fence, self.plan.rows) {
            (false, _) => "the source is not fenced, or only in part",
            (true, Some(Rows::Stay)) => {
                "the source still has a table fence, which rejects target IDs"
            }
            // A table fence, which the first release always installed, is stricter and also
            // suffices.
            (true, _) => return Ok(()),
        };
        Err(EntryError(format!("{problem}; run {}", Suggestion::Fence(&self.plan.file))))
    }

    /// Reads the database again, and fails unless a step has left it as `limit` requires.
    pub(super) async fn check_result(
        &mut self,
        entry: usize,
        limit: Limit,
    ) -> Result<(), EntryError> {
        // After an extension, the checks below must use the new boundary.
        if let Limit::Extend { boundary, .. } = limit {
            self.plan.sequences[entry].move_boundary(boundary);
        }

        let (planned, source) = self.entry(entry);
        let reading = source.read(&planned.supply).await;
        let reading = reading.map_err(|error| read_failure(planned, error))?;

        // A rollback leaves no boundary to check. The fence must be gone, and the tables must
        // accept the counter's next ID.
        if let Limit::Reopen { .. } = limit {
            if source.has_counters() && !source.holds(&planned.supply, planned.fence, limit).await {
                return Err("the source was changed meanwhile".into());
            }
            let counter = self.counter(entry, reading).await?;
            return self.check_next_id(entry, &counter).await;
        }

        // Only the position matters here, not the rate, so one reading serves as both.
        let measured = Measured::new(reading, reading, Duration::ZERO, planned.direction());
        let position = self.position(entry, measured).await;
        self.check_fence(entry).await?;

        let (planned, source) = self.entry(entry);
        check_crossing(source, planned, &position.measured).await?;
        if matches!(limit, Limit::Close(_)) && !position.is_closed && has_fence(planned, source) {
            return Err("the source is still open: run this step again".into());
        }

        // Only a counter that is fenced and still open has a next ID to check.
        let Some(counter) = self.open_counter(entry, &position).await? else { return Ok(()) };
        self.check_position(entry, &counter, position.left).await
    }
}
