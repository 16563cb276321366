//! Waits until a raise of the ceiling, or what a command has written, is on disk (S33, S36).

use tokio::time::{Instant, sleep};

use super::guard::Guard;
use super::renewal::{Renewal, Replicas};
use crate::catalog::CONCURRENT_READS;
use crate::crashes::{Era, POLL_INTERVAL};
use crate::protocol::headroom::Need;
use crate::protocol::pacing::Additions;
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{TIMEOUT, boxed};
use crate::store::{Ceiling, Row, StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// A wait begins again if a replica restarts, leaves or returns. It may take this many tries.
const TRIES: u32 = 2;

impl Renewal<'_> {
    /// Waits until there is room for `need`, and calls `on_wait` unless that takes only requests.
    /// Those must succeed until `deadline`. Fails after a possible loss of writes.
    #[boxed]
    pub(super) async fn await_room(
        &mut self,
        need: Need,
        additions: &mut Additions,
        deadline: Instant,
        on_wait: &(dyn Fn() + Sync),
    ) -> Result<(), StoreError> {
        self.guard.await_view(deadline).await;
        if let Some(found) = self.read(deadline).await?
            && !self.is_due(&found, need)
            && self.has_room(found.synced, &found, need, self.replicas()?)
        {
            return Ok(());
        }

        let mut ceiling = self.renew(need, Some(additions), deadline).await?;
        if self.has_room(ceiling.synced, &ceiling, need, self.replicas()?) {
            return Ok(());
        }
        on_wait();

        let end = self.end_of_wait();
        loop {
            let is_ready = |renewal: &Self, replicas| {
                renewal.has_room(renewal.on_disk(&ceiling, replicas), &ceiling, need, replicas)
            };
            ceiling = self.renew_when(is_ready, need, end).await?;
            // If that has left no room, the caller finds out why from the row.
            if self.has_synced || self.has_room(ceiling.synced, &ceiling, need, self.replicas()?) {
                return Ok(());
            }
        }
    }

    /// Makes the first renewal, and retries it after a failure.
    async fn begin_sync(&mut self) -> Result<(), StoreError> {
        let end = Instant::now() + self.guard.sync_timeout();
        self.renew_when(|_, _| true, Need::default(), end).await.map(drop)
    }

    /// Waits until the replicas have synced all writes from before the first renewal.
    async fn await_sync(&mut self) -> Result<(), StoreError> {
        let end = self.end_of_wait();
        while !self.has_synced {
            self.renew_when(|_, _| false, Need::default(), end).await?;
        }
        Ok(())
    }

    fn has_room(&self, synced: Option<i64>, ceiling: &Ceiling, need: Need, at: Replicas) -> bool {
        self.room(synced, ceiling, at).holds(&self.row, need)
    }

    fn end_of_wait(&self) -> Instant {
        Instant::now() + TRIES * self.guard.sync_timeout()
    }

    /// Renews the ceiling once a poll `is_ready`, or [has news](Self::has_news). Retries until
    /// `end`.
    async fn renew_when(
        &mut self,
        is_ready: impl Fn(&Self, Replicas) -> bool,
        need: Need,
        end: Instant,
    ) -> Result<Ceiling, StoreError> {
        while Instant::now() < end && !self.guard.is_outdated(self.era) {
            if !self.replicas().is_ok_and(|at| self.has_news(at) || is_ready(self, at)) {
                self.guard.changed().await;
                continue;
            }
            match self.renew(need, None, end.min(Instant::now() + TIMEOUT)).await {
                Err(error) if error.is_transient() => sleep(POLL_INTERVAL).await,
                result => return result,
            }
        }
        Err(not_on_disk())
    }
}

impl Guard {
    /// Waits until `rows` are on disk, each with a ceiling ahead of it. In an era for all rows,
    /// also waits for the entries that this client has written to the journal.
    #[boxed]
    pub(super) async fn await_disk(
        &self,
        era: Era,
        rows: Vec<(SequenceName, Row)>,
    ) -> Result<(), StoreError> {
        let entries = self.await_entries(era);

        // All renewals begin before any of them waits, so that they share one sync time.
        let mut renewals: Vec<_> =
            rows.iter().filter_map(|(name, row)| self.renewal(era, name, *row)).collect();
        let begun: Vec<_> = renewals.iter_mut().map(Renewal::begin_sync).collect();
        try_join_limited(CONCURRENT_READS, begun).await?;
        entries.await?;

        let waits: Vec<_> = renewals.iter_mut().map(Renewal::await_sync).collect();
        try_join_limited(CONCURRENT_READS, waits).await?;
        if self.is_outdated(era) { Err(not_on_disk()) } else { Ok(()) }
    }

    /// Returns a wait for the journal entries that were written before this call.
    fn await_entries(&self, era: Era) -> impl Future<Output = Result<(), StoreError>> {
        let written = self.clock.elapsed();
        let began = Instant::now();

        async move {
            if era.row.is_some() || self.max_wait().is_zero() {
                return Ok(());
            }
            let end = Instant::now() + self.sync_timeout();
            while Instant::now() < end && !self.is_outdated(era) {
                let journal = self.locations.journal(Instant::now() + TIMEOUT);
                if self.view(era).is_some_and(|view| view.is_synced(written))
                    && journal.confirm_on_disk(began).await.is_ok()
                {
                    return Ok(());
                }
                self.changed().await;
            }
            Err(not_on_disk())
        }
    }
}

fn not_on_disk() -> StoreError {
    let reason = "the cluster has crashed or stalled during a wait for its disks";
    StoreError::new(StoreErrorKind::NotApplied, reason)
}
