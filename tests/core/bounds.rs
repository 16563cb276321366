//! Bounds, exhaustion and large jumps in both directions (S12).

use std::sync::atomic::{AtomicU64, Ordering};

use lamport_seq::__private::history::event::Process;
use lamport_seq::__private::history::{Options, Recorder, Source, check};
use lamport_seq::__private::open_sequence;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Definition, DefinitionBuilder, Error, IdRange, InvalidDefinition, Sequence,
    StoreHandle, TryNextError,
};
use test_support::{SharedBuffer, assert_matches};

async fn open(definition: DefinitionBuilder, block_size: u64) -> Sequence {
    let store = StoreHandle::new(MemoryStore::new());
    let definition = definition.build().unwrap();
    open_sequence(&store, "s").block_size(block_size).create_if_missing(definition).await.unwrap()
}

/// Drains the sequence, then checks that every method keeps reporting exhaustion.
async fn all(sequence: &Sequence) -> Vec<i64> {
    let mut ids = Vec::new();
    let end = loop {
        match sequence.next_id().await {
            Ok(id) => ids.push(id),
            Err(error) => break error,
        }
    };
    assert!(end.is_exhausted(), "{end:?}");
    assert!(sequence.next_id().await.unwrap_err().is_exhausted());
    assert!(matches!(sequence.try_next_id(), Err(TryNextError::Exhausted)));
    assert!(sequence.reserve(1).await.unwrap_err().is_exhausted());
    assert_eq!(sequence.remaining(), 0);
    ids
}

#[tokio::test]
async fn s12_the_largest_bigint_is_issued_before_exhaustion() {
    let sequence = open(Definition::builder().start_value(i64::MAX - 3), 100).await;
    assert_eq!(all(&sequence).await, [i64::MAX - 3, i64::MAX - 2, i64::MAX - 1, i64::MAX]);
}

#[tokio::test]
async fn s12_a_descending_sequence_ends_at_its_minimum() {
    let descending = || Definition::builder().increment_by(-1);
    assert_eq!(all(&open(descending().min_value(-3), 2000).await).await, [-1, -2, -3]);
    let low = descending().start_value(i64::MIN + 1);
    assert_eq!(all(&open(low, 10).await).await, [i64::MIN + 1, i64::MIN]);
}

#[tokio::test]
async fn s12_the_last_block_is_clipped_not_lost() {
    assert_eq!(all(&open(Definition::builder().max_value(3), 2).await).await, [1, 2, 3]);
    let sevens = Definition::builder().start_value(2).increment_by(7).max_value(30);
    assert_eq!(all(&open(sevens, 3).await).await, [2, 9, 16, 23, 30]);
    let off_grid = Definition::builder().increment_by(10).max_value(25);
    assert_eq!(all(&open(off_grid, 2).await).await, [1, 11, 21]);
}

#[test]
fn s12_a_start_whose_predecessor_overflows_is_rejected() {
    let built = Definition::builder().start_value(i64::MIN).min_value(i64::MIN).build();
    let error = built.unwrap_err();
    assert!(matches!(error, InvalidDefinition::StartTooNearTheEdge { .. }));
    assert!(error.to_string().contains("start at least one increment later"), "{error}");
}

#[tokio::test]
async fn s12_a_large_jump_needs_confirmation() {
    let definition = Definition::builder().int().build().unwrap();
    let store = StoreHandle::new(MemoryStore::new());
    let open = || open_sequence(&store, "s").create_if_missing(definition);
    let unconfirmed = open().await.unwrap();
    for error in [
        unconfirmed.reserve(50_000_000).await.unwrap_err(),
        unconfirmed.next_ids(50_000_000).await.unwrap_err(),
        unconfirmed.observe(50_000_000).unwrap_err(),
    ] {
        assert_matches!(error, Error::JumpTooFar { .. });
    }
    assert_eq!(unconfirmed.next_id().await.unwrap(), 1, "nothing was changed");
    let confirmed = open().max_jump(50_000_000).await.unwrap();
    assert_eq!(confirmed.reserve(50_000_000).await.unwrap().len(), 50_000_000);
    assert_eq!(
        unconfirmed.reserve(1_000_000).await.unwrap().len(),
        1_000_000,
        "a small jump needs no confirmation"
    );
}

#[tokio::test]
async fn s12_near_the_end_a_block_shrinks_instead_of_being_refused() {
    let sequence = open(Definition::builder().max_value(3_000_000), 1 << 30).await;
    sequence.warm_up().await.unwrap();
    assert_eq!(sequence.buffered(), 1_000_000);
}

#[tokio::test]
async fn reserving_more_than_is_left_changes_nothing() {
    let sequence = open(Definition::builder().max_value(5), 2).await;
    assert_matches!(sequence.reserve(6).await, Err(Error::Exhausted { left: 5, wanted: 6, .. }));
    assert_matches!(sequence.next_ids(6).await, Err(Error::Exhausted { left: 5, wanted: 6, .. }));
    assert_eq!(sequence.next_ids(5).await.unwrap().iter().map(IdRange::len).sum::<u64>(), 5);
}

