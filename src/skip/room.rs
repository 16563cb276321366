//! Tells generators how much of the margin is left, and lets them wait for more (S33).
//!
//! A large reservation waits for that *room* before it writes. After the write, the same wait would
//! also hold up every client that reserves next. Uniqueness depends only on the check after each
//! write, in `checkpoint.rs`.

use std::time::Duration;

use tokio::time::{Instant, sleep, timeout_at};

use super::SkipAhead;
use super::checkpoint::NotOnDisk;
use super::disks::furthest_reached;
use super::gate::ask;
use crate::crashes::{POLL_INTERVAL, POLL_TIMEOUT};
use crate::protocol::handle::SequenceState;
use crate::protocol::pacing::{MARGIN_IDS, Pacing, Room};
use crate::protocol::{Protocol, Retry};
use crate::runtime::BoxFuture;
use crate::store::Row;
use crate::values::SequenceName;

impl Pacing for SkipAhead {
    fn sync_time(&self) -> Duration {
        self.guard.sync_time()
    }

    fn max_wait(&self) -> Duration {
        self.guard.max_wait()
    }

    fn last_wait(&self, name: &SequenceName) -> Option<Instant> {
        self.guard.last_wait(name)
    }

    fn replica_wait(&self, name: &SequenceName) -> Option<Instant> {
        // With any other obstacle, the cluster's verdict on a silent node would not help.
        self.guard.admit(Some(name)).ok()??;
        let survey = self.guard.survey(name).ok()?;
        self.guard.with_waits(|waits| waits.end(&survey.suspects))
    }

    fn is_waiting(&self, name: &SequenceName) -> bool {
        // Without a view of the nodes, the cause of a delay is an outage.
        let Some(losses) = self.guard.losses() else { return false };

        let awaits_skip = losses.count > 0 && !self.guard.is_released(name);
        let longest_wait = self.sync_time() + POLL_TIMEOUT;
        awaits_skip || self.last_wait(name).is_some_and(|began| began.elapsed() < longest_wait)
    }

    fn room(&self, name: &SequenceName, row: &Row, shared: Option<i64>) -> Option<Room> {
        if !self.may_wait_for(row) {
            return None;
        }

        let guard = &self.guard;
        let own = guard.latest_disks(name).and_then(|(era, disks)| {
            guard.with_progress(name, |progress| progress.latest_on_disk(era, &disks))
        });
        let synced = furthest_reached(row, guard.synced_behind(name, row), [own, shared]);
        let unsynced_ids = row.definition().ids_between(synced, row.timestamp.value);
        Some(Room(MARGIN_IDS.saturating_sub(unsynced_ids)))
    }

    fn read_synced<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
    ) -> BoxFuture<'a, Option<i64>> {
        Box::pin(async move {
            if !self.may_wait_for(row) {
                return None;
            }
            let checkpoint = self.guard.read_checkpoint(name, row).await?;
            let (_, disks) = self.guard.latest_disks(name)?;
            Some(disks.judge(checkpoint).value)
        })
    }

    fn await_room<'a>(
        &'a self,
        protocol: &'a Protocol,
        needed: Room,
        deadline: Instant,
        on_wait: &'a (dyn Fn() + Sync),
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            if self.try_await_room(protocol, needed, deadline, on_wait).await.is_err() {
                sleep(POLL_INTERVAL).await;
            }
        })
    }
}

impl SkipAhead {
    fn may_wait_for(&self, row: &Row) -> bool {
        !self.max_wait().is_zero() && !row.is_key()
    }

    /// Waits until the disks have left the `needed` room, which takes at most one sync time.
    async fn try_await_room(
        &self,
        protocol: &Protocol,
        needed: Room,
        deadline: Instant,
        on_wait: &(dyn Fn() + Sync),
    ) -> Result<(), NotOnDisk> {
        let guard = &self.guard;
        let name = protocol.name();

        // Note the era before the read, so that a crash that loses the value ends that era.
        protocol.handle.start_background_work(protocol.rng.entropy());
        let era =
            ask(guard, protocol, &mut Retry::until(deadline), || guard.admit(Some(name))).await;
        let Ok(Some(era)) = era else { return Err(NotOnDisk) };

        let known = protocol.state.row();
        let Ok(Ok(Some(row))) = timeout_at(deadline, guard.probe_disks(name)).await else {
            return Err(NotOnDisk);
        };

        // A row that was restored or revived since must get no checkpoint from this client.
        let is_same = known.is_some_and(|known| known.created == row.created);
        if !is_same || SequenceState::shows_loss(known.as_ref(), Some(&row)) {
            return Err(NotOnDisk);
        }

        let on_wait = || {
            guard.begin_wait(name);
            on_wait();
        };
        guard.await_within(MARGIN_IDS - needed.0, era, name, &row, &on_wait).await
    }
}
