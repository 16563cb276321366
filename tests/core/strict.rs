//! Strict sequences are linearizable across clients (S15).

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::{Row, Store as _};
use lamport_seq::{Definition, Error, Sequence, SequenceBuilder, StoreHandle, TryNextError};
use test_support::assert_matches;
use test_support::faulty::{FaultyStore, call_at_once, orders, stored};
use tokio::time::Instant;
use uuid::Uuid;

fn strict(handle: &StoreHandle) -> SequenceBuilder {
    let definition = Definition::builder().strict(true).build().unwrap();
    open_sequence(handle, "orders").create_if_missing(definition)
}

/// Requests an ID after `at` milliseconds, and cancels the call `timeout` milliseconds later.
async fn call(sequence: &Sequence, at: u64, timeout: u64) -> Option<i64> {
    tokio::time::sleep(Duration::from_millis(at)).await;
    let call = tokio::time::timeout(Duration::from_millis(timeout), sequence.next_id());
    call.await.ok().map(Result::unwrap)
}

#[tokio::test(start_paused = true)]
async fn s15_concurrent_callers_share_one_reservation_and_nothing_is_buffered() {
    let store = FaultyStore::new();
    let sequence = strict(&store.handle()).await.unwrap();
    assert_eq!(call_at_once(&sequence, 64).await, (1..=64).collect::<Vec<_>>());
    assert_eq!((store.swaps(), stored(&store).await.timestamp.value), (1, 64));
    assert!(matches!(sequence.try_next_id(), Err(TryNextError::Empty)));
}

/// A late caller may already have seen a higher ID from another client.
#[tokio::test(start_paused = true)]
async fn s15_a_caller_arriving_after_the_write_gets_none_of_its_ids() {
    let store = FaultyStore::new();
    let sequence = strict(&store.handle()).await.unwrap();
    store.delay_swaps(100);
    let (gone, late) = tokio::join!(call(&sequence, 0, 50), call(&sequence, 60, 1000));
    assert_eq!((gone, late), (None, Some(2)), "ID 1 was reserved for the canceled call");
    assert_eq!((store.swaps(), sequence.burned()), (2, 1));
}

#[tokio::test(start_paused = true)]
async fn s15_two_clients_issue_ids_in_call_order() {
    let store = FaultyStore::new();
    let (a, b) = (strict(&store.handle()).await.unwrap(), strict(&store.handle()).await.unwrap());
    let mut last = 0;
    for _ in 0..20 {
        for client in [&a, &b, &b] {
            let id = client.next_id().await.unwrap();
            assert!(id > last);
            last = client.reserve(3).await.unwrap().last();
            assert!(last > id);
        }
    }
    let (ranges, id) = (a.next_ids(4).await.unwrap(), b.local().next_id().await.unwrap());
    assert_eq!((ranges.len(), ranges[0].len(), ranges[0].last() + 1), (1, 4, id));
}

#[tokio::test(start_paused = true)]
async fn s15_a_strict_sequence_is_not_opened_with_blocks() {
    let store = FaultyStore::new();
    let handle = store.handle();
    strict(&handle).await.unwrap();
    for buffered in [strict(&handle).block_size(10), strict(&handle).block_sizes(1..=10)] {
        assert_matches!(buffered.await, Err(Error::Strict { .. }));
    }
}

/// Without a stored definition, other clients may be buffering.
#[tokio::test(start_paused = true)]
async fn s15_an_adopted_sequence_cannot_be_opened_as_strict() {
    let (store, identity) = (FaultyStore::new(), Uuid::from_u128(1));
    let unused = Row::unused(Definition::default(), identity);
    store.memory.tamper(&orders(), Some(Row { created: None, definition: None, ..unused }));
    store.memory.write_birth(&orders(), identity, None, Instant::now()).await.unwrap();
    assert_matches!(strict(&store.handle()).await, Err(Error::DefinitionMismatch { .. }));
}

#[tokio::test(start_paused = true)]
async fn s14_an_observation_applies_to_a_waiting_strict_caller() {
    let store = FaultyStore::new();
    let sequence = strict(&store.handle()).await.unwrap();
    store.delay_swaps(100);
    let (id, ()) = tokio::join!(call(&sequence, 0, 1000), async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        sequence.observe(500).unwrap();
    });
    assert_eq!(id, Some(501));
}
