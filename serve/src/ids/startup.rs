//! What a server does before it reports that it is ready.

use std::sync::atomic::Ordering;
use std::time::Duration;

use lamport_seq::__private::Declaration;
use lamport_seq::Follower;
use lamport_seq::store::{StoreError, StoreErrorKind};
use tokio::time::{Instant, sleep, timeout_at};

use super::{AllocError, Ids};

const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

impl Ids {
    /// Checks that the store responds, has valid tables and needs no other independent store, and
    /// returns a follower for it.
    ///
    /// Without the check, a follower would blame a missing keyspace on its own table.
    pub(crate) async fn check_store(&self) -> Result<Follower, StoreError> {
        let deadline = Instant::now() + CHECK_TIMEOUT;
        let check = async {
            self.store.store().check(deadline).await?;
            self.store.check_independent_store(deadline).await?;
            if self.recovers() && self.store.declaration() != Declaration::Independent {
                self.store.check_nodes(deadline).await?;
            }
            Ok::<_, StoreError>(())
        };
        let checked = timeout_at(deadline, check).await;
        checked.map_err(|_| StoreError::new(StoreErrorKind::Unknown, "it did not respond"))??;
        let follower = Follower::new(&self.store).await;
        let follower = if self.auto_recover {
            follower.auto_recover()
        } else {
            follower.recover_if_declared()
        };
        self.awaits_follower.store(false, Ordering::Release);
        Ok(follower)
    }

    /// Returns whether the server's options or the store ask for automatic recovery.
    pub(super) fn recovers(&self) -> bool {
        self.auto_recover || self.store.declaration() != Declaration::None
    }

    /// Repeats a [check](Self::check_store) that failed with `error` until it succeeds. Logs the
    /// error whenever it changes.
    pub(crate) async fn wait_for_store(&self, mut error: StoreError) -> Follower {
        let (location, mut logged) = (self.store.location(), String::new());
        loop {
            if error.to_string() != logged {
                logged = error.to_string();
                let hint = error.hint();
                tracing::warn!(location, %error, hint, "not ready until the store can be used");
            }
            sleep(CHECK_INTERVAL).await;
            match self.check_store().await {
                Ok(follower) => {
                    tracing::info!(location, "the store can now be used");
                    return follower;
                }
                Err(next) => error = next,
            }
        }
    }

    /// Opens the sequences in `only` and fills their buffers, so the first requests do not wait.
    ///
    /// A sequence that fails to open is retried on first use.
    pub(crate) async fn warm_up(&self) {
        for name in &self.only {
            let warm = async {
                let Some(sequence) = self.preload(name).await? else { return Ok(()) };
                Ok::<_, AllocError>(sequence.warm_up().await?)
            };
            if let Err(error) = warm.await {
                let error = self.explain(error, false).await;
                tracing::warn!(sequence = %name, %error, hint = error.hint(), "not ready yet");
            }
        }
    }
}
