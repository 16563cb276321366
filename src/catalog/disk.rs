//! Waits until what a command has recorded is on the cluster's disks (S36).
//!
//! With `skip-ahead` and a periodic commit log, `admission.rs` waits in `skip/operation.rs`
//! instead.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::{Catalog, admission};
use crate::crashes::{POLL_INTERVAL, POLL_TIMEOUT, may_have_crashed};
use crate::error::Error;
use crate::runtime::boxed;
use crate::store::{NodeStatus, Nodes, StoreError, StoreErrorKind};

/// Returns once the writes since `began` would survive a crash, and fails if one may have lost
/// them. The wait does not count toward the catalog's timeout.
#[boxed]
pub(crate) async fn await_sync(catalog: &Catalog, began: Instant) -> Result<(), Error> {
    let Some(before) = poll(catalog, &Nodes::default()).await? else { return Ok(()) };

    let periods = before.all.values().flatten().map(|node| node.plain_sync_period);
    let time = NodeStatus::sync_time(periods.max().unwrap_or(NodeStatus::DEFAULT_SYNC_PERIOD));
    if time.is_zero() {
        return Ok(());
    }

    log_wait(time);
    let written = Instant::now();
    sleep(time).await;
    let confirmed = catalog.with_journal(|journal| journal.confirm_on_disk(written)).await;
    confirmed.map_err(Error::after_change)?;

    let elapsed = began.elapsed();
    let after = poll(catalog, &before).await?.unwrap_or_default();
    if may_have_crashed(&before, &after, elapsed) { Err(not_on_disk(catalog)) } else { Ok(()) }
}

/// Returns how long a reservation beyond the ceiling waits for the disks. That is zero unless the
/// store skips ahead and its nodes sync periodically.
pub async fn disk_wait(catalog: &Catalog) -> Result<Duration, Error> {
    admission::enter(catalog).await?;
    Ok(catalog.store.protection().sync_time())
}

/// Logs that a change waits for the disks. `lseq` shows `wait_seconds` as a countdown.
pub(crate) fn log_wait(time: Duration) {
    tracing::warn!(
        target: "lamport_seq::watermarks", wait_seconds = time.as_secs(),
        "waiting until the change is on the cluster's disks"
    );
}

/// Asks the nodes until one responds. Returns `None` if the store has no nodes.
async fn poll(catalog: &Catalog, previous: &Nodes) -> Result<Option<Nodes>, Error> {
    let store = catalog.store.store();
    let end = Instant::now() + catalog.timeout;

    while let Some(request) = store.nodes(previous, Instant::now() + POLL_TIMEOUT) {
        let nodes = request.await;
        let is_final = match &nodes.refusal {
            Some(refusal) => !refusal.is_transient(),
            None => nodes.all.values().any(Option::is_some),
        };
        if is_final {
            return Ok(Some(nodes));
        }

        if Instant::now() >= end {
            let location = catalog.store.location_arc().clone();
            let unwatched = nodes.refusal.map(|source| Error::Unknown { location, source });
            return Err(unwatched.unwrap_or_else(|| not_on_disk(catalog)));
        }
        sleep(POLL_INTERVAL).await;
    }
    Ok(None)
}

pub(crate) fn not_on_disk(catalog: &Catalog) -> Error {
    let reason = "the cluster may have crashed before the change reached its disks";
    let source = StoreError::new(StoreErrorKind::Unknown, reason);
    Error::Unknown { location: catalog.store.location_arc().clone(), source }
}
