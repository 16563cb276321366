//! Adoption of a manually created three-column table.

use lamport_seq::store::cql::Schema;
use lamport_seq::store::{Change, Row, Store, Swapped};
use uuid::Uuid;

use super::{at, conflicting_value, deadline, empty, name, table};
use crate::support::{TIMEOUT, init, lock_schema, run};

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_three_column_table_is_adopted() {
    let store = empty().await;
    let counters = table(&store, "counters");
    run(
        &store,
        &format!("CREATE TABLE {counters} (name text PRIMARY KEY, node uuid, value bigint)"),
    )
    .await;
    run(&store, &format!("INSERT INTO {counters} (name, value) VALUES ('orders', 41)")).await;
    run(&store, &format!("INSERT INTO {counters} (name, node) VALUES ('torn', uuid())")).await;

    let error = store.check(deadline()).await.unwrap_err();
    assert!(error.hint().unwrap().contains("--adopt"), "{error}");
    let plan = Schema::inspect(&store, TIMEOUT).await.unwrap().plan(None, true).unwrap();
    init(&store, None, true).await;
    // A retry finds that the columns and the creation records exist.
    let schema = Schema::inspect(&store, TIMEOUT).await.unwrap();
    let guard = lock_schema().await;
    assert_eq!(schema.apply(&plan, TIMEOUT, |_| ()).await.unwrap(), 0);
    drop(guard);
    assert_eq!(store.read_birth(&name("torn"), deadline()).await.unwrap(), None);
    store.check(deadline()).await.unwrap();

    let orders = name("orders");
    assert!(store.read_birth(&orders, deadline()).await.unwrap().is_some());
    let row = store.read(&orders, deadline()).await.unwrap().unwrap();
    assert_eq!(row.timestamp, at(41, 0));
    assert_eq!((row.created, row.definition), (None, None));

    let to = at(50, 1);
    let moved = store.swap(&orders, &row, Change::Move { to }, deadline()).await;
    assert_eq!(moved.unwrap(), Swapped::Applied);
    // The adopted row has no node in its condition, so the response carries no hint.
    let late = store.swap(&orders, &row, Change::Move { to }, deadline()).await;
    assert_eq!(conflicting_value(late), None);

    let row = row.changed(Change::Move { to });
    let other_attempt = Row { timestamp: at(50, 9), ..row };
    let late =
        store.swap(&orders, &other_attempt, Change::Move { to: at(60, 2) }, deadline()).await;
    assert_eq!(conflicting_value(late), Some(50), "same value, different attempt");
    let retired = store.swap(&orders, &row, Change::Retire, deadline()).await;
    assert_eq!(retired.unwrap(), Swapped::Applied);
    let (to, created) = (at(60, 2), Uuid::from_u128(3));
    let revived = store.swap(&orders, &row, Change::Revive { to, created }, deadline()).await;
    assert_eq!(revived.unwrap(), Swapped::Applied);
    let row = store.read(&orders, deadline()).await.unwrap().unwrap();
    assert_eq!((row.timestamp, row.created), (to, Some(created)));
    assert!(row.definition.is_some() && !row.retired);

    let error = store.read(&name("torn"), deadline()).await.unwrap_err();
    assert_eq!(error.to_string(), "its value is null");
}
