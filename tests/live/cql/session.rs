//! An application's existing session works without reconfiguration (S8).

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::Definition;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::{Change, Store, Swapped};
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::session_builder::SessionBuilder;
use scylla::policies::speculative_execution::SimpleSpeculativeExecutionPolicy;
use scylla::policies::timestamp_generator::TimestampGenerator;
use scylla::statement::{Consistency, SerialConsistency};

use super::{at, deadline, fresh, name, store};
use crate::support::contact_points;

/// A timestamp generator stuck in 1970.
struct StuckClock;

impl TimestampGenerator for StuckClock {
    fn next_timestamp(&self) -> i64 {
        1000
    }
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_a_session_with_other_defaults_needs_no_change() {
    let tables = store().await;
    let (keyspace, prefix) = (&*tables.keyspace.name, &*tables.prefix);
    let profile = ExecutionProfile::builder()
        .consistency(Consistency::One)
        .serial_consistency(Some(SerialConsistency::LocalSerial))
        .request_timeout(Some(Duration::from_millis(1)))
        .speculative_execution_policy(Some(Arc::new(SimpleSpeculativeExecutionPolicy {
            max_retry_count: 3,
            retry_interval: Duration::from_millis(1),
        })))
        .build();
    let session = SessionBuilder::new()
        .known_nodes(contact_points())
        .default_execution_profile_handle(profile.into_handle())
        .timestamp_generator(Arc::new(StuckClock))
        .use_keyspace("system", false)
        .build()
        .await
        .unwrap();
    let store = CqlStore::from_session(Arc::new(session), keyspace).unwrap();
    let store = store.with_prefix(prefix).unwrap();
    assert!(store.location().ends_with(&format!("/{keyspace}?prefix={prefix}")));
    store.check(deadline()).await.unwrap();

    let orders = name("orders");
    let row = fresh(Definition::default());
    store.insert(&orders, &row, deadline()).await.unwrap();
    let to = at(10, 1);
    let moved = store.swap(&orders, &row, Change::Move { to }, deadline()).await;
    assert_eq!(moved.unwrap(), Swapped::Applied);
    let found = store.read(&orders, deadline()).await.unwrap().unwrap();
    assert_eq!(found.timestamp, to);
    let written = found.written.unwrap().value_us.unwrap();
    assert!(
        written > 1_000_000_000_000_000,
        "the write time must come from the server, not the session: {written}"
    );
}
