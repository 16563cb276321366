//! The single in-flight reservation under panics, cancellation and outages (S11 and S13).

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::{Catalog, Definition, Error, State, TryNextError};
use test_support::faulty::{Fault, FaultyStore, call_at_once, opened, tens};
use test_support::{SharedBuffer, assert_matches, take};
use tokio::time::Instant;

#[tokio::test(start_paused = true)]
async fn s11_a_thousand_callers_share_one_reservation() {
    let store = FaultyStore::new();
    let sequence = tens(&store.handle()).block_size(1000).await.unwrap();
    store.delay_swaps(200);
    assert_eq!(call_at_once(&sequence, 1000).await, (1..=1000).collect::<Vec<_>>());
    assert_eq!(store.swaps(), 1);
}

#[tokio::test(start_paused = true)]
async fn s11_a_panic_in_a_refill_does_not_stop_the_next() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Panic]);
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    store.next_swaps([Fault::Panic]);
    assert_eq!(sequence.reserve(3).await.unwrap().first(), 11);
}

/// Returns a runtime with its own virtual clock, which advances whenever the runtime is idle.
pub(crate) fn paused() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().start_paused(true).build().unwrap()
}

fn runtime() -> tokio::runtime::Runtime {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap()
}

#[test]
fn s11_runtime_shutdown_during_a_refill_does_not_block_the_next() {
    let store = FaultyStore::new();
    let first = runtime();
    let open = async { tens(&store.handle()).timeout(Duration::from_mins(2)).await.unwrap() };
    let sequence = first.block_on(open);
    store.next_swaps([Fault::Hang]);
    first.block_on(async {
        tokio::select! {
            id = sequence.next_id() => panic!("the refill hangs: {id:?}"),
            () = store.wait_for_faults() => {}
        }
    });
    assert!(matches!(sequence.state(), State::Refilling));
    drop(first);
    assert_eq!(runtime().block_on(sequence.next_id()).unwrap(), 1);
}

/// The runtime still exists but is no longer polled.
#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_s11_a_refill_on_a_stalled_runtime_is_abandoned_when_overdue() {
    let store = FaultyStore::new();
    let stalled = runtime();
    let handle = store.handle();
    let sequence = stalled
        .block_on(async { tens(&handle).timeout(Duration::from_millis(200)).await.unwrap() });
    store.next_swaps([Fault::Hang]);
    let timed_out = stalled.block_on(sequence.next_id()).unwrap_err();
    assert!(timed_out.is_retryable(), "{timed_out:?}");
    let other = runtime();
    let began = Instant::now();
    let id = loop {
        match other.block_on(sequence.next_id()) {
            Ok(id) => break id,
            Err(error) => assert!(error.is_retryable(), "{error:?}"),
        }
        assert!(began.elapsed() < Duration::from_secs(10));
    };
    assert_eq!(id, 1);
    drop(stalled);
}

/// A queued request is skipped once its deadline has passed.
#[test]
fn s11_a_queued_range_on_a_stalled_runtime_does_not_block_others() {
    let store = FaultyStore::new();
    let (stalled, other) = (paused(), paused());
    let sequence = other.block_on(async { tens(&store.handle()).await.unwrap() });
    store.delay_swaps(2500);
    let (refill, moment) = (sequence.clone(), Duration::from_millis(50));
    other.block_on(async {
        tokio::spawn(async move { refill.next_id().await });
        tokio::time::sleep(moment).await;
    });
    store.delay_swaps(0);
    stalled
        .block_on(async { tokio::time::timeout(moment, sequence.reserve(1)).await })
        .unwrap_err();
    let range = other.block_on(async {
        tokio::time::sleep(moment * 10).await;
        sequence.reserve(1).await
    });
    assert_eq!(range.unwrap().first(), 11);
    drop(stalled);
}

