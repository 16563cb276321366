//! Sends a lease write with a timeout.

use tokio::time::{Instant, timeout_at};

use crate::error::{StoreError, StoreErrorKind};
use crate::protocol::handle::StoreHandle;
use crate::store::{LeaseChange, Swapped};
use crate::values::SequenceName;

/// Sends a write with the store deadline `deadline`. S3: if there is no response by `until`, the
/// outcome is unknown.
pub(super) async fn send(
    store: &StoreHandle,
    name: &SequenceName,
    change: &LeaseChange,
    deadline: Instant,
    until: Instant,
) -> Result<Swapped, StoreError> {
    let sending = store.store().swap_lease(name, change, deadline);
    let timed_out = |_| Err(StoreError::new(StoreErrorKind::Unknown, "the write timed out"));
    timeout_at(until, sending).await.unwrap_or_else(timed_out)
}
