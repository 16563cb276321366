//! Reservation records, and the explanations derived from them.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::{Record, RecordKind};
use lamport_seq::{
    Advance, Catalog, Definition, Error, Explained, IdStatus, LamportTimestamp, Sequence,
    StoreHandle,
};
use lamport_seq_simulate::Chance;
use test_support::SharedBuffer;
use test_support::faulty::{Fault, FaultyStore, Recorded, orders, tens};
use tokio::time::Instant;

const FLUSH_TIMEOUT: Duration = Duration::from_secs(10);

fn recording() -> (FaultyStore, StoreHandle) {
    let store = FaultyStore::new().recording(Recorded::Kept);
    let handle = store.handle();
    (store, handle)
}

/// Flushes the handle's pending records and returns all stored ones.
async fn written(store: &FaultyStore, handle: &StoreHandle) -> Vec<Record> {
    assert!(handle.flush_records(FLUSH_TIMEOUT).await);
    let mut all = Vec::new();
    store.memory.tamper_records(|records| {
        all.extend(records.iter().map(|(_, record)| record.clone()));
    });
    all
}

fn spans(records: &[Record]) -> Vec<(RecordKind, i64, i64)> {
    records.iter().map(|record| (record.kind, record.first, record.last)).collect()
}

async fn explain(store: &FaultyStore, ids: [i64; 2]) -> Vec<Explained> {
    Catalog::new(&store.handle()).explain("orders", ids).await.unwrap()
}

/// Returns the bounds and status name of each range.
fn statuses(explained: &[Explained]) -> Vec<(i64, i64, String)> {
    let word = |fate: &IdStatus| match fate {
        IdStatus::Unused { why, .. } => format!("{why:?}"),
        fate => format!("{fate:?}").split(['(', ' ']).next().unwrap().to_owned(),
    };
    explained.iter().map(|part| (part.ids.first(), part.ids.last(), word(&part.fate))).collect()
}

