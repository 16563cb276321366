//! Scenarios from bug reports against similar servers.

use lamport_seq::testing::MemoryStore;
use lamport_seq::{Catalog, Definition, StoreHandle};
use lamport_seq_serve::Options;
use test_support::faulty::FaultyStore;

use super::{Client, array, start};
use crate::{TestServer, orders_seq};

#[tokio::test]
async fn two_servers_issue_no_duplicates() {
    let one = TestServer::start(Options::default()).await;
    let other = TestServer::with_store(one.store.clone(), Options::default()).await;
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
async fn strict_sequence_is_ordered_across_servers() {
    let one = TestServer::start(Options::default()).await;
    one.create("invoices", Definition::builder().strict(true)).await;
    let other = TestServer::with_store(one.store.clone(), Options::default()).await;
    let mut clients = [Client::new(&one).await, Client::new(&other).await];
    for id in 1..=100 {
        clients[id % 2].exchange("INCR invoices", &format!(":{id}\r\n")).await;
    }
    one.stop().await;
    other.stop().await;
}

#[tokio::test]
async fn invalid_count_is_rejected_without_allocating() {
    let (running, mut client) = start(Options::default()).await;
    for count in
        ["0", "-1", "1.5", "18446744073709551616", "9223372036854775807", "10001", "", " 1", "x"]
    {
        client.send(array(&["INCRBY", "orders", count])).await;
        let response = client.line().await;
        assert!(response.starts_with("-ERR "), "{count}: {response}");
    }
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn request_beyond_the_remaining_ids_allocates_nothing() {
    let (running, mut client) = start(Options::default()).await;
    running.create("few", Definition::builder().max_value(10)).await;
    client.expect_error("INCRBY few 11", "10 IDs remain").await;
    client.exchange("INCRBY few 10", ":10\r\n").await;
    client.expect_error("INCR few", "exhausted").await;
    running.stop().await;
}

#[tokio::test]
async fn incrby_can_consume_a_sequence_completely() {
    let (running, mut client) = start(Options::default()).await;
    running.create("small", Definition::builder().max_value(120)).await;
    for (line, last) in [
        ("INCRBY small 50", 50),
        ("INCRBY small 50", 100),
        ("INCR small", 101),
        ("INCRBY small 19", 120),
    ] {
        client.exchange(line, &format!(":{last}\r\n")).await;
    }
    running.stop().await;
}

#[tokio::test]
async fn hello_negotiates_the_protocol_version() {
    let (running, mut client) = start(Options::default()).await;
    let response = |head, version| {
        let texts = "$6\r\nserver\r\n$5\r\nredis\r\n$7\r\nversion\r\n$5\r\n7.2.0\r\n\
                     $4\r\nmode\r\n$10\r\nstandalone\r\n$4\r\nrole\r\n$6\r\nmaster\r\n";
        format!(
            "{head}\r\n{texts}$5\r\nproto\r\n:{version}\r\n$2\r\nid\r\n:1\r\n\
             $7\r\nmodules\r\n*0\r\n"
        )
    };
    client.exchange("HELLO 3 AUTH default lab", &response("%7", 3)).await;
    client.exchange("GET ordres", "_\r\n").await;
    client.exchange("HELLO", &response("%7", 3)).await;
    client.exchange("HELLO 2", &response("*14", 2)).await;
    client.exchange("GET ordres", "$-1\r\n").await;
    client.expect_error("HELLO 4", "-NOPROTO").await;
    running.stop().await;
}

#[tokio::test]
async fn info_reports_a_ready_primary() {
    let (running, mut client) = start(Options::default()).await;
    client.send("INFO\r\nQUIT\r\n").await;
    let info = client.read_until_closed().await;
    for line in ["redis_version:7.2.0", "loading:0", "role:master"] {
        assert!(info.lines().any(|field| field == line), "{info}");
    }
    running.stop().await;
}

#[tokio::test]
async fn retried_request_gets_a_new_id() {
    let (running, mut first) = start(Options::default()).await;
    first.send("INCR orders\r\n").await;
    let mut again = Client::new(&running).await;
    again.send("INCR orders\r\n").await;
    // Also read the reply that the first client gave up on.
    let (late, second) = (first.line().await, again.line().await);
    assert_ne!(late, second);
    running.stop().await;
}

/// A hint to create a sequence with the view's name would lead to duplicate IDs.
#[tokio::test]
async fn request_for_a_view_points_to_its_sequence() {
    let options = Options { views: vec![orders_seq()], ..Options::default() };
    let (running, mut client) = start(options).await;
    for line in ["INCR orders_seq", "INCRBY orders_seq 10", "GET orders_seq"] {
        client.expect_error(line, "ERR `orders_seq` is a view of `orders`, for PostgreSQL").await;
    }
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

/// Spring's `RedisAtomicLong` sends SETNX, and Django's `cache.add` sends SET with NX.
#[tokio::test]
async fn set_if_absent_never_changes_or_creates_a_sequence() {
    let (running, mut client) = start(Options::default()).await;
    for id in 1..=2 {
        client.exchange("SETNX orders 0", ":0\r\n").await;
        for options in ["NX", "EX 300 NX", "nx px 5", "NX KEEPTTL"] {
            client.exchange(&format!("SET orders 0 {options}"), "$-1\r\n").await;
        }
        client.exchange("INCRBY orders 1", &format!(":{id}\r\n")).await;
    }
    for request in ["SETNX ordres 0", "SET ordres 0 NX"] {
        client.expect_error(request, "does not exist").await;
    }
    for rest in ["NX", "0 XX", "0 NX XX", "0 NX GET", "0 EX NX", "0 EX 5", "0 NX EX"] {
        client.expect_error(&format!("SET orders {rest}"), "cannot set a sequence").await;
    }
    running.stop().await;
}

#[tokio::test]
async fn set_if_absent_rejects_a_value_that_the_sequence_has_not_reached() {
    let store = StoreHandle::new(MemoryStore::new());
    let running = TestServer::with_store(store.clone(), Options::default()).await;
    let catalog = Catalog::new(&store);
    for (name, start, increment) in [("tens", 1001, 10), ("down", -1, -1)] {
        let definition = Definition::builder().start_value(start).increment_by(increment);
        catalog.create(name, definition.build().unwrap()).await.unwrap();
    }

    let mut client = Client::new(&running).await;
    for request in ["SETNX orders 1", "SET orders 5000 NX", "SETNX tens 1001", "SETNX down -1"] {
        client.expect_error(request, "nothing was changed; hint: use `lseq advance`").await;
    }
    client.expect_error("SETNX orders 5e3", "not an integer").await;
    for request in ["SETNX tens 0", "SETNX tens 1000", "SETNX down 0"] {
        client.exchange(request, ":0\r\n").await;
    }

    // An application may send the largest ID of its table at every start.
    client.exchange("INCR orders", ":1\r\n").await;
    client.exchange("SETNX orders 1", ":0\r\n").await;
    client.expect_error("SETNX orders 5000", "has not reached").await;
    client.exchange("INCR orders", ":2\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn framework_commands_work_during_a_store_outage() {
    let store = FaultyStore::new();
    let running = TestServer::with_store(store.handle(), Options::default()).await;
    let mut client = Client::new(&running).await;
    client.exchange("INCR orders", ":1\r\n").await;
    store.set_unavailable(true);
    client.exchange("GET __Booksleeve_TieBreak", "$-1\r\n").await;
    client.exchange("SETNX orders 0", ":0\r\n").await;
    client.exchange("EXISTS orders", ":1\r\n").await;
    client.exchange("INCRBY orders 1", ":2\r\n").await;
}
