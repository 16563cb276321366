//! When a client may claim a range (S1, S2, S3 and S7).

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::simulation::Entropy;
use lamport_seq::store::{Row, WriteTimes};
use lamport_seq::{Catalog, Error, LamportTimestamp, StopCause};
use test_support::faulty::{Fault, FaultyStore, opened, orders, stored, tens};
use test_support::{assert_distinct, assert_matches, stop_cause, take};
use uuid::Uuid;

#[tokio::test(start_paused = true)]
async fn s1_an_applied_write_with_a_lost_response_is_used_once() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::ResponseLost]);
    for id in 1..=11 {
        assert_eq!(sequence.next_id().await.unwrap(), id);
    }
    assert_eq!(store.swaps(), 2, "one write for each block, none repeated");
}

#[tokio::test(start_paused = true)]
async fn s1_a_write_reported_as_not_applied_is_never_claimed() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Denied]);
    assert_eq!(
        sequence.next_id().await.unwrap(),
        11,
        "1..=10 is a gap, though the row shows our uuid"
    );
}

#[tokio::test(start_paused = true)]
async fn s2_every_attempt_has_a_unique_uuid_with_its_generators_tag() {
    let store = FaultyStore::new();
    let sequence = tens(&store.handle()).tag(*b"tagged").await.unwrap();
    store.next_swaps([Fault::RequestLost, Fault::Refused, Fault::ResponseLost, Fault::Overtaken]);
    take(&sequence, 30).await;
    let attempts = store.attempts();
    assert!(attempts.iter().all(|attempt| attempt.as_bytes().starts_with(b"tagged")));
    assert_eq!(attempts.len(), store.swaps() as usize);
    assert_distinct(attempts);
}

/// Both generators read 0 and then try to write 10.
#[tokio::test(start_paused = true)]
async fn s2_two_generators_with_one_tag_never_share_a_range() {
    let store = FaultyStore::new();
    let (first, second) = (store.handle(), store.handle());
    let first = tens(&first).tag([7; 6]).await.unwrap();
    let second = tens(&second).tag([7; 6]).await.unwrap();
    store.delay_swaps(100);
    store.next_swaps([Fault::ResponseLost, Fault::RequestLost]);
    let (a, b) = tokio::join!(first.next_id(), second.next_id());
    let (a, b) = (a.unwrap(), b.unwrap());
    assert!(a.abs_diff(b) >= 10, "{a} and {b} must come from different blocks");
}

/// Negative control for the previous test: a repeating random source violates S2.
#[tokio::test(start_paused = true)]
async fn s2_a_repeated_uuid_causes_a_duplicate() {
    struct Stuck;
    impl Entropy for Stuck {
        fn fill(&self, bytes: &mut [u8]) -> Result<(), String> {
            bytes.fill(1);
            Ok(())
        }
    }
    let store = FaultyStore::new();
    let first = tens(&store.handle()).entropy(Arc::new(Stuck)).await.unwrap();
    let second = tens(&store.handle()).entropy(Arc::new(Stuck)).await.unwrap();
    store.delay_swaps(100);
    store.next_swaps([Fault::ResponseLost, Fault::RequestLost]);
    let (a, b) = tokio::join!(first.next_id(), second.next_id());
    assert_eq!(a.unwrap(), b.unwrap(), "both clients claim the range");
}

/// A peek is not linearizable: it may return a stale or uncommitted timestamp, or one from before a
/// recreation.
#[tokio::test(start_paused = true)]
async fn s4_a_wrong_peek_does_not_affect_the_issued_ids() {
    for value in [i64::MIN, -5, 0, 15, 1_000_000, i64::MAX] {
        let store = FaultyStore::new();
        store.delay_swaps(10);
        let sequence = tens(&store.handle()).await.unwrap();
        assert_eq!(sequence.next_id().await.unwrap(), 1);
        store.set_peek_result(LamportTimestamp::new(value, Uuid::from_u128(8)));
        store.next_swaps([Fault::Overtaken]);
        let ids = take(&sequence, 20).await;
        let expected: Vec<_> = (2..=10).chain(21..=31).collect();
        assert_eq!(ids, expected, "another client owns 11 to 20; the peek returned {value}");
        assert!(store.peeks() > 0, "the test must exercise a peek");
    }
}

#[tokio::test(start_paused = true)]
async fn s3_a_lost_request_is_dropped_and_its_range_stays_unclaimed() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::RequestLost]);
    assert_eq!(
        sequence.next_id().await.unwrap(),
        1,
        "nothing was applied, so 1..=10 is free again"
    );
    assert_eq!(store.swaps(), 2);
}

/// The write is applied after a serial read has shown the row unchanged.
#[tokio::test(start_paused = true)]
async fn s3_a_write_that_lands_after_a_clean_read_is_never_claimed() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Late]);
    let ids: Vec<_> = take(&sequence, 20).await;
    assert_eq!(ids, (11..=30).collect::<Vec<_>>(), "1..=10 landed late and is a gap");
}

