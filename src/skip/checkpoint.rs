//! Holds back the IDs that a skip would not pass, until their reservation is on disk (S33).
//!
//! A crash never sets a row back behind a value that is on disk, so the skip passes every ID within
//! the margin of that value. A value is on disk once the nodes have kept running for one *sync
//! time* after it was written. Clients share such values in the journal, as *checkpoints*.
//!
//! The *margin* is the number of IDs that a skip passes, and a *synced* value is one that is on
//! disk. A *view* is a poll of the nodes that rules out an unnoticed crash, and an *era* is the
//! time between two possible losses of writes (see `guard.rs`).

use std::collections::VecDeque;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::guard::{Guard, View};
use crate::crashes::{Era, POLL_INTERVAL, POLL_TIMEOUT};
use crate::evidence::journal::{Checkpoint, Kind};
use crate::protocol::pacing::MARGIN_IDS;
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Definition, SequenceName};

/// A row within this many IDs of the disk needs no new checkpoint, so light use causes no requests.
const RENEWAL_IDS: u64 = MARGIN_IDS / 10;
/// The least progress that is worth a new checkpoint.
const RENEWAL_STEP: u64 = MARGIN_IDS / 100;
/// How many seconds a view may be behind the nodes' clocks, given its age and its rounding.
const VIEW_AGE: i64 = 4;

/// What a checkpoint proves at the time of a view.
#[derive(Clone, Copy)]
pub(super) struct OnDisk {
    /// The latest value that is on disk.
    pub(super) value: i64,
    /// Whether a later value is on its way there.
    has_pending: bool,
}

impl OnDisk {
    pub(super) fn of(checkpoint: Checkpoint, view: &View) -> Self {
        // A crash since the checkpoint may have lost the pending value, and kept this entry.
        if checkpoint.time <= view.disturbed + VIEW_AGE {
            return Self { value: checkpoint.synced, has_pending: false };
        }

        let age = u64::try_from(view.time - VIEW_AGE - checkpoint.time).unwrap_or(0);
        if Duration::from_secs(age) >= view.sync_time {
            Self { value: checkpoint.pending, has_pending: false }
        } else {
            Self { value: checkpoint.synced, has_pending: checkpoint.pending != checkpoint.synced }
        }
    }
}

/// What a store handle knows about the writes of one sequence that have reached the disks.
#[derive(Debug, Default)]
pub(super) struct SyncProgress {
    /// A value of the row that is on disk.
    pub(super) synced: Option<i64>,
    /// Later values that this handle has confirmed, oldest first. The checkpoint holds only one, so
    /// by itself it would lag by up to two sync times.
    pending: VecDeque<Confirmed>,
}

/// A value that a row had at a known time.
#[derive(Clone, Copy, Debug)]
struct Confirmed {
    value: i64,
    /// When it was confirmed, on the client's clock.
    time: Duration,
    /// Changes with every possible loss, which may have included this value.
    era: Era,
}

impl SyncProgress {
    fn add(&mut self, definition: Definition, confirmed: Confirmed) {
        let is_progress =
            |last: &Confirmed| definition.ids_between(last.value, confirmed.value) >= RENEWAL_STEP;
        if self.pending.back().is_none_or(is_progress) {
            self.pending.push_back(confirmed);
        }
    }

