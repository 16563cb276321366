//! Holds back the IDs that a skip would not pass, until their reservation is on disk (S33).
//!
//! A crash never sets a row back behind a value that is on disk, so the skip passes every ID within
//! the margin of that value. `disks.rs` tells which values are. Clients share them in the journal,
//! as *checkpoints*.
//!
//! The *margin* is the number of IDs that a skip passes, and a *synced* value is one that is on
//! disk. A *view* is a poll of the nodes that rules out an unnoticed crash, and an *era* is the
//! time between two possible losses of writes (see `guard/`).

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::disks::{Confirmed, Disks, OnDisk, RENEWAL_STEP, furthest_reached, has_reached};
use super::guard::Guard;
use crate::catalog::CONCURRENT_READS;
use crate::crashes::{Era, POLL_INTERVAL, POLL_TIMEOUT};
use crate::evidence::journal::{Checkpoint, Kind};
use crate::protocol::pacing::MARGIN_IDS;
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{TIMEOUT, boxed};
use crate::store::{Row, StoreError};
use crate::values::SequenceName;

/// A row within this many IDs of the disk needs no new checkpoint, so light use causes no requests.
const RENEWAL_IDS: u64 = MARGIN_IDS / 10;

/// A crash may have lost the awaited write, or the nodes have not shown otherwise in time.
#[derive(Clone, Copy, Debug)]
pub(super) struct NotOnDisk;

impl Guard {
    /// Waits until the creation or revival of `row` is on disk. A crash could otherwise undo it,
    /// and leave no row that can skip ahead. Fails like [`await_disk`](Self::await_disk).
    #[boxed]
    pub(super) async fn await_creation(
        &self,
        era: Era,
        name: &SequenceName,
        row: &Row,
    ) -> Result<(), NotOnDisk> {
        // The longest wait is zero if this store's reservations never wait for the disks.
        if self.max_wait().is_zero() {
            return Ok(());
        }

        // A checkpoint names a value of this row that is on disk, so the creation is there too.
        if let Some(checkpoint) = self.read_checkpoint(name, row).await {
            // Remember that value in case the row goes back later. A crash cannot set the row
            // behind it, but a restore can, so the value tells the two apart.
            if self.synced(name).is_none() {
                self.raise_synced(name, row, checkpoint.synced);
            }
            return Ok(());
        }

        tracing::warn!(
            target: "lamport_seq::watermarks", sequence = %name,
            wait_seconds = self.sync_time().as_secs(),
            "waiting until the new sequence is on the cluster's disks"
        );
        self.await_disk(era, &[(name.clone(), *row)]).await
    }

    /// Returns whether a skip is already known to pass `row`, so that [`cover`](Self::cover) will
    /// not wait for the disks.
    pub(super) fn is_covered(&self, name: &SequenceName, row: &Row) -> bool {
        let ids = row.definition().ids_between(self.synced_behind(name, row), row.timestamp.value);
        self.max_wait().is_zero() || ids <= MARGIN_IDS
    }

    /// Waits until a skip would pass the confirmed `row`.
    pub(super) async fn cover(
        &self,
        era: Era,
        name: &SequenceName,
        row: &Row,
    ) -> Result<(), NotOnDisk> {
        let on_wait = || {
            self.begin_wait(name);
            tracing::warn!(
                target: "lamport_seq::watermarks", sequence = %name,
                wait_seconds = self.sync_time().as_secs(),
                "waiting for the cluster's disks, because a crash could lose over a million IDs"
            );
        };
        self.await_within(MARGIN_IDS, era, name, row, &on_wait).await
    }

