//! Checks the histories that real generators record.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use lamport_seq::__private::history::event::Process;
use lamport_seq::__private::history::{Fault, Options, Property, Recorder, Report, Source, check};
use lamport_seq::__private::open_sequence;
use lamport_seq::__private::simulation::Entropy;
use lamport_seq::store::{Row, Store};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Advance, Catalog, Definition, Error, IdRange, Sequence, StoreHandle};
use test_support::faulty::orders;
use test_support::{SharedBuffer, take};
use uuid::Uuid;

/// Returns a recorder whose clock advances by one on each read.
fn recorder(buffer: &SharedBuffer) -> Recorder {
    let time = AtomicU64::new(1);
    let process = Process { run: Uuid::from_u128(1), ..Process::current("a") };
    let clock = move || time.fetch_add(1, Ordering::SeqCst);
    Recorder::to_writer(buffer.clone(), process, clock).unwrap()
}

fn checked(history: String) -> Report {
    check(&[Source::bytes("h", history.into_bytes())], Options::default()).unwrap()
}

async fn open(handle: &StoreHandle, recorder: &Recorder) -> Result<Sequence, Error> {
    open_sequence(handle, "orders")
        .block_size(10)
        .create_if_missing(Definition::default())
        .record(recorder)
        .await
}

async fn stored(store: &MemoryStore) -> Row {
    store.read(&orders(), tokio::time::Instant::now()).await.unwrap().unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn generators_in_many_tasks_record_a_clean_history() {
    let (buffer, store) = (SharedBuffer::default(), MemoryStore::new());
    let recorder = recorder(&buffer);
    let handles = [StoreHandle::new(store.clone()), StoreHandle::new(store.clone())];
    let mut tasks = Vec::new();
    for number in 0..4 {
        let sequence = open(&handles[number % 2], &recorder).await.unwrap();
        for _ in 0..2 {
            let sequence = sequence.clone();
            tasks.push(tokio::spawn(async move {
                let mut ids = 0;
                for i in 0..200 {
                    ids += match i % 7 {
                        0 => sequence.next_ids(3).await.unwrap().iter().map(IdRange::len).sum(),
                        1 if i % 3 == 0 => sequence.reserve(5).await.unwrap().len(),
                        2 => u64::from(sequence.try_next_id().is_ok()),
                        3 => {
                            sequence.observe(sequence.timestamp().value + 3).unwrap();
                            0
                        }
                        _ => sequence.next_id().await.map(|_| 1).unwrap(),
                    };
                }
                ids
            }));
        }
    }
    let catalog = Catalog::new(&handles[0]).record(&recorder);
    for _ in 0..5 {
        let above = stored(&store).await.timestamp.value + 25;
        catalog.advance("orders", Advance::above(above)).await.unwrap();
        tokio::task::yield_now().await;
    }
    let mut ids: u64 = 0;
    for task in tasks {
        ids += task.await.unwrap();
    }
    let report = checked(buffer.text());
    assert_eq!(report.violations, []);
    assert_eq!(report.summary.ids, ids);
    assert_eq!(report.summary.generators, 9);
    // An outcome is unknown only if another generator on the handle overtook the attempt (S4).
    assert!(report.summary.unknown < report.summary.reserved / 2, "{:?}", report.summary);
    assert!(report.summary.observed > 100, "{:?}", report.summary);
}

/// After a restore, the two existing generators stop and one on a new handle continues.
#[tokio::test(start_paused = true)]
async fn a_restore_is_an_epoch_and_explains_the_stop() {
    let (buffer, store) = (SharedBuffer::default(), MemoryStore::new());
    let recorder = recorder(&buffer);
    let handle = StoreHandle::new(store.clone());
    let (one, other) =
        (open(&handle, &recorder).await.unwrap(), open(&handle, &recorder).await.unwrap());
    one.next_id().await.unwrap();
    let backup = stored(&store).await;
    other.next_id().await.unwrap();
    let restore = recorder.nemesis(&Fault::Restore, Some("orders"), None);
    store.tamper(&orders(), Some(backup));
    restore.ok();
    assert!(matches!(one.reserve(1).await, Err(Error::Stopped(_))));
    assert!(matches!(other.next_id().await, Err(Error::Stopped(_))), "buffered IDs must stop too");
    // Lose the durable evidence too, so that a new handle cannot detect the restore.
    store.clear_watermarks();
    let third = open(&StoreHandle::new(store.clone()), &recorder).await.unwrap();
    assert_eq!(third.next_id().await.unwrap(), 11, "the restore reissues the ID of `other`");
    let report = checked(buffer.text());
    assert_eq!(report.violations, []);
    assert_eq!((report.summary.stops, report.summary.generators), (1, 3));
    // Without the fault events, the same history shows a duplicate and an unexplained stop.
    let text = buffer.text();
    let begun = text.lines().find(|line| line.starts_with("{\"nemesis\"")).unwrap();
    let ended = text.lines().skip_while(|line| *line != begun).nth(1).unwrap();
    let silent = text.replace(&format!("{begun}\n{ended}\n"), "");
    let report = checked(silent);
    for property in [Property::Unique, Property::Ranges, Property::Cause] {
        assert_eq!(report.found[&property], 1, "{property}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_row_that_is_deleted_stops_and_is_explained() {
    let (buffer, store) = (SharedBuffer::default(), MemoryStore::new());
    let recorder = recorder(&buffer);
    let handle = StoreHandle::new(store.clone());
    let sequence = open(&handle, &recorder).await.unwrap();
    let fault = recorder.nemesis(&Fault::RowDeleted, None, None);
    store.tamper(&orders(), None);
    fault.ok();
    sequence.next_id().await.unwrap_err();
    sequence.close();
    let report = checked(buffer.text());
    assert_eq!((report.violations, report.summary.stops), (vec![], 1));
    assert!(buffer.text().contains(r#""cause":"missing""#));
}

/// The bounds are widened by another client that does not record, as `lseq alter` does.
#[tokio::test(start_paused = true)]
async fn s10_generator_records_widened_bounds() {
    let (buffer, store) = (SharedBuffer::default(), MemoryStore::new());
    let (recorder, handle) = (recorder(&buffer), StoreHandle::new(store.clone()));
    let small = Definition::builder().max_value(10).build().unwrap();
    let orders = open_sequence(&handle, "orders").create_if_missing(small).record(&recorder);
    let orders = orders.await.unwrap();
    orders.next_ids(10).await.unwrap();
    Catalog::new(&StoreHandle::new(store)).alter("orders", None, Some(20)).await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 11);
    assert_eq!(checked(buffer.text()).violations, []);
    let text = buffer.text();
    assert_eq!(
        text.matches(r#"{"alter":{"sequence":"orders","min_value":1,"max_value":20,"#).count(),
        1
    );
}

/// A deterministic entropy source.
struct Counter(AtomicU64);

impl Entropy for Counter {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), String> {
        let next = self.0.fetch_add(1, Ordering::SeqCst).to_le_bytes();
        bytes.iter_mut().zip(next.iter().cycle()).for_each(|(byte, next)| *byte = *next);
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn recording_is_deterministic() {
    let run = async || {
        let (buffer, handle) = (SharedBuffer::default(), StoreHandle::new(MemoryStore::new()));
        let recorder = recorder(&buffer);
        let sequence = open_sequence(&handle, "orders")
            .block_size(3)
            .create_if_missing(Definition::default())
            .entropy(Arc::new(Counter(AtomicU64::new(1))))
            .record(&recorder)
            .await
            .unwrap();
        take(&sequence, 10).await;
        buffer.text()
    };
    assert_eq!(run().await, run().await);
}
