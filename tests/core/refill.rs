//! Reservations are made ahead of need, and as large as demand.

use std::time::Duration;

use lamport_seq::{Definition, Sequence, SequenceBuilder, TryNextError};
use tokio::time::{Instant, sleep};

use test_support::faulty::{FaultyStore, call_at_once};

const SECOND: Duration = Duration::from_secs(1);

fn open(store: &FaultyStore) -> SequenceBuilder {
    Sequence::open(&store.handle(), "orders").create_if_missing(Definition::default())
}

/// Takes `per_second` ids a second, and returns how many calls found none in memory.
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

/// The caller takes its ids from another thread than the one that has just brought them.
#[tokio::test(flavor = "multi_thread")]
async fn no_id_is_lost_to_those_who_count() {
    let sequence = open(&FaultyStore::new()).block_size(100_000).prefetch(false).await.unwrap();
    for _ in 0..3_000_000 {
        sequence.next_id().await.unwrap();
    }
    assert_eq!(sequence.burned(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_steady_caller_never_waits_and_the_store_hardly_notices() {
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
async fn ids_go_on_while_the_store_is_away_and_the_next_block_comes_when_it_is_back() {
    let store = FaultyStore::new();
    let sequence = open(&store).await.unwrap();
    take(&sequence, 100, 40 * SECOND).await;
    // As if it had just been refilled.
    while sequence.buffered() < 900 {
        take(&sequence, 100, SECOND / 10).await;
    }
    store.set_unavailable(true);
    assert_eq!(take(&sequence, 100, 8 * SECOND).await, 0);
    store.set_unavailable(false);
    assert_eq!(take(&sequence, 100, 60 * SECOND).await, 0);
}

#[tokio::test(start_paused = true)]
async fn nobody_notices_that_the_store_of_a_server_is_away_for_half_a_minute() {
    let (store, ahead) = (FaultyStore::new(), 60 * SECOND);
    let sequence = open(&store).ahead(ahead).await.unwrap();
    for _ in 0..10 {
        take(&sequence, 50, 47 * SECOND).await;
        store.set_unavailable(true);
        assert_eq!(take(&sequence, 50, 30 * SECOND).await, 0);
        store.set_unavailable(false);
    }
}

/// A region is cut off from the others.
#[tokio::test(start_paused = true)]
async fn with_an_hour_ahead_nobody_waits_while_the_store_is_away_for_an_hour() {
    let (store, hour) = (FaultyStore::new(), 3600 * SECOND);
    let sequence = open(&store).ahead(hour).await.unwrap();
    take(&sequence, 10, 600 * SECOND).await;
    let swaps = store.swaps();
    assert!(swaps < 20, "it does not reserve again and again: {swaps}");
    store.set_unavailable(true);
    assert_eq!(take(&sequence, 10, hour).await, 0);
    store.set_unavailable(false);
    assert_eq!(take(&sequence, 10, 4 * hour).await, 0);
    assert!(store.swaps() - swaps < 12, "{:?}", sequence.statistics());
    assert!(sequence.buffered() <= 2 * 10 * 3600 * 11 / 10, "{:?}", sequence.statistics());
}

#[tokio::test]
async fn how_far_ahead_has_bounds() {
    for time in [SECOND, 25 * 3600 * SECOND] {
        let error = open(&FaultyStore::new()).ahead(time).await.unwrap_err();
        assert!(error.to_string().contains("is not between 3 s and 24 h"), "{error}");
    }
}

#[tokio::test(start_paused = true)]
async fn an_idle_generator_comes_back_to_small_blocks() {
    let store = FaultyStore::new();
    let sequence = open(&store).await.unwrap();
    take(&sequence, 1000, 60 * SECOND).await;
    assert!(sequence.statistics().block_size >= 5_000, "{:?}", sequence.statistics());
    take(&sequence, 1, 12_000 * SECOND).await;
    let idle = sequence.statistics();
    assert_eq!(idle.block_size, 100, "{idle:?}");
}

/// A restart burns no more than what a minute takes.
#[tokio::test(start_paused = true)]
async fn what_is_buffered_is_never_more_than_a_minute_takes() {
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

/// An `int` column's two thousand million ids are not eaten by a burst, nor by one client.
#[tokio::test(start_paused = true)]
async fn near_the_end_blocks_are_small() {
    let store = FaultyStore::new();
    let few = Definition::builder().max_value(100_000).build().unwrap();
    let sequence = Sequence::open(&store.handle(), "few").create_if_missing(few).await.unwrap();
    take(&sequence, 1000, 50 * SECOND).await;
    let statistics = sequence.statistics();
    assert!(statistics.buffered + statistics.burned < 200, "{statistics:?}");
    assert!(statistics.block_size <= 50, "{statistics:?}");
}

#[tokio::test(start_paused = true)]
async fn without_prefetch_nothing_is_reserved_until_somebody_waits() {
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

/// A refill that was begun on the caller's runtime would wait for the caller.
#[test]
fn a_blocking_call_inside_a_runtime_gets_its_ids() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(async {
        let sequence = open(&FaultyStore::new()).await.unwrap();
        let began = std::time::Instant::now();
        for expected in 1..=1000 {
            assert_eq!(sequence.blocking_next_id().unwrap(), expected);
        }
        assert!(began.elapsed() < 5 * SECOND);
    });
}

#[tokio::test(start_paused = true)]
async fn a_sequence_is_not_exhausted_while_its_last_ids_are_on_their_way() {
    let store = FaultyStore::new();
    let few = Definition::builder().max_value(10).build().unwrap();
    let sequence = Sequence::open(&store.handle(), "few").create_if_missing(few).await.unwrap();
    // They are reserved, and the read that confirms it gets no answer yet.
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

/// Callers who have gone have no use for ids, and an `int` sequence can't spare them.
#[tokio::test(start_paused = true)]
async fn s12_calls_that_were_given_up_do_not_use_up_the_sequence() {
    let store = FaultyStore::new();
    let int = Definition::builder().int().build().unwrap();
    let sequence = Sequence::open(&store.handle(), "int").create_if_missing(int).await.unwrap();
    store.delay_swaps(10);
    for _ in 0..200 {
        let call = sequence.next_ids(20_000_000);
        assert!(tokio::time::timeout(Duration::ZERO, call).await.is_err());
    }
    sequence.next_id().await.unwrap();
    assert!(sequence.statistics().reserved < 50_000_000, "{:?}", sequence.statistics());
}

#[tokio::test(start_paused = true)]
async fn a_range_from_the_store_is_reserved_once_whoever_refills_beside_it() {
    let store = FaultyStore::new();
    let sequence = open(&store).block_size(10).await.unwrap();
    store.delay_swaps(5);
    let busy = async {
        for _ in 0..200 {
            sequence.next_id().await.unwrap();
        }
    };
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
async fn ids_that_a_local_handle_may_not_give_any_more_are_burned_and_not_given() {
    let sequence = open(&FaultyStore::new()).await.unwrap();
    let mut local = sequence.local();
    assert_eq!(local.next_id().await.unwrap(), 1);
    sequence.observe(1000).unwrap();
    assert_eq!(local.next_id().await.unwrap(), 1001);
    drop(local);
    assert_eq!(sequence.statistics().given, 2);
}