    /// Waits until the confirmed `row` is at most `limit` IDs beyond a value that is on disk. Calls
    /// `on_wait` once if it has to wait for the disks.
    ///
    /// `era` must be from before the row was confirmed. The wait fails if a possible loss of writes
    /// ends that era, or if it takes too long.
    #[boxed]
    pub(super) async fn await_within(
        &self,
        limit: u64,
        era: Era,
        name: &SequenceName,
        row: &Row,
        on_wait: &(dyn Fn() + Sync),
    ) -> Result<(), NotOnDisk> {
        let value = row.timestamp.value;
        let ids_beyond = |synced| row.definition().ids_between(synced, value);
        let mut synced = self.synced_behind(name, row);

        // No request is needed if this store never waits for the disks, or if the row is so close
        // to the disk that the checkpoint, the clients' shared record of that value, is not due.
        if self.max_wait().is_zero() || ids_beyond(synced) <= RENEWAL_IDS.min(limit) {
            return Ok(());
        }

        // Note the time, because a write that begins one sync time later shows this to be on disk.
        let confirmed = Confirmed { value, time: self.clock.elapsed(), era };
        self.with_progress(name, |progress| progress.add(row.definition(), confirmed));

        let end = Instant::now() + self.max_wait();
        if ids_beyond(synced) > limit {
            // After a slow write, the last poll of the nodes may be too old to show what is on
            // disk.
            self.await_view(end).await;
        }

        // A row within the limit still renews the checkpoint once, so later ones need not wait.
        let mut on_wait = Some(on_wait);
        while Instant::now() < end && !self.is_outdated(era) {
            synced = self.renew_checkpoint(name, row, confirmed, synced, limit).await;
            if ids_beyond(synced) <= limit {
                return Ok(());
            }
            if let Some(on_wait) = on_wait.take() {
                on_wait();
            }
            sleep(POLL_INTERVAL).await;
        }
        Err(NotOnDisk)
    }

    /// Returns the furthest value up to `row` that is on disk, given that `known` is. Also updates
    /// the checkpoint, through which clients share that value, if it lags.
    ///
    /// A checkpoint holds a value that is on disk, and a *pending* one that gets there after one
    /// sync time. `confirmed` says when this client saw the value of `row`, which must come within
    /// `limit` IDs of the result.
    async fn renew_checkpoint(
        &self,
        name: &SequenceName,
        row: &Row,
        confirmed: Confirmed,
        known: i64,
        limit: u64,
    ) -> i64 {
        let definition = row.definition();
        let checkpoint = self.read_checkpoint(name, row).await;

        // Only a recent poll of the nodes can show that they have run for long enough.
        let Some(estimate) = self.disks(confirmed.era, name) else { return known };

        // There are two sources: the checkpoint, and the values that this client has confirmed.
        let consult = |disks: &Disks| {
            let unshared = OnDisk { value: known, has_pending: false };
            let shared = checkpoint.map_or(unshared, |checkpoint| disks.judge(checkpoint));
            let own = if disks.have_synced(confirmed) {
                Some(confirmed.value)
            } else {
                self.with_progress(name, |progress| progress.latest_on_disk(confirmed.era, disks))
            };
            (shared, furthest_reached(row, known, [own, Some(shared.value)]))
        };

        // The caller's own write normally shows that no disk has stalled. After a wait, it is too old.
        let suffices =
            |disks: &Disks| definition.ids_between(consult(disks).1, confirmed.value) <= limit;
        if suffices(&estimate) && !suffices(&self.prove(name, estimate)) {
            drop(self.probe_disks(name).await);
        }

        let disks = self.prove(name, estimate);
        let (shared, synced) = consult(&disks);
        self.raise_synced(name, row, synced);

        // Save only when it helps, since a new pending value must wait for a whole sync time again.
        let checkpoint_lags = definition.ids_between(shared.value, synced) >= RENEWAL_STEP;
        let needs_pending =
            !shared.has_pending && definition.ids_between(synced, confirmed.value) > RENEWAL_IDS;
        if checkpoint_lags || needs_pending || disks.have_synced(confirmed) {
            self.save_checkpoint(name, row, synced, &disks).await;
        }
        synced
    }

    /// Notes that the replicas of a row have acknowledged a write or a serial read that `began` then.
    pub(super) fn note_write(&self, name: &SequenceName, began: Duration) {
        self.with_progress(name, |progress| progress.last_write = progress.last_write.max(began));
    }

    /// Reads a row serially, which fails if the disks of too many replicas have stalled.
    pub(super) async fn probe_disks(&self, name: &SequenceName) -> Result<Option<Row>, StoreError> {
        let began = self.clock.elapsed();
        let row = self.locations.store.read(name, Instant::now() + TIMEOUT).await?;
        self.note_write(name, began);
        Ok(row)
    }

