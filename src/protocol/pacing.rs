//! Lets generators wait for room below the ceiling, and tells them of the protection's waits (S33).
//!
//! Everything here affects only who waits, and never uniqueness.

use std::time::Duration;

use tokio::time::Instant;

use super::headroom::Need;
use super::protection::{Protection, Step};
use super::{Protocol, Retry};
use crate::error::Error;
use crate::runtime::BoxFuture;
use crate::values::SequenceName;

/// How many waits one call may add to its timeout. Other callers can take the room that the first
/// has made, and a replica can die twice.
pub(crate) const MAX_WAITS: u32 = 3;

/// Why a protection holds back the IDs of a sequence although the store is available.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WaitingFor {
    /// A new ceiling must reach the cluster's disks, as in a skip.
    Disks,
    /// A silent replica must respond, or be known to be down.
    Replica,
}

/// A deliberate wait, which does not count toward a caller's timeout.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Wait {
    pub(crate) cause: WaitingFor,
    /// When it has ended, or else when it should have.
    pub(crate) end: Instant,
}

/// A reservation that was not sent, because it would have moved the row beyond its ceiling.
#[derive(Clone, Copy, Debug)]
pub(crate) struct NoRoom(pub(crate) Need);

/// What one call has added to the ceiling while it waits for room.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Additions {
    pub(crate) count: u64,
    /// The value of the ceiling after the latest one.
    pub(crate) raised_to: Option<i64>,
}

/// The waits of one call for room below the ceiling.
#[derive(Debug, Default)]
pub(crate) struct RoomWaits {
    additions: Additions,
    /// The time that they have added to the call's timeout.
    granted: Duration,
}

/// The waits of a protection that depends on the cluster's disks.
pub(crate) trait Pacing: Send + Sync {
    /// Returns how long an acknowledged write may take to reach the disks.
    fn sync_time(&self) -> Duration;

    /// Returns how long a reservation may wait for the disks, in addition to its timeout.
    fn max_wait(&self) -> Duration;

    /// Returns when a reservation of this sequence last began to wait for the disks.
    fn last_wait(&self, name: &SequenceName) -> Option<Instant>;

    /// Returns the wait of this sequence that ends last, which may be over already. Returns `None`
    /// during an outage. Every timeout that allows for a wait relies on this function.
    fn wait(&self, name: &SequenceName) -> Option<Wait>;

    /// Returns whether the latest read of the ceiling has shown room for `need`. Sends no request.
    fn had_room(&self, protocol: &Protocol, need: Need) -> bool;

    /// Raises the ceiling unless there is room for `need`, and waits until that is on disk. Other
    /// clients may take the room meanwhile. `deadline` does not limit the wait.
    fn await_room<'a>(
        &'a self,
        protocol: &'a Protocol,
        need: Need,
        additions: &'a mut Additions,
        deadline: Instant,
    ) -> Step<'a, ()>;

    /// Raises the ceiling after a reservation, if that is due for a caller that takes `per_minute`
    /// IDs. A failure is left to the next reservation.
    fn keep_ahead<'a>(
        &'a self,
        protocol: &'a Protocol,
        per_minute: u64,
        deadline: Instant,
    ) -> BoxFuture<'a, ()>;
}

impl dyn Protection + '_ {
    /// Returns the [sync time](Pacing::sync_time), which is zero if nothing waits for the disks.
    pub(crate) fn sync_time(&self) -> Duration {
        self.pacing().map_or_default(Pacing::sync_time)
    }

    /// Likewise for the [longest wait](Pacing::max_wait).
    pub(crate) fn max_wait(&self) -> Duration {
        self.pacing().map_or_default(Pacing::max_wait)
    }
}

impl Protocol {
    /// Does what [`Pacing::await_room`] does, and returns the caller's new deadline. Fails if that
    /// has passed.
    pub(crate) async fn await_room(
        &self,
        need: Need,
        waits: &mut RoomWaits,
        deadline: Instant,
    ) -> Result<Instant, Error> {
        let began = Instant::now();
        if let Some(pacing) = self.protection().pacing() {
            pacing.await_room(self, need, &mut waits.additions, deadline).await?;
        }

        let extension = began.elapsed().min(self.max_room_wait().saturating_sub(waits.granted));
        waits.granted += extension;

        // If the time is up, other clients have kept taking the room, as in a conflict.
        let mut retry = Retry::until(deadline + extension);
        retry.conflicts = 1;
        retry.check(&self.state).map(|()| retry.deadline)
    }

    /// Returns how much time the waits for room can add to one call.
    pub(crate) fn max_room_wait(&self) -> Duration {
        MAX_WAITS * self.protection().max_wait()
    }

    /// Does what [`Pacing::keep_ahead`] does.
    pub(crate) async fn keep_ceiling_ahead(&self, per_minute: u64, deadline: Instant) {
        if let Some(pacing) = self.protection().pacing() {
            pacing.keep_ahead(self, per_minute, deadline).await;
        }
    }

    /// Returns whether a reservation for `need` is expected to find room.
    pub(crate) fn had_room(&self, need: Need) -> bool {
        self.protection().pacing().is_none_or(|pacing| pacing.had_room(self, need))
    }

    /// Returns when a reservation of this sequence last began to wait for the disks.
    pub(crate) fn last_wait(&self) -> Option<Instant> {
        self.protection().pacing()?.last_wait(self.name())
    }
}
