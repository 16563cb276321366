//! Regression tests for bugs reported against other ID generators. Each test cites its report.
//!
//! These reports are covered elsewhere:
//!
//! | Report | Bug | Tests |
//! |---|---|---|
//! | JAVA-819, gocql#1075, CASSANDRA-9328, cadence#91 | A response is lost or misread; a driver retries | `tests/live/faults.rs` |
//! | scylladb#25602, yugabyte-db#399 | A write is applied after a read missed it | `live_s3_*` |
//! | gocqlx#221, gocql#612 | Unexpected result shapes | `src/store/cql/rows.rs` |
//! | gocql#1277, gocqlx#98, cockroach#21354, gim#32, JanusGraph#418 | A missing row is recreated | `s6_*` in `creation.rs`, `live_s4_s6_*` |
//! | cassandra-lock#8, reaper#977 | Accidental `LOCAL_SERIAL` | `s8_*` |
//! | titan#992, titan#82 | No recovery after an outage | `s13_*` in `in_flight.rs`, `tests/live/outages.rs` |
//! | scylladb#16261, #13078, gocql#690 | Contending clients time out | `live_eight_processes_share_one_sequence` |
//! | kafka-journal#532 | An unconditional write shadows later writes | `live_s7_*` |
//! | titan#446, JanusGraph#2400, ClickHouse#2207 | Two threads claim with one identity | `s2_*` in `ownership.rs` |
//! | atlasdb#996, #2988, james-project#4745 | An applied write is reported as a timeout | `s1_*`, `s3_*` in `ownership.rs` |
//! | duckdb#2678, #3361, ydb#19535, snazy/cseq | Overflow at the bigint limits | `s12_*` in `bounds.rs` |
//! | yugabyte-db#5869 | `CYCLE` with a large cache issues duplicates | There is no `CYCLE`: `s12_*` in `bounds.rs` |
//! | vitess#17183, weasel#100, pgbelt#548 | Quoting and case of names | The conformance suite, `cli/tests/cli/sequences.rs` |
//! | tinyid#47 | A late block is served after a newer one | `src/sequence/buffer/blocks.rs` |
//! | scalar-jepsen#29 | A checker treats unknown as failed | `s3_*` in `src/history/check` |
//! | uid-generator#100 | IDs run out without warning | `lseq status --fail-above` in `cli/tests/cli/sequences.rs` |

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::{Advance, Catalog, Definition, Error, SequenceBuilder, StoreHandle};
use test_support::faulty::{FaultyStore, call_at_once, orders, stored};
use test_support::{assert_distinct, assert_matches, take};

fn open(handle: &StoreHandle, block: u64) -> SequenceBuilder {
    open_sequence(handle, orders()).block_size(block).create_if_missing(Definition::default())
}

/// matrixone#25887: mixing inclusive and exclusive bounds issues unreserved IDs.
#[tokio::test(start_paused = true)]
async fn a_block_yields_exactly_its_reserved_ids() {
    let store = FaultyStore::new();
    let (a, b) = (open(&store.handle(), 1).await.unwrap(), open(&store.handle(), 1).await.unwrap());
    let mut ids = BTreeSet::new();
    for _ in 0..3 {
        ids.extend([a.next_id().await.unwrap(), b.next_id().await.unwrap()]);
    }
    assert!(ids.into_iter().eq(1..=6));
    let store = FaultyStore::new();
    let ten = open(&store.handle(), 10).await.unwrap();
    assert_eq!(take(&ten, 10).await, (1..=10).collect::<Vec<_>>());
    assert_eq!(store.swaps(), 1);
    assert_matches!(open(&store.handle(), 0).await, Err(Error::InvalidOption(_)));
}

/// tidb#46444: a client writes its stale position back on shutdown.
#[tokio::test(start_paused = true)]
async fn closing_does_not_write_to_the_row() {
    let store = FaultyStore::new();
    let (a, b) =
        (open(&store.handle(), 100).await.unwrap(), open(&store.handle(), 100).await.unwrap());
    take(&a, 10).await;
    assert_eq!(b.next_id().await.unwrap(), 101);
    let swaps = store.swaps();
    a.close();
    drop(a);
    tokio::time::sleep(Duration::from_secs(60)).await;
    assert_eq!((stored(&store).await.timestamp.value, store.swaps()), (200, swaps));
    let c = open(&store.handle(), 100).await.unwrap();
    assert_eq!(c.next_id().await.unwrap(), 201);
}

