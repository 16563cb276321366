//! Repeats a read whose failure is reported to the operator, instead of ending the command.

use tokio::time::Instant;

use super::{StoreError, StoreFuture};

/// How often a read is sent. That many timeouts fill a command's default timeout, whereas a table
/// without a quorum fails at once and is still reported without delay.
const ATTEMPTS: u32 = 4;

/// Sends `read` again after a transient failure, a few times at most and only until `deadline`.
///
/// Until a cluster notices that a node is down, a coordinator can still wait for that node. The
/// next attempt goes to another coordinator.
pub(crate) async fn repeat_read<'a, T>(
    read: impl Fn() -> StoreFuture<'a, T>,
    deadline: Instant,
) -> Result<T, StoreError> {
    for _ in 1..ATTEMPTS {
        match read().await {
            Err(error) if error.is_transient() && Instant::now() < deadline => {}
            result => return result,
        }
    }
    read().await
}
