//! Prefetching and block sizing.

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::{Definition, Sequence, SequenceBuilder, TryNextError};
use test_support::faulty::{FaultyStore, call_at_once};
use tokio::time::{Instant, sleep};

const SECOND: Duration = Duration::from_secs(1);

fn open(store: &FaultyStore) -> SequenceBuilder {
    open_sequence(&store.handle(), "orders").create_if_missing(Definition::default())
}

/// Takes `per_second` IDs a second, and returns how many calls found none in memory.
async fn take(sequence: &Sequence, per_second: u32, lasts: Duration) -> u32 {
    let (until, mut waits) = (Instant::now() + lasts, 0);
    while Instant::now() < until {
        if let Err(TryNextError::Empty) = sequence.try_next_id() {
            waits += 1;
            sequence.next_id().await.unwrap();
        }
        sleep(SECOND / per_second).await;
    }
    waits
}

/// Takes 30,000 IDs at `per_ms` per millisecond, checking throughout what a restart would burn.
async fn assert_burst_burns_little(sequence: &Sequence, per_ms: u64, allowance: u64) {
    for burst in 1..=30_000 {
        sequence.next_id().await.unwrap();
        if burst % per_ms == 0 {
            sleep(SECOND / 1000).await;
            let unused = sequence.buffered() + sequence.burned();
            assert!(unused <= 4 * burst + allowance, "{unused} unused after a burst of {burst}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_burst_burns_at_most_four_times_its_size_plus_one_minimum_block() {
    for (ahead, per_ms, latency_ms) in [(60, 5, 0), (60, 100, 0), (60, 20, 10), (3, 20, 0)] {
        let store = FaultyStore::new();
        store.delay_swaps(latency_ms);
        let sequence = open(&store).ahead(ahead * SECOND).await.unwrap();
        assert_burst_burns_little(&sequence, per_ms, 100).await;
    }
}

#[tokio::test(start_paused = true)]
async fn hours_of_light_load_do_not_raise_the_burst_limit() {
    let sequence = open(&FaultyStore::new()).ahead(60 * SECOND).await.unwrap();
    take(&sequence, 1, 20_000 * SECOND).await;
    // Up to two minimum blocks of the light load still count as recent demand.
    assert_burst_burns_little(&sequence, 20, 4 * 200 + 100).await;
}

#[tokio::test(start_paused = true)]
async fn sustained_load_never_waits_while_outage_cover_builds_up() {
    let store = FaultyStore::new();
    store.delay_swaps(50);
    let sequence = open(&store).ahead(60 * SECOND).await.unwrap();
    take(&sequence, 500, SECOND).await;
    assert_eq!(take(&sequence, 500, 60 * SECOND).await, 0);
    store.set_unavailable(true);
    assert_eq!(take(&sequence, 500, 59 * SECOND).await, 0);
}

/// The refill task reads statistics on one thread while the caller takes IDs on another.
#[tokio::test(flavor = "multi_thread")]
async fn collecting_refill_statistics_burns_no_ids() {
    let sequence = open(&FaultyStore::new()).block_size(100_000).prefetch(false).await.unwrap();
    for _ in 0..3_000_000 {
        sequence.next_id().await.unwrap();
    }
    assert_eq!(sequence.burned(), 0);
}

#[tokio::test(start_paused = true)]
async fn steady_load_never_waits_and_reserves_every_ten_seconds() {
    let store = FaultyStore::new();
    let sequence = open(&store).await.unwrap();
    store.delay_swaps(50);
    take(&sequence, 500, 5 * SECOND).await;
    let swaps = store.swaps();
    assert_eq!(take(&sequence, 500, 300 * SECOND).await, 0);
    let swaps = store.swaps() - swaps;
    assert!((20..=40).contains(&swaps), "one in about ten seconds: {swaps}");
}

#[tokio::test(start_paused = true)]
async fn the_buffer_covers_a_short_outage_and_refills_after_it() {
    let store = FaultyStore::new();
    let sequence = open(&store).await.unwrap();
    take(&sequence, 100, 40 * SECOND).await;
    // Start the outage just after a refill.
    while sequence.buffered() < 900 {
        take(&sequence, 100, SECOND / 10).await;
    }
    store.set_unavailable(true);
    assert_eq!(take(&sequence, 100, 8 * SECOND).await, 0);
    store.set_unavailable(false);
    assert_eq!(take(&sequence, 100, 60 * SECOND).await, 0);
}

#[tokio::test(start_paused = true)]
async fn a_minute_of_lookahead_covers_repeated_half_minute_outages() {
    let (store, ahead) = (FaultyStore::new(), 60 * SECOND);
    let sequence = open(&store).ahead(ahead).await.unwrap();
    for _ in 0..10 {
        take(&sequence, 50, 47 * SECOND).await;
        store.set_unavailable(true);
        assert_eq!(take(&sequence, 50, 30 * SECOND).await, 0);
        store.set_unavailable(false);
    }
}

/// Simulates a region that is partitioned from the others.
#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn an_hour_of_lookahead_covers_an_hour_long_outage() {
    let (store, hour) = (FaultyStore::new(), 3600 * SECOND);
    let sequence = open(&store).ahead(hour).await.unwrap();
    take(&sequence, 10, 600 * SECOND).await;
    let swaps = store.swaps();
    assert!(swaps < 20, "too many reservations: {swaps}");
    store.set_unavailable(true);
    assert_eq!(take(&sequence, 10, hour).await, 0);
    store.set_unavailable(false);
    assert_eq!(take(&sequence, 10, 4 * hour).await, 0);
    let reservations = sequence.statistics().reservations - u64::from(swaps);
    assert!(reservations < 12, "{:?}", sequence.statistics());
    assert!(sequence.buffered() <= 2 * 10 * 3600 * 11 / 10, "{:?}", sequence.statistics());
}

#[tokio::test]
async fn an_out_of_range_lookahead_is_rejected() {
    for time in [SECOND, 25 * 3600 * SECOND] {
        let error = open(&FaultyStore::new()).ahead(time).await.unwrap_err();
        assert!(error.to_string().contains("is not between 3 s and 24 h"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn blocks_shrink_under_light_load() {
    let store = FaultyStore::new();
    let sequence = open(&store).await.unwrap();
    take(&sequence, 1000, 60 * SECOND).await;
    assert!(sequence.statistics().block_size >= 5_000, "{:?}", sequence.statistics());
    take(&sequence, 1, 12_000 * SECOND).await;
    let idle = sequence.statistics();
    assert_eq!(idle.block_size, 100, "{idle:?}");
}

/// This bounds the IDs that a restart burns.
#[tokio::test(start_paused = true)]
async fn the_buffer_never_exceeds_a_minute_of_demand() {
    let store = FaultyStore::new();
    store.delay_swaps(20);
    let sequence = open(&store).await.unwrap();
    for _ in 0..200 {
        take(&sequence, 300, SECOND).await;
        assert!(sequence.buffered() <= 60 * 300, "{:?}", sequence.statistics());
    }
}

#[tokio::test(start_paused = true)]
async fn ten_thousand_waiting_tasks_cause_one_reservation() {
    let store = FaultyStore::new();
    let sequence = open(&store).await.unwrap();
    call_at_once(&sequence, 10_000).await;
    assert_eq!((store.swaps(), sequence.buffered()), (1, 0));
}

/// Neither a burst nor a single client may hoard the last IDs of a sequence.
#[tokio::test(start_paused = true)]
async fn near_the_end_blocks_are_small() {
    let store = FaultyStore::new();
    let few = Definition::builder().max_value(100_000).build().unwrap();
    let sequence = open_sequence(&store.handle(), "few").create_if_missing(few).await.unwrap();
    take(&sequence, 1000, 50 * SECOND).await;
    let statistics = sequence.statistics();
    assert!(statistics.buffered + statistics.burned < 200, "{statistics:?}");
    assert!(statistics.block_size <= 50, "{statistics:?}");
}

#[tokio::test(start_paused = true)]
async fn without_prefetch_nothing_is_reserved_until_a_caller_waits() {
    let store = FaultyStore::new();
    let sequence = open(&store).block_size(100).prefetch(false).await.unwrap();
    for _ in 0..5 {
        assert!(matches!(sequence.try_next_id(), Err(TryNextError::Empty)));
        sleep(SECOND).await;
    }
    assert_eq!(store.swaps(), 0);
    take(&sequence, 10, 9 * SECOND).await;
    assert_eq!(store.swaps(), 1);
}

/// A refill spawned on the caller's blocked runtime would deadlock.
#[tokio::test]
async fn a_blocking_call_inside_a_runtime_gets_its_ids() {
    let sequence = open(&FaultyStore::new()).await.unwrap();
    for expected in 1..=1000 {
        assert_eq!(sequence.blocking_next_id().unwrap(), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_sequence_is_not_exhausted_while_its_last_ids_are_in_flight() {
    let store = FaultyStore::new();
    let few = Definition::builder().max_value(10).build().unwrap();
    let sequence = open_sequence(&store.handle(), "few").create_if_missing(few).await.unwrap();
    // The write is applied, but the confirming read keeps failing.
    store.fail_reads(true);
    for _ in 0..10 {
        assert!(matches!(sequence.try_next_id(), Err(TryNextError::Empty)));
        sleep(SECOND / 10).await;
    }
    store.fail_reads(false);
    for expected in 1..=10 {
        assert_eq!(sequence.next_id().await.unwrap(), expected);
    }
    assert!(matches!(sequence.try_next_id(), Err(TryNextError::Exhausted)));
}

/// An `int` sequence cannot afford to reserve IDs for canceled calls.
#[tokio::test(start_paused = true)]
async fn s12_canceled_calls_do_not_exhaust_the_sequence() {
    let store = FaultyStore::new();
    let int = Definition::builder().int().build().unwrap();
    let sequence = open_sequence(&store.handle(), "int").create_if_missing(int).await.unwrap();
    store.delay_swaps(10);
    for _ in 0..200 {
        let call = sequence.next_ids(20_000_000);
        assert!(tokio::time::timeout(Duration::ZERO, call).await.is_err());
    }
    sequence.next_id().await.unwrap();
    assert!(sequence.statistics().reserved < 50_000_000, "{:?}", sequence.statistics());
}

#[tokio::test(start_paused = true)]
async fn concurrent_refills_do_not_cause_a_range_to_be_reserved_twice() {
    let store = FaultyStore::new();
    let sequence = open(&store).block_size(10).await.unwrap();
    store.delay_swaps(5);
    let busy = test_support::take(&sequence, 200);
    let ranges = async {
        for _ in 0..20 {
            assert_eq!(sequence.reserve(1000).await.unwrap().len(), 1000);
        }
    };
    tokio::join!(busy, ranges);
    let statistics = sequence.statistics();
    assert!(statistics.reserved < 21_000, "{statistics:?}");
}

#[tokio::test(start_paused = true)]
async fn invalidated_ids_of_a_local_handle_do_not_count_as_issued() {
    let sequence = open(&FaultyStore::new()).await.unwrap();
    let mut local = sequence.local();
    assert_eq!(local.next_id().await.unwrap(), 1);
    sequence.observe(1000).unwrap();
    assert_eq!(local.next_id().await.unwrap(), 1001);
    drop(local);
    assert_eq!(sequence.statistics().given, 2);
}
