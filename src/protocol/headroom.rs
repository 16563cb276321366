//! Decides how far ahead of its row a ceiling is kept, and who may use the IDs below it (S33).
//! Performs no I/O.
//!
//! A larger headroom means fewer waits for the disks, but a larger gap after a crash. Uniqueness
//! depends on one thing in this file: that a [`Room`] never holds an ID beyond its ceiling.

use std::num::NonZeroU32;

use super::growth::daily_demand;
use crate::error::{Error, invalid};
use crate::store::{Ceiling, Demand, Row};
use crate::values::{Definition, Headroom, SequenceName};

/// The headroom of a large, quiet sequence. It lets a sudden burst proceed without a wait.
const LARGE_HEADROOM: u64 = 1_000_000;
/// The headroom of a tiny sequence, which would otherwise wait all the time.
const SMALL_HEADROOM: u64 = 100;
/// A ceiling is raised once its headroom has shrunk by this fraction. The same fraction of the
/// least headroom is kept for slow callers.
const TENTHS: u64 = 10;
/// A block takes at most the room divided by this, so that other clients find some too.
pub(crate) const SHARES: u64 = 4;

/// The length of one measurement of the demand, in seconds.
const MINUTE: u64 = 60;
/// A younger measurement counts as this old, so that a burst does not pass for a steady load.
const MIN_MEASURED_SECONDS: u64 = 15;

/// What a caller needs below the ceiling.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Need {
    /// The value that the row must pass first (S14).
    pub(crate) floor: Option<i64>,
    /// The number of IDs to reserve beyond the row and the floor.
    pub(crate) ids: u64,
    /// The IDs that the caller expects to take within a minute.
    pub(crate) per_minute: u64,
}

impl Need {
    /// Returns the need of a write that moves the row to `value`, and issues no IDs.
    pub(crate) fn to_reach(value: i64) -> Self {
        Self { floor: Some(value), ..Self::default() }
    }

    fn base(self, row: &Row) -> i64 {
        let value = row.timestamp.value;
        self.floor.map_or(value, |floor| row.definition().furthest(value, floor))
    }

    /// Returns by how many IDs `row` would move.
    fn distance(self, row: &Row) -> u64 {
        row.definition().ids_between(row.timestamp.value, self.base(row)).saturating_add(self.ids)
    }
}

/// The IDs between a row and the part of its ceiling that is on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Room {
    ids: u64,
    /// How many of them only slow callers may take.
    kept: u64,
    /// Whether more room takes a wait for the disks.
    is_scarce: bool,
}

impl Room {
    /// The room of a sequence that has no ceiling, because it needs none.
    pub(crate) const UNLIMITED: Self = Self { ids: u64::MAX, kept: 0, is_scarce: false };
    pub(crate) const NONE: Self = Self { ids: 0, kept: 0, is_scarce: true };

    /// Returns the room up to the value `synced`, for a sequence with the `chosen` headroom.
    pub(crate) fn below(synced: Option<i64>, row: &Row, chosen: Option<NonZeroU32>) -> Self {
        let Some(synced) = synced else { return Self::NONE };
        let definition = row.definition();
        let remaining = definition.remaining(row.timestamp.value);
        let ids = definition.ids_between(row.timestamp.value, synced);

        if definition.remaining(synced) == 0 {
            // No wait can add to this room, so nothing is kept back.
            return Self::UNLIMITED;
        }
        Self { ids, kept: least_headroom(remaining, chosen) / TENTHS, is_scarce: true }
    }

    /// Returns the same room on nodes that sync every write, where more is to be had at once.
    pub(crate) fn without_waits(self) -> Self {
        Self { ids: self.ids, ..Self::UNLIMITED }
    }

    /// Returns whether `need` can be met now. A need for no IDs asks whether there is any room.
    pub(crate) fn holds(self, row: &Row, need: Need) -> bool {
        let ids = need.distance(row).max(1);
        let is_slow = ids.max(need.per_minute) <= self.kept;
        ids <= self.spare() || (is_slow && ids <= self.ids.div_ceil(SHARES))
    }

    /// Returns the size of the largest block for a caller that takes `per_minute` IDs.
    pub(crate) fn share(self, per_minute: u64) -> u64 {
        if !self.is_scarce {
            return u64::MAX;
        }
        let available = if per_minute <= self.kept { self.kept } else { 0 }.max(self.spare());
        self.ids.div_ceil(SHARES).min(available)
    }

    /// Returns the IDs that any caller may take.
    fn spare(self) -> u64 {
        self.ids.saturating_sub(self.kept)
    }
}

/// Fails if a user cannot choose `headroom` for the sequence of `row`.
pub fn check_choice(name: &SequenceName, row: &Row, headroom: Headroom) -> Result<(), Error> {
    let Some(ids) = headroom.ids() else { return Ok(()) };
    if row.is_per_key() {
        return Err(invalid(format!(
            "`{name}` is a per-key sequence, whose keys never skip, so it cannot have a headroom; \
             nothing was changed"
        )));
    }

    // S12: every crash would make this jump, and nobody could confirm it.
    let value = row.timestamp.value;
    let definition = row.definition();
    let limit =
        definition.max_unconfirmed_jump(value).min(max_headroom(definition.remaining(value)));
    if u64::from(ids.get()) > limit {
        return Err(invalid(format!(
            "a headroom of {ids} IDs would let each crash use up too much of `{name}`, so nothing \
             was changed; choose at most {limit}"
        )));
    }
    Ok(())
}

