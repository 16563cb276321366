//! A new client records the nodes' start times wherever they are missing (S24, S41).

use lamport_seq::store::WatermarkStore as _;
use tokio::time::Instant;

use super::*;

const NODE_RECORDS: &str = "journal/nodes";

/// Runs a command on `host`, and returns the number of node records that it wrote to the store.
async fn records_written(cluster: &Cluster, host: &MemoryStore) -> usize {
    cluster.state().survivors = Some(Tables::default());
    alloc(cluster.connect_from(host), "orders").await.unwrap();

    let written = cluster.state().survivors.take().unwrap().watermarks;
    written.keys().filter(|(scope, _)| scope.starts_with(NODE_RECORDS)).count()
}

#[tokio::test(start_paused = true)]
async fn s41_a_new_host_gets_the_node_records_without_a_write_to_the_store() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    assert_eq!(records_written(&cluster, &host).await, 0);

    let instance = cluster.state().instance;
    let node = cluster.state().host_ids[0];
    let scope = format!("{NODE_RECORDS}/{instance}/cluster#{node}");
    let on_host = host.list_watermarks(&scope, Instant::now() + MINUTE).await.unwrap();
    assert_eq!(on_host.len(), 3);
}

#[tokio::test(start_paused = true)]
async fn s41_the_store_gets_the_node_records_that_only_the_host_has() {
    let cluster = Cluster::start().await;
    let host = MemoryStore::new();
    alloc(cluster.connect_from(&host), "orders").await.unwrap();

    cluster.damage_all(|tables| {
        tables.watermarks.retain(|(scope, _), _| !scope.starts_with(NODE_RECORDS));
    });
    assert_eq!(records_written(&cluster, &host).await, 3);
}

#[tokio::test(start_paused = true)]
async fn s24_only_the_record_of_a_restarted_node_is_written_again() {
    let cluster = Cluster::start().await;
    cluster.stop_node(0);
    cluster.start_nodes().await;

    assert_eq!(records_written(&cluster, &MemoryStore::new()).await, 1);
}
