//! Runs the recovery that a store's declaration, or else the application, asks for (S32).

use std::future::pending;
use std::sync::Arc;

use futures_util::future::{join, select};
use tokio::time::sleep;

use super::Automatic;
use crate::evidence::Method;
use crate::handle::StoreHandle;
use crate::protocol::Follower;
use crate::recovery::comparisons::Comparisons;
use crate::recovery::heartbeat::{self, Monitor};
use crate::runtime::Entropy;

/// Like [`Follower::auto_recover`], but only while the store declares a protection.
pub fn recover_if_declared(mut follower: Follower) -> Follower {
    let store = &follower.store;
    follower.recovery = Some(store.guard().add_follower());
    store.recoveries().set_enabled(store.guard().due_method().is_some());
    store.start_recovery(&follower.entropy);
    follower
}

/// Watches the nodes and recovers the handle's sequences, until the future is dropped.
pub(crate) async fn run(store: StoreHandle, entropy: Arc<dyn Entropy>) {
    let comparisons = &Comparisons::default();
    let mut monitor = Monitor::new(&store, entropy.clone(), comparisons);
    monitor.beat().await;
    loop {
        let method = store.guard().due_method();
        store.guard().reset(method);
        store.recoveries().set_enabled(method.is_some());
        let recover = async {
            let Some(method) = method else { return pending().await };
            let recovery = Automatic::new(store.clone(), entropy.clone(), method);
            if method == Method::Claims {
                join(comparisons.run(&recovery.catalog(0)), recovery.work()).await;
            } else {
                join(store.guard().watch(), recovery.work()).await;
            }
        };
        let changed = async {
            while store.guard().due_method() == method {
                sleep(heartbeat::INTERVAL).await;
                monitor.beat().await;
            }
        };
        select(Box::pin(recover), Box::pin(changed)).await;
    }
}
