//! The extended query protocol: when IDs are allocated, and the order of responses.

use lamport_seq_serve::Options;

use super::client::{Client, bind, describe, execute, flush, message, parse, query, sync};
use super::start;
use crate::TestServer;

const NEXT: &str = "select nextval('orders')";

#[tokio::test]
async fn parse_bind_and_describe_allocate_nothing() {
    let (running, mut client) = start(Options::default()).await;
    for _ in 0..1000 {
        let messages = [parse("", NEXT), bind("", "", &[], false), describe('P', ""), sync()];
        assert_eq!(client.exchange(&messages).await, ["1", "2", "T nextval", "Z I"]);
    }
    assert_eq!(client.query(NEXT).await, ["T nextval", "D 1", "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn prepared_statement_returns_binary_without_describe() {
    let (running, mut client) = start(Options::default()).await;
    assert_eq!(client.exchange(&[parse("S_1", NEXT), sync()]).await, ["1", "Z I"]);
    for id in 1..=3 {
        let messages = [bind("", "S_1", &[], true), execute("", 0), sync()];
        let row = format!("D 000000000000000{id}");
        assert_eq!(client.exchange(&messages).await, ["2", &row, "C SELECT 1", "Z I"]);
    }
    running.stop().await;
}

#[tokio::test]
async fn flush_sends_pending_responses() {
    let (running, mut client) = start(Options::default()).await;
    client.send(&[parse("s", NEXT), describe('S', "s"), flush()]).await;
    for expected in ["1", "t", "T nextval"] {
        assert_eq!(client.next().await.unwrap(), expected);
    }
    client.send(&[bind("", "s", &[], false), execute("", 1), sync()]).await;
    assert_eq!(client.until_ready().await, ["2", "D 1", "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn error_skips_messages_until_sync() {
    let (running, mut client) = start(Options::default()).await;
    let wrong = parse("", "select nextval(");
    let messages = [wrong, parse("", NEXT), bind("", "", &[], false), execute("", 0), sync()];
    assert_eq!(client.exchange(&messages).await, ["E 42601", "Z I"]);
    assert_eq!(client.query(NEXT).await[1], "D 1", "no ID should have been allocated");
    running.stop().await;
}

#[tokio::test]
async fn portal_is_fetched_in_batches() {
    let (running, mut client) = start(Options::default()).await;
    let text = "select nextval($1) from generate_series(1, $2)";
    client
        .send(&[parse("", text), describe('S', ""), bind("p", "", &["orders", "5"], false)])
        .await;
    let messages = [execute("p", 2), execute("p", 2), execute("p", 2), execute("p", 2), sync()];
    let expected = [
        "1",
        "t 25 20",
        "T nextval",
        "2",
        "D 1",
        "D 2",
        "s",
        "D 3",
        "D 4",
        "s",
        "D 5",
        "C SELECT 1",
        "C SELECT 0",
        "Z I",
    ];
    assert_eq!(client.exchange(&messages).await, expected);
    // A portal ends with its transaction.
    assert_eq!(client.exchange(&[execute("p", 2), sync()]).await, ["E 34000", "Z I"]);
    assert_eq!(client.query(NEXT).await[1], "D 6");
    running.stop().await;
}

#[tokio::test]
async fn multi_statement_query_stops_at_the_first_error() {
    let (running, mut client) = start(Options::default()).await;
    let text =
        "begin; select nextval('orders'); select nextval('ordres'); select nextval('orders')";
    let expected = ["C BEGIN", "T nextval", "D 1", "C SELECT 1", "E 42P01", "Z E"];
    assert_eq!(client.query(text).await, expected);
    assert_eq!(client.query(NEXT).await, ["E 25P02", "Z E"]);
    assert_eq!(client.query("commit").await, ["C ROLLBACK", "Z I"]);
    // A syntax error anywhere prevents every statement from running.
    let text = "select nextval('orders'); select nextval(";
    assert_eq!(client.query(text).await, ["E 42601", "Z I"]);
    assert_eq!(client.query(NEXT).await[1], "D 2");
    running.stop().await;
}

#[tokio::test]
async fn statement_count_and_message_size_are_limited() {
    let (running, mut client) = start(Options::default()).await;
    let mut prepared = 0;
    while client.exchange(&[parse(&format!("s{prepared}"), NEXT), sync()]).await == ["1", "Z I"] {
        prepared += 1;
    }
    assert_eq!(prepared, 1000);
    assert_eq!(client.query("deallocate all").await, ["C DEALLOCATE ALL", "Z I"]);
    assert_eq!(client.exchange(&[parse("s0", NEXT), sync()]).await, ["1", "Z I"]);
    let long = format!("select 1 -- {}", "x".repeat(60_000));
    assert_eq!(client.query(&long).await[1], "D 1");
    client.send(&[query(&"x".repeat(70_000))]).await;
    assert_eq!(client.next().await.unwrap(), "E 08P01");
    running.stop().await;
}

#[tokio::test]
async fn protocol_violations_close_the_connection() {
    let running = TestServer::start(Options::default()).await;
    for wrong in [message(b'?', &[]), message(b'Q', &[b"no end"]), message(b'S', &[b"x"])] {
        let mut client = Client::connect(running.postgres).await;
        client.send(&[wrong]).await;
        assert_eq!(client.next().await.unwrap(), "E 08P01");
        assert_eq!(client.next().await, None);
    }
    running.stop().await;
}

#[tokio::test]
async fn idle_client_is_notified_of_shutdown() {
    let (running, mut client) = start(Options::default()).await;
    running.stop().await;
    assert_eq!(client.next().await.unwrap(), "E 57P01");
    assert_eq!(client.next().await, None);
}

#[tokio::test]
async fn large_result_does_not_block_other_clients() {
    let (running, mut client) =
        start(Options { ids_per_call: 1_000_000, ..Options::default() }).await;
    let text = "select nextval('orders') from generate_series(1, 100000)";
    client.send(&[query(text)]).await;
    assert_eq!(client.next().await.unwrap(), "T nextval");
    let mut other = Client::connect(running.postgres).await;
    assert_eq!(other.query(NEXT).await[1], "D 100001");
    for id in 1..=100_000 {
        assert_eq!(client.next().await.unwrap(), format!("D {id}"));
    }
    assert_eq!(client.until_ready().await, ["C SELECT 100000", "Z I"]);
    running.stop().await;
}