/// cockroach#71135, yugabyte-db#16497: a cache keeps issuing IDs below the value an operator set.
#[tokio::test(start_paused = true)]
async fn an_advance_invalidates_buffered_ids() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let sequence = open(&handle, 100).await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 1);
    Catalog::new(&handle).advance(orders(), Advance::above(500)).await.unwrap();
    assert_eq!(sequence.next_id().await.unwrap(), 501);
    // tidb#2285, tidb#24123: advancing past manually imported rows must never move backward.
    let advanced = Catalog::new(&handle).advance(orders(), Advance::above(150)).await.unwrap();
    assert_eq!(advanced.before, Some(advanced.after));
    assert_eq!(sequence.next_id().await.unwrap(), 502);
}

/// postgres-x2#283, duckdb#3361: a descending sequence resumes in the wrong direction after a
/// crash.
#[tokio::test(start_paused = true)]
async fn a_descending_sequence_resumes_below_its_lost_block() {
    let store = FaultyStore::new();
    let descending = Definition::builder().increment_by(-1).build().unwrap();
    let open =
        || open_sequence(&store.handle(), orders()).block_size(2000).create_if_missing(descending);
    assert_eq!(take(&open().await.unwrap(), 2).await, [-1, -2]);
    assert_eq!(open().await.unwrap().next_id().await.unwrap(), -2001);
}

/// Leaf#48: a burst larger than what is buffered is an error.
#[tokio::test(start_paused = true)]
async fn a_burst_larger_than_the_buffer_waits_and_gets_its_ids() {
    for callers in [21, 1000] {
        let store = FaultyStore::new();
        store.delay_swaps(3);
        let sequence = open(&store.handle(), 10).await.unwrap();
        assert!(call_at_once(&sequence, callers).await.into_iter().eq((1..).take(callers)));
    }
}

/// hapi-fhir#8090, matrixone#27119: the waits of callers queued behind a slow refill add up.
#[tokio::test(start_paused = true)]
async fn callers_behind_a_slow_refill_time_out_at_their_own_deadlines_and_send_nothing() {
    let store = FaultyStore::new();
    let timeout = Duration::from_millis(100);
    let sequence = open(&store.handle(), 92).timeout(timeout).await.unwrap();
    sequence.warm_up().await.unwrap();
    let before = store.swaps();
    store.delay_swaps(2000);
    let began = tokio::time::Instant::now();
    let calls: Vec<_> = (0..1000)
        .map(|_| {
            let sequence = sequence.clone();
            tokio::spawn(async move { sequence.next_id().await })
        })
        .collect();
    let mut issued = 0;
    for call in calls {
        match call.await.unwrap() {
            Ok(_) => issued += 1,
            Err(error) => assert!(matches!(error, Error::TimedOut { .. }), "{error:?}"),
        }
    }
    assert_eq!((issued, store.swaps() - before), (92, 1));
    assert!(began.elapsed() < 2 * timeout, "{:?}", began.elapsed());
    tokio::time::sleep(Duration::from_secs(5)).await;
    store.delay_swaps(0);
    assert!(sequence.next_id().await.unwrap() > 92);
}

/// uyuni#6587, hibernate HHH-15118: clients of one sequence disagree about its block size.
#[tokio::test(start_paused = true)]
async fn clients_with_different_block_sizes_share_a_sequence() {
    let store = FaultyStore::new();
    let (fifty, one) =
        (open(&store.handle(), 50).await.unwrap(), open(&store.handle(), 1).await.unwrap());
    let mut ids = Vec::new();
    for _ in 0..120 {
        ids.extend([fifty.next_id().await.unwrap(), one.next_id().await.unwrap()]);
    }
    assert_distinct(ids);
}
