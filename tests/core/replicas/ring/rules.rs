//! One case for each part of the rule.

use test_support::assert_contains;

use super::*;

impl Large {
    /// Kills a command after it has begun the skips, but before they are on disk.
    async fn interrupt_alloc(&self, text: &str) {
        tokio::time::timeout(3 * SECOND, self.alloc(text)).await.unwrap_err();
    }
}

#[tokio::test(start_paused = true)]
async fn s24_only_the_rows_of_both_crashed_nodes_skip() {
    for has_server in [false, true] {
        let large = Large::start(6, 3).await;
        let beside = large.create_on(2, Definition::default()).await;
        let small_beside = large.create_on(2, small()).await;
        let small_on_both = large.create_on(0, small()).await;
        let on_both = large.used_on(1).await;
        let store = large.cluster.connect();
        let _server = if has_server { Some(large.serve(store, &[&beside]).await) } else { None };

        large.crash(&[1, 2]).await;
        let began = Instant::now();
        assert_eq!(large.take(&beside, 1).await.unwrap(), 1);
        assert_eq!(large.take(&small_beside, 1).await.unwrap(), 1);
        assert!(began.elapsed() < 5 * SECOND, "a row without a loss has waited for the disks");

        assert_eq!(large.skips(&on_both).await, 1);
        assert_eq!(large.alloc(&small_on_both).await.unwrap(), 1001);
        assert_eq!(large.skips(&on_both).await, 1);
    }
}

#[tokio::test(start_paused = true)]
async fn s24_a_restart_beside_a_dead_node_affects_only_their_common_rows() {
    let large = Large::start(6, 3).await;
    let on_both = large.used_on(0).await;
    let on_one = large.used_on(1).await;
    large.lose_power(&[0]);
    large.crash(&[1]).await;

    assert_eq!((large.skips(&on_one).await, large.skips(&on_both).await), (0, 1));
}

#[tokio::test(start_paused = true)]
async fn s24_a_row_waits_for_silent_replicas_that_may_be_serving_and_others_continue() {
    let large = Large::start(6, 3).await;
    let beside = large.create_on(2, Definition::default()).await;
    let on_both = large.used_on(0).await;
    large.lose_power(&[0, 1]);
    large.start_unseen(&[0, 1]).await;

    for _ in 0..5 {
        let error = large.alloc(&on_both).await.unwrap_err();
        assert_contains!(format!("{error:?}"), "cannot reach db0:9042, db1:9042");
        assert_eq!(large.skips(&beside).await, 0);
    }

    large.reveal();
    assert_eq!((large.skips(&on_both).await, large.skips(&beside).await), (1, 0));
}

#[tokio::test(start_paused = true)]
async fn s24_nodes_that_are_reported_as_down_can_return_before_the_next_poll() {
    let large = Large::start(12, 3).await;
    let text = large.used_on(0).await;
    let (_server, sequences) = large.serve(large.cluster.connect(), &[&text]).await;
    large.lose_power(&[0, 1]);
    sleep(30 * SECOND).await;
    large.start_unseen(&[0, 1]).await;

    let error = reserve(&sequences[0]).await.unwrap_err();
    assert_contains!(format!("{error:?}"), "cannot reach db0:9042, db1:9042");
    large.reveal();
    sleep(MINUTE).await;
    assert_eq!(reserve(&sequences[0]).await.unwrap() / SKIP, 1);
}

