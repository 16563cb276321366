//! No call outlasts its deadline, whatever the store and the runtime do: S13.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use lamport_seq::{Advance, Catalog, Error, Sequence};

use crate::flight::paused;
use test_support::faulty::{Fault, FaultyStore, opened, tens};

const HOUR: Duration = Duration::from_secs(3600);

#[tokio::test(start_paused = true)]
async fn s13_nothing_is_sent_for_a_caller_whose_deadline_has_passed() {
    let (store, sequence) = opened().await;
    // It refuses at the very moment of the deadline.
    store.set_unavailable(true);
    store.delay_swaps(2000);
    sequence.next_id().await.unwrap_err();
    tokio::time::sleep(HOUR).await;
    assert_eq!(store.swaps(), 1);
}

#[tokio::test]
async fn s13_a_timeout_out_of_bounds_is_refused_in_words() {
    let store = FaultyStore::new().handle();
    for timeout in [Duration::ZERO, HOUR + Duration::from_millis(1), Duration::MAX] {
        let catalog = Catalog::new(&store).timeout(timeout);
        for error in [
            catalog.get("orders").await.unwrap_err(),
            catalog.list(None, 1).await.unwrap_err(),
            Sequence::open(&store, "orders").timeout(timeout).await.unwrap_err(),
        ] {
            assert!(matches!(error, Error::InvalidOption(_)), "{error:?}");
        }
    }
}

/// A thread that waits for the catalog through a handle of a runtime that ends meanwhile.
#[test]
fn s11_a_runtime_that_ends_does_not_hold_a_thread_for_ever() {
    let store = FaultyStore::new();
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build().unwrap();
    runtime.block_on(async { tens(&store.handle()).await.unwrap() });
    store.next_swaps([Fault::Hang]);
    let (sender, ended) = mpsc::channel();
    let (handle, catalog) = (runtime.handle().clone(), Catalog::new(&store.handle()));
    thread::spawn(move || {
        sender.send(handle.block_on(catalog.advance("orders", Advance::above(100)))).unwrap();
    });
    while store.swaps() == 0 {
        thread::yield_now();
    }
    runtime.shutdown_background();
    let error = ended.recv_timeout(Duration::from_secs(20)).expect("it hangs").unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
}

/// Whoever opens a sequence first checks the store for all. Here its runtime is not driven any more.
#[test]
fn s11_a_check_whose_runtime_stands_still_does_not_hold_up_others() {
    let store = FaultyStore::new();
    let (still, other, handle) = (paused(), paused(), store.handle());
    store.hang_next_check();
    still
        .block_on(async { tokio::time::timeout(Duration::from_millis(50), tens(&handle)).await })
        .unwrap_err();
    other.block_on(async { tens(&handle).await }).unwrap();
    drop(still);
}
