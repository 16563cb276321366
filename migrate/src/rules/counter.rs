//! Classifies a counter by comparing it with its rows and its range. Every step acts on the result.

use super::counter_tables::{deleted_rows, rows_behind};
use super::effects::manual_generator;
use super::findings::bypass;
use super::limits::is_closed;
use crate::error::Error;
use crate::plan::{Plan, Planned};
use crate::source::{Database, Feed, Limit, Reading, Survey};
use crate::supply::{Fence, dotted};

/// This many rows ahead of a column's default show that clients choose its IDs. Fewer are usually
/// manual inserts.
const SYSTEMATIC_ROWS: i64 = 10;

/// This many rows ahead of a counter show that it is behind. One is taken for a manual insert.
const FIXED_KEY_ROWS: i64 = 2;

/// The counter of one plan entry in one database.
pub(crate) struct Counter {
    pub(crate) reading: Reading,
    pub(crate) state: State,
    /// Why moving the counter does not move the IDs, so that only the operator can.
    pub(crate) manual: Option<String>,
}

/// Where a counter stands.
#[derive(PartialEq, Eq)]
pub(crate) enum State {
    /// No step has to repair it.
    Normal,
    /// Rows with fixed keys lie ahead of it. That is no fault, but a rollback moves it past them.
    Behind,
    /// It is about to issue IDs that the source has already used.
    Repeating,
    /// It is before the range that `extend` gave it.
    BeforeRange,
    /// Its bound is the entry's only fence, but the IDs may not be its values.
    Bypassed { evidence: String, may_be_reset: bool },
    /// It is a table that has lost a row.
    Incomplete { evidence: String },
}

impl Counter {
    pub(crate) async fn classify(
        source: &mut Database,
        plan: &Plan,
        planned: &Planned,
        survey: &Survey,
        reading: Reading,
    ) -> Result<Self, Error> {
        let manual = if !source.has_counters() {
            Some("it is a CSV source".to_owned())
        } else if reading.rows.is_none() && source.counter_table(&planned.supply).is_some() {
            Some("its counter table may have no row".to_owned())
        } else {
            manual_generator(planned, survey, reading)
        };

        let Some(position) = reading.counter.filter(|_| source.has_counters()) else {
            return Ok(Self { reading, state: State::Normal, manual });
        };

        let comparison = Comparison { source, plan, planned, survey, reading, position };
        let (state, evidence) = comparison.state().await?;
        Ok(Self { reading, state, manual: manual.or(evidence) })
    }

    /// Returns whether a rollback must move it past its rows, even if the target is unused.
    pub(crate) fn is_behind_source_ids(&self) -> bool {
        matches!(
            self.state,
            State::Behind | State::Repeating | State::Bypassed { may_be_reset: true, .. }
        )
    }
}

struct Comparison<'a> {
    source: &'a mut Database,
    plan: &'a Plan,
    planned: &'a Planned,
    survey: &'a Survey,
    reading: Reading,
    /// The last value that the counter has issued.
    position: i64,
}

