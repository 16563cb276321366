//! The gapless invoice example, with concurrent writers and abandoned batches.

use test_support::run_example;

use crate::support::{Keyspace, contact_points, lock_schema};

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_gapless_invoices_example() {
    let keyspace = Keyspace::create(test_support::replicas()).await;
    let node = &contact_points()[0];
    let environment = [("CASSANDRA", node.as_str()), ("KEYSPACE", keyspace.name.as_str())];
    let _schema_lock = lock_schema().await;
    // The second run shows that no abandoned batch of the first took a number.
    let printed = [(); 2].map(|()| run_example("gapless_invoices", &environment)).concat();
    let expected: Vec<_> = (1..=40).map(|number| format!("INV-2027-{number:04}")).collect();
    assert_eq!(printed.lines().collect::<Vec<_>>(), expected);
}
