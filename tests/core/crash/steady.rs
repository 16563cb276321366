//! A steady caller does not notice the waits for the disk (S33).

use lamport_seq::__private::open_sequence;
use lamport_seq::{IdRange, SequenceBuilder};

use super::*;

const CALLS_PER_SECOND: u32 = 10;
const MILLION: u64 = 1_000_000;

/// Opens the sequence on a new host.
pub(super) fn open(site: &Arc<Site>) -> SequenceBuilder {
    open_sequence(&connect(site), orders())
}

/// Takes `rate` IDs per second for five minutes, and fails if a call waits after the first one.
/// A caller that `catches_up` makes the calls that it has missed during a wait.
pub(super) async fn assert_served(sequence: &Sequence, rate: u64, catches_up: bool) {
    let (began, pause) = (Instant::now(), Duration::from_secs(1) / CALLS_PER_SECOND);
    let mut due = began;
    while began.elapsed() < 5 * MINUTE {
        let called = Instant::now();
        sequence.next_ids(rate / u64::from(CALLS_PER_SECOND)).await.unwrap();
        let (at, waited) = (began.elapsed(), called.elapsed());
        assert!(at < MINUTE || waited.is_zero(), "{rate} IDs/s: waited {waited:?} until {at:?}");
        due = if catches_up { due + pause } else { Instant::now() + pause };
        tokio::time::sleep_until(due.max(Instant::now() + Duration::from_millis(1))).await;
    }
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn s33_no_call_waits_after_the_first_minute() {
    // In seconds, the library looks 3 ahead, a server 60, and a reserve further.
    let defaults = [MILLION, 200_000, 70_000, 50_000, 25_000].map(|rate| (rate, 3));
    for (rate, ahead) in defaults.into_iter().chain([(MILLION, 60), (MILLION, 3600)]) {
        for catches_up in [false, true] {
            let builder = open(&declared().await).ahead(Duration::from_secs(ahead));
            assert_served(&builder.await.unwrap(), rate, catches_up).await;
        }
    }
}

#[tokio::test(start_paused = true)]
async fn s33_a_fast_caller_waits_once_from_cold_and_a_very_fast_one_twice() {
    for (ids, pause, most) in [(2000, 10, 1), (10_000, 10, 2), (400_000, 8, 2)] {
        let sequence = open(&declared().await).await.unwrap();
        let began = Instant::now();
        let mut waits = Vec::new();
        while began.elapsed() < 2 * MINUTE {
            let called = Instant::now();
            sequence.next_ids(ids).await.unwrap();
            if !called.elapsed().is_zero() {
                waits.push(called - began);
            }
            sleep(Duration::from_millis(pause)).await;
        }
        assert!(waits.len() <= most, "{ids} IDs per call: {waits:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn s33_the_blocks_of_one_client_do_not_stall_the_others() {
    let site = declared().await;
    let client = async |rate| assert_served(&open(&site).await.unwrap(), rate, false).await;
    tokio::join!(client(MILLION), client(200_000), client(100));
}

#[tokio::test(start_paused = true)]
async fn s33_blocks_stay_small_where_nothing_waits() {
    for (rate, is_synced) in [(100, false), (5000, false), (MILLION, true)] {
        let site = declared().await;
        site.syncs_every_write.store(is_synced, Relaxed);
        let sequence = open(&site).await.unwrap();
        assert_served(&sequence, rate, false).await;
        let statistics = sequence.statistics();
        assert!(statistics.block_size <= 11 * rate, "{statistics:?}");
        assert!(statistics.buffered <= 14 * rate, "{statistics:?}");
    }
}

/// Takes a million IDs per second until `end`, whatever fails.
async fn take_until(sequence: Sequence, end: Instant) -> Vec<IdRange> {
    let mut taken = Vec::new();
    while Instant::now() < end {
        taken.extend(sequence.next_ids(MILLION / 10).await.unwrap_or_default());
        sleep(Duration::from_millis(100)).await;
    }
    assert!(sequence.reserve(1).await.is_ok(), "{:?}", sequence.state());
    taken
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn s33_a_power_loss_at_a_million_ids_per_second_needs_no_operator() {
    for seconds in [11, 25, 50, 65] {
        let site = declared().await;
        sleep(MINUTE).await;
        let (end, mut callers) = (Instant::now() + 4 * MINUTE, Vec::new());
        for _ in 0..2 {
            let client = lamport_seq::Client::from_handle(connect(&site)).await.unwrap();
            let sequence = client.sequence(orders()).await.unwrap();
            callers.push((tokio::spawn(take_until(sequence, end)), client));
        }
        sleep(Duration::from_secs(seconds - 11)).await;
        site.lose_power_after(Duration::from_secs(11)).await;

        let mut taken = Vec::new();
        for (caller, _client) in callers {
            taken.extend(caller.await.unwrap());
        }
        taken.sort_by_key(IdRange::first);
        assert!(taken.windows(2).all(|pair| pair[0].last() < pair[1].first()), "{seconds} s");
        let total: u64 = taken.iter().map(IdRange::len).sum();
        assert!(total > 200 * MILLION, "{total} IDs with a crash after {seconds} s");
    }
}
