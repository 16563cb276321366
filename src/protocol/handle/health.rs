//! Whether a handle's heartbeats succeed, so that calls need not wait for a database that is down.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::time::Instant;

use super::StoreHandle;
use crate::error::Error;
use crate::runtime::{TIMEOUT, lock};
use crate::store::StoreError;

/// How long heartbeats must succeed after a transient failure that only a request has met.
const FORGET_AFTER: Duration = Duration::from_secs(20);
/// S13: how long a call still tries during a long outage, which may just have ended.
pub(crate) const OUTAGE_TIMEOUT: Duration = Duration::from_millis(500);

/// The first and the latest failure of an outage.
#[derive(Clone, Debug)]
pub(crate) struct Outage {
    pub(crate) since: Instant,
    pub(crate) last: Instant,
    pub(crate) cause: StoreError,
}

/// When a request of any client of a handle last failed, unless that outage has ended.
pub(crate) type LatestFailure = Arc<Mutex<Option<Instant>>>;

/// What the heartbeats have shown.
#[derive(Default)]
pub(super) struct Health {
    outage: Option<Outage>,
    /// When the latest outage ended.
    recovered: Option<Instant>,
    /// When the latest heartbeat began, if it has succeeded.
    succeeded: Option<Instant>,
    /// Until when heartbeats are optional.
    paused_until: Option<Instant>,
}

impl StoreHandle {
    pub(crate) fn latest_failure(&self) -> LatestFailure {
        self.0.latest_failure.clone()
    }

    /// Records the result of the heartbeat that `began` at that time.
    pub(crate) fn set_health(&self, began: Instant, result: Result<(), StoreError>) {
        let known = self.outage();
        let now = Instant::now();
        let since = known.as_ref().map_or(began, |outage| outage.since);

        let mut health = lock(&self.0.health);
        health.succeeded = result.is_ok().then_some(began);
        health.outage = result.clone().err().map(|cause| Outage { since, last: now, cause });
        if known.is_some() && result.is_ok() {
            health.recovered = Some(now);
        }
        drop(health);

        // Log last, so that a subscriber that panics cannot keep the health from changing.
        match (known, result) {
            (None, Err(cause)) => {
                tracing::warn!(hint = cause.hint(), "only buffered IDs can be issued: {cause}");
            }
            (Some(_), Ok(())) => tracing::warn!("the databases respond again"),
            _ => {}
        }
    }

    /// Notes that the store has just responded, and that a reservation waits at least `until` then.
    pub(crate) fn pause_heartbeats(&self, until: Instant) {
        lock(&self.0.health).paused_until = Some(until);
    }

    /// Returns whether the next heartbeat can be left out. Only a heartbeat can end an outage.
    pub(crate) fn are_heartbeats_paused(&self) -> bool {
        let health = lock(&self.0.health);
        health.outage.is_none() && health.paused_until > Some(Instant::now())
    }

    /// Returns the current outage. A handle that sends no heartbeats knows of none.
    pub(crate) fn outage(&self) -> Option<Outage> {
        lock(&self.0.health).outage.clone().filter(|outage| outage.last.elapsed() < 2 * TIMEOUT)
    }

    /// Returns whether the heartbeats show the end of an outage that a request has met. They cannot
    /// show that for a refusal which did not affect them.
    pub(crate) fn has_outlasted(&self, Outage { last, cause, .. }: &Outage) -> bool {
        let Health { recovered, succeeded, .. } = *lock(&self.0.health);
        let has_recovered_since = recovered > Some(*last);
        let is_long_past = succeeded > Some(*last + FORGET_AFTER);
        has_recovered_since || (cause.is_transient() && is_long_past)
    }

    /// Ignores a refusal, which calls report themselves without waiting.
    pub(super) fn outage_longer_than(&self, time: Duration) -> Option<Outage> {
        self.outage().filter(|outage| outage.cause.is_transient() && outage.since.elapsed() >= time)
    }

    /// Shortens `timeout` if an outage has already lasted that long.
    pub(crate) fn limit_timeout(&self, timeout: Duration) -> Duration {
        self.outage_longer_than(timeout).map_or(timeout, |_| timeout.min(OUTAGE_TIMEOUT))
    }

    pub(crate) fn unavailable(&self, Outage { since, cause, .. }: Outage) -> Error {
        let location = self.location_arc().clone();
        Error::Unavailable { location, waited: since.elapsed(), source: Some(cause) }
    }
}
