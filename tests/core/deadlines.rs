//! Calls respect their deadlines even if the store or runtime stalls (S13).

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::{Advance, Catalog, Error};

use crate::in_flight::paused;
use test_support::faulty::{Fault, FaultyStore, opened, tens};

const HOUR: Duration = Duration::from_secs(3600);

#[tokio::test(start_paused = true)]
async fn s13_nothing_is_sent_for_a_caller_whose_deadline_has_passed() {
    let (store, sequence) = opened().await;
    // The write fails exactly at the deadline.
    store.set_unavailable(true);
    store.delay_swaps(2000);
    sequence.next_id().await.unwrap_err();
    tokio::time::sleep(HOUR).await;
    assert_eq!(store.swaps(), 1);
}

#[tokio::test]
async fn s13_an_out_of_range_timeout_is_rejected() {
    let store = FaultyStore::new().handle();
    for timeout in [Duration::ZERO, HOUR + Duration::from_millis(1), Duration::MAX] {
        let catalog = Catalog::new(&store).timeout(timeout);
        for error in [
            catalog.get("orders").await.unwrap_err(),
            catalog.list(None, 1).await.unwrap_err(),
            open_sequence(&store, "orders").timeout(timeout).await.unwrap_err(),
        ] {
            assert!(matches!(error, Error::InvalidOption(_)), "{error:?}");
        }
    }
}

/// A thread blocks on a catalog call while the runtime shuts down.
#[test]
fn s11_runtime_shutdown_unblocks_a_waiting_thread() {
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
    let error =
        ended.recv_timeout(Duration::from_secs(20)).expect("the call must not hang").unwrap_err();
    assert!(error.is_unknown(), "{error:?}");
}

/// The first caller checks the store on behalf of all others, and its runtime then stalls.
#[test]
fn s11_a_store_check_on_a_stalled_runtime_does_not_block_others() {
    let store = FaultyStore::new();
    let (stalled, other, handle) = (paused(), paused(), store.handle());
    store.hang_next_check();
    stalled
        .block_on(async { tokio::time::timeout(Duration::from_millis(50), tens(&handle)).await })
        .unwrap_err();
    other.block_on(async { tens(&handle).await }).unwrap();
    drop(stalled);
}
