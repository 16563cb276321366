//! Decides where one database resumes in a rollback, and whether it can.
//!
//! The database moves its counter past the IDs that the target has reserved, and removes the fence.
//! `Limit::Reopen` asks for both.

use lamport_seq::SequenceInfo;

use super::Change;
use super::checks::read_failure;
use super::shard::Shard;
use crate::direction::Direction;
use crate::error::EntryError;
use crate::plan::Planned;
use crate::rules::counter_tables::missing_row;
use crate::rules::limits::{has_fenced_table, pending_statements};
use crate::rules::{end_of_columns, tenants};
use crate::sequences::is_unused;
use crate::source::{Database, Limit, Reading, RunMode};
use crate::supply::Fence;

/// How one database takes an entry's IDs over again.
pub(super) struct Resumption {
    /// Whether the counter stays where it is, because it has a range before another shard's.
    stays: bool,
    /// Why only the operator can advance the generator.
    manual: Option<String>,
    /// The furthest ID in use that the counter has yet to pass, whatever the target has reserved.
    pub(super) ahead: Option<i64>,
    /// The last ID that the columns can store.
    end: i64,
    /// How far beyond the target's IDs the counter resumes.
    pool: u64,
    is_postgres: bool,
}

impl Resumption {
    /// Describes the database from a reading alone, before its counter is classified.
    fn new(shard: &mut Shard<'_>, entry: usize, reading: Reading) -> Self {
        let planned = &shard.plan.sequences[entry];
        let has_target_ids = reading
            .stored
            .is_some_and(|id| planned.direction().is_beyond(id, planned.last_of_source()));
        let has_left_range = shard.has_own_range(entry)
            && has_target_ids
            && shard.source.generates_ids(&planned.supply);

        Self {
            stays: shard.has_own_range(entry) && !has_left_range,
            manual: has_left_range.then(|| LEFT_RANGE.to_owned()),
            ahead: explicit_id(planned, reading),
            end: end_of_columns(planned, &shard.survey),
            pool: shard.source.counter_table(&planned.supply).map_or(1, |(_, pool)| pool.into()),
            is_postgres: shard.source.is_postgres(),
        }
    }

    /// Works out where one database resumes after the target sequence `info`, and checks that it
    /// can. Changes nothing. Returns `None` if an earlier run has resumed it.
    pub(super) async fn prepare(
        shard: &mut Shard<'_>,
        entry: usize,
        info: &SequenceInfo,
        change: Change,
    ) -> Result<Option<Self>, EntryError> {
        let planned = &shard.plan.sequences[entry].clone();
        let reading = shard.source.read(&planned.supply).await;
        let reading = reading.map_err(|error| read_failure(planned, error))?;

        let mut resumption = Self::new(shard, entry, reading);
        if info.retired && resumption.has_resumed(shard.source, planned, reading, info).await {
            return Ok(None);
        }

        // A tenant outside the plan may have taken IDs from this sequence. The rollback would not
        // advance that tenant's counter, which could then issue them again.
        if !is_unused(info) {
            let first = info.definition.start_value();
            tenants::check_rollback(shard.source, &shard.plan, planned, &shard.survey, first)
                .await?;
        }

        // A counter that is behind the source's own IDs must pass those too, even if the target has
        // reserved nothing.
        let counter = shard.counter(entry, reading).await?;
        if counter.is_behind_source_ids() {
            let direction = planned.direction();
            resumption.ahead =
                Some(direction.furthest(planned.furthest, reading.furthest(direction)));
        }
        // Any one reason why this step cannot advance the generator makes `limit` ask for the
        // operator's confirmation.
        let missing = missing_row(shard.source, planned, &shard.survey).await?;
        resumption.manual = resumption.manual.or(missing).or_else(|| counter.manual.clone());

        let limit = resumption.limit(planned, info)?;
        if let Some(last) = resumption.last(info) {
            shard.check_move(entry, &counter, last).await?;
        }

        // Dropping the sequence stops the target. The statements are rehearsed before that, so that
        // a missing privilege does not leave both sides unable to issue IDs.
        let batches = pending_statements(shard.source, planned, limit).await?;
        if change.execute && !info.retired {
            let rehearsed =
                shard.source.run(&batches, change.lock_timeout, RunMode::Rehearse).await;
            rehearsed.map_err(|error| error.about(&planned.supply))?;
        }
        Ok(Some(resumption))
    }