    /// Returns the latest confirmed value that `view` shows to be on disk, and forgets earlier
    /// ones.
    pub(super) fn latest_on_disk(&mut self, era: Era, view: &View) -> Option<i64> {
        self.pending.retain(|confirmed| confirmed.era.number == era.number);
        let latest = self.pending.iter().rposition(|confirmed| view.is_synced(confirmed.time))?;
        self.pending.drain(..latest);
        Some(self.pending[0].value)
    }
}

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

        // Note the time, because this value is on disk once the nodes have run for one sync time.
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
            synced = self.renew_checkpoint(name, row, confirmed, synced).await;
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
    /// sync time. `confirmed` says when this client saw the value of `row`.
    async fn renew_checkpoint(
        &self,
        name: &SequenceName,
        row: &Row,
        confirmed: Confirmed,
        known: i64,
    ) -> i64 {
        let definition = row.definition();
        let checkpoint = self.read_checkpoint(name, row).await;

        // Only a recent poll of the nodes can show that they have run for long enough.
        let Some(view) = self.view(confirmed.era) else { return known };

        // There are two sources: the checkpoint, and the values that this client has confirmed.
        let shared = match checkpoint {
            Some(checkpoint) => OnDisk::of(checkpoint, &view),
            None => OnDisk { value: known, has_pending: false },
        };
        let own = if view.is_synced(confirmed.time) {
            Some(confirmed.value)
        } else {
            self.with_progress(name, |progress| progress.latest_on_disk(confirmed.era, &view))
        };
        let synced = furthest_reached(row, known, [own, Some(shared.value)]);
        self.raise_synced(name, row, synced);

        // Save only when it helps, since a new pending value must wait for a whole sync time again.
        let checkpoint_lags = definition.ids_between(shared.value, synced) >= RENEWAL_STEP;
        let needs_pending =
            !shared.has_pending && definition.ids_between(synced, confirmed.value) > RENEWAL_IDS;
        if checkpoint_lags || needs_pending || view.is_synced(confirmed.time) {
            self.save_checkpoint(name, row, synced, &view).await;
        }
        synced
    }

    /// Returns whether the checkpoint shows that the confirmed `row` is on disk. If not, makes it
    /// the pending value, so that a later client need not wait for it if this one exits.
    #[boxed]
    pub(super) async fn is_on_disk(&self, era: Era, name: &SequenceName, row: &Row) -> bool {
        let Some(checkpoint) = self.read_checkpoint(name, row).await else { return false };
        let Some(view) = self.view(era) else { return false };

        let OnDisk { value, has_pending } = OnDisk::of(checkpoint, &view);
        if !has_pending && has_reached(row, value) {
            self.raise_synced(name, row, value);
            self.save_checkpoint(name, row, value, &view).await;
        }
        value == row.timestamp.value
    }

    /// Waits until the writes so far are on disk, and records that for `rows`.
    pub(super) async fn await_disk(
        &self,
        era: Era,
        rows: &[(SequenceName, Row)],
    ) -> Result<(), NotOnDisk> {
        let written = self.clock.elapsed();
        let end = Instant::now() + self.sync_timeout();
        while Instant::now() < end && !self.is_outdated(era) {
            if let Some(view) = self.view(era).filter(|view| view.is_synced(written)) {
                for (name, row) in rows {
                    self.raise_synced(name, row, row.timestamp.value);
                    self.save_checkpoint(name, row, row.timestamp.value, &view).await;
                }
                return if self.is_outdated(era) { Err(NotOnDisk) } else { Ok(()) };
            }
            self.changed().await;
        }
        Err(NotOnDisk)
    }

    /// Returns the furthest value up to `row` that this handle knows to be on disk.
    pub(super) fn synced_behind(&self, name: &SequenceName, row: &Row) -> i64 {
        let synced = self.synced(name).filter(|synced| has_reached(row, *synced));
        synced.unwrap_or(row.definition().initial_value())
    }

    fn raise_synced(&self, name: &SequenceName, row: &Row, value: i64) {
        if has_reached(row, value) {
            let furthest = row.definition().furthest(self.synced_behind(name, row), value);
            self.with_progress(name, |progress| progress.synced = Some(furthest));
        }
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

    async fn save_checkpoint(&self, name: &SequenceName, row: &Row, synced: i64, view: &View) {
        let entry = Checkpoint { synced, pending: row.timestamp.value, time: view.time }.encode();
        let journal = self.locations.journal(Instant::now() + POLL_TIMEOUT);
        if let Err(error) =
            journal.write(Kind::Checkpoint, &Checkpoint::name(name, row), entry).await
        {
            tracing::debug!(%error, sequence = %name, "cannot record what is on disk");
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
fn has_reached(row: &Row, value: i64) -> bool {
    !row.definition().is_beyond(value, row.timestamp.value)
}