impl Comparison<'_> {
    /// Classifies the counter by comparing its position with the plan and the stored IDs.
    ///
    /// The second value describes any evidence that moving the counter would not move the IDs. Only
    /// the operator can advance such a generator.
    async fn state(mut self) -> Result<(State, Option<String>), Error> {
        let Self { plan, planned, survey, reading, position, .. } = self;
        // If a counter table has lost a row, advancing its other rows does not move that row's IDs.
        if let Some(evidence) = deleted_rows(plan, planned, reading) {
            return Ok((State::Incomplete { evidence: evidence.clone() }, Some(evidence)));
        }
        if self.is_before_range().await {
            return Ok((State::BeforeRange, None));
        }

        // The IDs are the counter's values if the counter feeds every column directly, and no
        // stored code bypasses it by writing other IDs.
        let ids_are_counter_values = bypass(planned, survey).is_none()
            && survey.of(planned).all(|found| found.feed == Feed::Counter);
        if let Some(evidence) = self.ids_ahead().await? {
            return Ok(self.state_with_ids_ahead(evidence, ids_are_counter_values).await);
        }

        let furthest = reading.furthest(planned.direction());
        // Rows with fixed keys may still lie ahead of the counter: either the seed rows that the
        // plan records, or others that a query finds.
        let has_seed_rows_ahead = self.explained() != position;
        let state = if has_seed_rows_ahead {
            State::Behind
        } else if ids_are_counter_values && self.repeats_ids().await? {
            State::Repeating
        } else if ids_are_counter_values
            && self.has_rows_after(position, furthest, FIXED_KEY_ROWS).await?
        {
            State::Behind
        } else {
            State::Normal
        };
        Ok((state, None))
    }

    /// Like [`state`](Self::state), once `evidence` has shown IDs that are ahead of the counter.
    async fn state_with_ids_ahead(
        &mut self,
        evidence: String,
        is_proven: bool,
    ) -> (State, Option<String>) {
        let Self { planned, reading, .. } = *self;
        let has_counter_fence = planned.fence == Fence::Counter;
        // Behind a table fence, a low row of a counter table may be that of a hi/lo generator.
        let may_be_reset =
            is_proven || (has_counter_fence && !reading.is_ahead(planned.direction()));

        if has_counter_fence && !self.is_closed().await {
            (State::Bypassed { evidence: evidence.clone(), may_be_reset }, Some(evidence))
        } else if has_counter_fence && planned.accepted.is_none() {
            // `cutover` closes no bypassed counter, so these rows came after the cutover.
            (State::Behind, None)
        } else if may_be_reset {
            (State::Behind, Some(evidence))
        } else {
            (State::Normal, Some(evidence))
        }
    }

    /// Returns whether the counter, or any row of a counter table, is before its range.
    async fn is_before_range(&mut self) -> bool {
        let Self { plan, planned, reading, position, .. } = *self;
        let direction = planned.direction();
        let range = plan.ranges(planned).iter().find(|[_, last]| *last == planned.last_of_source());
        let Some(&[first, _]) = range else { return false };

        let next = direction.after(reading.nearest_counter().unwrap_or(position), 1);
        if !direction.is_beyond(first, next) {
            return false;
        }

        // `extend` leaves a counter behind its old fence if the IDs are computed from it.
        let counter = planned.supply.without_columns();
        let is_left_behind = reading.is_ahead(direction)
            && counter.counter.is_some()
            && self.source.holds(&counter, planned.fence, Limit::Fence(first)).await;
        !is_left_behind
    }

    /// Returns the last ID that the counter or the seed rows account for.
    fn explained(&self) -> i64 {
        let last_seed_row = self.plan.details(self.planned).last_seed_row;
        self.planned.direction().furthest(self.position, last_seed_row.unwrap_or(self.position))
    }

    /// Describes the evidence that the IDs are not the values of the counter, if there is any.
    async fn ids_ahead(&mut self) -> Result<Option<String>, Error> {
        let Self { planned, survey, position, .. } = *self;
        let Some(counter) = planned.supply.counter.as_ref().map(|path| dotted(path)) else {
            return Ok(None);
        };

        let explained = self.explained();
        let furthest = self.furthest_source_id().await?;
        if !planned.direction().is_beyond(furthest, explained) {
            return self.row_behind_its_table(&counter).await;
        }

        // In the other databases, an explicit ID advances an auto-increment counter.
        let is_ahead = survey.of(planned).any(|found| found.feed != Feed::Counter)
            || (self.source.is_postgres()
                && self.has_rows_after(explained, furthest, SYSTEMATIC_ROWS).await?);
        Ok(is_ahead.then(|| {
            format!("its IDs have reached {furthest}, but {counter} is only at {position}")
        }))
    }

    /// Returns the furthest ID known to be the source's, from discovery or from its rows.
    async fn furthest_source_id(&mut self) -> Result<i64, Error> {
        let Self { planned, reading, position, .. } = *self;
        let direction = planned.direction();
        let boundary = planned.last_of_source();
        let stored = reading.stored.filter(|id| !direction.is_beyond(*id, boundary));
        let mut ids: Vec<_> = stored.into_iter().collect();

        // Target IDs must not hide that the supposed seed rows keep growing.
        let explained = self.explained();
        if explained != position {
            for column in &planned.supply.columns {
                ids.extend(self.source.largest_ids(column, [explained, boundary], 1).await?);
            }
        }

        Ok(ids.into_iter().fold(planned.furthest, |a, b| direction.furthest(a, b)))
    }

    /// Describes a row of the counter table `counter` that is behind the IDs of its own table.
    async fn row_behind_its_table(&mut self, counter: &str) -> Result<Option<String>, Error> {
        let Self { plan, planned, survey, .. } = *self;
        let boundary = planned.last_of_source();
        let rows = rows_behind(self.source, &planned.supply, survey, boundary).await?;
        let last_seed_row = plan.details(planned).last_seed_row;
        let Some(row) = rows.into_iter().find(|row| Some(row.id) > last_seed_row) else {
            return Ok(None);
        };

        let id = row.id;
        let table = dotted(&row.key[..2]);
        let value = row.value;
        Ok(Some(format!(
            "its IDs have reached {id} in {table}, whose row in {counter} is only at {value}"
        )))
    }

    /// Returns whether the counter's next ID is already stored, or the counter has been set back.
    async fn repeats_ids(&mut self) -> Result<bool, Error> {
        let Self { planned, position, .. } = *self;
        let direction = planned.direction();
        let may_be_taken = planned.supply.counter.is_some() && planned.left(position) > 0;
        if may_be_taken && self.has_rows([direction.after(position, 1); 2], 1).await? {
            // The counter may have issued that ID since the reading.
            return Ok(self.source.read(&planned.supply).await?.counter == Some(position));
        }

        let mut was_further = direction.is_beyond(planned.furthest, position);
        // InnoDB takes back the values that it has skipped whenever it reopens a table.
        if self.source.is_mysql() && planned.supply.counter.is_none() {
            was_further &= position < planned.furthest / 2;
        }

        // A row with that ID may have been inserted by hand. Without one, the counter was there.
        Ok(was_further && !self.has_rows([planned.furthest; 2], 1).await?)
    }

    /// Returns whether `cutover` has closed the counter, even if it was interrupted afterward.
    async fn is_closed(&mut self) -> bool {
        let counter = self.planned.supply.without_columns();
        let limit = Limit::Close(self.planned.last_of_source());
        self.source.holds(&counter, Fence::Counter, limit).await
            || is_closed(self.source, self.planned).await
    }

    async fn has_rows_after(&mut self, id: i64, last: i64, count: i64) -> Result<bool, Error> {
        let first = self.planned.direction().after(id, 1);
        Ok(id != last && self.has_rows([first, last], count).await?)
    }

    /// Returns whether any column has at least `count` rows between two IDs, inclusive.
    async fn has_rows(&mut self, ids: [i64; 2], count: i64) -> Result<bool, Error> {
        for column in &self.planned.supply.columns {
            if self.source.has_rows(column, ids, count).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
