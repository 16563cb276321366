//! Runs the store conformance suite against Cassandra.

use std::panic::AssertUnwindSafe;

use futures::FutureExt;
use lamport_seq::__private::conformance::{CLAUSES, LEASE_CLAUSES};
use lamport_seq::store::cql::CqlStore;
use test_support::replicas;

use crate::support::Keyspace;

#[tokio::test(flavor = "multi_thread", worker_threads = 4)]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_cassandra_passes_the_conformance_suite() {
    let keyspace = Keyspace::create(replicas()).await;
    let store = CqlStore::from_session(keyspace.session.clone(), &keyspace.name).unwrap();
    let mut failed = Vec::new();
    for case in CLAUSES.iter().chain(LEASE_CLAUSES) {
        // Run every case, so that one failure does not hide another.
        if AssertUnwindSafe(case.check(&store)).catch_unwind().await.is_err() {
            failed.push(case.name);
        }
    }
    assert!(failed.is_empty(), "failed conformance cases: {failed:?}");
}
