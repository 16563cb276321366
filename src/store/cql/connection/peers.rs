//! Compares the contact points of two URLs by the nodes that they lead to.

use std::collections::BTreeSet;
use std::net::SocketAddr;

use futures_util::future::{join, join_all};
use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::error::Error;
use crate::store::cql::{CqlOptions, CqlStore};

impl CqlOptions {
    /// Returns whether a contact point of `other` is one of these, or a peer of those. Only the
    /// second question needs a connection.
    pub(crate) async fn shares_node_with(&self, other: &Self) -> Result<bool, Error> {
        let (own, others) = join(self.resolve(), other.resolve()).await;
        if others.is_empty() || !own.is_disjoint(&others) {
            return Ok(!others.is_empty());
        }

        let cluster = CqlStore::connect(self.clone()).await?.session().get_cluster_state();
        let advertised = cluster.get_nodes_info().iter().map(|node| node.address);
        let advertised = advertised.map(|it| SocketAddr::new(it.ip(), it.port()));
        let mut reachable = advertised.map(|it| self.addresses.get(&it).copied().unwrap_or(it));
        Ok(reachable.any(|address| others.contains(&address)))
    }

    /// Returns the addresses of the contact points whose names can be resolved in time.
    async fn resolve(&self) -> BTreeSet<SocketAddr> {
        let lookups = self.hosts.iter().map(|host| async move {
            let found = timeout(self.connect_timeout, lookup_host((&*host.name, host.port))).await;
            Vec::from_iter(found.into_iter().flatten().flatten())
        });
        join_all(lookups).await.into_iter().flatten().collect()
    }
}