    /// Returns the ID to resume after, unless the counter stays where it is.
    fn last(&self, info: &SequenceInfo) -> Option<i64> {
        if self.stays {
            return None;
        }

        let direction = Direction::of(info.definition.increment_by());
        let reserved = (!is_unused(info)).then_some(info.timestamp.value);
        let ids = reserved.into_iter().chain(self.ahead);
        ids.reduce(|a, b| direction.furthest(a, b))
    }

    fn reopen(&self, planned: &Planned, info: &SequenceInfo) -> Limit {
        let before_all = planned.direction().before_all();
        // Only a bound that the fence has saved is removed, not the end of the shard's range.
        let boundary =
            if self.stays && self.is_postgres { before_all } else { planned.last_of_source() };
        Limit::Reopen { last: self.last(info).unwrap_or(before_all), boundary }
    }

    /// Returns the limit that resumes the database after the target's reservations.
    ///
    /// Requires confirmation if only the operator can advance the generator. `accepted` must
    /// contain the last reserved ID, so that an earlier note does not count.
    pub(super) fn limit(
        &self,
        planned: &Planned,
        info: &SequenceInfo,
    ) -> Result<Limit, EntryError> {
        // If the counter has no ID to pass, only the fence is removed.
        let Some(last) = self.last(info) else { return Ok(self.reopen(planned, info)) };
        // The columns need room after `last` for one ID, or for a whole pool of a counter table.
        if planned.direction().distance(last, self.end) < self.pool {
            return Err(EntryError(format!(
                "the target has reserved IDs up to {last}, but the source's columns end at {}: \
                 widen them and their counter, then retry",
                self.end
            )));
        }

        // No generator can collide with a target that has reserved nothing.
        if let Some(why) = &self.manual
            && !is_unused(info)
            && !is_confirmed(planned, last)
        {
            return Err(EntryError(format!(
                "cannot advance the source past {last} because {why}: stop the target's clients, \
                 make sure that the source's next ID will be beyond that number once this step has \
                 advanced the entry's counter, if it can. Then confirm it \
                 in the plan entry, including the number: `accepted = \"... {last} ...\"`"
            )));
        }
        Ok(self.reopen(planned, info))
    }

    /// Returns whether the database has already resumed after the dropped sequence's reservations.
    /// Any remaining fence then belongs to another plan.
    async fn has_resumed(
        &self,
        source: &mut Database,
        planned: &Planned,
        reading: Reading,
        info: &SequenceInfo,
    ) -> bool {
        let last = self.last(info);
        if has_fenced_counter(source, planned, last).await {
            return false;
        }
        if last.is_some_and(|last| !has_reached(planned, reading, last)) {
            return false;
        }

        // An interrupted rollback may have advanced the counter but left the fence of a table.
        if self.is_postgres || last.is_none() {
            return !has_fenced_table(source, planned).await;
        }
        source.holds(&planned.supply, planned.fence, self.reopen(planned, info)).await
    }
}

/// Returns whether the entry has a counter that cannot pass `last`, the ID to resume after. Without
/// such an ID, the boundary takes its place.
async fn has_fenced_counter(source: &mut Database, planned: &Planned, last: Option<i64>) -> bool {
    let counter = planned.supply.without_columns();
    let fence = Limit::Fence(last.unwrap_or(planned.last_of_source()));
    planned.supply.counter.is_some() && source.holds(&counter, Fence::Counter, fence).await
}

/// Returns whether the source is at or beyond `id`.
fn has_reached(planned: &Planned, reading: Reading, id: i64) -> bool {
    // Without a counter, only the stored IDs show how far the source has come.
    let position = reading.counter.or(reading.stored);
    position.is_some_and(|position| !planned.direction().is_beyond(id, position))
}

/// Returns whether the entry's `accepted` contains the number `last`.
fn is_confirmed(planned: &Planned, last: i64) -> bool {
    let Some(text) = &planned.accepted else { return false };
    let is_not_numeric = |c: char| !c.is_ascii_digit() && c != '-';
    let mut words = text.split_whitespace();
    words.any(|word| word.trim_matches(is_not_numeric) == last.to_string())
}

/// Returns the furthest stored ID if it is beyond the boundary and the counter has not issued it.
fn explicit_id(planned: &Planned, reading: Reading) -> Option<i64> {
    let direction = planned.direction();
    let is_explicit = planned.fence == Fence::Counter && reading.is_ahead(direction);
    reading.stored.filter(|id| is_explicit && direction.is_beyond(*id, planned.last_of_source()))
}

const LEFT_RANGE: &str = "it stores target IDs, which have moved its counter out of its range. The \
    shard with the last range resumes right after this number, so this one needs a new range beyond \
    all that the other will issue";
