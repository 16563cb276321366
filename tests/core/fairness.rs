//! No kind of call is starved by concurrent calls (S13).

use std::time::Duration;

use futures::future::join_all;
use futures::poll;
use lamport_seq::__private::open_sequence;
use lamport_seq::{Definition, Sequence};
use test_support::faulty::{Fault, FaultyStore, opened, tens};
use tokio::sync::oneshot;
use tokio::time::Instant;

/// Spawns `callers` tasks that call `next_id` in a tight loop.
fn spawn_callers(sequence: &Sequence, callers: usize) {
    for _ in 0..callers {
        let sequence = sequence.clone();
        tokio::spawn(async move { while sequence.next_id().await.is_ok() {} });
    }
}

#[tokio::test(start_paused = true)]
async fn next_id_does_not_starve_reserve() {
    let store = FaultyStore::new();
    for sequence in [tens(&store.handle()).await.unwrap(), strict(&store).await] {
        store.delay_swaps(5);
        spawn_callers(&sequence, 20);
        for _ in 0..10 {
            tokio::time::sleep(Duration::from_millis(1)).await;
            assert_eq!(sequence.reserve(3).await.unwrap().len(), 3);
        }
        sequence.close();
    }
}

#[tokio::test(start_paused = true)]
async fn reserve_does_not_starve_next_id() {
    let (store, sequence) = opened().await;
    store.delay_swaps(5);
    let busy = sequence.clone();
    tokio::spawn(async move { while busy.reserve(3).await.is_ok() {} });
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_millis(1)).await;
        sequence.next_id().await.unwrap();
    }
}

/// A refused request costs a read, but must not take another caller's turn.
#[tokio::test(start_paused = true)]
async fn refused_reservations_do_not_starve_next_id() {
    let (store, sequence) = opened().await;
    store.delay_reads(5);
    for _ in 0..3 {
        let greedy = sequence.clone();
        tokio::spawn(async move {
            while greedy.reserve(u64::MAX).await.is_err_and(|error| error.is_exhausted()) {}
        });
    }
    for _ in 0..20 {
        tokio::time::sleep(Duration::from_millis(1)).await;
        sequence.next_id().await.unwrap();
    }
    sequence.close();
}

#[tokio::test(start_paused = true)]
async fn queued_ranges_are_reserved_in_fifo_order() {
    let (store, sequence) = opened().await;
    store.delay_swaps(620);
    // The sixth call starts its write at 3.1 s, after the first callers' deadline and grace period.
    let calls = [0, 0, 0, 1800, 1800, 1800, 2000].map(async |at_ms| {
        tokio::time::sleep(Duration::from_millis(at_ms)).await;
        sequence.reserve(1).await.unwrap().first()
    });
    assert_eq!(join_all(calls).await, [1, 2, 3, 4, 5, 6, 7]);
}

#[tokio::test(start_paused = true)]
async fn s13_reserve_times_out_when_the_store_hangs() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Hang]);
    let began = Instant::now();
    let error = tokio::time::timeout(Duration::from_secs(3600), sequence.reserve(3))
        .await
        .expect("the call must not hang")
        .unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
    assert!(began.elapsed() <= Duration::from_secs(3), "{:?}", began.elapsed());
    assert_eq!(sequence.reserve(3).await.unwrap().first(), 1);
}

async fn strict(store: &FaultyStore) -> Sequence {
    let strict = Definition::builder().strict(true).build().unwrap();
    open_sequence(&store.handle(), "strict").create_if_missing(strict).await.unwrap()
}

/// Each caller arrives once the previous one is waiting, like a batch that was just served.
#[tokio::test(start_paused = true)]
async fn s15_callers_gather_before_a_reservation() {
    let store = FaultyStore::new();
    let sequence = strict(&store).await;
    let (first, mut turn) = oneshot::channel();
    let mut callers = Vec::new();
    for _ in 0..8 {
        let (next, after) = oneshot::channel();
        let (sequence, before) = (sequence.clone(), std::mem::replace(&mut turn, after));
        callers.push(tokio::spawn(async move {
            before.await.unwrap();
            let mut call = Box::pin(sequence.next_id());
            assert!(poll!(&mut call).is_pending());
            // The last caller has no successor to wake.
            let _ = next.send(());
            call.await.unwrap()
        }));
    }
    // Let every task start waiting for its signal.
    tokio::task::yield_now().await;
    first.send(()).unwrap();
    for (caller, expected) in callers.into_iter().zip(1..) {
        assert_eq!(caller.await.unwrap(), expected);
    }
    assert_eq!(store.swaps(), 1);
}

#[tokio::test]
async fn s15_a_constant_stream_of_callers_does_not_delay_a_reservation_forever() {
    let sequence = strict(&FaultyStore::new()).await;
    let flood = |sequence: Sequence| async move {
        loop {
            assert!(poll!(Box::pin(sequence.next_id())).is_pending());
            tokio::task::yield_now().await;
        }
    };
    // Schedule one flood on each side of the reservation's task, so a caller joins at every yield.
    tokio::spawn(flood(sequence.clone()));
    tokio::task::yield_now().await;
    tokio::spawn(flood(sequence.clone()));
    assert!(sequence.next_id().await.unwrap() > 1);
}
