//! Where each server shows that a table was truncated (S43).

use std::time::Duration;

use lamport_seq::__private::store::{ClusterBackend as _, Nodes, SignSource as _, Truncation};
use lamport_seq::store::cql::scylla::errors::DbError;
use test_support::mock_cql::{Cluster, MockNode, bigint, host_id};

use super::within;

const TABLE: &str = "system.truncated";

/// Returns the truncation that the first node of a ScyllaDB cluster reports, and how often two polls
/// have asked that node for it.
async fn on_scylladb(change: impl Fn(&mut MockNode)) -> (Truncation, usize) {
    let cluster = Cluster::with_tables().each(|node| {
        node.change("system.local", "gossip_generation", &7_i32.to_be_bytes());
        node.change("system_schema.tables", "id", host_id(9).as_bytes());
        node.scylladb("LWT");
    });
    let running = cluster.each(change).start().await;
    let store = running.connect().await.unwrap();

    for _ in 0..2 {
        store.nodes(&Nodes::default(), within(60_000)).unwrap().await;
    }
    let requests = running.requests(TABLE).iter().filter(|request| request.node == 0).count();
    (store.read_signs(within(60_000)).await.unwrap().truncations[&host_id(0)], requests)
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s43_scylladb_shows_truncations_only_to_a_role_with_the_grant() {
    let truncate = |table| {
        move |node: &mut MockNode| {
            let id = host_id(table).into_bytes().to_vec();
            node.row(TABLE, [("table_uuid", id), ("truncated_at", bigint(5_000))]);
        }
    };
    assert_eq!(on_scylladb(truncate(9)).await, (Truncation::At(Duration::from_secs(5)), 2));
    assert_eq!(on_scylladb(truncate(8)).await, (Truncation::Never, 2));

    let denial = "User app has no SELECT permission on <table system.truncated>";
    let deny = |node: &mut MockNode| node.refuse(TABLE, DbError::Unauthorized, denial);
    assert_eq!(on_scylladb(deny).await, (Truncation::Unknown, 1));
}
