//! Creating, dropping and recreating sequences (S6).

use std::collections::BTreeSet;
use std::time::Duration;

use lamport_seq::__private::open_sequence;
use lamport_seq::store::{Store, StoreErrorKind};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Advance, Catalog, Definition, Error, InvalidName, StopCause, StoreHandle};
use test_support::faulty::{FaultyStore, orders, tens};
use test_support::{assert_matches, stop_cause};
use tokio::time::Instant;
use uuid::Uuid;

#[tokio::test(start_paused = true)]
async fn s6_a_sequence_that_lost_its_row_is_not_recreated() {
    let store = FaultyStore::new();
    tens(&store.handle()).await.unwrap().next_ids(10).await.unwrap();
    store.memory.tamper(&orders(), None);
    // A new handle, as after a restart of the process.
    assert_eq!(stop_cause(tens(&store.handle()).await), StopCause::Missing);
    let created = Catalog::new(&store.handle()).create("orders", Definition::default()).await;
    assert_eq!(created.unwrap_err().stop().unwrap().cause, StopCause::Missing);
}

#[tokio::test(start_paused = true)]
async fn s6_a_long_timeout_does_not_delay_the_report_of_a_lost_row() {
    let store = FaultyStore::new();
    tens(&store.handle()).await.unwrap();
    store.memory.tamper(&orders(), None);

    let began = Instant::now();
    let open = open_sequence(&store.handle(), orders()).timeout(Duration::from_secs(3600));
    assert_eq!(stop_cause(open.await), StopCause::Missing);
    assert_eq!(began.elapsed().as_secs(), 5);
}

#[tokio::test(start_paused = true)]
async fn s6_only_recreate_restores_a_missing_row_and_old_clients_stop() {
    let store = FaultyStore::new();
    let old = tens(&store.handle()).await.unwrap();
    old.next_ids(10).await.unwrap();
    store.memory.tamper(&orders(), None);
    let catalog = Catalog::new(&store.handle());
    let plain = catalog.advance("orders", Advance::above(500)).await.unwrap_err();
    assert_eq!(plain.stop().unwrap().cause, StopCause::Missing);
    let catalog = Catalog::new(&store.handle());
    let recreate = Advance::above(500).recreate(Definition::default());
    let recreated = catalog.advance("orders", recreate).await.unwrap();
    assert_eq!((recreated.before, recreated.after, recreated.next), (None, 500, Some(501)));
    assert_eq!(tens(&store.handle()).await.unwrap().next_id().await.unwrap(), 501);
    assert_matches!(stop_cause(old.next_id().await), StopCause::Recreated { .. });
}

#[tokio::test(start_paused = true)]
async fn s6_a_dropped_sequence_is_unusable_until_recreated_beyond_its_value() {
    let store = FaultyStore::new();
    let live = tens(&store.handle()).await.unwrap();
    live.next_ids(10).await.unwrap();
    let info = Catalog::new(&store.handle()).drop("orders").await.unwrap();
    assert!(info.retired);
    assert_eq!(live.next_id().await.unwrap_err().stop().unwrap().cause, StopCause::Retired);
    assert_eq!(stop_cause(tens(&store.handle()).await), StopCause::Retired);
    let catalog = Catalog::new(&store.handle());
    assert!(catalog.get("orders").await.unwrap().retired, "an operator still sees it");
    assert!(catalog.create("orders", Definition::default()).await.is_err());
    let low = Advance::above(3).recreate(Definition::default());
    let back = Catalog::new(&store.handle()).advance("orders", low).await.unwrap();
    // The open generator's last write hit the dropped row, so that range was burned.
    assert_eq!((back.before, back.after), (Some(20), 20), "never below its old value");
    assert_eq!(tens(&store.handle()).await.unwrap().next_id().await.unwrap(), 21);
}

/// A creator paused between its two writes must not later reset the sequence to its start.
#[tokio::test(start_paused = true)]
async fn s6_a_late_insert_with_a_stale_identity_is_a_stop() {
    let memory = MemoryStore::new();
    let (name, deadline) = (orders(), Instant::now() + Duration::from_secs(5));
    let old = Uuid::from_u128(1);
    memory.write_birth(&name, old, None, deadline).await.unwrap();
    let catalog = Catalog::new(&StoreHandle::new(memory.clone()));
    let recreate = Advance::above(500).recreate(Definition::default());
    catalog.advance("orders", recreate).await.unwrap();
    memory.tamper(&name, None);
    let late = lamport_seq::store::Row::unused(Definition::default(), old);
    memory.insert(&name, &late, deadline).await.unwrap();
    let cause = stop_cause(open_sequence(&StoreHandle::new(memory), "orders").await);
    assert_matches!(cause, StopCause::Recreated { .. });
}

