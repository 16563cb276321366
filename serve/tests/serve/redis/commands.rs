//! What commands answer, and that only INCR and INCRBY take ids.

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;

use super::{array, start};

#[tokio::test]
async fn an_id_is_given_when_the_last_byte_of_the_request_is_there() {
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
async fn many_requests_at_once_are_answered_in_order() {
    let (running, mut client) = start(Options::default()).await;
    Catalog::new(&running.store).create("invoices", Definition::default()).await.unwrap();
    let count = 20_000;
    let requests = array(&["incr", "orders"]) + "ECHO x\r\n" + &array(&["INCR", "invoices"]);
    let answers = (1..=count).map(|id| format!(":{id}\r\n$1\r\nx\r\n:{id}\r\n"));
    let answers = answers.collect::<Vec<_>>().concat();
    client.ask_all(&requests.repeat(count), &answers).await;
    running.stop().await;
}

#[tokio::test]
async fn incrby_tells_the_last_of_its_neighbours() {
    let (running, mut client) = start(Options::default()).await;
    client.ask("INCR orders", ":1\r\n").await;
    let mut last = 1;
    for count in [1, 50, 10_000, 3] {
        client.send(array(&["INCRBY", "orders", &count.to_string()])).await;
        let told: i64 = client.line().await[1..].parse().unwrap();
        assert!(told - count >= last, "{count} ids up to {told} come after {last}");
        last = told;
    }
    client.ask("INCR orders", &format!(":{}\r\n", last + 1)).await;
    running.stop().await;
}

#[tokio::test]
async fn incrby_is_refused_where_ids_are_no_neighbours() {
    let (running, mut client) = start(Options::default()).await;
    let evens = Definition::builder().start_value(2).increment_by(2).build().unwrap();
    Catalog::new(&running.store).create("evens", evens).await.unwrap();
    client.problem("INCRBY evens 2", "`evens` goes on by 2").await;
    client.ask("INCR evens", ":2\r\n").await;
    client.ask("INCRBY evens 1", ":4\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn a_name_that_is_not_known_is_an_error_and_creates_nothing() {
    let (running, mut client) = start(Options::default()).await;
    for request in ["INCR ordres", "INCRBY ordres 5"] {
        client.problem(request, "`ordres` does not exist").await;
        client.problem(request, "`lseq create ordres`").await;
    }
    client.ask("GET ordres", "$-1\r\n").await;
    client.ask("EXISTS ordres orders", ":1\r\n").await;
    assert_eq!(Catalog::new(&running.store).list(None, 10).await.unwrap().len(), 1);
    running.stop().await;
}

#[tokio::test]
async fn looking_takes_no_id_and_is_never_too_low() {
    let (running, mut client) = start(Options::default()).await;
    client.ask("GET orders", "$1\r\n0\r\n").await;
    client.ask("INCR orders", ":1\r\n").await;
    client.ask("TYPE orders", "+string\r\n").await;
    client.ask("TTL orders", ":-1\r\n").await;
    client.ask("TTL ordres", ":-2\r\n").await;
    let reserved = Catalog::new(&running.store).get("orders").await.unwrap().timestamp.value;
    assert!(reserved >= 1);
    let value = format!("${}\r\n{reserved}\r\n", reserved.to_string().len());
    client.ask("GET orders", &value).await;
    client.ask("MGET orders ordres", &format!("*2\r\n{value}$-1\r\n")).await;
    client.ask("INCR orders", ":2\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn what_redis_could_do_to_a_counter_is_refused_with_a_hint() {
    let (running, mut client) = start(Options::default()).await;
    for (request, hint) in [
        ("SET orders 1", "`lseq advance`"),
        ("DEL orders", "`lseq drop`"),
        ("FLUSHALL", "`lseq drop`"),
        ("EXPIRE orders 60", "never expires"),
        ("DECR orders", "INCR gives the next"),
        ("SELECT 1", "only database 0"),
        ("EVAL x 0", "unknown command 'EVAL'"),
        ("CONFIG GET databases", "unknown command 'CONFIG'"),
        ("INCR", "wrong number of arguments for 'incr' command"),
        ("CLIENT TRACKING ON", "unknown subcommand 'TRACKING'"),
    ] {
        client.problem(request, hint).await;
    }
    client.ask("SELECT 0", "+OK\r\n").await;
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn text_of_a_client_stays_within_its_answer() {
    let (running, mut client) = start(Options::default()).await;
    let text = "x\r\n:1\r\n+OK\r\n";
    for request in [&[text][..], &["INCR", text], &["GET", text], &["CLIENT", text]] {
        client.send(array(request)).await;
        let answer = client.line().await;
        assert!(answer.starts_with("-ERR"), "{answer}");
    }
    client.send(array(&["ECHO", text])).await;
    client.expect(&format!("${}\r\n{text}\r\n", text.len())).await;
    client.send(b"*2\r\n$4\r\nINCR\r\n$1\r\n\xff\r\n").await;
    assert!(client.line().await.contains("UTF-8"));
    client.ask("PING", "+PONG\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn quit_ends_a_connection() {
    let (running, mut client) = start(Options::default()).await;
    client.send("INCR orders\r\nQUIT\r\nINCR orders\r\n").await;
    assert_eq!(client.end().await, ":1\r\n+OK\r\n");
    running.stop().await;
}
