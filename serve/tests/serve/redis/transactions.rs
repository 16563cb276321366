//! MULTI, EXEC and DISCARD, which pipelines of many clients are sent in.

use lamport_seq_serve::Options;

use super::{array, start};

#[tokio::test]
async fn what_is_queued_is_run_in_order() {
    let (running, mut client) = start(Options::default()).await;
    client.ask("MULTI", "+OK\r\n").await;
    for request in ["INCR orders", "INCRBY orders 1", "GET ordres", "INCR ordres", "PING"] {
        client.ask(request, "+QUEUED\r\n").await;
    }
    client.ask("EXEC", "*5\r\n:1\r\n:2\r\n$-1\r\n").await;
    assert!(client.line().await.contains("`lseq create ordres`"));
    client.expect("+PONG\r\n").await;
    client.ask("INCR orders", ":3\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn nothing_is_taken_before_exec_or_without_it() {
    let (running, mut client) = start(Options::default()).await;
    client.ask("MULTI", "+OK\r\n").await;
    client.ask("INCR orders", "+QUEUED\r\n").await;
    client.ask("DISCARD", "+OK\r\n").await;
    client.ask("MULTI", "+OK\r\n").await;
    client.ask("INCR orders", "+QUEUED\r\n").await;
    client.problem("SET orders 1", "only move forward").await;
    client.ask("INCR orders", "+QUEUED\r\n").await;
    client.problem("EXEC", "EXECABORT").await;
    client.problem("EXEC", "no MULTI").await;
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn a_batch_of_ten_thousand_is_answered_and_an_endless_one_forgotten() {
    let (running, mut client) = start(Options::default()).await;
    let increment = array(&["INCRBY", "orders", "1"]);
    let count = 10_000;
    let queued = format!("+OK\r\n{}*{count}\r\n", "+QUEUED\r\n".repeat(count));
    let ids = (1..=count).map(|id| format!(":{id}\r\n")).collect::<Vec<_>>().concat();
    let batch = format!("MULTI\r\n{}EXEC\r\n", increment.repeat(count));
    client.ask_all(&batch, &(queued + &ids)).await;

    client.ask("MULTI", "+OK\r\n").await;
    let long = array(&["ECHO", &"x".repeat(1000)]);
    let mut queued = 0;
    let refusal = loop {
        client.send(&long).await;
        match client.line().await {
            answer if answer == "+QUEUED" => queued += 1,
            refusal => break refusal,
        }
        assert!(queued < 1000, "it holds all that it is sent");
    };
    assert!(refusal.contains("INCRBY takes many ids at once"), "{refusal}");
    client.problem("EXEC", "EXECABORT").await;
    client.ask("INCR orders", &format!(":{}\r\n", count + 1)).await;
    running.stop().await;
}