/// Returns the headroom of a quiet sequence that has `remaining` IDs.
fn least_headroom(remaining: u64, chosen: Option<NonZeroU32>) -> u64 {
    let default = || (remaining / 1000).clamp(SMALL_HEADROOM, LARGE_HEADROOM);
    chosen.map_or_else(default, |ids| ids.get().into()).min(max_headroom(remaining))
}

fn max_headroom(remaining: u64) -> u64 {
    remaining.div_ceil(TENTHS)
}

/// Returns the most by which demand may enlarge a gap.
pub(super) fn max_growth(remaining: u64) -> u64 {
    remaining / 100
}

/// A request to keep a ceiling ahead of its row.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Raise<'a> {
    pub(crate) row: &'a Row,
    pub(crate) need: Need,
    /// The IDs to add for a caller that has found no room.
    pub(crate) added: u64,
    /// The time on the replicas' clocks.
    pub(crate) now: i64,
}

impl Raise<'_> {
    /// Returns the record of a sequence that has no ceiling yet. It allows no ID.
    pub(crate) fn first_record(self) -> Ceiling {
        let value = self.row.timestamp.value;
        Ceiling {
            value,
            is_ascending: self.row.definition().increment_by() > 0,
            revision: 0,
            synced: None,
            stamps: Vec::new(),
            headroom: None,
            demand: Demand { since: self.now, from: value, ..Demand::default() },
        }
    }

    /// Returns whether a tenth of the headroom of `ceiling` has been used.
    pub(crate) fn is_due(self, ceiling: &Ceiling) -> bool {
        let definition = self.row.definition();
        let base = self.need.base(self.row);
        let headroom = self.headroom(ceiling);
        definition.is_beyond(base, ceiling.value)
            || definition.ids_between(base, ceiling.value) < headroom - headroom / TENTHS
    }

    /// Returns the record that succeeds `ceiling`. Its value is never lower.
    pub(crate) fn apply(self, ceiling: Ceiling) -> Ceiling {
        let definition = self.row.definition();
        let base = self.need.base(self.row);
        let headroom = self.headroom(&ceiling);

        let ids = if self.added > 0 {
            // The ceiling may already include the ranges of other callers, who wait too. Those of
            // callers who have given up must not add up to a large part of the sequence.
            let least = headroom.saturating_add(self.need.ids);
            let most = least.saturating_add(max_growth(definition.remaining(base)));
            let ahead = definition.ids_between(base, ceiling.value);
            ahead.saturating_add(self.added).clamp(least, most)
        } else if self.is_due(&ceiling) {
            headroom
        } else {
            0
        };

        Ceiling {
            value: definition.furthest(ceiling.value, after(definition, base, ids)),
            revision: ceiling.revision.saturating_add(1),
            demand: self.continue_measuring(ceiling.demand),
            ..ceiling
        }
    }

    /// Returns the least headroom, or the IDs for a minute if those are more.
    fn headroom(self, ceiling: &Ceiling) -> u64 {
        let remaining = self.row.definition().remaining(self.need.base(self.row));
        let per_minute = self.per_minute(ceiling.demand).max(self.need.per_minute);
        least_headroom(remaining, ceiling.headroom).max(per_minute.min(max_growth(remaining)))
    }

    /// Returns the seconds for which the demand has been measured. A clock that has gone back ends
    /// the measurement.
    fn age(self, demand: Demand) -> u64 {
        u64::try_from(self.now.saturating_sub(demand.since)).unwrap_or(u64::MAX)
    }

    /// Returns how many IDs all clients together reserve in a minute.
    fn per_minute(self, demand: Demand) -> u64 {
        let age = self.age(demand);
        let ids = self.row.definition().ids_between(demand.from, self.row.timestamp.value);
        let rate = ids.saturating_mul(MINUTE) / age.max(MIN_MEASURED_SECONDS);
        if age < MINUTE { rate.max(demand.previous) } else { rate }
    }

    /// Returns the measurement for the next record. It leaves out skips, advances and the ranges
    /// that are added to the ceiling, none of which says anything about the next minute.
    fn continue_measuring(self, mut demand: Demand) -> Demand {
        let base = self.need.base(self.row);
        if self.age(demand) >= MINUTE || base != self.row.timestamp.value {
            // The measurement may begin beyond the row, after a range that is still waiting.
            let from = self.row.definition().furthest(base, demand.from);
            let daily = daily_demand(demand, self.row, self.age(demand));
            demand = Demand { since: self.now, from, previous: self.per_minute(demand), daily };
        }
        if self.added > 0 {
            demand.from = after(self.row.definition(), demand.from, self.need.ids);
        }
        demand
    }
}

/// Returns the value that lies `ids` IDs after `value`, or the last ID if there are fewer.
pub(crate) fn after(definition: Definition, value: i64, ids: u64) -> i64 {
    definition.ids_after(value, ids).map_or(value, |range| range.last())
}

/// Returns the value to which a row skips, if IDs up to `limit` may have been issued.
///
/// That is one ID further. Clients may remember the row at `limit`, and would take the same value
/// from another write for a loss (S4).
pub(crate) fn skip_target(definition: Definition, limit: i64) -> i64 {
    let last = after(definition, definition.initial_value(), u64::MAX);
    if definition.is_beyond(last, limit) { after(definition, limit, 1) } else { last }
}

#[cfg(test)]
mod tests;
