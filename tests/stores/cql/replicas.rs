//! Reads at consistency `ALL`, which fail while a replica is down (S37).

use lamport_seq::__private::cql::TableSchema;
use lamport_seq::__private::store::ClusterBackend as _;
use lamport_seq::store::cql::scylla::statement::Consistency;
use test_support::mock_cql::bigint;

use super::*;

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn adoption_needs_all_replicas_only_for_a_used_row_without_a_creation_record() {
    for has_record in [false, true] {
        let cluster = Cluster::with_tables().each(|node| {
            let name = ("name", b"old".to_vec());
            let uuid = Uuid::new_v8([7; 16]).into_bytes().to_vec();
            node.row(
                "shop.counters",
                [name.clone(), ("value", bigint(42)), ("node", uuid.clone())],
            );
            if has_record {
                node.row("shop.sequences", [name, ("created", uuid)]);
            }
        });
        let running = cluster.start().await;
        let store = running.connect().await.unwrap();
        let schema = TableSchema::inspect(&store, TIMEOUT).await.unwrap();
        schema.create(&schema.plan(None, true).unwrap(), TIMEOUT, |_| ()).await.unwrap();

        let needs_all = running.requests("").iter().any(|it| it.consistency == Consistency::All);
        assert_eq!(needs_all, !has_record);
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_failed_read_from_all_replicas_does_not_change_the_coordinator_of_other_requests() {
    let down = DbError::Unavailable { consistency: Consistency::All, required: 3, alive: 2 };
    let cluster =
        Cluster::with_tables().each(|node| node.refuse("shop.sequences", down.clone(), ""));
    let running = cluster.start().await;
    let store = running.connect().await.unwrap();
    let (name, deadline) = ("orders".parse().unwrap(), Instant::now() + TIMEOUT);

    store.read(&name, deadline).await.unwrap();
    store.replicas().unwrap().read_row_from_all(&name, deadline).await.unwrap_err();
    store.read(&name, deadline).await.unwrap();

    let coordinators: Vec<_> = running.requests("FROM shop.").iter().map(|it| it.node).collect();
    assert_eq!(coordinators, [coordinators[0]; 3]);
}
