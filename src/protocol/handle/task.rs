//! The task that runs the protection of a store handle, and ends with the handle's last clone.

use std::sync::{Arc, Mutex};

use tokio::sync::oneshot;

use super::StoreHandle;
use crate::runtime::{Entropy, Tasks, lock};

const NAME: &str = "protection";

/// Dropping the sender ends the task. It is absent from the task's own clones of the handle.
#[derive(Clone)]
pub(super) struct Task(Option<Arc<Mutex<oneshot::Sender<()>>>>);

impl Task {
    pub(super) fn new() -> Self {
        Self(Some(Arc::new(Mutex::new(oneshot::channel().0))))
    }
}

impl StoreHandle {
    /// Marks the handle as that of a long-running client, until the result is dropped.
    pub(crate) fn add_follower(&self) -> Arc<()> {
        self.0.followers.clone()
    }

    pub(crate) fn has_follower(&self) -> bool {
        Arc::strong_count(&self.0.followers) > 1
    }

    /// Starts the task, unless it is running. One that has lost its runtime is started again.
    pub(crate) fn start_background_work(&self, entropy: &Arc<dyn Entropy>) {
        let Self(_, Task(Some(sender)), _) = self else { return };
        let mut sender = lock(sender);
        let is_running = !sender.is_closed();
        if is_running {
            return;
        }
        let (new, dropped) = oneshot::channel();
        *sender = new;

        let store = Self(self.0.clone(), Task(None), self.creator().clone());
        let entropy = entropy.clone();
        let task = async move {
            let run = |_| store.0.protections.run(store.clone(), entropy.clone());
            store.tasks().supervise(NAME, run).await;
        };
        self.tasks().spawn_until(NAME, dropped, Box::pin(task));
    }
}

/// Returns the background tasks of `store`, to which a server adds its own.
pub fn tasks_of(store: &StoreHandle) -> &Tasks {
    store.tasks()
}