#[tokio::test(start_paused = true)]
async fn s11_canceled_calls_cause_no_duplicates_or_reordering() {
    let (store, sequence) = opened().await;
    store.delay_swaps(100);
    let mut ids = Vec::new();
    for timeout_ms in (0..300).step_by(7) {
        let call = sequence.next_id();
        if let Ok(id) = tokio::time::timeout(Duration::from_millis(timeout_ms), call).await {
            ids.push(id.unwrap());
        }
        let reserve = sequence.reserve(3);
        if let Ok(range) = tokio::time::timeout(Duration::from_millis(timeout_ms), reserve).await {
            ids.extend(range.unwrap());
        }
    }
    assert!(ids.len() > 50, "{}", ids.len());
    assert!(ids.is_sorted_by(|a, b| a < b), "each once, in order: {ids:?}");
}

#[tokio::test(start_paused = true)]
async fn a_canceled_range_counts_as_burned() {
    let (store, sequence) = opened().await;
    store.delay_swaps(100);
    let reserve = tokio::time::timeout(Duration::from_millis(50), sequence.reserve(3));
    assert!(reserve.await.is_err());
    assert_eq!(sequence.next_id().await.unwrap(), 4);
    assert_eq!(sequence.burned(), 3);
}

#[tokio::test(start_paused = true)]
async fn s13_calls_time_out_during_an_outage_and_recover_after_it() {
    let (store, sequence) = opened().await;
    sequence.next_ids(10).await.unwrap();
    store.set_unavailable(true);
    for _ in 0..30 {
        let began = Instant::now();
        let error = sequence.next_id().await.unwrap_err();
        assert!(error.is_retryable() && !error.is_unknown(), "{error:?}");
        let Error::TimedOut { source: Some(cause), .. } = &error else { panic!("{error:?}") };
        assert!(matches!(**cause, Error::Unavailable { .. }), "{cause:?}");
        assert_eq!(began.elapsed().as_secs(), 2);
        assert!(matches!(sequence.state(), State::Degraded { .. }));
    }
    store.set_unavailable(false);
    assert_eq!(sequence.next_id().await.unwrap(), 11, "no restart is needed");
    assert!(matches!(sequence.state(), State::Ready));
}

#[tokio::test(start_paused = true)]
async fn s13_opening_during_an_outage_retries_until_the_deadline() {
    let store = FaultyStore::new();
    store.set_unavailable(true);
    let began = Instant::now();
    assert_matches!(tens(&store.handle()).await, Err(Error::Unavailable { .. }));
    assert_eq!(began.elapsed(), Duration::from_secs(2));
    let back = async || {
        tokio::time::sleep(Duration::from_secs(1)).await;
        store.set_unavailable(false);
    };
    let handle = store.handle();
    let (opened, ()) = tokio::join!(tens(&handle), back());
    assert_eq!(opened.unwrap().next_id().await.unwrap(), 1);

    store.set_unavailable(true);
    let handle = store.handle();
    let catalog = Catalog::new(&handle);
    let (listed, ()) = tokio::join!(catalog.list(None, 10), back());
    assert_eq!(listed.unwrap().len(), 1);
}

#[tokio::test(start_paused = true)]
async fn s13_each_caller_has_its_own_deadline_when_the_store_hangs() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Hang]);
    let began = Instant::now();
    let (first, second) = tokio::join!(sequence.next_id(), async {
        tokio::time::sleep(Duration::from_millis(1500)).await;
        (sequence.next_id().await, began.elapsed())
    });
    assert!(first.unwrap_err().is_retryable());
    let (second, at) = second;
    assert_eq!(second.unwrap(), 1, "the second caller replaces the overdue reservation");
    assert!(at <= Duration::from_millis(3500), "{at:?}");
}

#[tokio::test(start_paused = true)]
async fn buffered_ids_are_issued_during_an_outage() {
    let (store, sequence) = opened().await;
    sequence.warm_up().await.unwrap();
    store.set_unavailable(true);
    let (mut served, mut failed) = (0, 0);
    for _ in 0..12 {
        match sequence.next_id().await {
            Ok(_) => served += 1,
            Err(_) => failed += 1,
        }
    }
    assert_eq!((served, failed), (10, 2));
}