#[tokio::test(start_paused = true)]
async fn s25_a_skip_waits_while_a_coordinator_rejects_the_read_from_all_replicas() {
    let large = Large::start(3, 3).await;
    let text = large.used_on(0).await;
    large.crash(&[0, 1]).await;

    large.cluster.state().rejects_replica_reads = true;
    large.alloc(&text).await.unwrap_err();
    let row = large.cluster.snapshot(2).timestamps[&name(&text)].1;
    assert!(row.value < SKIP, "the skip has counted from a quorum");

    large.cluster.state().rejects_replica_reads = false;
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s24_a_third_of_nine_replicas_can_be_down_without_a_wait_or_a_skip() {
    let large = Large::start(12, 9).await;
    let text = large.create_on(0, small()).await;
    let datacenter = [0, 3, 6, 9];
    let began = Instant::now();

    large.lose_power(&datacenter);
    assert_eq!(large.alloc(&text).await.unwrap(), 1);
    assert!(began.elapsed() < SECOND);

    large.start_nodes(&datacenter).await;
    assert_eq!(large.alloc(&text).await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s24_one_missed_write_does_no_harm_with_four_or_more_replicas() {
    for (replicas, limit) in [(4, 2), (5, 2), (6, 3), (9, 4)] {
        for crashes in [limit - 1, limit] {
            let large = Large::start(replicas + 2, replicas).await;
            let text = large.create_on(0, Definition::default()).await;
            large.cluster.state().slowest = Some(replicas - 1);
            assert_eq!(large.alloc(&text).await.unwrap(), 1);
            large.cluster.state().slowest = None;

            let crashed: Vec<_> = (0..crashes).collect();
            large.lose_power(&crashed);
            large.start_unseen(&crashed).await;
            let unseen = large.alloc(&text).await;
            large.reveal();

            if crashes < limit {
                assert_eq!((unseen.unwrap(), large.skips(&text).await), (2, 0), "{replicas}");
            } else {
                assert!(unseen.unwrap_err().is_retryable(), "{replicas}");
                assert_eq!(large.skips(&text).await, 1, "{replicas}");
            }
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s24_three_of_five_replicas_continue_after_a_skip_of_their_rows() {
    let large = Large::start(8, 5).await;
    let on_both = large.used_on(0).await;
    let on_one = large.used_on(1).await;
    let (_server, sequences) = large.serve(large.cluster.connect(), &[&on_both, &on_one]).await;

    large.lose_power(&[0, 1]);
    sleep(6 * SECOND).await;
    assert_eq!(reserve(&sequences[1]).await.unwrap(), 2);

    sleep(MINUTE).await;
    assert_eq!(reserve(&sequences[0]).await.unwrap(), SKIP + 2);
    assert_eq!(reserve(&sequences[1]).await.unwrap(), 3);
}

#[tokio::test(start_paused = true)]
async fn s24_a_later_loss_elsewhere_neither_cancels_nor_repeats_a_skip() {
    // The second loss is found before the first row has skipped, during its wait, or afterward.
    for pause in [None, Some(SECOND), Some(20 * SECOND)] {
        let large = Large::start(8, 3).await;
        let second = large.create_on(4, Definition::default()).await;
        let first = large.used_on(0).await;
        let (_server, sequences) = large.serve(large.cluster.connect(), &[&second]).await;

        large.lose_power(&[0, 1]);
        large.start_unseen(&[0, 1]).await;
        // Requests of a skip now time out, but polls do not.
        let slow = pause.is_none().then_some(MINUTE);
        let round_trip = large.cluster.state().round_trip;
        large.cluster.state().round_trip = slow.unwrap_or(round_trip);
        large.reveal();

        sleep(pause.unwrap_or(SECOND)).await;
        large.sync();
        large.crash(&[4, 5]).await;
        sleep(SECOND).await;
        large.cluster.state().round_trip = round_trip;

        sleep(2 * MINUTE).await;
        assert_eq!(reserve(&sequences[0]).await.unwrap() / SKIP, 1, "{pause:?}");
        assert_eq!(large.skips(&first).await, 1, "{pause:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn s24_a_command_for_another_row_records_no_start_time_before_the_skip() {
    let large = Large::start(6, 3).await;
    let beside = large.create_on(3, Definition::default()).await;
    let on_both = large.used_on(0).await;

    large.crash(&[0, 1]).await;
    large.interrupt_alloc(&beside).await;
    assert!(!large.has_recorded(0) && !large.has_recorded(1));
    assert_eq!(large.skips(&on_both).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s24_no_start_time_is_recorded_while_its_partner_is_out_of_reach() {
    let large = Large::start(6, 3).await;
    let beside = large.create_on(3, Definition::default()).await;
    let on_both = large.used_on(0).await;

    large.lose_power(&[0, 1]);
    large.start_unseen(&[0, 1]).await;
    large.cluster.state().unseen.remove(&0);
    assert_eq!(large.skips(&beside).await, 0);
    assert!(large.alloc(&on_both).await.unwrap_err().is_retryable());

    large.reveal();
    assert_eq!(large.skips(&on_both).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s24_a_command_finishes_the_skips_of_others_so_that_a_later_restart_stands_alone() {
    let large = Large::start(6, 3).await;
    let beside = large.create_on(3, Definition::default()).await;
    let on_one = large.used_on(1).await;
    large.cluster.create_many(60).await;
    large.sync_periodically();
    large.crash(&[0, 1]).await;

    large.cluster.state().round_trip = Duration::from_millis(150);
    assert_eq!(large.skips(&beside).await, 0);
    sleep(MINUTE).await;

    large.crash(&[2]).await;
    assert_eq!(large.skips(&on_one).await, 0);
}

#[tokio::test(start_paused = true)]
async fn s25_the_skips_read_no_dropped_sequence() {
    let mut reads = Vec::new();
    for dropped in [0, 5] {
        let large = Large::start(3, 3).await;
        let text = large.used_on(0).await;
        for name in large.cluster.create_many(dropped).await {
            Catalog::new(&large.cluster.connect()).drop(name.as_str()).await.unwrap();
        }
        large.sync();
        large.crash(&[0, 1]).await;

        large.cluster.state().serial_reads = 0;
        assert_eq!(large.skips(&text).await, 1);
        assert!(large.has_recorded(0));
        reads.push(large.cluster.state().serial_reads);
    }
    assert_eq!(reads[0], reads[1]);
}

#[tokio::test(start_paused = true)]
async fn s24_a_skip_that_a_crash_has_undone_does_not_count_as_on_disk() {
    let large = Large::start(6, 3).await;
    let beside = large.create_on(3, Definition::default()).await;
    let on_both = large.used_on(0).await;

    large.crash(&[0, 1]).await;
    sleep(MINUTE).await;
    large.interrupt_alloc(&beside).await;
    large.crash(&[0, 1, 2]).await;
    sleep(MINUTE).await;

    let began = Instant::now();
    assert!(large.skips(&on_both).await >= 1);
    assert!(began.elapsed() > 15 * SECOND, "the new skip was used before it was on disk");
}

#[tokio::test(start_paused = true)]
async fn s24_a_row_that_has_moved_since_its_crash_skips() {
    let large = Large::start(6, 3).await;
    let text = large.used_on(0).await;

    // The row is then on nodes 4, 1 and 2, and the crashed nodes no longer share any row.
    large.crash(&[0, 1]).await;
    large.exchange(0, 4);
    assert_eq!(large.skips(&text).await, 1);

    // The new ring is recorded by now, so the next crash affects only its own rows.
    large.sync();
    large.crash(&[3, 0]).await;
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s24_a_row_that_has_moved_away_from_silent_nodes_waits_for_them() {
    let large = Large::start(6, 3).await;
    let text = large.used_on(0).await;

    large.lose_power(&[0, 1]);
    large.start_unseen(&[0, 1]).await;
    large.exchange(0, 5);
    let error = large.alloc(&text).await.unwrap_err();
    assert_contains!(format!("{error:?}"), "cannot reach db0:9042, db1:9042");

    large.reveal();
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s24_every_row_skips_if_the_record_of_the_ring_is_lost() {
    let large = Large::start(6, 3).await;
    let beside = large.used_on(3).await;
    large.cluster.damage_all(|tables| {
        tables.watermarks.retain(|(scope, _), _| !scope.starts_with(cluster::RING_RECORD));
    });
    large.sync();

    large.crash(&[0, 1]).await;
    assert_eq!(large.skips(&beside).await, 1);
}
