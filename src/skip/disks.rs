//! Tells which values of a row are on the disks of its replicas (S33). Performs no I/O.
//!
//! A value is on disk if the replicas have kept running, and have acknowledged a write that began
//! one *sync time* after it. A node whose disk has stalled still answers polls, but acknowledges no
//! write. A serial read counts as a write, because the replicas record a Paxos promise for it.

use std::collections::VecDeque;
use std::time::Duration;

use super::guard::View;
use crate::crashes::Era;
use crate::evidence::journal::Checkpoint;
use crate::protocol::pacing::MARGIN_IDS;
use crate::store::{ReplicaTime, Row};
use crate::values::Definition;

/// The least progress that is worth a new checkpoint.
pub(super) const RENEWAL_STEP: u64 = MARGIN_IDS / 100;
/// How far the time in a checkpoint may be behind its writing, given a poll's age and its rounding.
const POLL_AGE: Duration = Duration::from_secs(4);

/// What a client can tell about the disks of one row's replicas.
#[derive(Clone, Copy)]
pub(super) struct Disks {
    view: View,
    /// The replicas' time in the latest poll.
    pub(super) time: ReplicaTime,
    /// How long before that the disks are last known to have kept up.
    lag: Duration,
}

/// What a checkpoint shows.
#[derive(Clone, Copy)]
pub(super) struct OnDisk {
    /// The latest value that is on disk.
    pub(super) value: i64,
    /// Whether a later value is on its way there.
    pub(super) has_pending: bool,
}

impl Disks {
    /// Assumes that no disk has stalled, which suffices only for estimates.
    pub(super) fn estimate(view: View, time: ReplicaTime) -> Self {
        Self { view, time, lag: Duration::ZERO }
    }

    /// Keeps only what the acknowledgment of a write proves. It `began` at that time, which is on
    /// the client's clock, like `now`.
    pub(super) fn as_of_write(self, began: Duration, now: Duration) -> Self {
        Self { view: self.view.until(began), lag: now.saturating_sub(began), ..self }
    }

    pub(super) fn have_synced(&self, confirmed: Confirmed) -> bool {
        self.view.is_synced(confirmed.time)
    }

    pub(super) fn judge(&self, checkpoint: Checkpoint) -> OnDisk {
        // A replica that has restarted or gone down since may have lost the pending value.
        let Some(age) = checkpoint.time.and_then(|time| self.time.since(time)) else {
            return OnDisk { value: checkpoint.synced, has_pending: false };
        };

        if age >= self.view.sync_time + POLL_AGE + self.lag {
            OnDisk { value: checkpoint.pending, has_pending: false }
        } else {
            let has_pending = checkpoint.pending != checkpoint.synced;
            OnDisk { value: checkpoint.synced, has_pending }
        }
    }
}

/// A value that a row had at a known time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Confirmed {
    pub(super) value: i64,
    /// When it was confirmed, on the client's clock.
    pub(super) time: Duration,
    /// Changes with every possible loss, which may have included this value.
    pub(super) era: Era,
}

/// What a store handle knows about the writes of one sequence that have reached the disks.
#[derive(Debug, Default)]
pub(super) struct SyncProgress {
    /// A value of the row that is on disk.
    pub(super) synced: Option<i64>,
    /// When the latest write began that the row's replicas have acknowledged.
    pub(super) last_write: Duration,
    /// Later values that this handle has confirmed, oldest first. The checkpoint holds only one, so
    /// by itself it would lag by up to two sync times.
    pending: VecDeque<Confirmed>,
}

impl SyncProgress {
    pub(super) fn add(&mut self, definition: Definition, confirmed: Confirmed) {
        self.pending.retain(|earlier| earlier.era.number == confirmed.era.number);
        let is_progress =
            |last: &Confirmed| definition.ids_between(last.value, confirmed.value) >= RENEWAL_STEP;
        if self.pending.back().is_none_or(is_progress) {
            self.pending.push_back(confirmed);
        }
    }

    /// Returns the latest value that was confirmed in `era`, and that the `disks` have synced.
    pub(super) fn latest_on_disk(&self, era: Era, disks: &Disks) -> Option<i64> {
        let in_era = self.pending.iter().filter(|confirmed| confirmed.era.number == era.number);
        in_era.rev().find(|confirmed| disks.have_synced(**confirmed)).map(|it| it.value)
    }

    /// Returns the furthest value up to `row` that is known to be on disk.
    pub(super) fn synced_behind(&self, row: &Row) -> i64 {
        let synced = self.synced.filter(|synced| has_reached(row, *synced));
        synced.unwrap_or(row.definition().initial_value())
    }

    /// Notes that `value` is on disk, unless it is beyond `row`.
    pub(super) fn raise(&mut self, row: &Row, value: i64) {
        if has_reached(row, value) {
            let synced = row.definition().furthest(self.synced_behind(row), value);
            self.synced = Some(synced);
            self.pending.retain(|confirmed| row.definition().is_beyond(confirmed.value, synced));
        }
    }
}

/// Returns the furthest of `known` and the `candidates` that `row` [has reached](has_reached).
pub(super) fn furthest_reached(row: &Row, known: i64, candidates: [Option<i64>; 2]) -> i64 {
    let reached = candidates.into_iter().flatten().filter(|value| has_reached(row, *value));
    reached.fold(known, |furthest, value| row.definition().furthest(furthest, value))
}

/// Returns whether `row` is at or beyond `value`. A value further on may be from before a restore,
/// and then says nothing about the disks.
pub(super) fn has_reached(row: &Row, value: i64) -> bool {
    !row.definition().is_beyond(value, row.timestamp.value)
}
