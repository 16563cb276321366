//! Asks every replica before a client concludes that writes are lost (S37).
//!
//! A serial read reaches only a quorum. After a node was added or replaced, or has crashed, that
//! quorum can lack a write that another replica still has. A read from all replicas copies the
//! write to the others, so a second serial read shows whether it is really lost.

use std::time::Duration;

use tokio::time::Instant;
use uuid::Uuid;

use super::retry::halfway_to;
use super::{Protocol, Retry};
use crate::error::Error;
use crate::evidence::Method;
use crate::runtime::boxed;
use crate::store::{DurableWatermark, Replicas, Row};

/// How long to wait for a read that the client can do without. One stalled replica delays it.
const OPTIONAL_READ_TIMEOUT: Duration = Duration::from_secs(1);

impl Protocol {
    /// Returns the replicas that must confirm a loss. A client that continues from a watermark
    /// store needs none, because that database knows every ID.
    pub(super) fn replicas_to_ask(&self) -> Option<&dyn Replicas> {
        let has_complete_evidence =
            self.locations.claims() || self.handle.guard().due_method() == Some(Method::Evidence);
        self.store.replicas().filter(|_| !has_complete_evidence)
    }

    pub(crate) fn asks_all_replicas(&self) -> bool {
        self.replicas_to_ask().is_some()
    }

    /// Returns whether `found` lacks a write of the `known` row that other replicas may have.
    pub(super) fn may_lag(&self, known: Option<&Row>, found: Option<&Row>) -> bool {
        let known = known.map(|row| DurableWatermark::new(*row, Uuid::nil()));
        known.is_some_and(|known| known.is_missed_by(found)) && self.asks_all_replicas()
    }

    /// Asks all replicas for a row that [may lag](Self::may_lag), and then reads it again.
    #[boxed]
    pub(super) async fn read_after_lag(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        self.state.begin_lag();
        self.seek_missing_writes(retry).await?;
        self.read_and_complete(retry).await
    }

    /// Reads the row from every replica. Fails with a retryable error while one is down.
    #[boxed]
    pub(crate) async fn ask_all_replicas(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        let Some(replicas) = self.store.replicas() else { return self.read_serially(retry).await };
        let read = self.retry_read(retry, |p, until| replicas.read_row_from_all(p.name(), until));
        let row = read.await?;
        self.repair_evidence(row, retry.deadline).await;
        Ok(row)
    }

    /// Like [`ask_all_replicas`](Self::ask_all_replicas), for a caller that must also work while a
    /// replica is down. Returns the row if all of them have responded, and one has it.
    #[boxed]
    pub(crate) async fn try_all_replicas(&self, deadline: Instant) -> Option<Row> {
        let read = self.replicas_to_ask()?.read_row_from_all(self.name(), soon(deadline));
        let row = read.await.ok()?;
        self.repair_evidence(row, deadline).await;
        row
    }

    /// Like [`ask_all_replicas`](Self::ask_all_replicas), for a row that is behind what this client
    /// knows. While the client waits for a replica, the others must not use the row either.
    #[boxed]
    pub(super) async fn seek_missing_writes(&self, retry: &mut Retry) -> Result<(), Error> {
        tracing::info!(
            sequence = %self.name(),
            "a quorum of replicas lacks writes to the row; reading it from all replicas"
        );
        if self.try_all_replicas(retry.deadline).await.is_some() {
            return Ok(());
        }

        self.share_evidence(retry.deadline).await;
        self.ask_all_replicas(retry).await.map(drop)
    }

    /// Replicas that have missed a row's writes have probably missed its evidence too.
    async fn repair_evidence(&self, row: Option<Row>, deadline: Instant) {
        if let Some(row) = row.filter(|row| !row.is_key()) {
            drop(self.locations.read_evidence_from_all(self.name(), &row, soon(deadline)).await);
        }
    }
}

/// Returns the deadline of an optional read, which leaves the caller at least half of its time.
fn soon(deadline: Instant) -> Instant {
    halfway_to(deadline).min(Instant::now() + OPTIONAL_READ_TIMEOUT)
}