#[track_caller]
fn assert_statuses(explained: &[Explained], expected: &[(i64, i64, &str)]) {
    let expected = expected.iter().map(|&(first, last, word)| (first, last, word.to_owned()));
    assert_eq!(statuses(explained), expected.collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn closing_records_the_unused_ids() {
    let (store, handle) = recording();
    let sequence = tens(&handle).await.unwrap();
    sequence.next_ids(3).await.unwrap();
    sequence.observe(5).unwrap();
    sequence.next_id().await.unwrap();
    sequence.close();
    written(&store, &handle).await;
    let expected = [(1, 3, "Given"), (4, 5, "Skipped"), (6, 6, "Given"), (7, 10, "Closed")];
    assert_statuses(&explain(&store, [1, 10]).await, &expected);
}

#[tokio::test(start_paused = true)]
async fn a_fully_issued_block_is_explained_as_issued() {
    let (store, handle) = recording();
    let sequence = tens(&handle).await.unwrap();
    sequence.next_ids(10).await.unwrap();
    drop(sequence);
    written(&store, &handle).await;
    assert_statuses(&explain(&store, [1, 10]).await, &[(1, 10, "Given")]);
}

/// odoo/odoo#13242: gaps in a sequence cannot be explained.
#[tokio::test(start_paused = true)]
async fn advances_and_unknown_outcomes_are_explained() {
    let (store, handle) = recording();
    Catalog::new(&handle).create("orders", Definition::default()).await.unwrap();
    Catalog::new(&handle).advance("orders", Advance::above(100)).await.unwrap();
    store.next_swaps([Fault::ResponseLost]);
    store.fail_reads(true);
    let sequence = tens(&store.handle()).await;
    assert!(sequence.is_err(), "opening needs a read");
    store.fail_reads(false);
    let sequence = tens(&handle).await.unwrap();
    // The write is applied, but its response is lost and reads fail until the deadline.
    store.delay_reads(10);
    let outage = async {
        store.wait_for_faults().await;
        store.fail_reads(true);
    };
    let (reserved, ()) = tokio::join!(sequence.reserve(5), outage);
    assert!(matches!(reserved, Err(Error::Unknown { .. })), "{reserved:?}");
    store.fail_reads(false);
    sequence.reserve(5).await.unwrap();
    written(&store, &handle).await;
    let expected = [(1, 100, "Passed"), (101, 105, "Doubt"), (106, 110, "Given")];
    assert_statuses(&explain(&store, [1, 110]).await, &expected);
}

/// After data loss, a second client reserves the same IDs.
#[tokio::test(start_paused = true)]
async fn duplicates_are_reported_with_both_clients() {
    let (store, handle) = recording();
    let first = tens(&handle).await.unwrap();
    first.reserve(20).await.unwrap();
    let row = test_support::faulty::stored(&store).await;
    first.reserve(100).await.unwrap();
    store.memory.tamper(&orders(), Some(row));
    let other = store.handle();
    tens(&other).await.unwrap().reserve(40).await.unwrap();
    written(&store, &handle).await;
    written(&store, &other).await;
    let explained = explain(&store, [1, 121]).await;
    let expected =
        [(1, 20, "Given"), (21, 60, "Twice"), (61, 120, "Given"), (121, 121, "NotReserved")];
    assert_statuses(&explained, &expected);
    let IdStatus::Twice(by) = &explained[1].fate else { unreachable!() };
    assert_eq!(by.len(), 2);
    assert!(by[0].client.contains(&format!("process {}", std::process::id())), "{by:?}");
}

/// A strict sequence reserves too often to write a record each time.
#[tokio::test(start_paused = true)]
async fn a_strict_sequence_has_one_record_a_second() {
    let (store, handle) = recording();
    let definition = Definition::builder().strict(true).build().unwrap();
    let open = async || open_sequence(&handle, "orders").create_if_missing(definition).await;
    let (one, two) = (open().await.unwrap(), open().await.unwrap());
    let began = Instant::now();
    while began.elapsed() < Duration::from_secs(5) {
        one.next_id().await.unwrap();
        two.next_id().await.unwrap();
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
    let last = two.next_id().await.unwrap();
    let records = written(&store, &handle).await;
    assert!((10..=14).contains(&records.len()), "{:?}", spans(&records));
    assert_eq!(statuses(&explain(&store, [1, last]).await).first().unwrap().2, "GivenAmong");
    let is_known = |part: &Explained| matches!(part.fate, IdStatus::GivenAmong(_));
    assert!(explain(&store, [1, last]).await.iter().all(is_known));
}

/// Adjacent reservations of one client merge into one record per second without losing information.
#[tokio::test(start_paused = true)]
async fn consecutive_reservations_are_coalesced() {
    let (store, handle) = recording();
    let sequence = tens(&handle).await.unwrap();
    for _ in 0..1000 {
        sequence.reserve(3).await.unwrap();
    }
    let records = written(&store, &handle).await;
    assert_eq!(spans(&records).len(), 2, "{:?}", spans(&records));
    assert_eq!(statuses(&explain(&store, [1, 3000]).await)[0].2, "Given");
}

#[tokio::test(start_paused = true)]
async fn record_failures_never_block_callers_and_are_logged_once() {
    // A hang is not logged here, because the reservation path already reports outages.
    for (fault, expected) in [(Recorded::Refused, 1), (Recorded::Hang, 0)] {
        let log = SharedBuffer::default();
        let _guard = log.listen();
        let store = FaultyStore::new().recording(fault);
        let handle = store.handle();
        let generators: Vec<_> =
            futures::future::join_all((0..5).map(|_| tens(&handle).into_future())).await;
        let began = Instant::now();
        for _ in 0..200 {
            for generator in &generators {
                generator.as_ref().unwrap().reserve(1).await.unwrap();
            }
        }
        assert!(began.elapsed() < Duration::from_millis(1), "{fault:?}: {:?}", began.elapsed());
        assert!(!handle.flush_records(FLUSH_TIMEOUT).await, "{fault:?}");
        assert_eq!(log.text().lines().count(), expected, "{fault:?}");
    }
}

/// A generator whose unique tag identifies it in the records.
struct Client {
    tag: u8,
    sequence: Sequence,
}

impl Client {
    async fn open(handle: &StoreHandle, tag: u8, rng: &Chance) -> Self {
        let sequence = open_sequence(handle, "orders").block_size(rng.number(1..=40));
        let sequence = sequence.tag([tag; 6]).prefetch(rng.happens(500)).await.unwrap();
        Self { tag, sequence }
    }
}

/// Runs a seeded workload on several clients, and returns the tag of the client that issued each
/// ID.
async fn run_workload(store: &FaultyStore, rng: &Chance) -> BTreeMap<i64, u8> {
    let handle = store.handle();
    Catalog::new(&handle).create("orders", Definition::default()).await.unwrap();
    let (mut issued, mut clients, mut tag) = (BTreeMap::new(), Vec::new(), 0);
    for _ in 0..150 {
        while clients.len() < 3 {
            tag += 1;
            clients.push(Client::open(&handle, tag, rng).await);
        }
        let index = usize::try_from(rng.number(0..=2)).unwrap();
        let Client { tag, sequence } = &clients[index];
        if rng.happens(100) {
            store.next_swaps([*pick(rng, &[Fault::ResponseLost, Fault::RequestLost, Fault::Late])]);
        }
        let count = rng.number(1..=30);
        let taken = match rng.number(0..=9) {
            0 => vec![sequence.reserve(count).await.unwrap()],
            1 => vec![sequence.next_range(count).await.unwrap()],
            2 => {
                let beyond = sequence.timestamp().value + i64::try_from(count).unwrap();
                sequence.observe(LamportTimestamp::from(beyond)).unwrap();
                vec![]
            }
            3 => {
                // Either close cleanly or simulate a crash, which leaves the unused IDs unrecorded.
                let Client { sequence, .. } = clients.remove(index);
                if rng.happens(500) {
                    sequence.close();
                } else {
                    std::mem::forget(sequence);
                }
                continue;
            }
            4 if rng.happens(200) => {
                let above = sequence.timestamp().value + 50;
                Catalog::new(&store.handle())
                    .advance("orders", Advance::above(above))
                    .await
                    .unwrap();
                vec![]
            }
            _ => sequence.next_ids(count).await.unwrap(),
        };
        for id in taken.into_iter().flatten() {
            assert_eq!(issued.insert(id, *tag), None, "duplicate ID {id}");
        }
        tokio::time::sleep(Duration::from_millis(rng.number(0..=2000))).await;
    }
    drop(clients);
    written(store, &handle).await;
    issued
}

fn pick<'a, T>(rng: &Chance, list: &'a [T]) -> &'a T {
    &list[usize::try_from(rng.number(0..=list.len() as u64 - 1)).unwrap()]
}

/// Replaces client names with their tags, and deletes a random share of the records.
fn tamper(store: &FaultyStore, rng: &Chance, lost_in_a_thousand: u32) {
    store.memory.tamper_records(|records| {
        records.retain(|_| !rng.happens(lost_in_a_thousand));
        for (_, record) in records {
            record.client = record.attempt.as_bytes()[0].to_string();
        }
    });
}

/// Explains every ID of the first `seeds` workloads, half of which lose some records.
async fn assert_correct_attribution(seeds: u64) {
    let (mut known, mut unknown) = (0, 0);
    for seed in 0..seeds {
        let rng = Chance::new(seed);
        let (store, _) = recording();
        let issued = run_workload(&store, &rng).await;
        let loses = seed % 2 == 1;
        tamper(&store, &rng, if loses { 150 } else { 0 });
        let last = test_support::faulty::stored(&store).await.timestamp.value;
        for Explained { ids, fate, .. } in explain(&store, [1, last]).await {
            for id in ids {
                let by = issued.get(&id).map(u8::to_string);
                let is_consistent = match &fate {
                    IdStatus::Given { by: author, .. } => {
                        by.map_or(loses, |by| by == author.client)
                    }
                    IdStatus::Silent(author) => by.is_none_or(|by| by == author.client),
                    IdStatus::Unrecorded(_) => loses,
                    IdStatus::Twice(_) | IdStatus::GivenAmong(_) | IdStatus::NotReserved => false,
                    _ => by.is_none(),
                };
                assert!(is_consistent, "seed {seed}, {id}: {fate:?}");
                *(if fate.is_known() { &mut known } else { &mut unknown }) += 1;
            }
        }
    }
    assert!(known > 1000 * seeds && unknown > seeds, "{known} known, {unknown} unknown");
}

#[tokio::test(start_paused = true)]
async fn no_id_is_attributed_to_the_wrong_client() {
    assert_correct_attribution(8).await;
}

#[tokio::test(start_paused = true)]
#[cfg_attr(debug_assertions, ignore = "slow without optimization")]
async fn no_id_is_attributed_to_the_wrong_client_with_many_seeds() {
    assert_correct_attribution(100).await;
}
