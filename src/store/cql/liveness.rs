//! Tells a blocked or ended runtime from a cluster that does not respond. To the driver, whose
//! connections are tasks of that runtime, both look the same.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::Instant;

use crate::runtime::concurrent::{Task, spawn};
use crate::runtime::{BoxFuture, lock};
use crate::store::StoreError;

/// A runtime that has not run a task for this long cannot serve the driver either.
const MAX_DELAY: Duration = Duration::from_millis(500);

/// Watches the runtime on which a session was created.
#[derive(Clone)]
pub(super) struct Liveness {
    runtime: Option<Handle>,
    /// When the probe that has yet to run was sent.
    pending: Arc<Mutex<Option<Instant>>>,
}

impl Liveness {
    pub(super) fn of_current_runtime() -> Self {
        Self { runtime: Handle::try_current().ok(), pending: Arc::default() }
    }

    /// Runs `task` on the session's runtime, so that its connections last as long as the session.
    pub(super) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) -> Task<()> {
        let _entered = self.runtime.as_ref().map(Handle::enter);
        spawn(task)
    }

    /// Sends an empty task to the runtime, unless one is on its way. Call this before a request.
    pub(super) fn probe(&self) {
        let Some(runtime) = &self.runtime else { return };
        let mut pending = lock(&self.pending);
        if pending.is_none() {
            *pending = Some(Instant::now());
            drop(pending);
            let pending = self.pending.clone();
            // The cast avoids compiling Tokio's task code for another type.
            runtime.spawn(Box::pin(async move { *lock(&pending) = None }) as BoxFuture<()>);
        }
    }

    /// Replaces the failure of a request with its real cause, if the runtime has stalled.
    pub(super) fn explain(&self, error: StoreError) -> StoreError {
        let has_stalled = || lock(&self.pending).is_some_and(|sent| sent.elapsed() >= MAX_DELAY);
        if !error.is_transient() || !has_stalled() {
            return error;
        }

        let hint = "do not block that runtime, and keep it running while you need IDs; \
                    `Client::connect` uses a thread of its own instead";
        let message = "the runtime that created the session is blocked or has ended";
        StoreError::new(error.kind(), message).with_hint(hint).in_runtime()
    }
}
