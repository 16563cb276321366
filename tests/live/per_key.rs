//! Per-key sequences on a cluster.

use crate::support::Keyspace;

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_keys_count_separately_and_are_listed_apart_from_sequences() {
    let keyspace = Keyspace::create(test_support::replicas()).await;
    test_support::per_key::check_store(&keyspace.connect().await).await;
}
