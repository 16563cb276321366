//! A running client makes the pass for a node while that is down (S38).

use lamport_seq::__private::store::Ceiling;
use lamport_seq::__private::{WaitingFor, admin};

use super::suspects::{CRASHED, HOLDER, LAGGING};
use super::*;

impl Large {
    /// Returns three nodes, a sequence, and a client that watches the nodes without using it.
    async fn watched() -> (Self, String, Client) {
        let large = Self::start(3, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        let (client, _) = large.serve(large.cluster.connect(), &[&text]).await;
        sleep(MINUTE).await;
        (large, text, client)
    }

    /// Stops a node, and returns when it serves as a replica again.
    async fn restart_unseen(&self, node: usize, downtime: Duration) {
        self.lose_power(&[node]);
        sleep(downtime).await;
        self.serve_unseen(&[node], self.cluster.now());
    }
}

#[tokio::test(start_paused = true)]
async fn s38_rolling_restarts_without_pauses_skip_none_of_many_sequences() {
    for (nodes, replicas, count, rounds) in
        [(3, 3, 500, 1), (3, 3, 5, 5), (6, 3, 20, 1), (4, 4, 5, 1), (6, 6, 5, 1), (9, 9, 5, 1)]
    {
        let large = Large::start(nodes, replicas).await;
        let names = large.cluster.create_many(count).await;
        let _server = large.serve(large.cluster.connect(), &[&names[0]]).await;
        sleep(MINUTE).await;

        // Start times are whole seconds, so the result could depend on the fraction.
        for (node, tenths) in (0..nodes).cycle().take(rounds * nodes).zip(0..) {
            large.sync();
            large.restart_unseen(node, 15 * SECOND + tenths * SECOND / 10).await;
            large.reveal();
        }

        sleep(MINUTE).await;
        assert!((0..nodes).all(|node| large.has_recorded(node)));
        let state = large.cluster.state();
        let mut rows = state.tables.iter().flat_map(|tables| tables.timestamps.values());
        assert!(
            rows.all(|(_, timestamp)| timestamp.value < SKIP),
            "{replicas} replicas on {nodes} nodes"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn s38_a_command_that_sees_the_next_node_stop_relies_on_the_client_that_has_watched() {
    let (large, text, _server) = Large::watched().await;
    large.restart_unseen(0, 15 * SECOND).await;
    large.reveal();
    large.lose_power(&[1]);
    assert_eq!(large.alloc(&text).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn s38_callers_wait_beyond_their_timeout_for_a_node_that_serves_but_does_not_respond_yet() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let store = large.cluster.connect();
    let (_client, sequences) = large.serve(store.clone(), &[&text]).await;

    large.restart_unseen(0, 15 * SECOND).await;
    large.lose_power(&[1]);
    sleep(6 * SECOND).await;
    let start = async {
        sleep(15 * SECOND).await;
        let cause = admin::waiting_for(&store, &name(&text));
        large.reveal();
        cause
    };
    let (id, cause) = tokio::join!(reserve(&sequences[0]), start);
    assert_eq!((id.unwrap(), cause), (1, Some(WaitingFor::Replica)));
}

#[tokio::test(start_paused = true)]
async fn s38_a_missed_write_survives_power_losses_of_its_holders_in_turn() {
    let (large, text, _server) = Large::watched().await;
    large.miss_write(&text, 1).await;

    large.restart_unseen(CRASHED, 15 * SECOND).await;
    large.reveal();
    large.lose_power(&[HOLDER]);
    sleep(MINUTE).await;
    assert_eq!(large.alloc(&text).await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s38_a_pass_gives_the_lagging_replica_the_ceiling_and_the_watermarks() {
    let (large, text, _server) = Large::watched().await;
    large.cluster.state().slowest = Some(LAGGING);
    large.take(&text, 5_000_000).await.unwrap();

    // Listing the sequences repairs only their rows.
    let copies_on = |node| {
        let Tables { ceilings, mut watermarks, .. } = large.cluster.snapshot(node);
        watermarks.retain(|(scope, _), _| !scope.starts_with("journal/"));
        (Vec::from_iter(ceilings.values().map(Ceiling::position)), watermarks)
    };
    let written = copies_on(HOLDER);
    assert_ne!(copies_on(LAGGING).0, written.0);

    large.lose_power(&[CRASHED]);
    sleep(15 * SECOND).await;
    assert_eq!(copies_on(LAGGING), written);
}

#[tokio::test(start_paused = true)]
async fn s38_a_pass_does_not_excuse_nodes_that_have_crashed_together() {
    for is_holder_first in [false, true] {
        let (large, text, _server) = Large::watched().await;
        large.miss_write(&text, 1).await;

        large.lose_power(&[CRASHED, HOLDER]);
        if is_holder_first {
            large.start_nodes(&[HOLDER]).await;
            sleep(SECOND).await;
            large.start_nodes(&[CRASHED]).await;
        } else {
            large.start_nodes(&[CRASHED, HOLDER]).await;
        }

        // The server must decide first, because a new client would skip in any case.
        sleep(MINUTE).await;
        assert_eq!(large.skips(&text).await, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn s38_a_pass_does_not_count_if_the_node_has_served_since() {
    let (large, text, _server) = Large::watched().await;
    large.restart_unseen(CRASHED, 15 * SECOND).await;
    large.miss_write(&text, 1).await;
    sleep(2 * SECOND).await;

    // The second restart is too short for a pass.
    large.restart_unseen(CRASHED, 3 * SECOND).await;
    large.reveal();
    large.lose_power(&[HOLDER]);
    sleep(MINUTE).await;
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s38_a_pass_does_not_count_if_the_node_may_have_served_after_the_last_probe() {
    let (large, text, _server) = Large::watched().await;
    large.restart_unseen(CRASHED, 15 * SECOND).await;
    large.miss_write(&text, 1).await;

    // The node is back before the cluster has noticed its second crash.
    large.lose_power(&[CRASHED]);
    large.cluster.state().rejects_replica_reads = true;
    large.start_nodes(&[CRASHED]).await;
    large.lose_power(&[HOLDER]);
    large.cluster.state().rejects_replica_reads = false;
    sleep(MINUTE).await;
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s38_a_node_that_serves_gets_no_pass_because_one_coordinator_regards_another_as_down() {
    let (large, text, _server) = Large::watched().await;
    large.cluster.state().unseen.insert(CRASHED);
    large.cluster.state().regarded_as_down = [(HOLDER, LAGGING)].into();
    sleep(MINUTE).await;
    large.miss_write(&text, 1).await;

    large.restart_unseen(CRASHED, 3 * SECOND).await;
    large.cluster.state().regarded_as_down.clear();
    large.reveal();
    large.lose_power(&[HOLDER]);
    sleep(MINUTE).await;
    assert_eq!(large.skips(&text).await, 1);
}