#[tokio::test(start_paused = true)]
async fn closing_a_generator_does_not_affect_others_on_the_handle() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let (closed, open) = (tens(&handle).await.unwrap(), tens(&handle).await.unwrap());
    closed.next_id().await.unwrap();
    closed.clone().close();
    assert!(matches!(closed.next_id().await, Err(Error::Closed { .. })));
    assert!(matches!(closed.try_next_id(), Err(TryNextError::Closed)));
    assert!(matches!(closed.reserve(1).await, Err(Error::Closed { .. })));
    assert!(matches!(closed.state(), State::Closed));
    assert_eq!(open.next_id().await.unwrap(), 11);
}

#[test]
fn blocking_calls_work_without_a_runtime() {
    let store = FaultyStore::new();
    let opened = open_sequence(&store.handle(), "s")
        .block_size(3)
        .create_if_missing(Definition::default())
        .open_blocking();
    let sequence = opened.unwrap();
    let ids: Vec<_> = (0..10).map(|_| sequence.blocking_next_id().unwrap()).collect();
    assert_eq!(ids, (1..=10).collect::<Vec<_>>());
}

#[tokio::test]
async fn many_tasks_and_runtimes_share_one_generator() {
    let store = FaultyStore::new();
    let sequence =
        tens(&store.handle()).block_size(7).timeout(Duration::from_mins(2)).await.unwrap();
    let threads: Vec<_> = (0..4)
        .map(|_| {
            let sequence = sequence.clone();
            std::thread::spawn(move || runtime().block_on(take(&sequence, 500)))
        })
        .collect();
    let mut ids: Vec<_> = threads.into_iter().flat_map(|thread| thread.join().unwrap()).collect();
    ids.sort_unstable();
    assert!(ids.is_sorted_by(|a, b| a < b), "duplicate ID");
    // A thread that was interrupted while the block changed may have burned an ID.
    let statistics = sequence.statistics();
    assert_eq!((ids.len(), statistics.given), (2000, 2000), "{statistics:?}");
    assert!(statistics.burned < 100, "{statistics:?}");
}

#[tokio::test(start_paused = true)]
async fn s13_an_outage_is_logged_once_at_its_start_and_end() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let (store, sequence) = opened().await;
    store.set_unavailable(true);
    for _ in 0..30 {
        assert!(sequence.next_id().await.is_err());
    }
    store.set_unavailable(false);
    sequence.next_id().await.unwrap();
    let log = log.text();
    let lines: Vec<_> = log.lines().collect();
    assert_eq!(lines.len(), 2, "{log}");
    assert!(lines[0].contains("does not answer as it should"), "{log}");
    assert!(lines[1].contains("answers again after 60"), "{log}");
}

#[tokio::test(start_paused = true)]
async fn s13_a_failure_just_after_an_outage_starts_another_only_if_it_lasts() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let (store, sequence) = opened().await;
    let outages = || log.text().matches("does not answer as it should").count();
    store.set_unavailable(true);
    sequence.next_id().await.unwrap_err();
    store.set_unavailable(false);
    sequence.next_id().await.unwrap();

    store.set_unavailable(true);
    let call = || sequence.reserve(100);
    tokio::time::timeout(Duration::from_millis(500), call()).await.unwrap_err();
    assert_eq!(outages(), 1, "{}", log.text());
    call().await.unwrap_err();
    assert_eq!(outages(), 2, "{}", log.text());
}

#[tokio::test(start_paused = true)]
async fn s13_each_outage_is_logged_once_for_all_sequences_of_a_handle() {
    let log = SharedBuffer::default();
    let _guard = log.listen();
    let store = FaultyStore::new();
    let handle = store.handle();
    let mut sequences = Vec::new();
    for name in ["orders", "invoices", "users"] {
        let open = open_sequence(&handle, name).create_if_missing(Definition::default());
        sequences.push(open.await.unwrap());
    }

    for outages in 1..=2 {
        for is_down in [true, false] {
            store.set_unavailable(is_down);
            for sequence in sequences.iter().cycle().take(12) {
                assert_eq!(sequence.reserve(1).await.is_err(), is_down);
            }
        }
        assert_eq!(log.text().lines().count(), 2 * outages, "{}", log.text());
    }
}
