//! Replies to Redis commands. Only INCR and INCRBY may allocate IDs.

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;

use super::{array, start};

#[tokio::test]
async fn request_can_arrive_byte_by_byte() {
    let (running, mut client) = start(Options::default()).await;
    for id in 1..=3 {
        for byte in array(&["INCR", "orders"]).bytes() {
            client.send([byte]).await;
        }
        client.expect(&format!(":{id}\r\n")).await;
    }
    running.stop().await;
}

#[tokio::test]
async fn pipelined_requests_complete_in_order() {
    let (running, mut client) = start(Options::default()).await;
    Catalog::new(&running.store).create("invoices", Definition::default()).await.unwrap();
    let count = 20_000;
    let requests = array(&["incr", "orders"]) + "ECHO x\r\n" + &array(&["INCR", "invoices"]);
    let replies = (1..=count).map(|id| format!(":{id}\r\n$1\r\nx\r\n:{id}\r\n"));
    let replies = replies.collect::<Vec<_>>().concat();
    client.pipeline(&requests.repeat(count), &replies).await;
    running.stop().await;
}

#[tokio::test]
async fn incrby_returns_the_last_of_consecutive_ids() {
    let (running, mut client) = start(Options::default()).await;
    client.exchange("INCR orders", ":1\r\n").await;
    let mut last = 1;
    for count in [1, 50, 10_000, 3] {
        client.send(array(&["INCRBY", "orders", &count.to_string()])).await;
        let returned: i64 = client.line().await[1..].parse().unwrap();
        assert!(
            returned - count >= last,
            "the {count} IDs ending at {returned} must follow {last}"
        );
        last = returned;
    }
    client.exchange("INCR orders", &format!(":{}\r\n", last + 1)).await;
    running.stop().await;
}

#[tokio::test]
async fn incrby_requires_an_increment_of_one() {
    let (running, mut client) = start(Options::default()).await;
    running.create("evens", Definition::builder().start_value(2).increment_by(2)).await;
    client.expect_error("INCRBY evens 2", "`evens` increments by 2").await;
    client.exchange("INCR evens", ":2\r\n").await;
    client.exchange("INCRBY evens 1", ":4\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn unknown_name_fails_and_creates_nothing() {
    let (running, mut client) = start(Options::default()).await;
    for request in ["INCR ordres", "INCRBY ordres 5"] {
        client.expect_error(request, "`ordres` does not exist").await;
        client.expect_error(request, "did you mean `orders`?").await;
    }
    client.exchange("GET ordres", "$-1\r\n").await;
    client.exchange("EXISTS ordres orders", ":1\r\n").await;
    assert_eq!(Catalog::new(&running.store).list(None, 10).await.unwrap().len(), 1);
    running.stop().await;
}

#[tokio::test]
async fn reads_return_the_high_water_mark_without_allocating() {
    let (running, mut client) = start(Options::default()).await;
    client.exchange("GET orders", "$1\r\n0\r\n").await;
    client.exchange("INCR orders", ":1\r\n").await;
    client.exchange("TYPE orders", "+string\r\n").await;
    client.exchange("TTL orders", ":-1\r\n").await;
    client.exchange("TTL ordres", ":-2\r\n").await;
    let reserved = Catalog::new(&running.store).get("orders").await.unwrap().timestamp.value;
    assert!(reserved >= 1);
    let value = format!("${}\r\n{reserved}\r\n", reserved.to_string().len());
    client.exchange("GET orders", &value).await;
    client.exchange("MGET orders ordres", &format!("*2\r\n{value}$-1\r\n")).await;
    client.exchange("INCR orders", ":2\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn unsupported_commands_are_rejected_with_a_hint() {
    let (running, mut client) = start(Options::default()).await;
    for (request, hint) in [
        ("SET orders 1", "`lseq advance`"),
        ("DEL orders", "`lseq drop`"),
        ("FLUSHALL", "`lseq drop`"),
        ("EXPIRE orders 60", "a sequence never expires"),
        ("EXPIRE daily:20270101 60", "a key never expires, so no expiry was set; hint: remove"),
        ("HINCRBY tickets acme 1", "`lseq import`, then use `INCR NAME:KEY`"),
        ("CLUSTER SLOTS", "standalone"),
        ("SENTINEL MASTERS", "standalone"),
        ("DECR orders", "use INCR or INCRBY"),
        ("SELECT 1", "only database 0"),
        ("EVAL x 0", "unknown command 'EVAL'"),
        ("CONFIG GET databases", "unknown command 'CONFIG'"),
        ("INCR", "wrong number of arguments for 'incr' command"),
        ("CLIENT TRACKING ON", "unknown subcommand 'TRACKING'"),
    ] {
        client.expect_error(request, hint).await;
    }
    client.exchange("SELECT 0", "+OK\r\n").await;
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn client_input_cannot_inject_a_reply() {
    let (running, mut client) = start(Options::default()).await;
    let text = "x\r\n:1\r\n+OK\r\n";
    for request in [&[text][..], &["INCR", text], &["GET", text], &["CLIENT", text]] {
        client.send(array(request)).await;
        let response = client.line().await;
        assert!(response.starts_with("-ERR"), "{response}");
    }
    client.send(array(&["ECHO", text])).await;
    client.expect(&format!("${}\r\n{text}\r\n", text.len())).await;
    client.send(b"*2\r\n$4\r\nINCR\r\n$1\r\n\xff\r\n").await;
    assert!(client.line().await.contains("UTF-8"));
    client.exchange("PING", "+PONG\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn quit_closes_the_connection() {
    let (running, mut client) = start(Options::default()).await;
    client.send("INCR orders\r\nQUIT\r\nINCR orders\r\n").await;
    assert_eq!(client.read_until_closed().await, ":1\r\n+OK\r\n");
    running.stop().await;
}
