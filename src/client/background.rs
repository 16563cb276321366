//! Runs the recovery that a store's declaration asks for (S32).

use std::future::pending;
use std::sync::Arc;

use futures_util::future::{join, select};
use tokio::sync::Mutex;
use tokio::time::sleep;

use crate::claim::comparisons::Comparisons;
use crate::claim::heartbeat::{self, Monitor};
use crate::protocol::Follower;
use crate::protocol::handle::StoreHandle;
use crate::runtime::{Entropy, Start, lock};
use crate::skip::guard::Method;
use crate::skip::worker::Automatic;

/// Also recovers the handle's sequences, for as long as the store declares a protection and the
/// follower exists. Call this before opening sequences.
pub fn recover_if_declared(mut follower: Follower) -> Follower {
    let store = &follower.store;
    follower.recovery = Some(store.guard().add_follower());
    store.recoveries().set_enabled(store.guard().due_method().is_some());
    store.start_recovery(&follower.entropy);
    follower
}

/// Runs a handle's background work until the future is dropped: it sends heartbeats, looks for
/// possible losses and recovers the sequences.
///
/// Each of these parts is restarted by itself after a panic. Starting over as a whole would forget
/// the possible losses that have yet to be dealt with.
pub(crate) async fn run(store: StoreHandle, entropy: Arc<dyn Entropy>) {
    let comparisons = &Comparisons::default();
    let monitor = &Mutex::new(Monitor::new(&store, entropy.clone(), comparisons));
    let beat = || {
        store.tasks().supervise("heartbeat", move |_| async move {
            monitor.lock().await.beat().await;
        })
    };

    // A heartbeat also reads the store's declaration, which determines the method of recovery.
    beat().await;

    // Each iteration lasts until the method changes. Without a method, only the heartbeats run.
    loop {
        let method = store.guard().due_method();
        store.guard().reset(method);
        store.recoveries().set_enabled(method.is_some());

        let protect = async {
            let Some(method) = method else { return pending().await };
            let recovery = Automatic::new(store.clone(), entropy.clone(), method);
            let work = store.tasks().supervise("recovery", |start| recovery.start_work(start));
            join(recovery.find_losses(comparisons), work).await;
        };
        let beat_until_method_changes = async {
            while store.guard().due_method() == method {
                sleep(heartbeat::INTERVAL).await;
                // With claims, heartbeats detect losses (S31). Otherwise they only read the
                // declaration, which a reservation does itself if necessary (S32).
                if method == Some(Method::Claims) || !store.are_heartbeats_paused() {
                    beat().await;
                }
            }
        };
        select(Box::pin(protect), Box::pin(beat_until_method_changes)).await;
    }
}

impl Automatic {
    async fn find_losses(&self, comparisons: &Comparisons) {
        let tasks = self.store.tasks();
        if self.method == Method::Claims {
            let catalog = self.catalog();
            tasks.supervise("comparison", |start| comparisons.run(&catalog, start)).await;
        } else {
            tasks.supervise("node watcher", |_| self.guard().watch()).await;
        }
    }

    async fn start_work(&self, start: Start) {
        if start == Start::AfterPanic {
            // The interrupted recoveries are no longer active.
            lock(&self.active).clear();
        }
        self.work().await;
    }
}
