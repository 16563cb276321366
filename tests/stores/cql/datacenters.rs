//! A cluster whose second datacenter holds no replicas, or cannot be reached.

use lamport_seq::__private::store::{ClusterBackend as _, Nodes};
use lamport_seq::Error;
use lamport_seq::store::Store as _;
use lamport_seq::store::cql::{CqlStore, Schema};
use test_support::assert_contains;
use test_support::mock_cql::{Cluster, MockNode, Running, collection};

use super::connection::{connected_nodes, wait_until};
use super::{TIMEOUT, within};

const NODES: usize = 6;
/// The nodes from this index on are in `dc2`.
const REMOTE: usize = 3;

/// Returns a cluster whose keyspace has replicas in `dc1` only.
fn cluster() -> Cluster<NODES> {
    let started = 7_i32.to_be_bytes();
    Cluster::with_tokens(1)
        .in_datacenter("dc2", REMOTE..NODES)
        .each(|node| node.change("system.local", "gossip_generation", &started))
}

fn without_keyspace(node: &mut MockNode) {
    node.clear("system_schema.keyspaces");
}

async fn responding_holders(store: &CqlStore) -> usize {
    let nodes = store.nodes(&Nodes::default(), within(60_000)).unwrap().await;
    assert!(nodes.all.values().all(Option::is_some), "{nodes:?}");
    nodes.all.len()
}

async fn inspect(running: &Running) -> Schema {
    Schema::inspect(&running.connect().await.unwrap(), TIMEOUT).await.unwrap()
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s13_a_new_client_does_not_contact_a_datacenter_without_replicas() {
    let running = cluster().start().await;
    let store = running.connect().await.unwrap();
    assert_eq!(connected_nodes(&store), REMOTE);

    store.check(within(60_000)).await.unwrap();
    assert_eq!(responding_holders(&store).await, REMOTE);
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product, and needs Linux"]
async fn real_time_a_running_client_connects_to_every_datacenter() {
    let running = cluster().start().await;
    let store = running.connect().await.unwrap();

    wait_until("all nodes are connected", || connected_nodes(&store) == NODES).await;
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s9_a_new_client_connects_to_every_datacenter_that_may_hold_replicas() {
    for options in [
        &["class", "NetworkTopologyStrategy", "dc1", "3", "dc2", "1"][..],
        &["class", "NetworkTopologyStrategy", "dc2", "3"],
        &["class", "SimpleStrategy", "replication_factor", "3"],
    ] {
        let replication = collection(options.len() / 2, options);
        let cluster = cluster()
            .each(|node| node.change("system_schema.keyspaces", "replication", &replication));
        let running = cluster.start().await;

        assert_eq!(connected_nodes(&running.connect().await.unwrap()), NODES, "{options:?}");
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s24_every_datacenter_is_polled_while_the_placement_is_unknown() {
    let partitioner = "org.apache.cassandra.dht.RandomPartitioner";
    let running = cluster().each(|node| node.local("partitioner", partitioner)).start().await;

    assert_eq!(responding_holders(&running.connect().await.unwrap()).await, NODES);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_keyspace_is_not_planned_in_an_unreachable_datacenter() {
    let running = cluster().each(without_keyspace).stop(REMOTE..NODES).start().await;
    let schema = inspect(&running).await;

    let error = schema.plan(Some(&"3".parse().unwrap()), false).unwrap_err();
    assert!(matches!(error, Error::Refused { .. }), "{error:?}");
    assert_contains!(error.hint().unwrap(), "--replication", "dc1=3");
    assert!(schema.plan(Some(&"dc1=3".parse().unwrap()), false).is_ok());
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn nodes_that_are_down_do_not_prevent_a_keyspace() {
    let running = cluster().each(without_keyspace).stop(REMOTE - 1..NODES - 1).start().await;

    assert!(inspect(&running).await.plan(Some(&"3".parse().unwrap()), false).is_ok());
}
