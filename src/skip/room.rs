//! Shares the margin between the clients of a sequence (S33).
//!
//! Once a row is a whole margin beyond the value that is on disk, every client that reserves must
//! wait for the disks. The *room* is the number of IDs left until then. Blocks and ranges leave
//! some of it to the other clients.
//!
//! Everything here is an estimate that affects only who waits. Uniqueness depends on the check
//! after each write, in `checkpoint.rs`.

use super::checkpoint::{MARGIN_IDS, NotOnDisk, furthest_reached};
use super::guard::Guard;
use crate::crashes::losses::Era;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::SequenceName;

/// How many IDs can be reserved before a reservation has to wait for the disks.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Room(u64);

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

impl Guard {
    /// Returns the room beyond `row`, or `None` if no reservation in this store waits for the
    /// disks. `shared` is a result of [`read_synced`](Self::read_synced).
    pub(crate) fn room(&self, name: &SequenceName, row: &Row, shared: Option<i64>) -> Option<Room> {
        if self.max_wait().is_zero() || row.is_key() {
            return None;
        }

        let own = self.latest_view(name).and_then(|(era, view)| {
            self.with_progress(name, |progress| progress.latest_on_disk(era, &view))
        });
        let synced = furthest_reached(row, self.synced_behind(name, row), [own, shared]);
        let unsynced_ids = row.definition().ids_between(synced, row.timestamp.value);
        Some(Room(MARGIN_IDS.saturating_sub(unsynced_ids)))
    }

    /// Reads the value that other clients know to be on disk. Without it, everything that they have
    /// reserved since this handle's last reservation would seem to take up room.
    #[boxed]
    pub(crate) async fn read_synced(&self, name: &SequenceName, row: &Row) -> Option<i64> {
        if self.max_wait().is_zero() || row.is_key() {
            return None;
        }
        let checkpoint = self.read_checkpoint(name, row).await?;
        let (_, view) = self.latest_view(name)?;
        Some(checkpoint.on_disk(&view).value)
    }

    /// Waits until the disks have left the `needed` room beyond the confirmed `row`, which takes at
    /// most one sync time. Calls `on_wait` unless they have already.
    pub(crate) async fn await_room(
        &self,
        needed: Room,
        era: Era,
        name: &SequenceName,
        row: &Row,
        on_wait: &(dyn Fn() + Sync),
    ) -> Result<(), NotOnDisk> {
        self.await_within(MARGIN_IDS - needed.0, era, name, row, on_wait).await
    }

    /// Warns that moving a row by `ids` is about to use up its room.
    pub(crate) fn warn_that_others_wait(&self, name: &SequenceName, ids: u64) {
        tracing::warn!(
            target: "lamport_seq::watermarks", sequence = %name,
            wait_seconds = self.sync_time().as_secs(), delays_others = true,
            "moving the sequence by {ids} IDs means waiting for the cluster's disks; other clients \
             will wait too, unless they have buffered IDs"
        );
    }
}
