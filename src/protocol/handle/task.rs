//! The task that recovers for a store handle, and ends with the handle's last clone.

use std::sync::{Arc, Mutex};

use tokio::sync::oneshot;

use super::StoreHandle;
use crate::runtime::{BoxFuture, Entropy, Tasks, lock};
use crate::skip::guard::Guard;

const NAME: &str = "protection";

/// The body of the task, which a higher layer supplies when it creates the handle.
pub(crate) type Recover = fn(StoreHandle, Arc<dyn Entropy>) -> BoxFuture<'static, ()>;

/// Dropping the sender ends the task. It is absent from the task's own clones of the handle.
#[derive(Clone)]
pub(super) struct Task(Option<Arc<Mutex<oneshot::Sender<()>>>>);

impl Task {
    pub(super) fn new() -> Self {
        Self(Some(Arc::new(Mutex::new(oneshot::channel().0))))
    }
}

impl StoreHandle {
    /// Returns the guard, and makes it watch the nodes if the store requires that (S32).
    pub(crate) fn active_guard(&self, entropy: &Arc<dyn Entropy>) -> &Guard {
        if self.guard().skips() {
            self.start_recovery(entropy);
        }
        self.guard()
    }

    /// Starts the task, unless it is running. One that has lost its runtime is started again.
    pub(crate) fn start_recovery(&self, entropy: &Arc<dyn Entropy>) {
        let Self(_, Task(Some(sender))) = self else { return };
        let mut sender = lock(sender);
        let is_running = !sender.is_closed();
        if is_running {
            return;
        }
        let (new, dropped) = oneshot::channel();
        *sender = new;

        let store = Self(self.0.clone(), Task(None));
        let entropy = entropy.clone();
        let task = async move {
            let recover = |_| (store.0.recover)(store.clone(), entropy.clone());
            store.tasks().supervise(NAME, recover).await;
        };
        self.tasks().spawn_until(NAME, dropped, Box::pin(task));
    }
}

/// Returns the background tasks of `store`, to which a server adds its own.
pub fn tasks_of(store: &StoreHandle) -> &Tasks {
    store.tasks()
}