#[tokio::test(start_paused = true)]
async fn s6_data_on_any_replica_prevents_creation() {
    let store = FaultyStore::new();
    store.memory.write_birth(&orders(), Uuid::from_u128(1), None, Instant::now()).await.unwrap();
    store.forget();
    let created = Catalog::new(&store.handle()).create("orders", Definition::default()).await;
    assert_eq!(created.unwrap_err().stop().unwrap().cause, StopCause::Missing);
}

#[tokio::test(start_paused = true)]
async fn a_row_without_a_creation_record_is_not_adopted_silently() {
    let memory = MemoryStore::new();
    let row = lamport_seq::store::Row::unused(Definition::default(), Uuid::from_u128(1));
    memory.tamper(&orders(), Some(row));
    let opened = open_sequence(&StoreHandle::new(memory), "orders").await;
    assert_matches!(opened, Err(Error::NotAdopted { .. }));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
async fn concurrent_creators_all_open_the_same_sequence() {
    for _ in 0..200 {
        let memory = MemoryStore::new();
        let clients: Vec<_> = (0..4)
            .map(|_| {
                let store = StoreHandle::new(memory.clone());
                let opening = tens(&store).timeout(Duration::from_mins(2));
                tokio::spawn(async move { opening.await?.next_id().await })
            })
            .collect();
        let mut ids = BTreeSet::new();
        for client in clients {
            ids.insert(client.await.unwrap().unwrap());
        }
        assert_eq!(ids.len(), 4, "all clients share one sequence");
    }
}

/// Each operator may write its own creation record before any writes the row. The record must end
/// up matching the row.
#[tokio::test(start_paused = true)]
async fn s6_concurrent_recreations_leave_the_sequence_usable() {
    for apart in [0, 1, 30, 99] {
        recreate_concurrently(Duration::from_millis(apart)).await;
    }
}

async fn recreate_concurrently(apart: Duration) {
    let store = FaultyStore::new();
    Catalog::new(&store.handle()).create("orders", Definition::default()).await.unwrap();
    Catalog::new(&store.handle()).drop("orders").await.unwrap();
    store.delay_swaps(100);
    let operators: Vec<_> = (1..=3)
        .map(|n: u16| {
            let catalog = Catalog::new(&store.handle());
            let recreate = Advance::above(1000 * i64::from(n)).recreate(Definition::default());
            tokio::spawn(async move {
                tokio::time::sleep(apart * n.into()).await;
                catalog.advance("orders", recreate).await
            })
        })
        .collect();
    for operator in operators {
        operator.await.unwrap().unwrap();
    }
    let id = tens(&store.handle()).await.unwrap().next_id().await.unwrap();
    assert_eq!(id, 3001, "beyond every requested value");
}

/// `orders` with a trailing space would be a separate sequence that restarts at 1.
#[tokio::test]
async fn look_alike_names_are_rejected_at_creation() {
    let store = StoreHandle::new(MemoryStore::new());
    let catalog = Catalog::new(&store);
    for name in ["orders ", " orders", "orders\u{a0}", "orders\u{200b}"] {
        let definition = Definition::default();
        let opened = open_sequence(&store, name).create_if_missing(definition).await.err();
        for error in [opened, catalog.create(name, definition).await.err()] {
            let error = error.unwrap();
            assert_matches!(error, Error::InvalidName(InvalidName::Deceptive(_)));
            assert!(!error.to_string().contains(name), "{error}");
        }
        let error = open_sequence(&store, name).await.err().unwrap();
        assert!(error.hint().unwrap().contains("invisible character"), "{error}");
    }
    assert_eq!(catalog.list(None, 9).await.unwrap(), []);
}

#[tokio::test(start_paused = true)]
async fn recreate_reports_why_the_insert_failed() {
    let store = FaultyStore::new();
    tens(&store.handle()).await.unwrap();
    store.memory.tamper(&orders(), None);
    let recreated = async |kind| {
        store.fail_insertions(kind);
        let recreate = Advance::above(500).recreate(Definition::default());
        Catalog::new(&store.handle()).advance("orders", recreate).await.unwrap_err()
    };
    assert_matches!(recreated(StoreErrorKind::Refused).await, Error::Refused { .. });
    let unknown = recreated(StoreErrorKind::Unknown).await;
    assert!(unknown.is_unknown(), "{unknown:?}");
}
