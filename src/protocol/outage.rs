//! Whether the store answers: for readiness probes, and for one log line per outage.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use crate::runtime::lock;
use crate::store::{StoreError, Watermark};

/// The outage that one client sees, if there is one.
#[derive(Debug, Default)]
pub(crate) struct Outage {
    /// In a box: there is hardly ever one.
    current: Mutex<Option<Box<Trouble>>>,
}

/// What is wrong with the store, and since when.
#[derive(Clone, Debug)]
pub(crate) struct Trouble {
    pub(crate) since: Instant,
    pub(crate) cause: StoreError,
}

impl Outage {
    fn lock(&self) -> MutexGuard<'_, Option<Box<Trouble>>> {
        lock(&self.current)
    }

    pub(crate) fn current(&self) -> Option<Trouble> {
        self.lock().as_deref().cloned()
    }

    /// Notes that a statement has failed, and logs the first one in a row.
    pub(crate) fn failed(&self, cause: &StoreError, watermark: &Watermark) {
        let is_first = {
            let mut current = self.lock();
            let since = current.as_ref().map_or_else(Instant::now, |trouble| trouble.since);
            current.replace(Box::new(Trouble { since, cause: cause.clone() })).is_none()
        };
        // Not under the lock: the application's logger may ask for the state.
        if is_first {
            let Watermark { sequence, location, .. } = watermark;
            tracing::warn!(%sequence, %location, "the store does not answer as it should: {cause}");
        }
    }

    /// Notes that a statement has succeeded, and logs the end of an outage.
    pub(crate) fn succeeded(&self, watermark: &Watermark) {
        let ended = self.lock().take();
        if let Some(trouble) = ended {
            let Watermark { sequence, location, .. } = watermark;
            let lasted = trouble.since.elapsed().as_millis();
            let lasted = Duration::from_millis(u64::try_from(lasted).unwrap_or(u64::MAX));
            tracing::warn!(%sequence, %location, "the store answers again after {lasted:?}");
        }
    }
}
