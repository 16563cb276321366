//! Connecting while nodes are unreachable, paused or slow.

use std::time::Duration;

use lamport_seq::store::Store as _;
use lamport_seq::store::cql::scylla::errors::DbError;
use lamport_seq::store::cql::{CqlOptions, CqlStore};
use rustls::version::TLS13;
use test_support::mock_cql::{Cluster, Running, host_id};
use test_support::{SharedBuffer, assert_contains};
use tokio::net::TcpSocket;
use tokio::time::Instant;
use tracing::Level;

use super::gateway::{Gateway, acceptor};
use super::{Network, TIMEOUT, connected_nodes, tls_query, wait_until};

/// Checks that the driver is never left to wait for a node that drops packets.
async fn skips_unreachable_nodes(reachable: usize, contacts: usize) {
    let network = Network::new().await;
    let (up, down) = network.gateways.split_at(reachable);
    for gateway in up {
        gateway.serve(None, Duration::ZERO);
    }
    for gateway in down {
        gateway.drop_packets().await;
    }
    let log = SharedBuffer::default();
    let _guard = log.listen_to(Level::DEBUG);
    let store = network.connect("127.0.0.1", contacts, "").await.unwrap();
    assert_eq!(connected_nodes(&store), reachable);
    store.check(Instant::now() + TIMEOUT).await.unwrap();

    let log = log.text();
    let contact_points = log.lines().find(|line| line.contains("Known peers")).unwrap();
    assert_contains!(contact_points, &up[0].address.to_string());
    for gateway in down {
        assert!(!contact_points.contains(&gateway.address.to_string()), "{contact_points}");
        assert_contains!(log, &format!("without node {}: the TCP connection", gateway.address));
        gateway.serve(None, Duration::ZERO);
    }
    wait_until("the skipped nodes are connected", || connected_nodes(&store) == 3).await;
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout, and needs Linux"]
async fn real_time_s13_unreachable_contact_point_is_skipped_until_it_returns() {
    skips_unreachable_nodes(2, 3).await;
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout, and needs Linux"]
async fn real_time_s13_unreachable_peers_are_skipped_until_they_return() {
    skips_unreachable_nodes(1, 1).await;
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout, and needs Linux"]
async fn real_time_s13_stalled_tls_handshake_does_not_prevent_connecting() {
    let network = Network::new().await;
    let serve = |node: usize| {
        network.gateways[node].serve(Some(acceptor("ip", &TLS13)), Duration::ZERO);
    };
    serve(0);
    serve(1);
    let store = network.connect("127.0.0.1", 1, &tls_query("true", "ca")).await.unwrap();
    assert_eq!(connected_nodes(&store), 2);
    serve(2);
    wait_until("the skipped node is connected", || connected_nodes(&store) == 3).await;
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout, and needs Linux"]
async fn real_time_slow_nodes_are_not_skipped() {
    let network = Network::new().await;
    for (gateway, delay) in network.gateways.iter().zip([0, 700, 700]) {
        gateway.serve(Some(acceptor("ip", &TLS13)), Duration::from_millis(delay));
    }
    let store = network.connect("127.0.0.1", 2, &tls_query("true", "ca")).await.unwrap();
    assert_eq!(connected_nodes(&store), 3);
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout, and needs Linux"]
async fn real_time_error_suggests_a_map_if_no_advertised_address_is_reachable() {
    let network = Network::new().await;
    let (contact, unreachable) = (&network.gateways[0], &network.gateways[1]);
    contact.serve(None, Duration::ZERO);
    unreachable.drop_packets().await;
    let mut options = CqlOptions::new(&contact.address.to_string(), "shop").unwrap();
    for gateway in &network.gateways {
        options = options.map_address(gateway.node, unreachable.address);
    }
    let store = CqlStore::connect(options).await.unwrap();
    let error = store.check(Instant::now() + TIMEOUT).await.unwrap_err();
    assert_contains!(error.hint().unwrap(), "map=");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn error_names_an_advertised_address_that_refuses_connections() {
    let network = Network::new().await;
    let contact = &network.gateways[0];
    contact.serve(None, Duration::ZERO);

    // A socket that does not listen refuses connections, and keeps its port from other tests.
    let closed = TcpSocket::new_v4().unwrap();
    closed.bind(([127, 0, 0, 1], 0).into()).unwrap();
    let mut options = CqlOptions::new(&contact.address.to_string(), "shop").unwrap();
    for gateway in &network.gateways {
        options = options.map_address(gateway.node, closed.local_addr().unwrap());
    }

    let store = CqlStore::connect(options).await.unwrap();
    let error = store.check(Instant::now() + TIMEOUT).await.unwrap_err();
    let mut advertised = network.gateways.iter().map(|gateway| format!("{}:", gateway.node.ip()));
    assert!(advertised.any(|address| error.to_string().contains(&address)), "{error}");
    assert_contains!(error.hint().unwrap(), "map=");
}

/// Connects without a map, through a port that is forwarded to the first node.
async fn through_published_port(cluster: &Running) -> CqlStore {
    let gateway = Gateway::new(cluster.contact_point);
    gateway.serve(None, Duration::ZERO);
    let options = CqlOptions::new(&gateway.address.to_string(), "shop").unwrap();
    CqlStore::connect(options.connect_timeout(TIMEOUT)).await.unwrap()
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_single_node_behind_a_published_port_needs_no_map() {
    let cluster = Cluster::<1>::with_tokens(1).start().await;
    let store = through_published_port(&cluster).await;
    store.check(Instant::now() + TIMEOUT).await.unwrap();
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn nodes_that_appear_later_are_not_reached_through_the_published_port() {
    let mut cluster = Cluster::with_tables();
    cluster.nodes[0].refuse_first(2, "system.peers", DbError::Overloaded, "overloaded");
    let cluster = cluster.start().await;
    let store = through_published_port(&cluster).await;
    store.session().refresh_metadata().await.unwrap();

    let state = store.session().get_cluster_state();
    let is_connected = |node| state.get_node_by_host_id(host_id(node)).unwrap().is_connected();
    assert_eq!([0, 1, 2].map(is_connected), [true, false, false]);
}
