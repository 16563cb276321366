//! Behavior during a store outage.

use std::time::Duration;

use lamport_seq_serve::Options;
use test_support::faulty::FaultyStore;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::client::{Client, bind, execute, flush, parse, query, sync};
use crate::TestServer;

const NEXT: &str = "SELECT nextval('orders')";

/// Starts a server, opens its sequence without buffering IDs, and takes the store offline.
async fn without_ids(options: Options) -> (FaultyStore, TestServer, Client) {
    let store = FaultyStore::new();
    let running = TestServer::with_store(store.handle(), options).await;
    let mut client = Client::connect(running.postgres).await;
    assert_eq!(client.query("SELECT currval('orders')").await, ["E 55000", "Z I"]);
    store.set_unavailable(true);
    (store, running, client)
}

/// Sends a cancel request, and waits until the server has handled it.
async fn cancel(running: &TestServer, key: &[u8]) {
    let mut other = Client::open(running.postgres).await;
    other.stream.write_all(&[&[0, 0, 0, 16, 4, 210, 22, 46], key].concat()).await.unwrap();
    assert_eq!(other.stream.read(&mut [0]).await.unwrap(), 0, "cancel has no response");
}

#[tokio::test(start_paused = true)]
async fn cancel_request_aborts_a_query_without_allocating() {
    let (store, running, mut client) = without_ids(Options::default()).await;
    client.send(&[query(NEXT)]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    cancel(&running, &client.key).await;
    assert_eq!(client.until_ready().await, ["E 57014", "Z I"]);
    store.set_unavailable(false);
    assert_eq!(client.query(NEXT).await[1], "D 1");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn cancel_request_with_a_wrong_key_is_ignored() {
    let (store, running, mut client) = without_ids(Options::default()).await;
    client.send(&[query(NEXT)]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    // The key is a process ID followed by a secret.
    let mut wrong = client.key.clone();
    wrong[7] ^= 1;
    cancel(&running, &wrong).await;
    store.set_unavailable(false);
    assert_eq!(client.until_ready().await, ["T nextval", "D 1", "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn connection_survives_an_outage() {
    let options = Options { wait: Duration::from_secs(2), ..Options::default() };
    let (store, running, mut client) = without_ids(options).await;
    assert_eq!(client.query(NEXT).await, ["E 53000", "Z I"]);
    store.set_unavailable(false);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(client.query(NEXT).await[1], "D 1");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn ready_for_query_never_precedes_pending_rows() {
    let (store, running, mut client) = without_ids(Options::default()).await;
    let next = [parse("", NEXT), bind("", "", &[], false), execute("", 0), flush(), sync()];
    client.send(&[query("SELECT 1"), next.concat(), next.concat()]).await;
    // A query that needs no ID completes during the outage.
    assert_eq!(client.until_ready().await, ["T ?column?", "D 1", "C SELECT 1", "Z I"]);
    tokio::time::sleep(Duration::from_secs(1)).await;
    store.set_unavailable(false);
    for id in ["D 1", "D 2"] {
        assert_eq!(client.until_ready().await, ["1", "2", id, "C SELECT 1", "Z I"]);
    }
    running.stop().await;
}
