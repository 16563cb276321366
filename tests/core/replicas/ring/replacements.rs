//! A replacement and a second failure remove the only copy of a write (S25).

use test_support::assert_matches;

use super::*;

impl Large {
    /// Returns a sequence of which node 2 has missed more IDs than a skip leaves out.
    async fn with_long_gap(nodes: usize) -> (Self, String) {
        let large = Self::start(nodes, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        large.cluster.state().slowest = Some(2);
        large.take(&text, 3_000_000).await.unwrap();
        large.cluster.state().slowest = None;
        large.sync();
        (large, text)
    }
}

#[tokio::test(start_paused = true)]
async fn s25_a_replacement_beside_a_dead_replica_stops_the_sequence() {
    let (large, text) = Large::with_long_gap(3).await;
    large.replace(0, 2);
    large.lose_power(&[1]);
    assert_matches!(large.alloc(&text).await, Err(Error::Stopped(_)));
}

#[tokio::test(start_paused = true)]
async fn s25_two_replacements_without_a_pass_stop_the_sequence() {
    let (large, text) = Large::with_long_gap(3).await;
    large.replace(0, 2);
    large.replace(1, 2);
    assert_matches!(large.alloc(&text).await, Err(Error::Stopped(_)));
}

#[tokio::test(start_paused = true)]
async fn s25_nodes_that_are_added_and_decommissioned_without_a_client_stop_nothing() {
    for is_one_down in [false, true] {
        let (mut large, text) = Large::with_long_gap(3).await;
        // Each new node has other tokens, and gets the copy of the node that it relieves.
        large.shift = 1;
        large.replace(0, 0);
        large.replace(1, 1);
        if is_one_down {
            large.lose_power(&[2]);
        }
        assert!(large.alloc(&text).await.unwrap() > 3_000_000);
    }
}

#[tokio::test(start_paused = true)]
async fn s25_a_replacement_beside_a_restart_skips_from_the_last_copy() {
    let (large, text) = Large::with_long_gap(3).await;
    large.replace(0, 2);
    large.crash(&[1]).await;
    large.cluster.state().slowest = Some(1);
    assert_eq!(large.skips(&text).await, 4);
}

#[tokio::test(start_paused = true)]
async fn s25_replacements_with_a_pass_between_them_stop_nothing() {
    let (large, text) = Large::with_long_gap(3).await;
    for (node, id) in [(0, 3_000_001), (1, 3_000_002)] {
        large.replace(node, 2);
        assert_eq!(large.alloc(&text).await.unwrap(), id);
    }
}

#[tokio::test(start_paused = true)]
async fn s25_a_node_without_a_record_is_no_replacement() {
    let large = Large::start(3, 3).await;
    let text = large.used_on(0).await;

    // Node 0 was down when the store was created.
    let id = large.cluster.state().host_ids[0].to_string();
    large.cluster.damage_all(|tables| tables.watermarks.retain(|(_, name), _| name.as_str() != id));
    large.sync();
    large.lose_power(&[1]);
    assert!(large.alloc(&text).await.unwrap() > 1);
}

#[tokio::test(start_paused = true)]
async fn s38_a_replacement_is_recorded_only_when_the_copies_of_its_pass_are_on_disk() {
    let (large, text) = Large::with_long_gap(3).await;
    let _server = large.serve(large.cluster.connect(), &[&text]).await;
    large.replace(0, 2);

    sleep(14 * SECOND).await;
    assert!(!large.has_recorded(0));
    sleep(14 * SECOND).await;
    assert!(large.has_recorded(0));
}

#[tokio::test(start_paused = true)]
async fn s39_a_stop_after_replacements_is_no_restore_if_the_loss_is_below_the_ceiling() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let host = MemoryStore::new();
    large.cluster.state().slowest = Some(2);
    alloc(large.cluster.connect_from(&host), &text).await.unwrap();
    large.cluster.state().slowest = None;
    large.replace(0, 2);
    large.replace(1, 2);

    let log = test_support::SharedBuffer::default();
    let _listening = log.listen();
    assert_matches!(alloc(large.cluster.connect_from(&host), &text).await, Err(Error::Stopped(_)));
    assert!(!log.text().contains("the whole store has lost writes"), "{}", log.text());
}
