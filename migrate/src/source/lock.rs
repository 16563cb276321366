//! The lock that lets only one step at a time change a database.
//!
//! It has a connection of its own, so it ends with the step even if that is canceled or killed.

use std::time::Duration;

use lamport_seq::__private::boxed;
use tokio::time::{Instant, sleep};

use super::{Catalog as _, Database, Driver, dispatch};
use crate::error::Error;

const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// Keeps other steps from changing a database until it is dropped.
pub(crate) struct Lock(Database);

/// The outcome of one attempt to take the lock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LockState {
    /// This connection has the lock.
    Held,
    /// Another connection has it.
    Busy,
}

impl Database {
    /// Takes the lock, waiting up to `timeout` for another step to finish.
    #[boxed]
    pub(crate) async fn lock(&mut self, timeout: Duration) -> Result<Lock, Error> {
        let mut lock = Lock(Self::open(&self.url, self.options.clone()).await?);
        let since = Instant::now();
        while lock.hold().await? == LockState::Busy {
            if since.elapsed() >= timeout {
                return Err(Error::refused("another step is changing the source").with_hint(
                    "nothing was changed: run this step again when the other has finished, or \
                         wait for longer with --lock-timeout",
                ));
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(lock)
    }
}

impl Lock {
    #[boxed]
    async fn hold(&mut self) -> Result<LockState, Error> {
        dispatch!(self.0, database => database.try_lock().await)
    }

    /// Fails if the server has closed the lock's connection.
    pub(crate) async fn check(&mut self) -> Result<(), Error> {
        match self.hold().await {
            Ok(LockState::Held) => Ok(()),
            _ => Err(Error::unavailable("this step lost its lock on the source: run it again")),
        }
    }
}
