//! The `watermarks` table on a real cluster (S18).

use test_support::watermarks::assert_forward_only;

use crate::support::Keyspace;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_s18_watermarks_only_move_forward() {
    let keyspace = Keyspace::shared().await;
    assert_forward_only(&keyspace.store()).await;
}
