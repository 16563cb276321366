//! One replica crashes after another has missed a write (S38, S42).

use lamport_seq::__private::{WaitingFor, admin};
use lamport_seq::LamportTimestamp;
use test_support::{SharedBuffer, assert_contains, assert_matches};

use super::*;

/// The replica that loses the write, the one that keeps it, and the one that has missed it.
pub(super) const CRASHED: usize = 0;
pub(super) const HOLDER: usize = 1;
pub(super) const LAGGING: usize = 2;

const WAIT: &str = "waiting until the cluster regards a replica";

impl Large {
    /// Returns three nodes, and a sequence whose ID 1 has not reached the lagging one.
    async fn with_missed_write() -> (Self, String) {
        let large = Self::start(3, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        large.miss_write(&text, 1).await;
        (large, text)
    }

    /// Issues `id` without the lagging replica. From then on, quorums leave out the holder.
    pub(super) async fn miss_write(&self, text: &str, id: i64) {
        self.cluster.state().slowest = Some(LAGGING);
        assert_eq!(self.alloc(text).await.unwrap(), id);
        self.cluster.state().slowest = Some(HOLDER);
    }

    /// Makes a node answer nothing, although the cluster regards it as up.
    fn freeze(&self, node: usize) {
        let mut state = self.cluster.state();
        state.unseen.insert(node);
        state.frozen.insert(node);
    }

    /// Lets the cluster notice after `delay` that the frozen nodes are dead.
    fn detect_after(&self, delay: Duration) {
        let cluster = self.cluster.clone();
        tokio::spawn(async move {
            sleep(delay).await;
            let mut state = cluster.state();
            for node in std::mem::take(&mut state.frozen) {
                state.started[node] = None;
                state.unseen.remove(&node);
            }
        });
    }

    /// Gives the row this write time and timestamp on all replicas.
    fn set_row(&self, text: &str, cell: (u64, LamportTimestamp)) {
        self.cluster.damage_all(|tables| {
            tables.timestamps.insert(name(text), cell);
        });
    }

    fn value_on(&self, node: usize, text: &str) -> i64 {
        self.cluster.state().tables[node].timestamps[&name(text)].1.value
    }
}

#[tokio::test(start_paused = true)]
async fn s42_an_attempt_hears_the_holder_while_the_crashed_node_serves_unseen() {
    for (has_server, counts_messages) in [(false, false), (true, false), (false, true)] {
        let (large, text) = Large::with_missed_write().await;
        large.cluster.state().counts_messages = counts_messages;
        large.lose_power(&[CRASHED]);
        large.start_unseen(&[CRASHED]).await;

        let id = if has_server {
            reserve(&large.serve(large.cluster.connect(), &[&text]).await.1[0]).await
        } else {
            large.alloc(&text).await
        };
        assert_eq!(id.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s42_the_holder_is_heard_although_another_coordinator_regards_it_as_down() {
    for (holder, lagging) in [(HOLDER, LAGGING), (LAGGING, HOLDER)] {
        let large = Large::start(3, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        large.cluster.state().slowest = Some(lagging);
        assert_eq!(large.alloc(&text).await.unwrap(), 1);
        large.lose_power(&[CRASHED]);
        large.start_unseen(&[CRASHED]).await;

        large.cluster.state().slowest = Some(holder);
        large.cluster.state().regarded_as_down = [(holder, lagging), (lagging, holder)].into();
        assert_eq!(large.alloc(&text).await.unwrap(), 2);
    }
}

#[tokio::test(start_paused = true)]
async fn s42_a_holder_that_answers_no_reads_is_awaited() {
    let (large, text) = Large::with_missed_write().await;
    large.lose_power(&[CRASHED]);
    large.start_unseen(&[CRASHED]).await;
    large.cluster.state().frozen.insert(HOLDER);
    assert!(large.alloc(&text).await.unwrap_err().is_retryable());

    large.cluster.state().frozen.clear();
    assert_eq!(large.alloc(&text).await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s42_callers_wait_beyond_their_timeout_until_a_dead_replica_counts_as_down() {
    for is_buffered in [false, true] {
        let log = SharedBuffer::default();
        let _guard = log.listen();
        let large = Large::start(3, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        let (_client, sequences) = large.serve(large.cluster.connect(), &[&text]).await;

        large.freeze(CRASHED);
        large.detect_after(28 * SECOND);
        sleep(6 * SECOND).await;
        let began = Instant::now();
        let sequence = &sequences[0];
        let id = if is_buffered { sequence.next_id().await } else { reserve(sequence).await };

        assert_eq!(id.unwrap(), 1);
        assert_matches!(began.elapsed().as_secs(), 22..=25);
        assert_eq!(log.text().matches(WAIT).count(), 1);
    }
}

#[tokio::test(start_paused = true)]
async fn s42_a_dead_replica_delays_nothing_if_a_coordinator_shows_that_it_took_no_part() {
    let (large, text) = Large::with_missed_write().await;
    large.cluster.state().counts_messages = true;
    large.lose_power(&[CRASHED]);
    large.start_unseen(&[CRASHED]).await;
    large.freeze(CRASHED);

    let began = Instant::now();
    assert_eq!(large.alloc(&text).await.unwrap(), 2);
    assert!(began.elapsed() < SECOND, "{:?}", began.elapsed());

    let catalog = Catalog::new(&large.cluster.connect());
    catalog.create("orders", Definition::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn s42_each_death_of_a_replica_is_a_reported_wait_even_if_no_poll_has_seen_it_start() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let store = large.cluster.connect();
    let (_client, sequences) = large.serve(store.clone(), &[&text]).await;
    let waiting_for = || admin::waiting_for(&store, &name(&text));

    for id in 1..=2 {
        large.freeze(CRASHED);
        large.detect_after(28 * SECOND);
        sleep(6 * SECOND).await;

        let probe = async {
            sleep(SECOND).await;
            waiting_for()
        };
        let (reserved, cause) = tokio::join!(reserve(&sequences[0]), probe);
        assert_eq!((reserved.unwrap(), cause), (id, Some(WaitingFor::Replica)));
        assert_eq!(waiting_for(), None);

        large.start_unseen(&[CRASHED]).await;
    }
}

#[tokio::test(start_paused = true)]
async fn s42_a_replica_that_stays_stalled_gets_no_second_wait() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let (_client, sequences) = large.serve(large.cluster.connect(), &[&text]).await;
    large.freeze(CRASHED);
    sleep(MINUTE).await;

    for seconds in [45..=46, 9..=10] {
        let began = Instant::now();
        let error = reserve(&sequences[0]).await.unwrap_err();
        let Error::Unavailable { waited, .. } = error else { panic!("{error:?}") };
        assert_eq!(waited, began.elapsed());
        assert!(seconds.contains(&began.elapsed().as_secs()), "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn s42_a_creation_waits_beyond_its_timeout_until_a_dead_replica_counts_as_down() {
    let large = Large::start(3, 3).await;
    let (client, _) = large.serve(large.cluster.connect(), &[]).await;
    large.freeze(CRASHED);
    large.detect_after(28 * SECOND);
    sleep(6 * SECOND).await;

    client.catalog().create("orders", Definition::default()).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn s42_a_replica_that_never_counts_as_down_is_named() {
    let large = Large::start(6, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    large.freeze(CRASHED);

    let began = Instant::now();
    let error = large.alloc(&text).await.unwrap_err();
    assert!(error.is_retryable() && began.elapsed() < MINUTE, "{error:?}");
    assert_contains!(format!("{error:?}"), "does not regard db0:9042 as down");
}

#[tokio::test(start_paused = true)]
async fn s42_a_replica_that_is_known_to_be_down_delays_nothing() {
    let large = Large::start(3, 3).await;
    large.lose_power(&[CRASHED]);
    let text = large.create_on(0, Definition::default()).await;

    let began = Instant::now();
    assert_eq!(large.alloc(&text).await.unwrap(), 1);
    assert!(began.elapsed() < SECOND);
}

#[tokio::test(start_paused = true)]
async fn s42_a_name_that_only_the_holder_has_is_not_created_again() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    large.cluster.damage_all(|tables| tables.watermarks.retain(|(scope, _), _| !scope.is_empty()));
    large.cluster.damage_all_but(HOLDER, |tables| {
        tables.timestamps.clear();
        tables.definitions.clear();
        tables.creations.clear();
    });

    // To any coordinator but the holder, it is the holder that is down.
    large.cluster.state().unseen.insert(CRASHED);
    large.cluster.state().regarded_as_down = [(HOLDER, CRASHED), (LAGGING, HOLDER)].into();
    large.cluster.state().fails_at_all = true;
    let catalog = Catalog::new(&large.cluster.connect());
    let error = catalog.create(text.as_str(), Definition::default()).await.unwrap_err();
    assert!(error.is_retryable(), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn s42_a_healthy_cluster_gets_no_extra_read_and_every_watermark() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let (_client, sequences) = large.serve(large.cluster.connect(), &[&text]).await;
    large.cluster.state().reads_from_all = 0;
    reserve(&sequences[0]).await.unwrap();

    let began = Instant::now();
    for id in 2..=5 {
        assert_eq!(reserve(&sequences[0]).await.unwrap(), id);
        let key = (String::new(), name(&text));
        assert_eq!(large.cluster.snapshot(HOLDER).watermarks[&key][0].row.timestamp.value, id);
    }

    // Each reservation takes a write, and a read that confirms it.
    let state = large.cluster.state();
    assert_eq!((began.elapsed(), state.reads_from_all), (4 * 2 * state.round_trip, 0));
}

#[tokio::test(start_paused = true)]
async fn s42_a_row_that_paxos_sets_back_stops_instead_of_repeating_ids() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let before = large.cluster.snapshot(HOLDER).timestamps[&name(&text)].1;
    large.miss_write(&text, 1).await;
    large.lose_power(&[CRASHED]);
    large.start_unseen(&[CRASHED]).await;

    large.set_row(&text, (u64::MAX, before));
    assert_matches!(large.alloc(&text).await, Err(Error::Stopped(_)));
}

#[tokio::test(start_paused = true)]
async fn s42_a_write_is_conditional_on_what_was_heard() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let (_client, sequences) = large.serve(large.cluster.connect(), &[&text]).await;
    large.lose_power(&[CRASHED]);
    sleep(6 * SECOND).await;

    // Another client has won ID 1, and has yet to raise the watermark.
    let (time, before) = large.cluster.snapshot(HOLDER).timestamps[&name(&text)];
    let won = LamportTimestamp::new(1, Uuid::max());
    large.set_row(&text, (time + 1, won));
    large.cluster.state().replay = Some(before);

    let reserved = reserve(&sequences[0]).await;
    assert_eq!(large.cluster.state().conflicts, 1, "the write was applied: {reserved:?}");
}

#[tokio::test(start_paused = true)]
async fn s42_an_attempt_that_spans_a_restart_is_burned() {
    for is_seen in [false, true] {
        let large = Large::start(3, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        let patient =
            open_sequence(&large.cluster.connect(), text.as_str()).timeout(MINUTE).await.unwrap();
        if !is_seen {
            large.cluster.state().unseen.insert(CRASHED);
            sleep(6 * SECOND).await;
        }

        // The write is on its way while another client takes ID 1, and a crash loses that.
        large.cluster.state().swap_delay = Some(20 * SECOND);
        let meanwhile = async {
            sleep(SECOND).await;
            large.miss_write(&text, 1).await;
            large.lose_power(&[CRASHED]);
            large.start_unseen(&[CRASHED]).await;
            // No pass can repair the row in time.
            large.cluster.state().fails_at_all = true;
            if is_seen {
                large.reveal();
            }
            sleep(10 * SECOND).await;
            large.cluster.state().fails_at_all = false;
        };
        let (late, ()) = tokio::join!(reserve(&patient), meanwhile);
        assert!(!matches!(late, Ok(1)), "ID 1 was issued twice");
    }
}

#[tokio::test(start_paused = true)]
async fn s33_a_wait_for_the_disks_starts_over_if_a_replica_leaves_or_restarts() {
    for restarts in [false, true] {
        let large = Large::start(3, 3).await;
        let text = large.create_on(0, Definition::default()).await;
        let patient =
            open_sequence(&large.cluster.connect(), text.as_str()).timeout(MINUTE).await.unwrap();

        let meanwhile = async {
            sleep(SECOND).await;
            large.lose_power(&[CRASHED]);
            if restarts {
                large.start_nodes(&[CRASHED]).await;
            }
        };
        let began = Instant::now();
        let (range, ()) = tokio::join!(patient.reserve(2_000_000), meanwhile);
        assert_eq!(range.unwrap().first(), 1);
        assert!(began.elapsed() > if restarts { 27 } else { 16 } * SECOND, "{:?}", began.elapsed());
    }
}

#[tokio::test(start_paused = true)]
async fn s38_a_command_repairs_an_idle_row_before_it_records_the_restart() {
    let large = Large::start(3, 3).await;
    let other = large.create_on(0, Definition::default()).await;
    let text = large.create_on(0, Definition::default()).await;
    large.miss_write(&text, 1).await;
    large.crash(&[CRASHED]).await;

    assert_eq!(large.alloc(&other).await.unwrap(), 1);
    assert!(large.has_recorded(CRASHED));
    assert_eq!([CRASHED, LAGGING].map(|node| large.value_on(node, &text)), [1, 1]);

    large.sync();
    large.lose_power(&[HOLDER]);
    assert_eq!(large.alloc(&text).await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s38_a_second_failure_before_the_pass_makes_the_row_skip() {
    let large = Large::start(3, 3).await;
    let other = large.create_on(0, Definition::default()).await;
    let text = large.create_on(0, Definition::default()).await;
    large.miss_write(&text, 1).await;
    large.crash(&[CRASHED]).await;

    // A client sees all three nodes running, but cannot read from all of them.
    large.cluster.state().fails_at_all = true;
    large.cluster.state().slowest = None;
    large.cluster.state().regarded_as_down = [(HOLDER, CRASHED), (LAGGING, CRASHED)].into();
    assert_eq!(large.alloc(&other).await.unwrap(), 1);
    assert!(!large.has_recorded(CRASHED));

    large.lose_power(&[HOLDER]);
    large.cluster.state().regarded_as_down.clear();
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s38_a_rejected_read_completes_no_pass() {
    let (large, text) = Large::with_missed_write().await;
    large.crash(&[CRASHED]).await;
    large.cluster.state().rejects_replica_reads = true;

    assert!(large.alloc(&text).await.is_err());
    assert!(!large.has_recorded(CRASHED));
}

#[tokio::test(start_paused = true)]
async fn s17_one_rejected_read_does_not_pause_the_reads_of_the_watermarks() {
    let large = Large::start(3, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    let (_client, sequences) = large.serve(large.cluster.connect(), &[&text]).await;
    large.cluster.state().rejects_next_watermark_read = true;

    for id in 1..=5 {
        sleep(SECOND).await;
        assert_eq!(reserve(&sequences[0]).await.unwrap(), id);
    }
}

#[tokio::test(start_paused = true)]
async fn s38_a_replaced_node_is_repaired_before_its_ring_is_recorded() {
    let large = Large::start(3, 3).await;
    let other = large.create_on(0, Definition::default()).await;
    let text = large.create_on(0, Definition::default()).await;
    large.miss_write(&text, 1).await;

    large.replace(CRASHED, LAGGING);
    assert_eq!(large.alloc(&other).await.unwrap(), 1);

    large.sync();
    large.lose_power(&[HOLDER]);
    assert_eq!(large.alloc(&text).await.unwrap(), 2);
}

#[tokio::test(start_paused = true)]
async fn s38_a_pass_reads_only_the_partitions_of_the_restarted_node() {
    let large = Large::start(12, 3).await;
    let names = large.cluster.create_many(100).await;
    large.sync();
    large.crash(&[CRASHED]).await;

    large.cluster.state().reads_from_all = 0;
    assert_eq!(large.alloc(&names[0]).await.unwrap(), 1);

    let state = large.cluster.state();
    let ring = state.ring.as_ref().unwrap();
    let partitions = names.iter().flat_map(|text| {
        [Partition::Row, Partition::Ceiling, Partition::Watermarks]
            .map(|it| ring.replicas_of(it, &name(text)))
    });
    let affected = partitions.filter(|replicas| replicas.contains(&state.host_ids[CRASHED]));
    assert_eq!(state.reads_from_all as usize, affected.count());
}

#[tokio::test(start_paused = true)]
async fn s24_a_decommission_does_not_hide_an_earlier_crash() {
    let large = Large::start(5, 3).await;
    let text = large.create_on(0, Definition::default()).await;
    large.miss_write(&text, 1).await;
    large.crash(&[CRASHED, HOLDER]).await;

    large.decommission(HOLDER);
    assert_eq!(large.skips(&text).await, 1);
}

#[tokio::test(start_paused = true)]
async fn s24_a_second_replica_does_not_hide_a_crash_of_the_first() {
    let mut large = Large::start(3, 1).await;
    let text = large.create_on(0, Definition::default()).await;
    assert_eq!(large.alloc(&text).await.unwrap(), 1);
    large.crash(&[0]).await;

    large.replicas = 2;
    large.place_rows();
    assert_eq!(large.skips(&text).await, 1);
}
