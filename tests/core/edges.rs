//! Both ends, both signs, and jumps: S12.

use std::sync::atomic::{AtomicU64, Ordering};

use lamport_seq::history::event::Process;
use lamport_seq::history::{Options, Recorder, Source, check};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{
    Advance, Catalog, Definition, DefinitionBuilder, Error, IdRange, InvalidDefinition, Sequence,
    StoreHandle, TryNextError,
};
use test_support::SharedBuffer;

async fn open(definition: DefinitionBuilder, block_size: u64) -> Sequence {
    let store = StoreHandle::new(MemoryStore::new());
    let definition = definition.build().unwrap();
    Sequence::open(&store, "s").block_size(block_size).create_if_missing(definition).await.unwrap()
}

/// All ids until the sequence is exhausted, which it must say again and again.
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
async fn s12_the_last_bigint_is_given_and_then_it_is_exhausted() {
    let sequence = open(Definition::builder().start_value(i64::MAX - 3), 100).await;
    assert_eq!(all(&sequence).await, [i64::MAX - 3, i64::MAX - 2, i64::MAX - 1, i64::MAX]);
}

#[tokio::test]
async fn s12_a_falling_sequence_ends_at_its_minimum() {
    let falling = || Definition::builder().increment_by(-1);
    assert_eq!(all(&open(falling().min_value(-3), 2000).await).await, [-1, -2, -3]);
    let low = falling().start_value(i64::MIN + 1);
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
fn s12_a_start_whose_predecessor_is_no_bigint_is_refused_in_words() {
    let built = Definition::builder().start_value(i64::MIN).min_value(i64::MIN).build();
    let error = built.unwrap_err();
    assert!(matches!(error, InvalidDefinition::StartTooNearTheEdge { .. }));
    assert!(error.to_string().contains("start at least one increment later"), "{error}");
}

#[tokio::test]
async fn s12_a_leap_needs_consent() {
    let definition = Definition::builder().int().build().unwrap();
    let store = StoreHandle::new(MemoryStore::new());
    let open = || Sequence::open(&store, "s").create_if_missing(definition);
    let careful = open().await.unwrap();
    for error in [
        careful.reserve(50_000_000).await.unwrap_err(),
        careful.next_ids(50_000_000).await.unwrap_err(),
        careful.observe(50_000_000).unwrap_err(),
    ] {
        assert!(matches!(error, Error::JumpTooFar { .. }), "{error:?}");
    }
    assert_eq!(careful.next_id().await.unwrap(), 1, "nothing was changed");
    let bold = open().max_jump(50_000_000).await.unwrap();
    assert_eq!(bold.reserve(50_000_000).await.unwrap().len(), 50_000_000);
    assert_eq!(
        careful.reserve(1_000_000).await.unwrap().len(),
        1_000_000,
        "a small one needs none"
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
    let error = sequence.reserve(6).await.unwrap_err();
    assert!(matches!(error, Error::Exhausted { left: 5, wanted: 6, .. }), "{error:?}");
    let error = sequence.next_ids(6).await.unwrap_err();
    assert!(matches!(error, Error::Exhausted { left: 5, wanted: 6, .. }), "{error:?}");
    assert_eq!(sequence.next_ids(5).await.unwrap().iter().map(IdRange::len).sum::<u64>(), 5);
}

/// Otherwise one call that is refused would be the end of the sequence for everybody else.
#[tokio::test]
async fn s12_a_call_for_more_than_is_left_takes_nothing_from_others() {
    let store = StoreHandle::new(MemoryStore::new());
    let open = || Sequence::open(&store, "s").create_if_missing(few());
    let (greedy, modest) = (open().await.unwrap(), open().await.unwrap());
    let (refused, served) = tokio::join!(greedy.next_ids(101), greedy.next_id());
    assert!(matches!(refused, Err(Error::Exhausted { left: 100 | 99, wanted: 101, .. })));
    assert_eq!(served.unwrap(), 1, "who waits beside it is served");
    assert!(greedy.statistics().reserved < 10, "{:?}", greedy.statistics());
    modest.next_ids(90).await.unwrap();
}

/// A hundred ids.
fn few() -> Definition {
    Definition::builder().max_value(100).build().unwrap()
}

#[tokio::test]
async fn options_out_of_bounds_are_refused() {
    let store = StoreHandle::new(MemoryStore::new());
    for builder in [
        Sequence::open(&store, "s").block_size(0),
        Sequence::open(&store, "s").block_size((1 << 30) + 1),
        Sequence::open(&store, "s").timeout(std::time::Duration::ZERO),
    ] {
        assert!(matches!(builder.await, Err(Error::InvalidOption(_))));
    }
    assert!(matches!(Sequence::open(&store, "").await, Err(Error::InvalidName(_))));
    let sequence = open(Definition::builder(), 1).await;
    assert!(matches!(sequence.reserve(0).await, Err(Error::InvalidOption(_))));
    assert!(sequence.next_ids(0).await.unwrap().is_empty());
}

/// Each block was a hundredth of what was left, and the next one smaller.
#[tokio::test]
async fn s12_a_range_that_no_block_can_hold_any_more_does_not_use_up_the_sequence() {
    let store = MemoryStore::new();
    let int = Definition::builder().int().build().unwrap();
    // Two processes.
    let [sequence, other] = [(); 2].map(|()| StoreHandle::new(store.clone()));
    let sequence = Sequence::open(&sequence, "int").create_if_missing(int).await.unwrap();
    let far = Advance::above(1_000_000_000).max_jump(u64::MAX);
    Catalog::new(&other).advance("int", far).await.unwrap();
    let error = sequence.next_range(20_000_000).await.unwrap_err();
    assert!(matches!(error, Error::JumpTooFar { ids: 20_000_000, .. }), "{error:?}");
    assert_eq!(Catalog::new(&other).get("int").await.unwrap().timestamp.value, 1_000_000_000);
    assert_eq!(sequence.next_range(10_000_000).await.unwrap().len(), 10_000_000);
}

#[tokio::test]
async fn a_range_that_is_too_long_is_told_how_many_ids_are_left_for_it() {
    let sequence = open(Definition::builder().max_value(111), 32).await;
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    let error = sequence.next_range(111).await.unwrap_err();
    assert!(matches!(error, Error::Exhausted { left: 110, wanted: 111, .. }), "{error:?}");
    // 31 ids are buffered, and the range goes on from them.
    let range = sequence.next_range(110).await.unwrap();
    assert_eq!((range.first(), range.last()), (2, 111));
}

/// Another process has taken what comes behind them.
#[tokio::test]
async fn a_range_does_not_go_on_from_ids_that_others_follow() {
    let store = MemoryStore::new();
    let few = Definition::builder().max_value(111).build().unwrap();
    let [one, other] = [(); 2].map(|()| StoreHandle::new(store.clone()));
    let open = Sequence::open(&one, "s").block_size(32).create_if_missing(few);
    let sequence = open.await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    assert_eq!(Sequence::open(&other, "s").await.unwrap().reserve(9).await.unwrap().last(), 41);
    let error = sequence.next_range(71).await.unwrap_err();
    assert!(matches!(error, Error::Exhausted { left: 70, wanted: 71, .. }), "{error:?}");
    assert_eq!(sequence.next_range(70).await.unwrap().first(), 42);
}

/// The second range was refused, with 70 ids left.
#[tokio::test]
async fn a_sequence_that_is_taken_in_ranges_gives_them_to_its_end() {
    let store = StoreHandle::new(MemoryStore::new());
    let small = Definition::builder().max_value(120).build().unwrap();
    let open = Sequence::open(&store, "small").ahead(std::time::Duration::from_secs(60));
    let sequence = open.create_if_missing(small).await.unwrap();
    for (count, last) in [(50, 50), (50, 100), (1, 101), (19, 120)] {
        let range = sequence.next_range(count).await.unwrap();
        assert_eq!((range.len(), range.last()), (count, last));
    }
    assert_eq!(sequence.burned(), 0);
}

#[tokio::test]
async fn a_range_of_two_reservations_is_recorded_as_the_parts_of_each() {
    let (paper, time) = (SharedBuffer::default(), AtomicU64::new(1));
    let clock = move || time.fetch_add(1, Ordering::SeqCst);
    let recorder = Recorder::to_writer(paper.clone(), Process::current("a"), clock).unwrap();
    let store = StoreHandle::new(MemoryStore::new());
    let open = Sequence::open(&store, "s").block_size(32).create_if_missing(few());
    let sequence = open.record(&recorder).await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    assert_eq!(sequence.next_range(99).await.unwrap().last(), 100);
    let history = Source::bytes("history", paper.text().into_bytes());
    let report = check(&[history], Options::default()).unwrap();
    assert_eq!((report.violations, report.summary.ids), (vec![], 100));
}