#[tokio::test(start_paused = true)]
async fn s3_a_failed_read_back_burns_the_range_and_reports_unknown() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::ResponseLost]);
    store.fail_reads(true);
    let error = sequence.reserve(10).await.unwrap_err();
    assert!(error.is_unknown() && !error.is_retryable(), "{error:?}");
    store.fail_reads(false);
    assert_eq!(sequence.next_id().await.unwrap(), 11);
}

#[tokio::test(start_paused = true)]
async fn s3_a_timeout_after_an_unknown_outcome_is_both_retryable_and_unknown() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::RequestLost, Fault::Forbidden, Fault::Hang]);
    let error = sequence.next_id().await.unwrap_err();
    assert_matches!(error, Error::TimedOut { .. });
    assert!(error.is_retryable() && error.is_unknown(), "{error:?}");
    assert_eq!(sequence.next_id().await.unwrap(), 1);
}

/// The last call waits for two reservations: the first ends in doubt, and the second in an outage.
#[tokio::test(start_paused = true)]
async fn s3_a_call_stays_unknown_if_its_next_reservation_changes_nothing() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::ResponseLost]);
    store.fail_reads(true);

    let call_in_outage = async |delay_ms| {
        tokio::time::sleep(Duration::from_millis(delay_ms)).await;
        store.set_unavailable(true);
        sequence.next_id().await
    };
    let (_, _, last) = tokio::join!(sequence.next_id(), call_in_outage(500), call_in_outage(1000));

    let error = last.unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
}

/// Later definite failures do not rule out that the first write is still applied.
#[tokio::test(start_paused = true)]
async fn s3_an_unknown_outcome_is_still_reported_at_the_deadline() {
    let (store, sequence) = opened().await;
    store.next_swaps(std::iter::once(Fault::RequestLost).chain([Fault::Refused; 1000]));
    let error = sequence.reserve(10).await.unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
}

#[tokio::test(start_paused = true)]
async fn s7_applied_but_not_in_the_row_is_a_stop() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Shadowed]);
    assert_matches!(stop_cause(sequence.next_id().await), StopCause::Shadowed { .. });
}

#[tokio::test(start_paused = true)]
async fn s7_an_applied_write_that_cannot_be_confirmed_is_burned() {
    let (store, sequence) = opened().await;
    sequence.next_id().await.unwrap();
    store.fail_reads(true);
    assert_matches!(sequence.reserve(5).await, Err(Error::Unknown { .. }));
    store.fail_reads(false);
    assert_eq!(sequence.reserve(5).await.unwrap().first(), 16, "11..=15 is burned");
}

/// Returns the result of a `next_id` call whose read-back finds these write times.
async fn read_back(written: WriteTimes) -> Result<i64, Error> {
    let (store, sequence) = opened().await;
    // Lose the response and stall the read-back until the row has been modified.
    store.next_swaps([Fault::ResponseLost]);
    store.delay_swaps(50);
    store.fail_reads(true);
    let call = tokio::spawn({
        let sequence = sequence.clone();
        async move { sequence.next_id().await }
    });
    tokio::time::sleep(Duration::from_millis(100)).await;
    let row = stored(&store).await;
    store.memory.tamper(&orders(), Some(Row { written: Some(written), ..row }));
    store.fail_reads(false);
    call.await.unwrap()
}

#[tokio::test(start_paused = true)]
async fn s7_mismatched_write_times_reveal_an_unconditional_write() {
    for (value_us, node_us) in [(Some(5), Some(6)), (None, Some(6)), (Some(6), None)] {
        let cause = stop_cause(read_back(WriteTimes { value_us, node_us }).await);
        assert_matches!(cause, StopCause::PlainWrite(_));
    }
}

/// Otherwise one fast clock would stop every client.
#[tokio::test(start_paused = true)]
async fn s7_a_write_time_in_the_future_is_not_a_stop() {
    let far = Some(i64::MAX / 2);
    assert_eq!(read_back(WriteTimes { value_us: far, node_us: far }).await.unwrap(), 1);
}

#[tokio::test(start_paused = true)]
async fn conflicts_cost_another_attempt_and_no_id() {
    let (store, sequence) = opened().await;
    store.next_swaps([Fault::Overtaken, Fault::Overtaken]);
    assert_eq!(sequence.next_id().await.unwrap(), 21);
}

/// The first attempt may still be applied after the second is refused.
#[tokio::test(start_paused = true)]
async fn s3_a_refusal_does_not_hide_an_earlier_unknown_outcome() {
    let (store, sequence) = opened().await;
    let faults = [Fault::RequestLost, Fault::Forbidden];
    store.next_swaps(faults);
    let error = sequence.reserve(5).await.unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
    store.next_swaps(faults);
    let error = Catalog::new(&store.handle()).drop("orders").await.unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
    store.next_swaps([Fault::Forbidden]);
    assert_matches!(sequence.reserve(5).await, Err(Error::Refused { .. }));
}
