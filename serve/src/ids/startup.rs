//! What a server does before it reports that it is ready.

use std::error::Error as _;
use std::time::Duration;

use lamport_seq::__private::{StoreHandleExt as _, admin};
use lamport_seq::recovery::Declaration;
use lamport_seq::{Client, Error, SequenceName};
use tokio::time::{sleep, timeout};

use super::{AllocError, Ids, Naming};

const CHECK_TIMEOUT: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A smaller sequence gets no block until a request, because repeated restarts would use it up.
const MIN_REMAINING: u64 = 1_000_000;

impl Ids {
    /// Returns the client. Until that has succeeded once, checks the store and its protection.
    pub(crate) async fn client(&self) -> Result<&Client, Error> {
        if let Some(client) = self.client.get() {
            return Ok(client);
        }
        let start = || async {
            let client = Client::from_handle(self.store.clone()).timeout(CHECK_TIMEOUT).await?;
            admin::check_declared(&client.catalog()).await?;
            Ok(client)
        };
        // Callers wait for each other's checks.
        let started =
            timeout(self.wait.max(2 * CHECK_TIMEOUT), self.client.get_or_try_init(start)).await;
        started.unwrap_or_else(|_| {
            let location = self.store.location().into();
            Err(Error::Unavailable { location, waited: self.wait, source: None })
        })
    }

    /// Returns the store's protection as it was last read, or `None` until the store has passed its
    /// first [check](Self::client).
    pub(crate) fn protection(&self) -> Option<Declaration> {
        self.client.initialized().then(|| self.store.declaration())
    }

    /// Repeats a [check](Self::client) that failed with `error` until it succeeds. Logs the cause
    /// whenever it changes.
    pub(crate) async fn wait_for_store(&self, mut error: Error) {
        let location = self.store.location();
        let mut logged = String::new();
        loop {
            let cause = error.source().map_or("it did not respond".to_owned(), ToString::to_string);
            if cause != logged {
                let hint = error.hint();
                tracing::warn!(location, error = %cause, hint, "not ready until the store can be used");
                logged = cause;
            }

            sleep(CHECK_INTERVAL).await;
            match self.client().await {
                Ok(_) => return tracing::info!(location, "the store can now be used"),
                Err(next) => error = next,
            }
        }
    }

    /// Opens the sequences in `only` and fills their buffers, so the first requests do not wait.
    ///
    /// A sequence that fails to open is retried on first use.
    pub(crate) async fn warm_up(&self) {
        for name in &self.only {
            if let Err(error) = self.warm_up_sequence(name).await {
                let error = self.explain(error, Naming::OneName).await;
                tracing::warn!(sequence = %name, %error, hint = error.hint(), "not ready yet");
            }
        }
    }

    async fn warm_up_sequence(&self, name: &SequenceName) -> Result<(), AllocError> {
        let Some(sequence) = self.preload(name).await? else { return Ok(()) };
        if sequence.remaining() >= MIN_REMAINING && !self.keeps_outage_buffers() {
            sequence.warm_up().await?;
        }
        Ok(())
    }
}
