//! Looks up the start of a process's first block in the columns that `[columns]` lists.
//!
//! After a restore, a host without watermarks cannot tell from the row that it has lost writes. But
//! its first block then starts where a lost one did, so the application's table usually has those
//! IDs. Only the block that this client has just won is looked up. No other client can have issued
//! its IDs, so a match never comes from a healthy race.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::Protocol;
use super::retry::Retry;
use crate::error::{Error, StopCause};
use crate::runtime::{boxed, halfway_to};
use crate::store::cql::scan::{Column, look_up};
use crate::values::IdRange;

/// The number of IDs to look up. Servers limit the partitions that one statement may select.
const LOOKED_UP_IDS: u64 = 20;
/// The time for a lookup if the reservation has used up its own.
const MIN_TIME: Duration = Duration::from_millis(500);
/// The longest that telling other clients may delay the error.
const STOP_TIMEOUT: Duration = Duration::from_secs(5);

impl Protocol {
    /// Stops the sequence if `block` is its first on this handle, and starts with IDs that are in
    /// use. A failed lookup proves nothing, so the block is then issued.
    #[boxed]
    pub(super) async fn check_first_block(
        &self,
        block: IdRange,
        deadline: Instant,
    ) -> Result<(), Error> {
        let Some(session) = self.handle.store().session() else { return Ok(()) };
        if self.state.has_checked_block.load(Ordering::Acquire) {
            return Ok(());
        }

        let deadline = halfway_to(deadline).max(Instant::now() + MIN_TIME);
        let ids: Vec<_> = block.split(LOOKED_UP_IDS).0.into_iter().collect();
        for text in self.handle.columns_of(self.name()) {
            let Ok(column) = text.parse::<Column>() else { continue };
            match timeout_at(deadline, look_up(session, &column, &ids, deadline)).await {
                Ok(Ok(None)) => {}
                Ok(Ok(Some(id))) => {
                    let cause = StopCause::IdInUse { id, column: text.to_owned() };
                    let stop = self.state.stop(cause);
                    self.stop_other_clients().await;
                    return Err(stop.into());
                }
                failure => {
                    let sequence = self.name();
                    tracing::info!(%sequence, %column, ?failure, "cannot look up the first block");
                }
            }
        }

        // Set this last, so that a concurrent generator does not issue a block unchecked.
        self.state.has_checked_block.store(true, Ordering::Release);
        Ok(self.state.check()?)
    }

    /// Stops the sequence for all clients (S27). Otherwise each restart would burn one block, until
    /// a block starts in a gap of the table and overwrites the rows after it.
    async fn stop_other_clients(&self) {
        let sequence = self.name();
        let deadline = Instant::now() + STOP_TIMEOUT;
        let stop = || Box::pin(self.locations.journal(deadline).stop(sequence)) as _;
        if let Err(error) = self.retry_locations::<()>(&mut Retry::until(deadline), stop).await {
            tracing::warn!(
                target: "lamport_seq::watermarks", %sequence,
                "cannot stop the sequence for other clients: {error}"
            );
        }
    }
}
