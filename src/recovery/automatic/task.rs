//! Runs the recovery that a store's declaration, or else the application, asks for (S32).

use std::future::pending;
use std::sync::Arc;

use futures_util::future::{join, select};
use tokio::time::sleep;

use super::Automatic;
use crate::evidence::{DECLARATION_LIFETIME, Method};
use crate::handle::StoreHandle;
use crate::protocol::Follower;
use crate::runtime::Entropy;

impl Follower {
    /// Also recovers the handle's sequences after a crash, as `lseq serve --auto-recover` does.
    ///
    /// If `lseq init` has declared a protection for the store, that one applies. Otherwise, with an
    /// [independent store](crate::store::WatermarkOptions::independent), sequences and keys
    /// continue from its watermarks, and clients that start without it are refused. Without one,
    /// every ordinary sequence of the store skips at least a million IDs whenever the cluster may
    /// have lost writes. A generator that has stopped in the meantime
    /// [can be reopened](crate::Sequence::can_reopen). See `docs/guides/production.md` for the
    /// conditions.
    ///
    /// Call this before opening sequences. The recovery runs in a task of its own until the
    /// follower is dropped, and reservations through this handle can fail after that.
    pub fn auto_recover(self) -> Self {
        let has_evidence = self.store.has_independent_store();
        self.store.guard().opt_in(if has_evidence { Method::Evidence } else { Method::Skip });
        self.recover_if_declared()
    }

    /// Like [`auto_recover`](Self::auto_recover), but only while the store declares a protection.
    pub(crate) fn recover_if_declared(mut self) -> Self {
        self.recovery = Some(self.store.guard().add_follower());
        self.store.recoveries().set_enabled(self.store.guard().due_method().is_some());
        self.store.start_recovery(&self.entropy);
        self
    }
}

impl StoreHandle {
    /// Starts the task that watches the nodes and recovers, unless it is running.
    pub(crate) fn start_recovery(&self, entropy: &Arc<dyn Entropy>) {
        self.start_task(|store| Box::pin(run(store, entropy.clone())));
    }
}

async fn run(store: StoreHandle, entropy: Arc<dyn Entropy>) {
    store.probe().await;
    loop {
        let method = store.guard().due_method();
        store.guard().reset(method);
        store.recoveries().set_enabled(method.is_some());
        let recover = async {
            let Some(method) = method else { return pending().await };
            let recovery = Automatic::new(store.clone(), entropy.clone(), method);
            if method == Method::Claims {
                join(recovery.catalog(0).keep_reconciled(), recovery.work()).await;
            } else {
                join(store.guard().watch(), recovery.work()).await;
            }
        };
        let changed = async {
            while store.guard().due_method() == method {
                sleep(DECLARATION_LIFETIME / 2).await;
                store.probe().await;
            }
        };
        select(Box::pin(recover), Box::pin(changed)).await;
    }
}