    /// Limits an `estimate` to what the latest write to the row proves.
    fn prove(&self, name: &SequenceName, estimate: Disks) -> Disks {
        let last_write = self.with_progress(name, |progress| progress.last_write);
        estimate.as_of_write(last_write, self.clock.elapsed())
    }

    /// Returns whether the checkpoint shows that the confirmed `row` is on disk. If not, makes it
    /// the pending value, so that a later client need not wait for it if this one exits.
    #[boxed]
    pub(super) async fn is_on_disk(&self, era: Era, name: &SequenceName, row: &Row) -> bool {
        let Some(checkpoint) = self.read_checkpoint(name, row).await else { return false };
        let Some(estimate) = self.disks(era, name) else { return false };

        let OnDisk { value, has_pending } = self.prove(name, estimate).judge(checkpoint);
        if !has_pending && has_reached(row, value) {
            self.raise_synced(name, row, value);
            self.save_checkpoint(name, row, value, &estimate).await;
        }
        value == row.timestamp.value
    }

    /// Waits until `rows` are on disk, and records that. In an era for all rows, also waits for the
    /// entries that this client has written to the journal.
    pub(super) async fn await_disk(
        &self,
        era: Era,
        rows: &[(SequenceName, Row)],
    ) -> Result<(), NotOnDisk> {
        let written = self.clock.elapsed();
        let began = Instant::now();
        let end = began + self.sync_timeout();

        while Instant::now() < end && !self.is_outdated(era) {
            if self.view(era).is_some_and(|view| view.is_synced(written))
                && self.confirm_on_disk(era, rows, began).await.is_ok()
            {
                return if self.is_outdated(era) { Err(NotOnDisk) } else { Ok(()) };
            }
            self.changed().await;
        }
        Err(NotOnDisk)
    }

    /// Shows that no disk has stalled since `written`, which is one sync time ago.
    async fn confirm_on_disk(
        &self,
        era: Era,
        rows: &[(SequenceName, Row)],
        written: Instant,
    ) -> Result<(), NotOnDisk> {
        if era.row.is_none() && !self.sync_time().is_zero() {
            let journal = self.locations.journal(Instant::now() + TIMEOUT);
            journal.confirm_on_disk(written).await.map_err(|_| NotOnDisk)?;
        }

        let confirmations = rows.iter().map(|(name, row)| async move {
            self.probe_disks(name).await.map_err(|_| NotOnDisk)?;
            let disks = self.disks(era, name).ok_or(NotOnDisk)?;
            self.raise_synced(name, row, row.timestamp.value);
            self.save_checkpoint(name, row, row.timestamp.value, &disks).await;
            Ok(())
        });
        try_join_limited(CONCURRENT_READS, confirmations).await.map(drop)
    }

    /// Returns the furthest value up to `row` that this handle knows to be on disk.
    pub(super) fn synced_behind(&self, name: &SequenceName, row: &Row) -> i64 {
        self.with_progress(name, |progress| progress.synced_behind(row))
    }

    fn raise_synced(&self, name: &SequenceName, row: &Row, value: i64) {
        self.with_progress(name, |progress| progress.raise(row, value));
    }

    /// Returns `None` after a failure too, because the client then only waits longer.
    pub(super) async fn read_checkpoint(
        &self,
        name: &SequenceName,
        row: &Row,
    ) -> Option<Checkpoint> {
        let journal = self.locations.journal(Instant::now() + POLL_TIMEOUT);
        journal
            .read(Kind::Checkpoint, &Checkpoint::name(name, row))
            .await
            .ok()?
            .map(Checkpoint::decode)
    }

    async fn save_checkpoint(&self, name: &SequenceName, row: &Row, synced: i64, disks: &Disks) {
        let time = Some(disks.time);
        let entry = Checkpoint { synced, pending: row.timestamp.value, time }.encode();
        let journal = self.locations.journal(Instant::now() + POLL_TIMEOUT);
        if let Err(error) =
            journal.write(Kind::Checkpoint, &Checkpoint::name(name, row), entry).await
        {
            tracing::debug!(%error, sequence = %name, "cannot record what is on disk");
        }
    }
}
