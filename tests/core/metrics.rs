//! Reporting to the `metrics` facade.

use std::collections::BTreeMap;

use lamport_seq::__private::open_sequence;
use lamport_seq::{Definition, Sequence};
use metrics_util::debugging::{DebugValue, DebuggingRecorder};
use test_support::faulty::{Fault, FaultyStore, tens};

/// Runs `work` on a runtime of its own, and returns the metrics with their labels.
fn collect_metrics(work: impl AsyncFnOnce()) -> BTreeMap<String, DebugValue> {
    let recorder = DebuggingRecorder::new();
    let snapshotter = recorder.snapshotter();
    let mut builder = tokio::runtime::Builder::new_current_thread();
    let runtime = builder.enable_time().start_paused(true).build().unwrap();
    metrics::with_local_recorder(&recorder, || runtime.block_on(work()));
    let named = |(key, _, _, value): (metrics_util::CompositeKey, _, _, _)| {
        let labels = key.key().labels().map(|label| format!(" {}={}", label.key(), label.value()));
        (format!("{}{}", key.key().name(), labels.collect::<String>()), value)
    };
    snapshotter.snapshot().into_vec().into_iter().map(named).collect()
}

async fn use_up_thirteen(sequence: Sequence) {
    for _ in 0..13 {
        sequence.next_id().await.unwrap();
    }
}

#[test]
fn ids_reservations_and_failures_are_counted() {
    let store = FaultyStore::new();
    store.next_swaps([Fault::ResponseLost, Fault::Overtaken]);
    let reported =
        collect_metrics(async || use_up_thirteen(tens(&store.handle()).await.unwrap()).await);
    let counted = |name: &str| match reported.get(name) {
        Some(DebugValue::Counter(count)) => *count,
        other => panic!("{name}: {other:?}"),
    };
    assert_eq!(counted("lamport_seq_ids_total"), 13);
    assert_eq!(counted("lamport_seq_reservations_total"), 2);
    assert_eq!(counted("lamport_seq_conflicts_total"), 1);
    assert_eq!(counted("lamport_seq_unknown_outcomes_total"), 1);
    assert_eq!(counted("lamport_seq_burned_ids_total"), 0);
    let DebugValue::Histogram(seconds) = &reported["lamport_seq_refill_seconds"] else { panic!() };
    assert_eq!(seconds.len(), 2);
    assert_eq!(reported["lamport_seq_block_size"], DebugValue::Gauge(10.0.into()));
    assert!(
        matches!(reported["lamport_seq_remaining_ids"], DebugValue::Gauge(left) if left.0 > 9e18)
    );
}

#[test]
fn label_metrics_adds_the_sequence_name() {
    let store = FaultyStore::new();
    let reported = collect_metrics(async || {
        use_up_thirteen(tens(&store.handle()).label_metrics().await.unwrap()).await;
    });
    assert_eq!(reported["lamport_seq_ids_total sequence=orders"], DebugValue::Counter(13));
}

#[test]
fn s15_an_id_awaiting_its_caller_is_not_counted_as_burned() {
    let store = FaultyStore::new();
    let strict = Definition::builder().strict(true).build().unwrap();
    let reported = collect_metrics(async || {
        let orders = open_sequence(&store.handle(), "orders").create_if_missing(strict);
        use_up_thirteen(orders.await.unwrap()).await;
    });
    assert_eq!(reported["lamport_seq_ids_total"], DebugValue::Counter(13));
    assert_eq!(reported["lamport_seq_burned_ids_total"], DebugValue::Counter(0));
}
