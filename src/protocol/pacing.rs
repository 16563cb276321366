//! Estimates with which generators and commands avoid waits for the cluster's disks (S33).
//!
//! A protection may hold back the IDs that are more than the *margin* beyond a value on disk. The
//! *room* is the number of IDs left until then, and blocks and ranges leave some of it to the other
//! clients. Everything here affects only who waits, and never uniqueness.

use std::future::ready;
use std::time::Duration;

use tokio::time::Instant;

use super::{Plan, Protocol, Request};
use crate::error::Error;
use crate::runtime::BoxFuture;
use crate::store::Row;
use crate::values::{Reservation, SequenceName};

/// The fewest IDs that a skip leaves out.
pub(crate) const MARGIN_IDS: u64 = 1_000_000;
/// The fewest remaining IDs with which a sequence skips ahead. A skip would take more than a tenth
/// of a smaller sequence, so that one stops and leaves the decision to an operator.
pub const MIN_IDS_TO_SKIP: u64 = 10 * MARGIN_IDS;

/// The waits of a protection. By default, there are none.
pub(crate) trait Pacing: Send + Sync {
    /// Returns how long an acknowledged write may take to reach the disks.
    fn sync_time(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns how long a reservation may wait for the disks, in addition to its timeout.
    fn max_wait(&self) -> Duration {
        Duration::ZERO
    }

    /// Returns when a reservation of this sequence last began to wait for the disks.
    fn last_wait(&self, _name: &SequenceName) -> Option<Instant> {
        None
    }

    /// Returns until when the reservations of this sequence wait, or have waited, for the cluster to
    /// regard a silent replica as down (S42).
    fn replica_wait(&self, _name: &SequenceName) -> Option<Instant> {
        None
    }

    /// Returns whether the IDs of a sequence are held back for the disks, and not for an outage.
    fn is_waiting(&self, _name: &SequenceName) -> bool {
        false
    }

    /// Returns the room beyond `row`, or `None` if its reservations never wait. `shared` is a
    /// result of [`read_synced`](Self::read_synced).
    fn room(&self, _name: &SequenceName, _row: &Row, _shared: Option<i64>) -> Option<Room> {
        None
    }

    /// Reads the value that other clients know to be on disk. Without it, everything that they have
    /// reserved since this handle's last reservation would seem to take up room.
    fn read_synced<'a>(&'a self, _: &'a SequenceName, _: &'a Row) -> BoxFuture<'a, Option<i64>> {
        Box::pin(ready(None))
    }

    /// Waits until there is the `needed` room beyond the row's present value, and calls `on_wait`
    /// unless there is already. Other clients may take that room meanwhile.
    ///
    /// A failure ends the wait early, and is left for the next reservation to report.
    fn await_room<'a>(
        &'a self,
        _protocol: &'a Protocol,
        _needed: Room,
        _deadline: Instant,
        _on_wait: &'a (dyn Fn() + Sync),
    ) -> BoxFuture<'a, ()> {
        Box::pin(ready(()))
    }
}

/// How many IDs can be reserved before a reservation has to wait for the disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Room(pub(crate) u64);

impl Room {
    /// A reservation of up to this many IDs is too small to crowd out other clients.
    pub(crate) const SMALL_REQUEST: u64 = MARGIN_IDS / 100;
    /// With less room, a client reserves only what its callers use, and does not grow its buffer.
    pub(crate) const AMPLE: Self = Self(200_000);
    /// A block takes at most the room divided by this.
    const SHARES: u64 = 4;
    /// A range may take more than a share if it leaves this many IDs.
    const LEFT_BY_RANGE: u64 = 150_000;
    /// A larger range would wait in vain, because the room of a sequence in use is never complete.
    const MAX_WAITING_RANGE: u64 = 800_000;

    /// Returns the room for which a range of `ids` waits, or `None` if it should not wait.
    pub(crate) fn for_range(ids: u64) -> Option<Self> {
        let waits = ids > Self::SMALL_REQUEST && ids <= Self::MAX_WAITING_RANGE;
        waits.then(|| Self((ids * Self::SHARES).min(ids + Self::LEFT_BY_RANGE)))
    }

    /// Returns the size of the largest block.
    pub(crate) fn share(self) -> u64 {
        self.0 / Self::SHARES
    }

    /// Returns whether `ids` can be reserved without a wait for the disks.
    pub(crate) fn holds(self, ids: u64) -> bool {
        ids <= self.0
    }

    /// Returns whether a move by `ids` would be the reason why other clients wait for the disks.
    pub(crate) fn is_used_up_by(self, ids: u64) -> bool {
        ids > Self::SMALL_REQUEST && !self.holds(ids)
    }
}

/// Warns that moving a row by `ids` is about to use up its room.
pub(crate) fn warn_that_others_wait(pacing: &dyn Pacing, name: &SequenceName, ids: u64) {
    tracing::warn!(
        target: "lamport_seq::watermarks", sequence = %name,
        wait_seconds = pacing.sync_time().as_secs(), delays_others = true,
        "moving the sequence by {ids} IDs means waiting for the cluster's disks; other clients will \
         wait too, unless they have buffered IDs"
    );
}

impl Protocol {
    /// Like [`reserve`](Self::reserve), but writes nothing and returns the objection of `check` if
    /// it has one. It is asked before each attempt, because the winner of a conflict has taken
    /// room.
    pub(crate) async fn reserve_if<E>(
        &self,
        request: Request,
        check: impl Fn(&Row) -> Result<(), E>,
        deadline: Instant,
    ) -> Result<Result<Reservation, E>, Error> {
        let plan = |row: &Row| {
            let planned = request.plan(&self.state, row)?;
            Ok(match check(row) {
                Ok(()) => planned.map(Ok),
                Err(objection) => Plan::Keep(Err(objection)),
            })
        };
        self.reserve_planned(plan, deadline).await
    }
}
