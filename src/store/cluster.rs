//! What a store on a cluster offers beyond its rows, and how to notice a wrapper that hides it.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt;
#[cfg(feature = "cassandra")]
use std::sync::Arc;

#[cfg(feature = "cassandra")]
use scylla::client::session::Session;
use tokio::time::Instant;
use uuid::Uuid;

use super::{Ceilings, Nodes, Replicas, SignSource, Store, StoreError, StoreFuture, WaitingList};
use crate::runtime::BoxFuture;

/// A store's access to the nodes and replicas of its cluster, as returned by [`Store::cluster`].
///
/// A wrapper only has to pass this value on.
#[derive(Clone, Copy)]
pub struct Cluster<'a>(&'a dyn ClusterBackend);

impl<'a, B: ClusterBackend> From<&'a B> for Cluster<'a> {
    fn from(backend: &'a B) -> Self {
        Self(backend)
    }
}

impl fmt::Debug for Cluster<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Cluster").finish_non_exhaustive()
    }
}

/// The operations behind a [`Cluster`]. A simulated one may offer only some of them.
pub trait ClusterBackend: Sync {
    /// Asks each node for its status, or returns `None` if the store has no nodes that could lose
    /// writes in a crash (S24). `previous` is the result of the last call.
    fn nodes<'a>(&'a self, previous: &'a Nodes, deadline: Instant) -> Option<BoxFuture<'a, Nodes>>;

    /// Returns IDs that no other cluster's nodes have, as far as they are known (S41). This is
    /// called for every reservation, so it should rarely send a request.
    fn host_ids(&self, _deadline: Instant) -> Option<StoreFuture<'_, BTreeSet<Uuid>>> {
        None
    }

    /// Returns the store's replicas, or `None` if every read sees all of its data (S37).
    fn replicas(&self) -> Option<&dyn Replicas> {
        None
    }

    /// Returns the table of ceilings, or `None` if no crash can set a row back, as on ScyllaDB
    /// (S33).
    fn ceilings(&self) -> Option<&dyn Ceilings>;

    /// Returns where the signs of a restore come from, or `None` if the cluster shows none (S43).
    fn signs(&self) -> Option<&dyn SignSource> {
        None
    }

    /// Returns the waiting list, or `None` if clients that contend for a row back off at random.
    fn waiting_list(&self) -> Option<&dyn WaitingList> {
        None
    }

    /// Returns the place where the store records its protection, if it has one (S32).
    fn protection_note(&self) -> Option<&dyn ProtectionNote> {
        None
    }

    /// Returns a session that can read the application's tables.
    #[cfg(feature = "cassandra")]
    fn session(&self) -> Option<&Arc<Session>> {
        None
    }
}

/// Returns whether `id` stands for a node whose host ID is the same in other clusters.
pub(crate) fn is_derived_id(id: &Uuid) -> bool {
    id.get_version() == Some(uuid::Version::Custom)
}

/// The name of a store's protection, kept beside its format version.
///
/// That table holds no data, so a `TRUNCATE` often spares it. The protection's row there then tells
/// an emptied store from a new one.
pub trait ProtectionNote: Send + Sync {
    /// Reads the protection's row. The result must reflect every write that has completed.
    fn read_note(&self, deadline: Instant) -> StoreFuture<'_, Option<String>>;

    /// Replaces the protection's row.
    fn write_note<'a>(&'a self, protection: &'a str, deadline: Instant) -> StoreFuture<'a, ()>;
}

impl dyn Store {
    pub(crate) fn nodes<'a>(
        &'a self,
        previous: &'a Nodes,
        deadline: Instant,
    ) -> Option<BoxFuture<'a, Nodes>> {
        self.cluster()?.0.nodes(previous, deadline)
    }

    pub(crate) fn host_ids(&self, deadline: Instant) -> Option<StoreFuture<'_, BTreeSet<Uuid>>> {
        self.cluster()?.0.host_ids(deadline)
    }

    pub(crate) fn replicas(&self) -> Option<&dyn Replicas> {
        self.cluster()?.0.replicas()
    }

    pub(crate) fn ceilings(&self) -> Option<&dyn Ceilings> {
        self.cluster()?.0.ceilings()
    }

    pub(crate) fn signs(&self) -> Option<&dyn SignSource> {
        self.cluster()?.0.signs()
    }

    pub(crate) fn waiting_list(&self) -> Option<&dyn WaitingList> {
        self.cluster()?.0.waiting_list()
    }

    pub(crate) fn protection_note(&self) -> Option<&dyn ProtectionNote> {
        self.cluster()?.0.protection_note()
    }

    #[cfg(feature = "cassandra")]
    pub(crate) fn session(&self) -> Option<&Arc<Session>> {
        self.cluster()?.0.session()
    }
}

tokio::task_local! {
    /// Whether the running [`Store::check`] has reached a cluster. Every wrapper must forward that
    /// method, so this passes through one that forwards nothing optional.
    static HAS_REACHED_CLUSTER: Cell<bool>;
}

/// Tells [`check_wrapped`] that the store being checked is a cluster.
#[cfg(feature = "cassandra")]
pub(super) fn announce() {
    // This fails only if the application calls `Store::check` itself, and then nobody listens.
    let _ = HAS_REACHED_CLUSTER.try_with(|has_reached| has_reached.set(true));
}

/// The outcome of [`check_wrapped`].
pub(crate) struct Checked {
    pub(crate) result: Result<(), StoreError>,
    /// Whether the store wraps a cluster, but does not forward [`Store::cluster`].
    pub(crate) hides_cluster: bool,
}

/// Runs [`Store::check`], and finds out whether the store hides a cluster.
pub(crate) async fn check_wrapped(store: &dyn Store, deadline: Instant) -> Checked {
    let check = async {
        let result = store.check(deadline).await;
        let hides_cluster = HAS_REACHED_CLUSTER.with(Cell::get) && store.cluster().is_none();
        Checked { result, hides_cluster }
    };
    HAS_REACHED_CLUSTER.scope(Cell::new(false), check).await
}
