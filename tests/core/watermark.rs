//! Stops caused by a row that contradicts the client's watermark (S4, S5 and S10).

use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::Row;
use lamport_seq::{Catalog, Definition, Error, LamportTimestamp, State, StopCause, TryNextError};
use test_support::faulty::{FaultyStore, opened, orders, stored, tens};
use test_support::{assert_matches, stop_cause};
use uuid::Uuid;

/// Uses up the first block, changes the row, and returns why the next call stopped.
async fn stopped_by(tamper: impl FnOnce(Row) -> Option<Row>) -> StopCause {
    let (store, sequence) = opened().await;
    sequence.next_ids(10).await.unwrap();
    store.memory.tamper(&orders(), tamper(stored(&store).await));
    stop_cause(sequence.next_id().await)
}

fn at(row: Row, value: i64) -> Row {
    Row { timestamp: LamportTimestamp::new(value, Uuid::from_u128(1)), ..row }
}

#[tokio::test(start_paused = true)]
async fn s4_a_row_set_back_is_a_stop() {
    assert_matches!(stopped_by(|row| Some(at(row, 3))).await, StopCause::Regressed { .. });
}

/// If the row is rolled back and another client advances it to the same value, only `node` differs.
#[tokio::test(start_paused = true)]
async fn s4_the_same_value_from_another_attempt_is_a_stop() {
    let cause = stopped_by(|row| Some(at(row, row.timestamp.value))).await;
    assert_matches!(cause, StopCause::Regressed { .. });
}

#[tokio::test(start_paused = true)]
async fn s4_a_missing_row_is_a_stop() {
    assert_eq!(stopped_by(|_| None).await, StopCause::Missing);
}

#[tokio::test(start_paused = true)]
async fn s4_a_row_with_another_identity_is_a_stop() {
    let cause = stopped_by(|row| Some(Row { created: Some(Uuid::max()), ..row })).await;
    assert_matches!(cause, StopCause::Recreated { .. });
}

#[tokio::test(start_paused = true)]
async fn s10_another_definition_is_a_stop_and_a_wider_one_is_not() {
    let store = FaultyStore::new();
    let narrow = Definition::builder().max_value(15).build().unwrap();
    let handle = store.handle();
    let open = || open_sequence(&handle, "orders").block_size(10);
    let sequence = open().create_if_missing(narrow).await.unwrap();
    sequence.next_ids(15).await.unwrap();
    assert!(sequence.next_id().await.unwrap_err().is_exhausted());
    let wide = Definition::builder().max_value(100).build().unwrap();
    let row = Row { definition: Some(wide), ..stored(&store).await };
    store.memory.tamper(&orders(), Some(row));
    assert_eq!(sequence.next_id().await.unwrap(), 16, "widening ends the exhaustion");
    let other = Definition::builder().increment_by(2).build().unwrap();
    sequence.next_ids(9).await.unwrap();
    let row = Row { definition: Some(other), ..at(stored(&store).await, 40) };
    store.memory.tamper(&orders(), Some(row));
    assert_matches!(stop_cause(sequence.next_id().await), StopCause::Redefined { .. });
}

#[tokio::test(start_paused = true)]
async fn s5_a_stop_reaches_every_generator_of_the_handle_and_burns_what_is_buffered() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let idle = tens(&handle).await.unwrap();
    assert_eq!((idle.next_id().await.unwrap(), idle.buffered()), (1, 9));
    let busy = tens(&handle).await.unwrap();
    busy.next_ids(10).await.unwrap();
    store.memory.tamper(&orders(), None);
    let first = busy.next_id().await.unwrap_err().to_string();
    assert!(matches!(idle.try_next_id(), Err(TryNextError::Stopped(_))));
    assert_eq!((idle.buffered(), idle.burned()), (0, 9));
    for error in [
        idle.next_id().await.unwrap_err(),
        idle.next_ids(2).await.unwrap_err(),
        idle.reserve(2).await.unwrap_err(),
        idle.observe(5000).unwrap_err(),
        idle.warm_up().await.unwrap_err(),
        tens(&handle).await.unwrap_err(),
    ] {
        assert_eq!(error.to_string(), first, "the same error from every call");
    }
    assert!(matches!(idle.state(), State::Stopped { .. }));
}

