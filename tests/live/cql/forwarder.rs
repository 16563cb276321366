//! TCP port forwarding to the nodes of the test cluster.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::Arc;

use lamport_seq::store::cql::CqlStore;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Mutex;
use tokio::task::JoinSet;

/// Forwards connections from `address` to `node` until the test's runtime ends.
pub(super) struct Forwarder {
    pub(super) node: SocketAddr,
    pub(super) address: SocketAddr,
    connections: Arc<Mutex<JoinSet<()>>>,
}

impl Forwarder {
    pub(super) async fn for_each_node(store: &CqlStore) -> Vec<Self> {
        let mut forwarders = Vec::new();
        for node in store.session().get_cluster_state().get_nodes_info() {
            forwarders.push(Self::start((node.address.ip(), node.address.port()).into()).await);
        }
        forwarders
    }

    async fn start(node: SocketAddr) -> Self {
        // Keep the node's IP address where possible, so that its certificate stays valid.
        let ip = Some(node.ip()).filter(IpAddr::is_loopback).unwrap_or(Ipv4Addr::LOCALHOST.into());
        Self::start_on(ip, node).await
    }

    pub(super) async fn start_on(ip: IpAddr, node: SocketAddr) -> Self {
        let listener = TcpListener::bind((ip, 0)).await.unwrap();
        let address = listener.local_addr().unwrap();
        let connections = Arc::new(Mutex::new(JoinSet::new()));
        let accepted = connections.clone();
        tokio::spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                accepted.lock().await.spawn(async move {
                    let mut server = TcpStream::connect(node).await.unwrap();
                    let _ = tokio::io::copy_bidirectional(&mut client, &mut server).await;
                });
            }
        });
        Self { node, address, connections }
    }

    /// Closes all connections, as a node restart would. Returns how many had been accepted.
    pub(super) async fn disconnect(&self) -> usize {
        let mut connections = self.connections.lock().await;
        let count = connections.len();
        connections.shutdown().await;
        count
    }
}
