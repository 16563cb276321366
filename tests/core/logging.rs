//! Log subscribers that call back into the library.

use std::sync::mpsc;
use std::thread;
use std::time::Duration;

use lamport_seq::TryNextError;
use test_support::faulty::{Fault, FaultyStore, orders, tens};

/// Calls `on_event` whenever something is logged on this thread.
fn listen(on_event: impl Fn() + Send + Sync + 'static) -> tracing::subscriber::DefaultGuard {
    let writer = move || {
        on_event();
        std::io::sink()
    };
    test_support::listen(tracing_subscriber::fmt().with_writer(writer).finish())
}

#[test]
fn a_subscriber_can_query_the_sequence_without_deadlock() {
    let (sender, ended) = mpsc::channel();
    thread::spawn(move || {
        let mut builder = tokio::runtime::Builder::new_current_thread();
        let runtime = builder.enable_all().start_paused(true).build().unwrap();
        let store = FaultyStore::new();
        let sequence = runtime.block_on(async { tens(&store.handle()).await.unwrap() });
        let (looked, looks) = mpsc::channel();
        let watched = sequence.clone();
        let _guard = listen(move || looked.send(watched.state()).unwrap());
        store.next_swaps([Fault::Refused]);
        let id = runtime.block_on(sequence.next_id()).unwrap();
        sender.send((id, looks.try_iter().count())).unwrap();
    });
    let ended = ended.recv_timeout(Duration::from_secs(20)).expect("the call must not hang");
    assert_eq!(ended, (1, 2), "one event when the outage begins and one when it ends");
}

#[tokio::test(start_paused = true)]
async fn s5_a_stop_takes_effect_before_it_is_logged() {
    let store = FaultyStore::new();
    let handle = store.handle();
    let (buffered, other) = (tens(&handle).await.unwrap(), tens(&handle).await.unwrap());
    buffered.warm_up().await.unwrap();
    store.memory.tamper(&orders(), None);
    let (given, results) = mpsc::channel();
    let _guard = listen(move || given.send(buffered.try_next_id()).unwrap());
    assert!(other.next_id().await.unwrap_err().stop().is_some());
    let results: Vec<_> = results.try_iter().collect();
    assert!(matches!(results[..], [Err(TryNextError::Stopped(_))]), "{results:?}");
}
