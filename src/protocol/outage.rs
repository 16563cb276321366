//! Tracks store outages for readiness probes, and logs the start and end of each.

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use tokio::time::Instant;

use super::Protocol;
use super::handle::{LatestFailure, Outage, SequenceState};
use crate::runtime::lock;
use crate::store::StoreError;

/// A failure that follows another one within this time is part of the same outage in the log.
const SAME_OUTAGE: Duration = Duration::from_secs(60);

/// A call that has waited out an outage may reach its deadline just after the end. A transient
/// failure within this time therefore starts no new outage.
const AFTER_OUTAGE: Duration = Duration::from_secs(1);

/// Tracks whether one client's requests to the store are failing.
#[derive(Debug)]
pub(crate) struct OutageTracker {
    /// Boxed to keep generators small, since outages are rare.
    current: Mutex<Option<Box<Outage>>>,
    /// Whether this client has logged the start of the current outage.
    has_logged: AtomicBool,
    /// When this client last logged the end of an outage.
    ended: Mutex<Option<Instant>>,
    latest_failure: LatestFailure,
}

impl Protocol {
    /// Returns since when and why this client is degraded, by an outage or by the failure of a
    /// background task.
    pub(crate) fn degradation(&self) -> Option<(Instant, StoreError)> {
        match self.current_outage() {
            Some(outage) => Some((outage.since, outage.cause)),
            None => self.handle.tasks().failure().map(|failure| (failure.since, failure.cause)),
        }
    }

    /// Returns the outage that the handle's heartbeats or this client's own requests have met.
    pub(crate) fn current_outage(&self) -> Option<Outage> {
        if let Some(outage) = self.handle.outage() {
            return Some(outage);
        }

        let own = lock(&self.outage.current).as_deref().cloned()?;
        if self.handle.has_outlasted(&own) {
            self.outage.end_if(&self.state, |_| true);
            return None;
        }
        Some(own)
    }
}

impl OutageTracker {
    pub(super) fn new(latest_failure: LatestFailure) -> Self {
        Self {
            current: Mutex::default(),
            has_logged: AtomicBool::new(false),
            ended: Mutex::default(),
            latest_failure,
        }
    }

    /// Records a failed request, and logs it if it starts an outage. Only one client of a handle
    /// does that, because a server can have thousands.
    pub(crate) fn failed(&self, cause: &StoreError, state: &SequenceState) {
        if cause.is_transient() && lock(&self.ended).is_some_and(|at| at.elapsed() < AFTER_OUTAGE) {
            return;
        }

        let is_first = {
            let mut current = lock(&self.current);
            let last = Instant::now();
            let since = current.as_ref().map_or(last, |outage| outage.since);
            current.replace(Box::new(Outage { since, last, cause: cause.clone() })).is_none()
        };

        let previous = lock(&self.latest_failure).replace(Instant::now());
        let is_known = previous.is_some_and(|at| at.elapsed() < SAME_OUTAGE);

        // Log outside the lock, because a subscriber may query the state. Operators alert on this
        // exact message, so it must not change.
        if is_first && !is_known {
            self.has_logged.store(true, Ordering::Relaxed);
            let SequenceState { sequence, location, .. } = state;
            let location = cause.watermark_place().unwrap_or(location);
            tracing::warn!(%sequence, %location, "the store does not answer as it should: {cause}");
        }
    }

    /// Records a response of the store, which shows nothing about the other watermark locations.
    pub(crate) fn store_responded(&self, state: &SequenceState) {
        self.end_if(state, |cause| cause.watermark_place().is_none());
    }

    /// Records a response of the watermark directory and the watermark store.
    pub(crate) fn locations_responded(&self, state: &SequenceState) {
        self.end_if(state, |cause| cause.watermark_place().is_some());
    }

    fn end_if(&self, state: &SequenceState, is_over: fn(&StoreError) -> bool) {
        let ended = lock(&self.current).take_if(|outage| is_over(&outage.cause));
        if let Some(outage) = ended
            && self.has_logged.swap(false, Ordering::Relaxed)
        {
            *lock(&self.latest_failure) = None;
            *lock(&self.ended) = Some(Instant::now());
            let SequenceState { sequence, location, .. } = state;
            let location = outage.cause.watermark_place().unwrap_or(location);
            let lasted = outage.since.elapsed().as_millis();
            let lasted = Duration::from_millis(u64::try_from(lasted).unwrap_or(u64::MAX));
            tracing::warn!(%sequence, %location, "the store answers again after {lasted:?}");
        }
    }
}
