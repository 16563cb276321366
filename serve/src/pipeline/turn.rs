//! The order of one connection's requests for one sequence or key.

use std::sync::Arc;

use lamport_seq::__private::CallQueue;
use lamport_seq::Sequence;
use tokio::sync::SetOnce;

use crate::ids::{AllocError, Ids};

/// A request's position behind the previous request for the same name.
#[derive(Clone)]
pub(crate) struct Turn {
    previous: Option<Arc<Progress>>,
    own: Arc<Progress>,
}

/// The state of a request that the next one waits for. Each step implies that all earlier requests
/// for the name have taken it.
#[derive(Default)]
pub(super) struct Progress {
    calls: Arc<CallQueue>,
    /// Set once the next request may start a call in `calls`.
    started: SetOnce<()>,
    finished: SetOnce<()>,
}

impl Progress {
    pub(super) fn finish(&self) {
        let _ = self.started.set(());
        let _ = self.finished.set(());
    }
}

impl Turn {
    pub(super) fn after(previous: Option<Arc<Progress>>) -> Self {
        let calls = previous.as_ref().map_or_default(|previous| previous.calls.clone());
        let own = Progress { calls, started: SetOnce::new(), finished: SetOnce::new() };
        Self { previous, own: Arc::new(own) }
    }

    pub(super) fn progress(&self) -> Arc<Progress> {
        self.own.clone()
    }

    /// Allocates one ID. Consecutive requests that do this share writes.
    pub(crate) async fn next_id(&self, ids: &Ids, sequence: &Sequence) -> Result<i64, AllocError> {
        if let Some(previous) = &self.previous {
            previous.started.wait().await;
        }
        if sequence.can_reopen() {
            // Starting a call cannot wait until a recovered sequence is open again.
            sequence.warm_up().await?;
        }
        let _permit = ids.admit(sequence)?;
        let call = self.own.calls.start(sequence);
        let _ = self.own.started.set(());
        self.wait().await;
        Ok(call.finish().await?)
    }

    /// Waits for all earlier requests for the name. Later ones wait until this one has finished.
    pub(crate) async fn wait(&self) {
        if let Some(previous) = &self.previous {
            previous.finished.wait().await;
        }
    }

    /// Lets the next request proceed. A request that failed early still waits for its turn.
    pub(super) async fn finish(self) {
        self.wait().await;
        self.own.finish();
    }
}
