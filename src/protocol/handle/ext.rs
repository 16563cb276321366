//! The methods of a store handle that the workspace's other crates need, but applications do not.

use std::collections::BTreeSet;
use std::pin::pin;
use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::{AutoRecovered, OUTAGE_TIMEOUT, StoreHandle};
use crate::error::Error;
use crate::evidence::{Access, Declaration, Urgency, WatermarkFailure, WatermarkReport};
use crate::protocol::protection::CrashRecovery;
use crate::runtime::deadline;
use crate::store::{Nodes, Row, StoreError};
use crate::values::SequenceName;

/// Reads a handle's protection, watermarks and health.
#[expect(async_fn_in_trait, reason = "callers see the only implementation")]
pub trait StoreHandleExt {
    /// Returns the store's protection, as of this handle's last check or use of a sequence.
    fn declaration(&self) -> Declaration;

    /// Returns whether the [declaration](Self::declaration) names a watermark store at `url`.
    fn is_declared_at(&self, url: &str) -> bool;

    /// Fails if the store requires a watermark store or a scope that this handle does not use.
    async fn check_independent_store(&self, deadline: Instant) -> Result<(), StoreError>;

    /// Fails if a configured watermark location does not exist. Reservations create it instead.
    async fn check_watermark_locations(&self, timeout: Duration) -> Result<(), Error>;

    /// Reads a sequence's durable watermarks. Locations that fail are listed in the report, as are
    /// configured ones that do not exist.
    ///
    /// Call this *before* reading the row, or a concurrent reservation looks like a loss.
    async fn read_watermarks(
        &self,
        name: &SequenceName,
        timeout: Duration,
    ) -> Result<WatermarkReport, Error>;

    /// Returns the names that have a durable watermark, [applicable](WatermarkReport::applicable)
    /// or not, and the locations that could not be listed.
    async fn list_watermarks(
        &self,
        timeout: Duration,
    ) -> Result<(BTreeSet<SequenceName>, Vec<WatermarkFailure>), Error>;

    /// Raises a sequence's durable watermarks to `row`, which the store must have confirmed. After
    /// an error, some locations may have been raised; calling again is safe.
    async fn raise_watermarks(
        &self,
        name: &SequenceName,
        row: &Row,
        timeout: Duration,
    ) -> Result<(), Error>;

    /// Returns the latest automatic recovery of each sequence, sorted by name.
    fn auto_recoveries(&self) -> Vec<AutoRecovered>;

    /// Returns why the latest heartbeat has failed, if it has.
    fn heartbeat_error(&self) -> Option<StoreError>;

    /// Returns the addresses of the nodes that do not respond, or `None` if the store has no nodes
    /// that can be asked.
    async fn unreachable_nodes(&self) -> Option<BTreeSet<String>>;

    /// Awaits `call`, but gives up once a database has been down for `time`.
    async fn unless_down<T, E: From<Error>>(
        &self,
        time: Duration,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E>;
}

impl StoreHandleExt for StoreHandle {
    fn declaration(&self) -> Declaration {
        self.0.locations.declaration()
    }

    fn is_declared_at(&self, url: &str) -> bool {
        self.0.locations.is_declared_at(url)
    }

    async fn check_independent_store(&self, deadline: Instant) -> Result<(), StoreError> {
        self.0.locations.journal(deadline).check_settings(Access::Read).await
    }

    async fn check_watermark_locations(&self, timeout: Duration) -> Result<(), Error> {
        let checked = self.0.locations.check_exist(deadline(timeout)?).await;
        checked.map_err(|error| Error::from_read_error(self.0.location.clone(), timeout, error))
    }

    async fn read_watermarks(
        &self,
        name: &SequenceName,
        timeout: Duration,
    ) -> Result<WatermarkReport, Error> {
        let (_, deadline) = self.begin(timeout).await?;
        let report = self.0.locations.inspect(name, deadline).await;
        report.map_err(|error| Error::from_read_error(self.0.location.clone(), timeout, error))
    }

    async fn list_watermarks(
        &self,
        timeout: Duration,
    ) -> Result<(BTreeSet<SequenceName>, Vec<WatermarkFailure>), Error> {
        let (_, deadline) = self.begin(timeout).await?;
        let listed = self.0.locations.list(deadline).await;
        listed.map_err(|error| Error::from_read_error(self.0.location.clone(), timeout, error))
    }

    async fn raise_watermarks(
        &self,
        name: &SequenceName,
        row: &Row,
        timeout: Duration,
    ) -> Result<(), Error> {
        let (rng, deadline) = self.begin(timeout).await?;
        let (state, _) = self.track(name);
        let raise =
            || self.locations().raise(&state.watermarks, row, None, Urgency::Immediate, deadline);
        self.retry_read(&rng, deadline, raise).await
    }

    fn auto_recoveries(&self) -> Vec<AutoRecovered> {
        self.0.recoveries.recovered()
    }

    fn heartbeat_error(&self) -> Option<StoreError> {
        self.outage().map(|outage| outage.cause)
    }

    async fn unreachable_nodes(&self) -> Option<BTreeSet<String>> {
        // A client that skips ahead polls the nodes anyway.
        let nodes = match self.protection().crash_recovery().and_then(CrashRecovery::latest_poll) {
            Some(nodes) => nodes,
            None => Nodes::clone(&self.recent_poll().await?.nodes),
        };
        let silent = nodes.silent_ids().into_iter().map(|id| nodes.name_of(id));
        nodes.refusal.is_none().then(|| silent.collect())
    }

    async fn unless_down<T, E: From<Error>>(
        &self,
        time: Duration,
        call: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let mut call = pin!(call);
        let mut pause = time.min(OUTAGE_TIMEOUT);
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
}
