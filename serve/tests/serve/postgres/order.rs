//! The extended protocol: when an id is taken, and in which order answers come.

use lamport_seq_serve::Options;

use super::client::{Client, bind, describe, execute, flush, message, parse, query, sync};
use super::start;
use crate::Running;

const NEXT: &str = "select nextval('orders')";

#[tokio::test]
async fn preparing_a_thousand_times_takes_no_id() {
    let (running, mut client) = start(Options::default()).await;
    for _ in 0..1000 {
        let messages = [parse("", NEXT), bind("", "", &[], false), describe('P', ""), sync()];
        assert_eq!(client.ask(&messages).await, ["1", "2", "T nextval", "Z I"]);
    }
    assert_eq!(client.query(NEXT).await, ["T nextval", "D 1", "C SELECT 1", "Z I"]);
    running.stop().await;
}

#[tokio::test]
async fn a_prepared_statement_is_executed_without_being_described_and_in_binary() {
    let (running, mut client) = start(Options::default()).await;
    assert_eq!(client.ask(&[parse("S_1", NEXT), sync()]).await, ["1", "Z I"]);
    for id in 1..=3 {
        let messages = [bind("", "S_1", &[], true), execute("", 0), sync()];
        let row = format!("D 000000000000000{id}");
        assert_eq!(client.ask(&messages).await, ["2", &row, "C SELECT 1", "Z I"]);
    }
    running.stop().await;
}

#[tokio::test]
async fn what_is_answered_is_sent_at_a_flush() {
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
async fn after_an_error_nothing_is_done_up_to_the_next_sync() {
    let (running, mut client) = start(Options::default()).await;
    let wrong = parse("", "select nextval(");
    let messages = [wrong, parse("", NEXT), bind("", "", &[], false), execute("", 0), sync()];
    assert_eq!(client.ask(&messages).await, ["E 42601", "Z I"]);
    assert_eq!(client.query(NEXT).await[1], "D 1", "no id was taken");
    running.stop().await;
}

#[tokio::test]
async fn rows_are_fetched_some_at_a_time() {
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
    assert_eq!(client.ask(&messages).await, expected);
    // A portal ends with its transaction.
    assert_eq!(client.ask(&[execute("p", 2), sync()]).await, ["E 34000", "Z I"]);
    assert_eq!(client.query(NEXT).await[1], "D 6");
    running.stop().await;
}

#[tokio::test]
async fn several_statements_are_answered_each_and_an_error_ends_the_rest() {
    let (running, mut client) = start(Options::default()).await;
    let text =
        "begin; select nextval('orders'); select nextval('ordres'); select nextval('orders')";
    let expected = ["C BEGIN", "T nextval", "D 1", "C SELECT 1", "E 42P01", "Z E"];
    assert_eq!(client.query(text).await, expected);
    assert_eq!(client.query(NEXT).await, ["E 25P02", "Z E"]);
    assert_eq!(client.query("commit").await, ["C ROLLBACK", "Z I"]);
    // A text that can't be understood as a whole does nothing.
    let text = "select nextval('orders'); select nextval(";
    assert_eq!(client.query(text).await, ["E 42601", "Z I"]);
    assert_eq!(client.query(NEXT).await[1], "D 2");
    running.stop().await;
}

#[tokio::test]
async fn what_a_client_keeps_has_a_bound() {
    let (running, mut client) = start(Options::default()).await;
    let mut prepared = 0;
    while client.ask(&[parse(&format!("s{prepared}"), NEXT), sync()]).await == ["1", "Z I"] {
        prepared += 1;
    }
    assert_eq!(prepared, 1000);
    assert_eq!(client.query("deallocate all").await, ["C DEALLOCATE ALL", "Z I"]);
    assert_eq!(client.ask(&[parse("s0", NEXT), sync()]).await, ["1", "Z I"]);
    let long = format!("select 1 -- {}", "x".repeat(60_000));
    assert_eq!(client.query(&long).await[1], "D 1");
    client.send(&[query(&"x".repeat(70_000))]).await;
    assert_eq!(client.next().await.unwrap(), "E 08P01");
    running.stop().await;
}

#[tokio::test]
async fn messages_that_no_client_sends_end_the_connection() {
    let running = Running::start(Options::default()).await;
    for wrong in [message(b'?', &[]), message(b'Q', &[b"no end"]), message(b'S', &[b"x"])] {
        let mut client = Client::connect(running.postgres).await;
        client.send(&[wrong]).await;
        assert_eq!(client.next().await.unwrap(), "E 08P01");
        assert_eq!(client.next().await, None);
    }
    running.stop().await;
}

#[tokio::test]
async fn an_idle_client_is_told_that_the_server_ends() {
    let (running, mut client) = start(Options::default()).await;
    running.stop().await;
    assert_eq!(client.next().await.unwrap(), "E 57P01");
    assert_eq!(client.next().await, None);
}

#[tokio::test]
async fn a_long_answer_keeps_nobody_waiting() {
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
