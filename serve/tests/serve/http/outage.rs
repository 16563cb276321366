//! Reserves and deployment checks while a database is down.

use std::time::Duration;

use lamport_seq::__private::{open_per_key, open_sequence};
use lamport_seq::Definition;
use lamport_seq_serve::Options;
use test_support::outage::Databases;
use test_support::outage::Link::{Down, Up};
use tokio::time::{sleep, timeout};

use super::{fetch, send};
use crate::TestServer;

/// Starts a server, and waits until it has opened its sequences without any request.
async fn start(databases: &Databases) -> TestServer {
    let (catalog, builder) = (databases.catalog(), Definition::builder);
    catalog.create("invoices", builder().strict(true).build().unwrap()).await.unwrap();
    catalog.create("new", Definition::default()).await.unwrap();
    let orders = open_sequence(&databases.handle(), "orders");
    orders.create_if_missing(Definition::default()).await.unwrap().reserve(1).await.unwrap();
    catalog.create_per_key("tickets", Definition::default()).await.unwrap();
    let (ahead, wait) = (Duration::from_secs(3600), Duration::from_secs(1));
    let options = Options { ahead, wait, ..Options::default() };
    let server = TestServer::with_store(databases.handle(), options).await;
    await_metric(&server, r#"reserve_seconds{sequence="orders"} 5400"#).await;
    await_metric(&server, "server_ahead_seconds 3600").await;
    await_metric(&server, r#"degraded{sequence="invoices"} 0"#).await;
    await_metric(&server, r#"degraded{sequence="tickets"} 0"#).await;
    server
}

async fn await_metric(server: &TestServer, line: &str) {
    let appears = async {
        while !fetch(server.http, "GET /metrics", "").await.body.contains(line) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(Duration::from_secs(60), appears).await.expect(line);
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product"]
async fn real_time_unused_sequences_are_served_and_other_requests_name_the_database() {
    let databases = Databases::start().await;
    let server = start(&databases).await;
    databases.set(Up, Down);
    await_metric(&server, r#"degraded{sequence="orders"} 1"#).await;
    assert_eq!(fetch(server.http, "POST /v1/sequences/orders/ids", "").await.json()["id"], "2");
    for path in ["invoices/ids", "tickets/ids?key=a", "new/ids"] {
        let response = fetch(server.http, &format!("POST /v1/sequences/{path}"), "").await;
        assert_eq!(response.status, 503);
        assert!(response.problem().contains("postgres://sql1/lseq"), "{response:?}");
    }
    let reply =
        send(server.redis, b"*2\r\n$4\r\nINCR\r\n$8\r\ninvoices\r\n*1\r\n$4\r\nQUIT\r\n").await;
    assert!(reply.contains("postgres://sql1/lseq"), "{reply}");
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product"]
async fn real_time_deployment_checks_see_the_reservations_of_others_in_either_database() {
    for (store, independent) in [(Up, Down), (Down, Up)] {
        let databases = Databases::start().await;
        let (server, other) = (start(&databases).await, databases.handle());
        let get = async |path| fetch(server.http, &format!("GET /v1/sequences/{path}"), "").await;
        assert!(get("orders").await.json()["stale"].is_null());
        open_per_key(&other, "tickets").await.unwrap().next_id("a").await.unwrap();
        open_sequence(&other, "invoices").await.unwrap().reserve(7).await.unwrap();
        open_sequence(&other, "orders").await.unwrap().reserve(100).await.unwrap();
        databases.set(store, independent);
        for (path, last) in [("orders", "5501"), ("invoices", "7"), ("tickets?key=a", "1")] {
            let state = get(path).await.json();
            assert!(state["last_reserved"] == last && state["stale"] == true, "{state}");
        }
        databases.set(Down, Down);
        assert_eq!(get("orders").await.json()["stale"], true);
        assert_eq!(get("missing").await.status, 503);
    }
}

/// A deployment check compares `last_reserved` with the IDs in its table.
#[tokio::test]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_a_new_sequence_can_be_checked_but_has_no_buffer_until_its_first_id() {
    let databases = Databases::start().await;
    let server = start(&databases).await;
    await_metric(&server, "server_ready 1").await;
    for link in [Down, Up] {
        databases.set(link, link);
        let state = fetch(server.http, "GET /v1/sequences/new", "").await.json();
        assert_eq!(state["last_reserved"], "0");
    }
    assert_eq!(fetch(server.http, "POST /v1/sequences/new/ids", "").await.json()["id"], "1");
    await_metric(&server, r#"reserve_seconds{sequence="new"} 5"#).await;
}
