//! Reports the nodes of the cluster that do not respond.

use std::collections::BTreeSet;
use std::sync::Mutex;
use std::time::Duration;

use lamport_seq::__private::{StoreHandleExt as _, lock};
use lamport_seq::StoreHandle;
use tokio::time::sleep;

const INTERVAL: Duration = Duration::from_secs(5);

/// The addresses of the nodes that did not respond at the latest check.
#[derive(Default)]
pub(crate) struct UnreachableNodes(Mutex<Option<BTreeSet<String>>>);

impl UnreachableNodes {
    /// Returns their number, unless the store has no nodes that can be asked.
    pub(crate) fn count(&self) -> Option<usize> {
        lock(&self.0).as_ref().map(BTreeSet::len)
    }

    /// Logs each node that stops or starts to respond, until the future is dropped.
    pub(crate) async fn watch(&self, store: &StoreHandle) {
        loop {
            if let Some(current) = store.unreachable_nodes().await {
                let previous = lock(&self.0).replace(current.clone()).unwrap_or_default();
                for node in current.difference(&previous) {
                    tracing::warn!(
                        node,
                        hint = "start it, or check that this host can connect to it",
                        "a node does not respond, so a second failure can pause sequences"
                    );
                }
                for node in previous.difference(&current) {
                    tracing::info!(node, "the node responds again, or has left the cluster");
                }
            }
            sleep(INTERVAL).await;
        }
    }
}
