//! Nodes that stand still: S13.

use std::time::{Duration, Instant};

use lamport_seq::{Catalog, State, StoreHandle};
use test_support::{Fault, SharedBuffer};

use crate::support::{Keyspace, REQUEST_TIMEOUT, contact_points, first_replica, tens};

/// On a session of the application's own, which takes a minute to notice a silent node, where one of the store's own takes a
/// few seconds.
fn on_the_drivers_defaults(keyspace: &Keyspace) -> StoreHandle {
    StoreHandle::new(keyspace.store().with_request_timeout(REQUEST_TIMEOUT).unwrap())
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_nodes_s13_a_paused_replica_is_avoided_before_the_driver_notices() {
    let keyspace = Keyspace::shared().await;
    let store = on_the_drivers_defaults(&keyspace);
    let sequence = tens(&store, "paused").await.unwrap();
    sequence.reserve(10).await.unwrap();
    let _paused = Fault::pause(first_replica(&keyspace, "paused"));
    let began = Instant::now();
    sequence.reserve(10).await.unwrap();
    let took = began.elapsed();
    assert!(took < 2 * REQUEST_TIMEOUT, "{took:?}");
    let began = Instant::now();
    for _ in 0..10 {
        sequence.reserve(10).await.unwrap();
    }
    let took = began.elapsed();
    assert!(took < REQUEST_TIMEOUT, "the silent node was asked again: {took:?}");
}

#[tokio::test]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_nodes_s13_nobody_waits_for_a_paused_node_to_prepare_a_statement() {
    let keyspace = Keyspace::shared().await;
    let store = on_the_drivers_defaults(&keyspace);
    tens(&store, "unprepared").await.unwrap().reserve(10).await.unwrap();
    let _paused = Fault::pause(first_replica(&keyspace, "unprepared"));
    let began = Instant::now();
    Catalog::new(&store).drop("unprepared").await.unwrap();
    let took = began.elapsed();
    // One statement is lost to the paused node, and the drop waits a little for its own to be prepared.
    assert!(took < 2 * REQUEST_TIMEOUT, "{took:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_nodes_s13_a_client_starts_with_a_node_paused() {
    let keyspace = Keyspace::shared().await;
    let store = keyspace.connect().await;
    tens(&store, "newcomer").await.unwrap().next_ids(10).await.unwrap();
    let _paused = Fault::pause(first_replica(&keyspace, "newcomer"));
    let began = Instant::now();
    let newcomer = tens(&keyspace.connect().await, "newcomer").await.unwrap();
    assert!(newcomer.next_id().await.unwrap() > 10);
    let took = began.elapsed();
    println!("a client that started with the first replica paused had an id after {took:?}");
    assert!(took < Duration::from_secs(20), "{took:?}");
}

#[tokio::test(flavor = "current_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_nodes_s13_a_minute_without_the_cluster_costs_callers_their_deadlines_and_nothing_else()
 {
    let log = SharedBuffer::default();
    let keyspace = Keyspace::shared().await;
    let store = keyspace.connect().await;
    let timeout = Duration::from_secs(5);
    let sequence = tens(&store, "away").timeout(timeout).await.unwrap();
    sequence.next_ids(10).await.unwrap();
    let guard = log.listen();
    {
        let _paused: Vec<_> = (1..=contact_points().len()).map(Fault::pause).collect();
        let away = Instant::now();
        while away.elapsed() < Duration::from_secs(60) {
            let began = Instant::now();
            let error = sequence.next_id().await.unwrap_err();
            let late = began.elapsed().saturating_sub(timeout);
            assert!(error.is_retryable() || error.is_unknown(), "{error:?}");
            assert!(late < Duration::from_secs(1), "{late:?} after the deadline");
            assert!(matches!(sequence.state(), State::Degraded { .. }));
        }
    }
    let began = Instant::now();
    let id = loop {
        match sequence.next_id().await {
            Ok(id) => break id,
            Err(error) => assert!(began.elapsed() < Duration::from_secs(30), "{error:?}"),
        }
    };
    println!("id {id} came {:?} after the cluster was back", began.elapsed());
    assert!(id > 10);
    drop(guard);
    let log = log.text();
    let ours: Vec<_> = log.lines().filter(|line| line.contains("lamport_seq")).collect();
    assert_eq!(ours.len(), 2, "{ours:#?}");
    assert!(ours[0].contains("does not answer as it should"), "{ours:#?}");
    assert!(ours[1].contains("answers again after"), "{ours:#?}");
}
