//! Gives the layers above the store access to the cluster's nodes and replicas.

use std::collections::BTreeSet;
use std::sync::Arc;

use scylla::client::session::Session;
use tokio::time::Instant;
use uuid::Uuid;

use super::CqlStore;
use super::schema::check::read_meta;
use super::statements::Action;
use crate::runtime::{BoxFuture, lock};
use crate::server::Product;
use crate::store::{
    Ceilings, ClusterBackend, Nodes, ProtectionNote, Replicas, SignSource, StoreFuture, WaitingList,
};

impl ClusterBackend for CqlStore {
    fn nodes<'a>(&'a self, previous: &'a Nodes, deadline: Instant) -> Option<BoxFuture<'a, Nodes>> {
        Some(Box::pin(self.poll_nodes(previous, deadline)))
    }

    fn host_ids(&self, deadline: Instant) -> Option<StoreFuture<'_, BTreeSet<Uuid>>> {
        Some(Box::pin(self.discovery.host_ids(deadline)))
    }

    fn replicas(&self) -> Option<&dyn Replicas> {
        Some(self)
    }

    fn ceilings(&self) -> Option<&dyn Ceilings> {
        // ScyllaDB syncs every transaction, so no crash sets a row back (S33).
        let is_scylladb = *lock(&self.executor.product) == Some(Product::ScyllaDb);
        (!is_scylladb).then_some(self)
    }

    fn signs(&self) -> Option<&dyn SignSource> {
        Some(self)
    }

    fn waiting_list(&self) -> Option<&dyn WaitingList> {
        Some(self)
    }

    fn protection_note(&self) -> Option<&dyn ProtectionNote> {
        Some(self)
    }

    fn session(&self) -> Option<&Arc<Session>> {
        Some(&self.executor.session)
    }
}

impl ProtectionNote for CqlStore {
    fn read_note(&self, deadline: Instant) -> StoreFuture<'_, Option<String>> {
        Box::pin(read_meta(&self.executor, Action::ReadProtection, deadline))
    }

    fn write_note<'a>(&'a self, protection: &'a str, deadline: Instant) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            // The write is not applied only if the protection's row is already right.
            let values = (protection, protection);
            self.executor.write(Action::WriteProtection, None, values, deadline).await.map(drop)
        })
    }
}
