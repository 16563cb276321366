//! Connects to the mock cluster through gateways that add TLS or network faults.

mod gateway;
mod startup;
mod tls;

use std::net::SocketAddr;
use std::time::Duration;

use lamport_seq::Error;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use test_support::mock_cql::{Cluster, Running};
use tokio::time::{Instant, sleep};

use self::gateway::Gateway;

/// Ends a test that would otherwise hang.
const TIMEOUT: Duration = Duration::from_secs(60);

/// A mock cluster with one gateway on 127.0.0.1 for each node.
struct Network {
    gateways: Vec<Gateway>,
    _cluster: Running,
}

impl Network {
    /// Starts the cluster. The gateways do not respond until they are told to serve.
    async fn new() -> Self {
        let cluster = Cluster::with_tables().start().await;
        let state = cluster.connect().await.unwrap().session().get_cluster_state();
        let addresses = state.get_nodes_info().iter().map(|node| node.address);
        let gateways = addresses.map(|node| Gateway::new(SocketAddr::new(node.ip(), node.port())));
        Self { gateways: gateways.collect(), _cluster: cluster }
    }

    /// Connects with the first `contacts` gateways in the URL, under the name `host`.
    async fn connect(&self, host: &str, contacts: usize, query: &str) -> Result<CqlStore, Error> {
        let ports = self.gateways[..contacts].iter().map(|gateway| gateway.address.port());
        let hosts: Vec<_> = ports.map(|port| format!("{host}:{port}")).collect();
        let url = format!("cassandra://{}/shop?{query}", hosts.join(","));
        let mut options = CqlOptions::from_url(&url)?.connect_timeout(TIMEOUT);
        for gateway in &self.gateways {
            options = options.map_address(gateway.node, gateway.address);
        }
        CqlStore::connect(options).await
    }
}

/// The nodes are mapped to `0.0.0.0`, which is not a loopback address but leads to this host.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn password_is_not_sent_to_discovered_nodes_beyond_loopback() {
    let network = Network::new().await;
    let mut options = CqlOptions::new(&network.gateways[0].address.to_string(), "shop").unwrap();
    options = options.user("app").password("s3cret").connect_timeout(TIMEOUT);
    for gateway in &network.gateways {
        options = options.map_address(gateway.node, ([0; 4], gateway.address.port()).into());
    }
    // A connection to one of the other gateways would not be answered.
    network.gateways[0].serve(None, Duration::ZERO);

    let error = CqlStore::connect(options.clone()).await.unwrap_err();
    assert!(matches!(error, Error::Refused { .. }), "{error:?}");
    assert!(error.hint().unwrap().contains("or `tls=false`"), "{error:?}");

    network.gateways[1..].iter().for_each(|gateway| gateway.serve(None, Duration::ZERO));
    let store = CqlStore::connect(options.no_tls()).await.unwrap();
    wait_until("all nodes are connected", || connected_nodes(&store) == 3).await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn password_reaches_a_single_node_through_its_port_on_loopback() {
    let cluster = Cluster::<1>::with_tokens(1).each(|node| {
        node.needs_login = true;
        node.change("system.local", "rpc_address", &[0; 4]);
    });
    let running = cluster.start().await;
    assert_eq!(connected_nodes(&running.connect().await.unwrap()), 1);
}

pub(super) fn connected_nodes(store: &CqlStore) -> usize {
    let state = store.session().get_cluster_state();
    state.get_nodes_info().iter().filter(|node| node.is_connected()).count()
}

pub(super) async fn wait_until(what: &str, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "timed out waiting until {what}");
        sleep(Duration::from_millis(20)).await;
    }
}

/// Returns the URL parameters that enable TLS and trust the test certificate `ca`.
fn tls_query(mode: &str, ca: &str) -> String {
    let path = test_support::certificate(ca).display().to_string();
    let path = percent_encoding::utf8_percent_encode(&path, percent_encoding::NON_ALPHANUMERIC);
    format!("tls={mode}&ca={path}")
}
