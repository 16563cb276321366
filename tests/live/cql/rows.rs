//! Cassandra row behavior that the conformance suite does not require.

use lamport_seq::Definition;
use lamport_seq::store::{Change, LeaseChange, LeaseRow, Store, Swapped};
use uuid::Uuid;

use super::{at, conflicting_value, deadline, fresh, name, store, table};
use crate::support::run;

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_conflicting_values_and_write_times_are_reported() {
    let store = store().await;
    let (orders, row) = (name("orders"), fresh(Definition::default()));
    store.insert(&orders, &row, deadline()).await.unwrap();
    let found = store.read(&orders, deadline()).await.unwrap().unwrap();
    let written = found.written.unwrap();
    assert!(written.value_us.is_some() && written.value_us == written.node_us);
    assert_eq!(conflicting_value(store.insert(&orders, &row, deadline()).await), Some(0));
    store.swap(&orders, &row, Change::Move { to: at(100, 1) }, deadline()).await.unwrap();
    let late = store.swap(&orders, &row, Change::Move { to: at(200, 2) }, deadline()).await;
    assert_eq!(conflicting_value(late), Some(100));
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_swap_never_creates_a_missing_row() {
    let store = store().await;
    let missing = name("nobody");
    let row = fresh(Definition::default());
    let adopted = lamport_seq::store::Row { created: None, definition: None, ..row };
    for expected in [row, adopted] {
        for change in [
            Change::Move { to: at(1, 1) },
            Change::Retire,
            Change::Revive { to: at(1, 1), created: Uuid::from_u128(9) },
        ] {
            let swapped = store.swap(&missing, &expected, change, deadline()).await;
            assert_eq!(conflicting_value(swapped), None, "{change:?}");
        }
    }
    let widen = Change::Widen { definition: Definition::default() };
    let swapped = store.swap(&missing, &row, widen, deadline()).await;
    assert_eq!(conflicting_value(swapped), None);
    assert_eq!(store.read(&missing, deadline()).await.unwrap(), None);
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_renewal_that_has_lost_its_grant_on_every_replica_does_not_block_the_lease() {
    let store = store().await;
    let leases = table(&store, "leases");
    let job = name("partial");
    run(
        &store,
        &format!("UPDATE {leases} SET renewal = uuid() WHERE name = '{job}' IF node = null"),
    )
    .await;
    assert_eq!(store.read_lease(&job, deadline()).await.unwrap(), None);

    let id = Uuid::from_u128(1);
    let row =
        LeaseRow { fencing_token: 1, node: id, renewal: id, ttl_ms: 1000, holder: "a".into() };
    let grant = LeaseChange::Grant { seen: None, row };
    assert_eq!(store.swap_lease(&job, &grant, deadline()).await.unwrap(), Swapped::Applied);
    assert_ne!(store.swap_lease(&job, &grant, deadline()).await.unwrap(), Swapped::Applied);
}