/// Otherwise one refused call would exhaust the sequence for every other client.
#[tokio::test]
async fn s12_a_call_for_more_than_is_left_takes_nothing_from_others() {
    let store = StoreHandle::new(MemoryStore::new());
    let open = || open_sequence(&store, "s").create_if_missing(few());
    let (greedy, modest) = (open().await.unwrap(), open().await.unwrap());
    let (refused, served) = tokio::join!(greedy.next_ids(101), greedy.next_id());
    assert!(matches!(refused, Err(Error::Exhausted { left: 100 | 99, wanted: 101, .. })));
    assert_eq!(served.unwrap(), 1, "a concurrent small request succeeds");
    assert!(greedy.statistics().reserved < 10, "{:?}", greedy.statistics());
    modest.next_ids(90).await.unwrap();
}

/// Returns a definition with 100 IDs.
fn few() -> Definition {
    Definition::builder().max_value(100).build().unwrap()
}

#[tokio::test]
async fn options_out_of_bounds_are_refused() {
    let store = StoreHandle::new(MemoryStore::new());
    for builder in [
        open_sequence(&store, "s").block_size(0),
        open_sequence(&store, "s").block_size((1 << 30) + 1),
        open_sequence(&store, "s").timeout(std::time::Duration::ZERO),
    ] {
        assert!(matches!(builder.await, Err(Error::InvalidOption(_))));
    }
    assert!(matches!(open_sequence(&store, "").await, Err(Error::InvalidName(_))));
    let sequence = open(Definition::builder(), 1).await;
    assert!(matches!(sequence.reserve(0).await, Err(Error::InvalidOption(_))));
    assert!(sequence.next_ids(0).await.unwrap().is_empty());
}

/// Blocks are capped at 1% of the remaining IDs, so refilling could never satisfy this request.
#[tokio::test]
async fn s12_a_range_larger_than_any_block_does_not_exhaust_the_sequence() {
    let store = MemoryStore::new();
    let int = Definition::builder().int().build().unwrap();
    // Separate handles simulate two processes.
    let [sequence, other] = [(); 2].map(|()| StoreHandle::new(store.clone()));
    let sequence = open_sequence(&sequence, "int").create_if_missing(int).await.unwrap();
    let far = Advance::above(1_000_000_000).max_jump(u64::MAX);
    Catalog::new(&other).advance("int", far).await.unwrap();
    let error = sequence.next_range(20_000_000).await.unwrap_err();
    assert_matches!(error, Error::JumpTooFar { ids: 20_000_000, .. });
    assert_eq!(Catalog::new(&other).get("int").await.unwrap().timestamp.value, 1_000_000_000);
    assert_eq!(sequence.next_range(10_000_000).await.unwrap().len(), 10_000_000);
}

#[tokio::test]
async fn an_oversized_range_reports_the_longest_available_one() {
    let sequence = open(Definition::builder().max_value(111), 32).await;
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    let error = sequence.next_range(111).await.unwrap_err();
    assert_matches!(error, Error::Exhausted { left: 110, wanted: 111, .. });
    // The range includes the 31 buffered IDs.
    let range = sequence.next_range(110).await.unwrap();
    assert_eq!((range.first(), range.last()), (2, 111));
}

#[tokio::test]
async fn a_range_cannot_span_another_clients_reservation() {
    let store = MemoryStore::new();
    let few = Definition::builder().max_value(111).build().unwrap();
    let [one, other] = [(); 2].map(|()| StoreHandle::new(store.clone()));
    let open = open_sequence(&one, "s").block_size(32).create_if_missing(few);
    let sequence = open.await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    assert_eq!(open_sequence(&other, "s").await.unwrap().reserve(9).await.unwrap().last(), 41);
    let error = sequence.next_range(71).await.unwrap_err();
    assert_matches!(error, Error::Exhausted { left: 70, wanted: 71, .. });
    assert_eq!(sequence.next_range(70).await.unwrap().first(), 42);
}

/// Near the end, a range must combine buffered and unreserved IDs.
#[tokio::test]
async fn ranges_can_consume_a_sequence_completely() {
    let store = StoreHandle::new(MemoryStore::new());
    let small = Definition::builder().max_value(120).build().unwrap();
    let open = open_sequence(&store, "small").ahead(std::time::Duration::from_secs(60));
    let sequence = open.create_if_missing(small).await.unwrap();
    for (count, last) in [(50, 50), (50, 100), (1, 101), (19, 120)] {
        let range = sequence.next_range(count).await.unwrap();
        assert_eq!((range.len(), range.last()), (count, last));
    }
    assert_eq!(sequence.burned(), 0);
}

#[tokio::test]
async fn a_range_spanning_two_reservations_is_recorded_in_parts() {
    let (buffer, time) = (SharedBuffer::default(), AtomicU64::new(1));
    let clock = move || time.fetch_add(1, Ordering::SeqCst);
    let recorder = Recorder::to_writer(buffer.clone(), Process::current("a"), clock).unwrap();
    let store = StoreHandle::new(MemoryStore::new());
    let open = open_sequence(&store, "s").block_size(32).create_if_missing(few());
    let sequence = open.record(&recorder).await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    assert_eq!(sequence.next_range(99).await.unwrap().last(), 100);
    let history = Source::bytes("history", buffer.text().into_bytes());
    let report = check(&[history], Options::default()).unwrap();
    assert_eq!((report.violations, report.summary.ids), (vec![], 100));
}
