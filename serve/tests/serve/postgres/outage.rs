//! When an id has to be waited for.

use std::time::Duration;

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::client::{Client, bind, execute, flush, parse, query, sync};
use crate::Running;
use test_support::faulty::FaultyStore;

const NEXT: &str = "SELECT nextval('orders')";

/// A server that has opened its sequence and has no id in memory, and its store.
async fn without_ids(options: Options) -> (FaultyStore, Running, Client) {
    let store = FaultyStore::new();
    let running = Running::over(store.handle(), options).await;
    let mut client = Client::connect(running.postgres).await;
    assert_eq!(client.query("SELECT currval('orders')").await, ["E 55000", "Z I"]);
    store.set_unavailable(true);
    (store, running, client)
}

#[tokio::test(start_paused = true)]
async fn a_cancel_request_ends_the_wait_and_takes_no_id() {
    let (store, running, mut client) = without_ids(Options::default()).await;
    let mut cancel = vec![0, 0, 0, 16, 4, 210, 22, 46];
    cancel.extend(&client.key);
    client.send(&[query(NEXT)]).await;
    tokio::time::sleep(Duration::from_secs(1)).await;
    // A wrong key cancels nothing.
    let mut wrong = cancel.clone();
    wrong[15] ^= 1;
    for request in [wrong, cancel] {
        let mut other = Client::open(running.postgres).await;
        other.stream.write_all(&request).await.unwrap();
        assert_eq!(other.stream.read(&mut [0]).await.unwrap(), 0, "there is no answer");
    }
    assert_eq!(client.until_ready().await, ["E 57014", "Z I"]);
    store.set_unavailable(false);
    assert_eq!(client.query(NEXT).await[1], "D 1");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn an_outage_is_no_reason_to_drop_the_connection() {
    let options = Options { wait: Duration::from_secs(2), ..Options::default() };
    let (store, running, mut client) = without_ids(options).await;
    assert_eq!(client.query(NEXT).await, ["E 53000", "Z I"]);
    store.set_unavailable(false);
    tokio::time::sleep(Duration::from_secs(10)).await;
    assert_eq!(client.query(NEXT).await[1], "D 1");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn readiness_does_not_overtake_rows_that_are_waited_for() {
    let (store, running, mut client) = without_ids(Options::default()).await;
    let next = [parse("", NEXT), bind("", "", &[], false), execute("", 0), flush(), sync()];
    client.send(&[query("SELECT 1"), next.concat(), next.concat()]).await;
    // What needs no id is answered before the store is back.
    assert_eq!(client.until_ready().await, ["T ?column?", "D 1", "C SELECT 1", "Z I"]);
    tokio::time::sleep(Duration::from_secs(1)).await;
    store.set_unavailable(false);
    for id in ["D 1", "D 2"] {
        assert_eq!(client.until_ready().await, ["1", "2", id, "C SELECT 1", "Z I"]);
    }
    running.stop().await;
}
