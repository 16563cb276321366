//! MULTI, EXEC and DISCARD, which many clients use for pipelines.

use lamport_seq_serve::Options;

use super::{Client, array, start};
use crate::TestServer;

#[tokio::test]
async fn queued_commands_run_in_order() {
    let (running, mut client) = start(Options::default()).await;
    client.exchange("MULTI", "+OK\r\n").await;
    for request in ["INCR orders", "INCRBY orders 1", "GET ordres", "INCR ordres", "PING"] {
        client.exchange(request, "+QUEUED\r\n").await;
    }
    client.exchange("EXEC", "*5\r\n:1\r\n:2\r\n$-1\r\n").await;
    assert!(client.line().await.contains("did you mean `orders`?"));
    client.expect("+PONG\r\n").await;
    client.exchange("INCR orders", ":3\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn only_exec_allocates() {
    let (running, mut client) = start(Options::default()).await;
    client.exchange("MULTI", "+OK\r\n").await;
    client.exchange("INCR orders", "+QUEUED\r\n").await;
    client.exchange("DISCARD", "+OK\r\n").await;
    client.exchange("MULTI", "+OK\r\n").await;
    client.exchange("INCR orders", "+QUEUED\r\n").await;
    client.expect_error("SET orders 1", "only move forward").await;
    client.exchange("INCR orders", "+QUEUED\r\n").await;
    client.expect_error("EXEC", "EXECABORT").await;
    client.expect_error("EXEC", "no MULTI").await;
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn queue_holds_ten_thousand_commands_but_is_bounded() {
    let (running, mut client) = start(Options::default()).await;
    let increment = array(&["INCRBY", "orders", "1"]);
    let count = 10_000;
    let queued = format!("+OK\r\n{}*{count}\r\n", "+QUEUED\r\n".repeat(count));
    let ids = (1..=count).map(|id| format!(":{id}\r\n")).collect::<Vec<_>>().concat();
    let batch = format!("MULTI\r\n{}EXEC\r\n", increment.repeat(count));
    client.pipeline(&batch, &(queued + &ids)).await;

    client.exchange("MULTI", "+OK\r\n").await;
    let long = array(&["ECHO", &"x".repeat(1000)]);
    let mut queued = 0;
    let error = loop {
        client.send(&long).await;
        match client.line().await {
            response if response == "+QUEUED" => queued += 1,
            error => break error,
        }
        assert!(queued < 1000, "the queue is unbounded");
    };
    assert!(error.contains("transaction is too large"), "{error}");
    client.expect_error("EXEC", "EXECABORT").await;
    client.exchange("INCR orders", &format!(":{}\r\n", count + 1)).await;
    running.stop().await;
}

#[tokio::test]
async fn transactions_share_the_memory_limit() {
    let running =
        TestServer::with_config(Options::default(), |config| config.client_memory(1 << 20)).await;
    let echo = array(&["ECHO", &"x".repeat(1000)]);
    let queue = async |count: usize| {
        let mut client = Client::new(&running).await;
        client.exchange("MULTI", "+OK\r\n").await;
        client.pipeline(&echo.repeat(count), &"+QUEUED\r\n".repeat(count)).await;
        client
    };
    let (mut first, _second, mut third) = (queue(500).await, queue(500).await, queue(16).await);
    third.send(&echo).await;
    assert!(third.line().await.starts_with("-OOM"));
    third.expect_error("EXEC", "EXECABORT").await;
    third.exchange("INCR orders", ":1\r\n").await;
    first.exchange("DISCARD", "+OK\r\n").await;
    queue(500).await;
}
