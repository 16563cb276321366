//! What users of other servers have reported, asked of this one.

use lamport_seq::{Catalog, Definition};
use lamport_seq_serve::Options;

use super::{Client, array, start};
use crate::{Running, orders_seq};

#[tokio::test]
async fn two_servers_behind_one_balancer_never_give_an_id_twice() {
    let one = Running::start(Options::default()).await;
    let other = Running::over(one.store.clone(), Options::default()).await;
    let mut clients = [Client::new(&one).await, Client::new(&other).await];
    let mut ids = Vec::new();
    for _ in 0..2000 {
        for client in &mut clients {
            client.send("INCR orders\r\n").await;
            ids.push(client.line().await);
        }
    }
    ids.sort_unstable();
    ids.dedup();
    assert_eq!(ids.len(), 4000);
    one.stop().await;
    other.stop().await;
}

#[tokio::test]
async fn a_strict_sequence_is_in_order_over_all_servers() {
    let one = Running::start(Options::default()).await;
    let strict = Definition::builder().strict(true).build().unwrap();
    Catalog::new(&one.store).create("invoices", strict).await.unwrap();
    let other = Running::over(one.store.clone(), Options::default()).await;
    let mut clients = [Client::new(&one).await, Client::new(&other).await];
    for id in 1..=100 {
        clients[id % 2].ask("INCR invoices", &format!(":{id}\r\n")).await;
    }
    one.stop().await;
    other.stop().await;
}

#[tokio::test]
async fn a_count_that_is_none_is_an_error_and_takes_no_id() {
    let (running, mut client) = start(Options::default()).await;
    for count in
        ["0", "-1", "1.5", "18446744073709551616", "9223372036854775807", "10001", "", " 1", "x"]
    {
        client.send(array(&["INCRBY", "orders", count])).await;
        let answer = client.line().await;
        assert!(answer.starts_with("-ERR "), "{count}: {answer}");
    }
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn who_asks_for_more_than_is_left_gets_none() {
    let (running, mut client) = start(Options::default()).await;
    let ten = Definition::builder().max_value(10).build().unwrap();
    Catalog::new(&running.store).create("few", ten).await.unwrap();
    client.problem("INCRBY few 11", "10 IDs remain").await;
    client.ask("INCRBY few 10", ":10\r\n").await;
    client.problem("INCR few", "exhausted").await;
    running.stop().await;
}

/// The second call was refused, with 70 ids left.
#[tokio::test]
async fn a_sequence_that_gives_neighbours_gives_them_to_its_end() {
    let (running, mut client) = start(Options::default()).await;
    let small = Definition::builder().max_value(120).build().unwrap();
    Catalog::new(&running.store).create("small", small).await.unwrap();
    for (line, last) in [
        ("INCRBY small 50", 50),
        ("INCRBY small 50", 100),
        ("INCR small", 101),
        ("INCRBY small 19", 120),
    ] {
        client.ask(line, &format!(":{last}\r\n")).await;
    }
    running.stop().await;
}

#[tokio::test]
async fn hello_3_is_answered_with_a_map() {
    let (running, mut client) = start(Options::default()).await;
    let answer = |head, version| {
        let texts = "$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.2.0\r\n\
                     $4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n";
        format!(
            "{head}\r\n{texts}$5\r\nproto\r\n:{version}\r\n$2\r\nid\r\n:1\r\n$7\r\nmodules\r\n*0\r\n"
        )
    };
    client.ask("HELLO 3 AUTH default lab", &answer("%7", 3)).await;
    client.ask("GET ordres", "_\r\n").await;
    client.ask("HELLO", &answer("%7", 3)).await;
    client.ask("HELLO 2", &answer("*14", 2)).await;
    client.ask("GET ordres", "$-1\r\n").await;
    client.problem("HELLO 4", "-NOPROTO").await;
    running.stop().await;
}

#[tokio::test]
async fn info_says_that_the_server_is_ready() {
    let (running, mut client) = start(Options::default()).await;
    client.send("INFO\r\nQUIT\r\n").await;
    let info = client.end().await;
    for line in ["redis_version:7.2.0", "loading:0", "role:master"] {
        assert!(info.lines().any(|said| said == line), "{info}");
    }
    running.stop().await;
}

#[tokio::test]
async fn a_client_that_asks_again_after_a_timeout_gets_another_id() {
    let (running, mut impatient) = start(Options::default()).await;
    impatient.send("INCR orders\r\n").await;
    let mut again = Client::new(&running).await;
    again.send("INCR orders\r\n").await;
    // The answer that the client did not wait for.
    let (late, second) = (impatient.line().await, again.line().await);
    assert_ne!(late, second);
    running.stop().await;
}

/// It was told to create the sequence, which would have given ids that `orders` had given.
#[tokio::test]
async fn who_asks_for_a_view_is_sent_to_its_sequence() {
    let options = Options { views: vec![orders_seq()], ..Options::default() };
    let (running, mut client) = start(options).await;
    for line in ["INCR orders_seq", "INCRBY orders_seq 10", "GET orders_seq"] {
        client.problem(line, "ERR `orders_seq` is a view of `orders`, for PostgreSQL").await;
    }
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}
