//! Holds back the IDs that a skip would not pass, until their reservation is on disk (S33).
//!
//! A crash never sets a row back behind a value that is on disk, so the skip passes every ID within
//! the margin of that value. Clients share such values in the journal.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::guard::{Guard, POLL_INTERVAL, POLL_TIMEOUT, Ticket, View};
use super::journal::{Checkpoint, Kind, name_of};
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::SequenceName;

/// The fewest IDs that a skip leaves out.
pub(crate) const MARGIN_IDS: u64 = 1_000_000;
/// The fewest remaining IDs with which a sequence skips ahead. A skip would take more than a tenth
/// of a smaller sequence, so that one stops and leaves the decision to an operator.
pub const MIN_IDS_TO_SKIP: u64 = 10 * MARGIN_IDS;
/// How far a row may move before its checkpoint is renewed, so that steady use never waits.
const RENEWAL_IDS: u64 = MARGIN_IDS / 10;
/// How many seconds a view may be behind the nodes' clocks, given its age and its rounding.
const VIEW_AGE: i64 = 4;

impl Checkpoint {
    /// Returns the latest value that is on disk, and whether a later one is on its way there.
    fn on_disk(self, view: &View) -> (i64, bool) {
        let age = u64::try_from(view.time - VIEW_AGE - self.time).unwrap_or(0);
        // A crash may have lost the pending value, and kept this entry.
        if self.time <= view.disturbed + VIEW_AGE {
            (self.synced, false)
        } else if Duration::from_secs(age) >= view.sync_time {
            (self.pending, false)
        } else {
            (self.synced, self.pending != self.synced)
        }
    }
}

impl Guard {
    /// Estimates how many IDs `row` is beyond the value that is on disk. Returns 0 if this handle
    /// knows no such value. Only block sizes depend on the result.
    pub(crate) fn unsynced(&self, name: &SequenceName, row: &Row) -> u64 {
        let remaining = |value| row.definition().remaining(value);
        self.synced(name)
            .map_or(0, |it| remaining(it).saturating_sub(remaining(row.timestamp.value)))
    }

    /// Waits until the creation or revival of `row` is on disk, which any checkpoint of it shows. A
    /// crash could otherwise leave no row to skip. Fails like [`await_disk`](Self::await_disk).
    #[boxed]
    pub(crate) async fn await_creation(
        &self,
        ticket: Ticket,
        name: &SequenceName,
        row: &Row,
    ) -> bool {
        if self.max_wait().is_zero() || self.read_checkpoint(name, row).await.is_some() {
            return true;
        }
        tracing::warn!(
            target: "lamport_seq::watermarks", sequence = %name,
            wait_seconds = self.sync_time().as_secs(),
            "waiting until the new sequence is on the cluster's disks"
        );
        self.await_disk(ticket, &[(name.clone(), *row)]).await
    }

    /// Waits until a skip would pass the confirmed `row`. Returns `false` if a crash may have lost
    /// the row before that, or if the nodes do not show otherwise in time.
    #[boxed]
    pub(crate) async fn cover(&self, ticket: Ticket, name: &SequenceName, row: &Row) -> bool {
        let (definition, value) = (row.definition(), row.timestamp.value);
        let beyond = |from| definition.remaining(from).saturating_sub(definition.remaining(value));
        // A checkpoint beyond the row may be from before a restore.
        let is_behind = |synced: &i64| !definition.is_beyond(*synced, value);
        let mut synced = self.synced(name).filter(is_behind).unwrap_or(definition.initial_value());
        if self.max_wait().is_zero() || beyond(synced) <= RENEWAL_IDS {
            return true;
        }
        let (confirmed, end) = (self.clock.elapsed(), Instant::now() + self.max_wait());
        let mut is_logged = false;
        while Instant::now() < end && !self.is_outdated(ticket) {
            let checkpoint = self.read_checkpoint(name, row).await;
            if let Some(view) = self.view(ticket) {
                let (found, is_renewed) =
                    checkpoint.map_or((synced, false), |it| it.on_disk(&view));
                if view.is_synced(confirmed) {
                    synced = value;
                    self.save_checkpoint(name, row, synced, &view).await;
                } else if is_behind(&found) {
                    synced = definition.furthest(synced, found);
                }
                if !is_renewed && beyond(synced) > RENEWAL_IDS {
                    self.save_checkpoint(name, row, synced, &view).await;
                }
                self.set_synced(name, synced);
            }
            if beyond(synced) <= MARGIN_IDS {
                return true;
            }
            if !std::mem::replace(&mut is_logged, true) {
                self.begin_wait(name);
                tracing::warn!(
                    target: "lamport_seq::watermarks", sequence = %name,
                    wait_seconds = self.sync_time().as_secs(),
                    "waiting for the cluster's disks, because a crash could lose over a million IDs"
                );
            }
            sleep(POLL_INTERVAL).await;
        }
        false
    }

    /// Waits until the writes so far are on disk, and records that for `rows`.
    /// Returns `false` after a possible loss, or if the nodes do not rule one out in time.
    pub(crate) async fn await_disk(&self, ticket: Ticket, rows: &[(SequenceName, Row)]) -> bool {
        let written = self.clock.elapsed();
        let end = Instant::now() + self.sync_timeout();
        while Instant::now() < end && !self.is_outdated(ticket) {
            if let Some(view) = self.view(ticket).filter(|view| view.is_synced(written)) {
                for (name, row) in rows {
                    self.save_checkpoint(name, row, row.timestamp.value, &view).await;
                }
                return !self.is_outdated(ticket);
            }
            self.changed().await;
        }
        false
    }

    /// Returns `None` after a failure too, because the client then only waits longer.
    async fn read_checkpoint(&self, name: &SequenceName, row: &Row) -> Option<Checkpoint> {
        let journal = self.locations.journal(Instant::now() + POLL_TIMEOUT);
        journal.read(Kind::Checkpoint, &entry_name(name, row)).await.ok()?.map(Checkpoint::decode)
    }

    async fn save_checkpoint(&self, name: &SequenceName, row: &Row, synced: i64, view: &View) {
        let entry = Checkpoint { synced, pending: row.timestamp.value, time: view.time }.encode();
        let journal = self.locations.journal(Instant::now() + POLL_TIMEOUT);
        if let Err(error) = journal.write(Kind::Checkpoint, &entry_name(name, row), entry).await {
            tracing::debug!(%error, sequence = %name, "cannot record what is on disk");
        }
    }
}

/// Names a checkpoint after the row's identity, which a revival changes. An adopted row has none.
fn entry_name(name: &SequenceName, row: &Row) -> SequenceName {
    row.created.map_or_else(|| name.clone(), name_of)
}
