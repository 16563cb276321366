//! Whether a handle's databases respond, so that calls need not wait for one that is down.

use std::pin::pin;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::StoreHandle;
use crate::error::Error;
use crate::runtime::{TIMEOUT, lock};
use crate::store::StoreError;

/// How long the first probe of an outage may take. Later ones allow for a database that is only slow.
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);
/// S13: how long a call still tries during a long outage, which may just have ended.
pub(crate) const OUTAGE_TIMEOUT: Duration = Duration::from_millis(500);

/// The start time and latest error of an outage.
#[derive(Clone, Debug)]
pub(crate) struct Outage {
    pub(crate) since: Instant,
    pub(crate) cause: StoreError,
}

/// The outage that the probes show, and when the last of them failed.
#[derive(Default)]
pub(super) struct Health(Mutex<Option<(Outage, Instant)>>);

impl StoreHandle {
    /// Reads the declaration from every location (S32), and records whether they have responded.
    pub(crate) async fn probe(&self) {
        let (began, known) = (Instant::now(), self.outage());
        let timeout = if known.is_some() { TIMEOUT } else { PROBE_TIMEOUT };
        // Reservations report a refusal themselves, without waiting.
        let failure = self.check_independent_store(began + timeout).await.err();
        let failure = failure.filter(StoreError::is_transient);
        match (&known, &failure) {
            (None, Some(cause)) => tracing::warn!("only buffered IDs can be issued: {cause}"),
            (Some(_), None) => tracing::warn!("the databases respond again"),
            _ => {}
        }
        let since = known.map_or(began, |outage| outage.since);
        *lock(&self.0.health.0) = failure.map(|cause| (Outage { since, cause }, Instant::now()));
    }

    /// Returns the current outage. A handle that does not probe, or no longer does, knows of none.
    pub(crate) fn outage(&self) -> Option<Outage> {
        let (outage, probed) = lock(&self.0.health.0).clone()?;
        (probed.elapsed() < 2 * TIMEOUT).then_some(outage)
    }

    fn outage_longer_than(&self, time: Duration) -> Option<Outage> {
        self.outage().filter(|outage| outage.since.elapsed() >= time)
    }

    /// Shortens `timeout` if an outage has already lasted that long.
    pub(crate) fn limit_timeout(&self, timeout: Duration) -> Duration {
        self.outage_longer_than(timeout).map_or(timeout, |_| timeout.min(OUTAGE_TIMEOUT))
    }

    /// Awaits `call`, but gives up once a database has been down for `time`.
    #[doc(hidden)]
    pub async fn unless_down<T, E: From<Error>>(
        &self,
        time: Duration,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let (mut call, mut pause) = (pin!(call), time.min(OUTAGE_TIMEOUT));
        loop {
            if let Ok(result) = timeout(pause, &mut call).await {
                return result;
            }
            if let Some(outage) = self.outage_longer_than(time) {
                return Err(self.unavailable(outage).into());
            }
            pause = OUTAGE_TIMEOUT / 5;
        }
    }

    pub(crate) fn unavailable(&self, Outage { since, cause }: Outage) -> Error {
        let location = self.location_arc().clone();
        Error::Unavailable { location, waited: since.elapsed(), source: Some(cause) }
    }
}
