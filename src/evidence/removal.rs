//! Tells a client that the watermark store in its settings has been removed from the store.
//!
//! Such a client keeps using that database, and so fails once it is switched off.

use std::pin::pin;
use std::time::Duration;

use futures_util::future::{Either, select};
use tokio::time::{Instant, sleep};

use super::journal::{Found, Journal, Kind};
use crate::runtime::lock;
use crate::store::{StoreError, StoreErrorKind};

const SLOW_READ: Duration = Duration::from_secs(1);

const REMOVE_SETTING: &str = "the store no longer uses a watermark store, so remove \
    LSEQ_WATERMARK_STORE, --watermark-store or `watermark_store` from this client's settings, and \
    restart it";

/// Returns whether a registration was ended in this store, and not only in a clone of it.
pub(super) fn shows_removal(registration: &Found) -> bool {
    !registration.entry.is_open && registration.is_in_store
}

impl Journal<'_> {
    /// Warns a client that still uses the removed database.
    pub(super) fn warn_of_removal(self) {
        let Some(independent) = self.locations.independent() else { return };
        if independent.is_first_warning() {
            // `lseq` shows this target even without `-v`.
            tracing::warn!(
                target: "lamport_seq::watermarks", hint = REMOVE_SETTING,
                "this client still uses {}, and fails if that is switched off", independent.origin.location
            );
        }
    }

    /// Runs `read`. If it fails in a watermark store that an operator has removed from the store,
    /// adds a hint to remove that database from this client's settings too.
    pub(super) async fn explaining_removal<T>(
        self,
        read: impl Future<Output = Result<T, StoreError>>,
    ) -> Result<T, StoreError> {
        // The hint does not apply if the client has no watermark store, or still claims ranges in
        // it.
        if self.locations.independent().is_none() || self.locations.claims() {
            return read.await;
        }

        // If the removed database is switched off, `read` hangs until the deadline, and leaves no
        // time to find out why. So look during a slow read; the second call below reuses that
        // result.
        let look_early = async {
            sleep(SLOW_READ).await;
            self.look_for_removal().await;
        };
        let result = match select(pin!(read), pin!(look_early)).await {
            Either::Left((result, _)) => result,
            Either::Right(((), read)) => read.await,
        };

        match result {
            Err(error) if error.is_in_independent_store() && self.look_for_removal().await => {
                Err(error.with_hint(REMOVE_SETTING))
            }
            result => result,
        }
    }

    /// Returns whether the other locations show the removal of the watermark store. If so, it also
    /// warns, because the caller may time out before it receives an error.
    async fn look_for_removal(self) -> bool {
        let Some(independent) = self.locations.independent() else { return false };
        let unreadable =
            [independent.failure(StoreError::new(StoreErrorKind::NotApplied, "no response"))];
        let name = Kind::Registration.name();

        // The caller reports its last attempt, which may have no time left for this read.
        if Instant::now() < self.deadline
            && let Ok(found) = self.except(&unreadable).find(Kind::Registration, &name).await
        {
            lock(&self.locations.declared).has_seen_removal =
                found.as_ref().is_some_and(shows_removal);
        }

        let is_removed = lock(&self.locations.declared).has_seen_removal;
        if is_removed {
            self.warn_of_removal();
        }
        is_removed
    }
}
