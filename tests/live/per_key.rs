//! Per-key sequences on a cluster.

use lamport_seq::Catalog;
use lamport_seq::recovery::{Declaration, declare};

use crate::support::Keyspace;

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_keys_count_separately_and_are_listed_apart_from_sequences() {
    let keyspace = Keyspace::create(test_support::replicas()).await;
    // Nodes with default settings refuse keys otherwise.
    let catalog = Catalog::new(&keyspace.connect().await);
    declare(&catalog, Declaration::Skip { allows_keys: true }).await.unwrap();

    test_support::per_key::check_store(&keyspace.connect().await).await;
}