#[tokio::test(start_paused = true)]
async fn s5_not_below_refuses_a_row_that_is_behind() {
    let store = FaultyStore::new();
    tens(&store.handle()).await.unwrap().next_ids(10).await.unwrap();
    let opened = tens(&store.handle()).not_below(11).await;
    assert_matches!(opened, Err(Error::Behind { value: 10, not_below: 11, .. }));
    tens(&store.handle()).not_below(10).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn s10_opening_with_another_definition_is_refused() {
    let store = FaultyStore::new();
    tens(&store.handle()).await.unwrap();
    let other = Definition::builder().start_value(2).build().unwrap();
    let opened = tens(&store.handle()).create_if_missing(other).await;
    assert_matches!(opened, Err(Error::DefinitionMismatch { .. }));
}

#[tokio::test(start_paused = true)]
async fn s10_a_row_without_a_definition_requires_increment_one() {
    let store = FaultyStore::new();
    tens(&store.handle()).await.unwrap();
    let row = Row { definition: None, created: None, ..at(stored(&store).await, -7) };
    store.memory.tamper(&orders(), Some(row));
    let twos = Definition::builder().increment_by(2).build().unwrap();
    let opened = tens(&store.handle()).expect(twos).await;
    assert_matches!(opened, Err(Error::DefinitionMismatch { .. }));
    let plain = tens(&store.handle()).expect(Definition::default()).await.unwrap();
    assert_eq!(plain.next_id().await.unwrap(), -6);
}

/// Such a row, left by an unconditional write, would yield IDs outside the sequence's bounds.
#[tokio::test(start_paused = true)]
async fn s9_a_value_before_the_start_is_corrupt() {
    let descending = Definition::builder().increment_by(-1).build().unwrap();
    for (definition, value) in [(Definition::default(), -7), (descending, 1)] {
        let store = FaultyStore::new();
        tens(&store.handle()).create_if_missing(definition).await.unwrap();
        store.memory.tamper(&orders(), Some(at(stored(&store).await, value)));
        let cause = stop_cause(tens(&store.handle()).create_if_missing(definition).await);
        assert_matches!(cause, StopCause::Corrupt(_));
        assert_eq!(stored(&store).await.timestamp.value, value, "nothing was changed");
    }
}

/// While a write is delayed, another generator on the handle issues the same IDs. A restore then
/// lets the write apply, and a third client advances the row before any read can see the
/// regression.
#[tokio::test(start_paused = true)]
async fn s4_a_write_applied_to_a_restored_row_does_not_reissue_the_handles_ids() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let (slow, quick) = (tens(&handle).await.unwrap(), tens(&handle).await.unwrap());
    slow.reserve(10).await.unwrap();
    let backup = stored(&store).await;
    store.delay_swaps(100);
    let call = tokio::spawn({
        let slow = slow.clone();
        async move { slow.reserve(5).await }
    });
    tokio::time::sleep(Duration::from_millis(10)).await;
    store.delay_swaps(0);
    let issued = quick.reserve(20).await.unwrap();
    assert_eq!((issued.first(), issued.last()), (11, 30));
    store.memory.tamper(&orders(), Some(backup));
    store.fail_reads(true);
    tokio::time::sleep(Duration::from_millis(150)).await;
    let landed = stored(&store).await;
    assert_eq!(landed.timestamp.value, 15, "the delayed write was applied");
    store.memory.tamper(&orders(), Some(at(landed, 115)));
    store.fail_reads(false);
    let range = call.await.unwrap().unwrap();
    assert!(range.first() > 115, "{range} was already issued");
}

/// Clients of `lseq serve` can request any number of nonexistent names.
#[tokio::test(start_paused = true)]
async fn s4_s5_lookups_of_unknown_names_do_not_evict_watermarks_or_stops() {
    let store = FaultyStore::new();
    let (handle, catalog) = (store.handle(), Catalog::new(&store.handle()));
    let wrong_names = async || {
        for number in 0..3000 {
            let error = Catalog::new(&handle).get(format!("session:{number}")).await.unwrap_err();
            assert_matches!(error, Error::NotFound { .. });
        }
    };
    tens(&handle).await.unwrap().next_ids(100).await.unwrap();
    wrong_names().await;
    let row = stored(&store).await;
    store.memory.tamper(&orders(), Some(at(row, 30)));
    let stop = tens(&handle).await.unwrap_err().to_string();
    assert!(stop.contains("its row holds 30"), "{stop}");
    wrong_names().await;
    store.memory.tamper(&orders(), Some(row));
    assert!(!catalog.get("orders").await.unwrap().retired, "the row is valid again");
    assert_eq!(tens(&handle).await.unwrap_err().to_string(), stop);
}
