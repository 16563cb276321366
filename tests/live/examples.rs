//! Runs the examples that need a cluster.

use crate::support::{Keyspace, contact_points};
use test_support::run_example;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_existing_session_example() {
    let keyspace = Keyspace::create(3).await;
    let node = &contact_points()[0];
    let name = keyspace.name.clone();
    let environment = [("CASSANDRA", node.as_str()), ("KEYSPACE", name.as_str())];
    assert_eq!(run_example("existing_session", &environment), "order 1\n");
    assert_eq!(
        run_example("existing_session", &environment),
        "order 101\n",
        "a restart burns a block"
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_on_duty_example() {
    let keyspace = Keyspace::create(3).await;
    let node = &contact_points()[0];
    let environment = [("CASSANDRA", node.as_str()), ("KEYSPACE", keyspace.name.as_str())];
    let expected = "\
one write per row: 3 on duty, 2 leave, 1 left
one partition: 4 on duty, 3 want to leave: [\"left\", \"left\", \"stays\"], 2 left
retry: same outcome
";
    assert_eq!(run_example("on_duty", &environment), expected);
}
