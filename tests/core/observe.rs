//! Lamport's rule for a received timestamp: S14.

use lamport_seq::__private::open_sequence;
use lamport_seq::Definition;
use test_support::faulty::{FaultyStore, opened, stored, tens};

#[tokio::test(start_paused = true)]
async fn s14_ids_after_an_observation_lie_beyond_it() {
    let (store, sequence) = opened().await;
    sequence.next_id().await.unwrap();
    sequence.observe(5).unwrap();
    assert_eq!((sequence.next_id().await.unwrap(), sequence.burned()), (6, 4));
    sequence.observe(1234).unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1235);
    assert_eq!(stored(&store).await.timestamp.value, 1244, "the block starts after the floor");
    sequence.observe(7).unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1236, "observing an earlier ID has no effect");
}

#[tokio::test(start_paused = true)]
async fn s14_ids_stay_aligned_after_an_observation() {
    let store = FaultyStore::new();
    let sevens = Definition::builder().start_value(3).increment_by(7).build().unwrap();
    let sequence = open_sequence(&store.handle(), "s").create_if_missing(sevens).await.unwrap();
    sequence.observe(20).unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 24);
    let descending = Definition::builder().increment_by(-5).build().unwrap();
    let sequence = open_sequence(&store.handle(), "f").create_if_missing(descending).await.unwrap();
    sequence.observe(-20).unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), -21);
}

#[tokio::test(start_paused = true)]
async fn s14_an_observation_applies_to_a_reservation_in_flight() {
    let (store, sequence) = opened().await;
    store.delay_swaps(100);
    let (reserved, ()) = tokio::join!(sequence.reserve(3), async {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        sequence.observe(500).unwrap();
    });
    assert_eq!(reserved.unwrap().first(), 501);
    let (id, ()) = tokio::join!(sequence.next_id(), async {
        tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        sequence.observe(1000).unwrap();
    });
    assert_eq!(id.unwrap(), 1001);
}

#[tokio::test(start_paused = true)]
async fn timestamps_order_two_generators() {
    let store = FaultyStore::new();
    let (sender, receiver) =
        (tens(&store.handle()).await.unwrap(), tens(&store.handle()).await.unwrap());
    receiver.next_id().await.unwrap();
    let sent = sender.next_id().await.unwrap();
    assert_eq!(sender.timestamp().value, sent);
    receiver.observe(sender.timestamp()).unwrap();
    assert!(receiver.next_id().await.unwrap() > sent);
}

#[tokio::test(start_paused = true)]
async fn an_observation_does_not_raise_the_watermark() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let sequence = tens(&handle).await.unwrap();
    sequence.observe(900_000).unwrap();
    let sibling = tens(&handle).await.unwrap();
    assert_eq!(sibling.next_id().await.unwrap(), 1, "S4: only stored values raise the watermark");
}

#[tokio::test(start_paused = true)]
async fn a_reserved_range_lies_beyond_what_was_buffered() {
    let (_, sequence) = opened().await;
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    let range = sequence.reserve(5).await.unwrap();
    assert_eq!((range.first(), range.last()), (11, 15));
    assert_eq!((sequence.next_id().await.unwrap(), sequence.burned()), (16, 9));
}
