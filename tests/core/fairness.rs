//! Every kind of call comes to its ids, however busy the others are: S13.

use std::time::Duration;

use futures::future::join_all;
use futures::poll;
use lamport_seq::{Definition, Sequence};
use tokio::sync::oneshot;
use tokio::time::Instant;

use test_support::faulty::{Fault, FaultyStore, opened, tens};

/// Calls `next_id` over and over in tasks of their own, without a pause.
fn keep_asking(sequence: &Sequence, callers: usize) {
    for _ in 0..callers {
        let sequence = sequence.clone();
        tokio::spawn(async move { while sequence.next_id().await.is_ok() {} });
    }
}

#[tokio::test(start_paused = true)]
async fn a_range_is_reserved_while_others_ask_for_ids_without_a_pause() {
    let store = FaultyStore::new();
    for sequence in [tens(&store.handle()).await.unwrap(), strict(&store).await] {
        store.delay_swaps(5);
        keep_asking(&sequence, 20);
        for _ in 0..10 {
            tokio::time::sleep(Duration::from_millis(1)).await;
            assert_eq!(sequence.reserve(3).await.unwrap().len(), 3);
        }
        sequence.close();
    }
}

#[tokio::test(start_paused = true)]
async fn ids_are_given_while_another_task_reserves_range_after_range() {
    let (store, sequence) = opened().await;
    store.delay_swaps(5);
    let busy = sequence.clone();
    tokio::spawn(async move { while busy.reserve(3).await.is_ok() {} });
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_millis(1)).await;
        sequence.next_id().await.unwrap();
    }
}

/// A refusal costs a read, and nobody else's turn.
#[tokio::test(start_paused = true)]
async fn ids_are_given_while_other_tasks_ask_for_ranges_that_are_refused() {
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
async fn ranges_are_reserved_in_the_order_of_their_calls_however_long_the_line() {
    let (store, sequence) = opened().await;
    store.delay_swaps(620);
    // The sixth has its turn after 3.1 s, a second after the deadline of those who came first.
    let calls = [0, 0, 0, 1800, 1800, 1800, 2000].map(async |at_ms| {
        tokio::time::sleep(Duration::from_millis(at_ms)).await;
        sequence.reserve(1).await.unwrap().first()
    });
    assert_eq!(join_all(calls).await, [1, 2, 3, 4, 5, 6, 7]);
}

#[tokio::test(start_paused = true)]
async fn s13_a_store_that_never_answers_costs_a_range_its_own_deadline() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Hang]);
    let began = Instant::now();
    let error = tokio::time::timeout(Duration::from_secs(3600), sequence.reserve(3))
        .await
        .expect("it hangs")
        .unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
    assert!(began.elapsed() <= Duration::from_secs(3), "{:?}", began.elapsed());
    assert_eq!(sequence.reserve(3).await.unwrap().first(), 1);
}

async fn strict(store: &FaultyStore) -> Sequence {
    let strict = Definition::builder().strict(true).build().unwrap();
    Sequence::open(&store.handle(), "strict").create_if_missing(strict).await.unwrap()
}

/// Each comes when the one before it waits, as do those who were served together and come back one by one.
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
            // The last one has nobody to call.
            let _ = next.send(());
            call.await.unwrap()
        }));
    }
    // All wait for their turn by now.
    tokio::task::yield_now().await;
    first.send(()).unwrap();
    for (caller, expected) in callers.into_iter().zip(1..) {
        assert_eq!(caller.await.unwrap(), expected);
    }
    assert_eq!(store.swaps(), 1);
}

#[tokio::test]
async fn s15_a_reservation_does_not_wait_for_callers_who_never_cease_to_come() {
    let sequence = strict(&FaultyStore::new()).await;
    let flood = |sequence: Sequence| async move {
        loop {
            assert!(poll!(Box::pin(sequence.next_id())).is_pending());
            tokio::task::yield_now().await;
        }
    };
    // One before the reservation's task and one after it, so that somebody comes whenever it lets others run.
    tokio::spawn(flood(sequence.clone()));
    tokio::task::yield_now().await;
    tokio::spawn(flood(sequence.clone()));
    let id = tokio::time::timeout(Duration::from_secs(5), sequence.next_id()).await;
    assert!(id.unwrap().unwrap() > 1);
}
