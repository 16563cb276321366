//! Facts about the test cluster, read with the driver alone so that tests can compare with them.

use std::net::{SocketAddr, ToSocketAddrs as _};
use std::sync::LazyLock;

use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::client::session_builder::SessionBuilder;

use crate::contact_points;

const DEFAULT_PORT: u16 = 9042;

/// The test cluster, which has one datacenter and runs one version.
#[derive(Debug)]
pub struct Topology {
    /// `Cassandra` or `ScyllaDB`.
    pub product: &'static str,
    /// The major and minor version.
    pub version: [u32; 2],
    /// The name of the datacenter.
    pub datacenter: String,
    /// The number of nodes.
    pub nodes: u32,
}

impl Topology {
    /// Returns whether the cluster runs ScyllaDB.
    pub fn is_scylladb(&self) -> bool {
        self.product == "ScyllaDB"
    }
}

/// Returns the topology of the test cluster, reading it on the first call.
pub fn topology() -> &'static Topology {
    static TOPOLOGY: LazyLock<Topology> = LazyLock::new(|| {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
        // The caller may already be inside a runtime.
        std::thread::spawn(move || runtime.block_on(read())).join().unwrap()
    });
    &TOPOLOGY
}

/// Returns the replication factor for test keyspaces: three, if there are enough nodes.
pub fn replicas() -> u32 {
    topology().nodes.min(3)
}

/// Returns the CQL `replication` map for `replicas` replicas in the test cluster.
pub fn replication(replicas: u32) -> String {
    format!("{{'class': 'NetworkTopologyStrategy', '{}': {replicas}}}", topology().datacenter)
}

/// Resolves the contact points, in the order of their node numbers.
pub fn node_addresses() -> Vec<SocketAddr> {
    contact_points().split(',').map(resolve).collect()
}

fn resolve(node: &str) -> SocketAddr {
    let addresses = node.to_socket_addrs().or_else(|_| (node, DEFAULT_PORT).to_socket_addrs());
    addresses.unwrap().min_by_key(SocketAddr::is_ipv6).unwrap()
}

async fn read() -> Topology {
    let builder = SessionBuilder::new().known_nodes_addr(node_addresses());
    let session = builder.fetch_schema_metadata(false).build().await;
    let session = session.expect("cannot connect to the test cluster");
    let state = session.get_cluster_state();
    let nodes = state.get_nodes_info();
    let (product, release) = if nodes.iter().any(|node| node.sharder().is_some()) {
        ("ScyllaDB", text(&session, "SELECT version FROM system.versions").await)
    } else {
        ("Cassandra", text(&session, "SELECT release_version FROM system.local").await)
    };
    let mut numbers = release.split(['.', '-']);
    Topology {
        product,
        version: [(); 2].map(|()| numbers.next().unwrap().parse().unwrap()),
        datacenter: nodes[0].datacenter.clone().unwrap(),
        nodes: nodes.len().try_into().unwrap(),
    }
}

async fn text(session: &Session, query: &str) -> String {
    let rows = session.query_unpaged(query, ()).await.unwrap().into_rows_result().unwrap();
    rows.first_row::<(String,)>().unwrap().0
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn port_is_optional() {
        assert_eq!(resolve("127.0.0.2").to_string(), "127.0.0.2:9042");
        assert_eq!(resolve("127.0.0.2:9142").to_string(), "127.0.0.2:9142");
    }
}
