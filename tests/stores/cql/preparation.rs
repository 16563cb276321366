//! Preparing a statement costs a request to every node, so a process does it only once.

use futures::future::try_join_all;
use lamport_seq::store::Store as _;
use lamport_seq::store::cql::scylla::statement::Consistency;
use test_support::faulty::orders;
use test_support::mock_cql::Cluster;

use super::{with_frozen_clock, within};

const NODES: usize = 3;

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn concurrent_requests_share_one_preparation() {
    let running = Cluster::with_tables().start().await;
    let store = running.connect().await.unwrap();
    let name = orders();

    let reads = (0..20).map(|_| store.read(&name, within(60_000)));
    with_frozen_clock(try_join_all(reads)).await.unwrap();

    assert_eq!(running.preparations("shop.counters"), NODES);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn s8_reads_that_share_a_preparation_keep_their_consistency_levels() {
    let running = Cluster::with_tables().start().await;
    let store = running.connect().await.unwrap();

    with_frozen_clock(store.read_quorum(&orders(), within(60_000))).await.unwrap();
    with_frozen_clock(store.read(&orders(), within(60_000))).await.unwrap();

    let reads = running.requests("shop.counters");
    let levels: Vec<_> = reads.iter().map(|read| read.consistency).collect();
    assert_eq!(levels, [Consistency::Quorum, Consistency::Serial]);
    assert_eq!(running.preparations("shop.counters"), NODES);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn the_format_version_is_read_without_a_preparation() {
    let running = Cluster::with_tables().start().await;
    running.connect().await.unwrap().check(within(60_000)).await.unwrap();

    assert_eq!(running.requests("shop.lseq_meta").len(), 1);
    assert_eq!(running.preparations("shop.lseq_meta"), 0);
}
