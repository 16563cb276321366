//! What a holder does: it renews its lease, and releases it.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use super::free::free;
use super::send::send;
use super::term::{End, Term};
use super::timing;
use crate::error::{Error, LeaseLoss, StoreError, StoreErrorKind};
use crate::runtime::{self, Backoff, ClientRng};
use crate::store::{LeaseChange, LeaseRow, StoreHandle, Swapped};
use crate::values::SequenceName;

/// A lease as it was granted to this client.
#[derive(Debug)]
pub(super) struct Grant {
    store: StoreHandle,
    name: SequenceName,
    rng: ClientRng,
    /// The row as the grant has written it.
    row: LeaseRow,
    ttl: Duration,
    /// When the grant was sent.
    began: Duration,
    pub(super) term: Term,
    /// The latest time of day that the clock has shown at a write, in milliseconds.
    latest_ms: AtomicU64,
    is_released: AtomicBool,
}

impl Grant {
    /// A grant that has written `row`, and was sent at `sent`.
    pub(super) fn new(
        store: StoreHandle,
        name: SequenceName,
        rng: ClientRng,
        row: LeaseRow,
        sent: Duration,
    ) -> Self {
        let ttl = row.ttl();
        // L2: from when the write was sent, not from its answer.
        let term = Term::new(store.clock().clone(), sent + ttl);
        let latest_ms = AtomicU64::new(millis(row.renewed()));
        let is_released = AtomicBool::new(false);
        Self { store, name, rng, row, ttl, began: sent, term, latest_ms, is_released }
    }

    pub(super) fn name(&self) -> &SequenceName {
        &self.name
    }

    pub(super) fn fencing_token(&self) -> i64 {
        self.row.fencing_token
    }

    fn now(&self) -> Duration {
        self.store.clock().elapsed()
    }

    /// The latest time of day that this holder may have worked at. If the clock was set back, it has shown later ones.
    fn worked_until(&self) -> Duration {
        let now = self.store.clock().time_of_day();
        let latest = self.latest_ms.fetch_max(millis(now), Ordering::Relaxed);
        // It was set back between two writes, which are no further apart than the ttl.
        if latest > millis(now) { Duration::from_millis(latest) + self.ttl } else { now }
    }

    /// Renews the lease until it ends.
    pub(super) async fn keep(self: Arc<Self>) {
        let mut renewed = self.began;
        while self.term.lasts_until(renewed + timing::renewal(self.ttl)).await {
            match self.renew().await {
                Some(sent) => renewed = sent,
                None => break,
            }
        }
        if let Some(loss) = self.term.loss() {
            tracing::warn!(lease = %self.name, location = self.store.location(), "the lease was lost: {loss}");
        }
    }

    /// Renews the lease once, and returns when the renewal was sent. `None`: the lease has ended.
    async fn renew(&self) -> Option<Duration> {
        let mut backoff = Backoff::default();
        while !self.term.remaining().is_zero() {
            let sent = self.now();
            match self.send_renewal().await {
                // L2: the time counts from the sending.
                Ok(Swapped::Applied) => return self.term.prolong(sent + self.ttl).then_some(sent),
                Ok(Swapped::NotApplied { .. }) => {
                    self.term.end(End::Lost(LeaseLoss::Taken));
                    self.look_for_cause().await;
                    return None;
                }
                // L3: the old deadline stays. The next one goes out at once, to another replica if this one is silent.
                Err(error) => {
                    tracing::debug!(lease = %self.name, "lease renewal failed: {error}");
                    backoff.wait(&self.rng, Instant::now() + timing::answer(self.ttl)).await;
                }
            }
        }
        None
    }

    async fn send_renewal(&self) -> Result<Swapped, StoreError> {
        let failed = |error: Error| StoreError::new(StoreErrorKind::NotApplied, error.to_string());
        // L6: a new one for every renewal, also for one that is repeated.
        let renewal = self.rng.renewal(self.worked_until()).map_err(failed)?;
        let LeaseRow { fencing_token, node, .. } = self.row;
        let change = LeaseChange::Renew { fencing_token, node, renewal };
        let patience = timing::answer(self.ttl);
        let deadline = Instant::now() + patience;
        // S13: the store ends it a little earlier, and so learns which replica is silent.
        send(&self.store, &self.name, &change, deadline, deadline + patience / 4).await
    }

    /// Logs an error if the row has gone or went back: then somebody has lost data, or deleted it.
    async fn look_for_cause(&self) {
        let reading =
            self.store.store().read_lease(&self.name, Instant::now() + timing::answer(self.ttl));
        let Ok(found) = reading.await else { return };
        if found.is_none_or(|found| found.fencing_token <= self.row.fencing_token) {
            tracing::error!(
                lease = %self.name, location = self.store.location(),
                "the row of a held lease was deleted or rolled back (was its table truncated or restored?); two clients may hold the lease for one TTL"
            );
        }
    }

    /// Releases the lease.
    pub(super) async fn release(self: &Arc<Self>) -> Result<(), Error> {
        let Some((deadline, freeing)) = self.begin_release() else { return Ok(()) };
        let freed = runtime::detached(self.store.location_arc(), deadline, freeing).await;
        match self.term.loss() {
            Some(cause) => Err(Error::LeaseLost { lease: self.name.clone(), cause }),
            None => freed,
        }
    }

    /// Releases the lease, unless that has been done before.
    pub(super) fn release_in_background(self: &Arc<Self>) {
        if let Some((_, freeing)) = self.begin_release() {
            runtime::spawn(async move { drop(freeing.await) });
        }
    }

    /// Ends the lease for this client, and returns what tells the others, with its deadline.
    fn begin_release(
        self: &Arc<Self>,
    ) -> Option<(Instant, impl Future<Output = Result<(), Error>> + Send + use<>)> {
        if self.is_released.swap(true, Ordering::Relaxed) {
            return None;
        }
        // A lost lease is freed too: its holder has come to an end, and the others need not wait for longer.
        let deadline = Instant::now() + self.term.remaining().max(timing::answer(self.ttl));
        self.term.end(End::Released);
        let held = self.now().saturating_sub(self.began);
        let away_until = self.now() + held.min(timing::look(self.ttl));
        let (grant, worked_until) = (self.clone(), self.worked_until());
        let freeing = async move {
            let Self { store, rng, name, row, .. } = &*grant;
            store.watch(name).start_cooldown(away_until);
            free(store, rng, name, row, worked_until, deadline).await.map(drop)
        };
        Some((deadline, freeing))
    }
}

fn millis(time: Duration) -> u64 {
    u64::try_from(time.as_millis()).unwrap_or(u64::MAX)
}
