//! Malformed requests, slow clients, outages and resource limits.

use std::time::Duration;

use lamport_seq_serve::Options;
use test_support::faulty::FaultyStore;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::net::TcpSocket;

use super::{Client, array, start};
use crate::TestServer;

#[tokio::test]
async fn malformed_requests_allocate_nothing() {
    let running = TestServer::start(Options::default()).await;
    let long = ["INCR", "orders", &"x".repeat(1025)];
    for (garbage, message) in [
        (vec![b'x'; 64 * 1024], "exceeds 1024 bytes"),
        (vec![0; 64 * 1024], "not for PostgreSQL"),
        (b"*2\r\nINCR orders\r\n".to_vec(), "expected an array"),
        (array(&long).into_bytes(), "exceeds 1024 bytes"),
        (array(&["INCR"; 65]).into_bytes(), "more than 64 arguments"),
        (b"\x16\x03\x01\x02\x00\x01".to_vec(), "looks like TLS"),
        (b"POST / HTTP/1.1\r\nHost: x\r\n\r\nINCR orders\r\n".to_vec(), "not for HTTP"),
    ] {
        let mut client = Client::new(&running).await;
        // The server may close the connection before the write completes.
        let _ = client.0.write_all(&garbage).await;
        let last = client.read_until_closed().await;
        assert!(last.is_empty() || last.contains(message), "{last}");
    }
    Client::new(&running).await.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn partial_requests_allocate_nothing_and_block_no_one() {
    let running = TestServer::start(Options::default()).await;
    let whole = array(&["INCR", "orders"]);
    for length in 1..whole.len() {
        Client::new(&running).await.send(&whole[..length]).await;
    }
    Client::new(&running).await.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn client_that_does_not_read_times_out() {
    let running = TestServer::start(Options::default()).await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    let mut stalled = socket.connect(running.redis).await.unwrap();
    stalled.write_all(b"PING\r\n").await.unwrap();
    tokio::time::pause();
    let requests = "PING\r\n".repeat(10_000);
    // Without backpressure and a write timeout, this loop would never end.
    while stalled.write_all(requests.as_bytes()).await.is_ok() {}
    Client::new(&running).await.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn connection_limit_is_reported() {
    let (running, mut client) = start(Options { connections: 1, ..Options::default() }).await;
    client.exchange("PING", "+PONG\r\n").await;
    let mut other = Client::new(&running).await;
    assert_eq!(other.read_until_closed().await, "-ERR max number of clients reached\r\n");
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn completed_replies_are_flushed_before_waiting_for_the_store() {
    let store = FaultyStore::new();
    let options = Options { wait: Duration::from_secs(3600), ..Options::default() };
    let running = TestServer::with_store(store.handle(), options).await;
    let mut client = Client::new(&running).await;
    client.exchange("INCRBY orders 10000", ":10000\r\n").await;
    store.set_unavailable(true);
    // Request more IDs than are buffered.
    client.send("PING\r\nINCRBY orders 10000\r\nINCRBY orders 10000\r\nPING\r\n").await;
    client.expect("+PONG\r\n").await;
    store.set_unavailable(false);
    client.line().await;
    client.line().await;
    client.expect("+PONG\r\n").await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn outage_error_suggests_a_retry() {
    let store = FaultyStore::new();
    let running = TestServer::with_store(store.handle(), Options::default()).await;
    let mut client = Client::new(&running).await;
    store.set_unavailable(true);
    client.send("INCR orders\r\n").await;
    let refused = client.line().await;
    assert!(refused.contains("; hint: try again"), "{refused}");
    store.set_unavailable(false);
    running.stop().await;
}

#[tokio::test]
async fn shutdown_closes_connections_between_requests() {
    let (running, mut client) = start(Options::default()).await;
    client.exchange("INCR orders", ":1\r\n").await;
    let mut client = BufStream::new(client.0);
    let requests = tokio::spawn(async move {
        for id in 2.. {
            let mut response = String::new();
            let is_sent = client.write_all(b"INCR orders\r\n").await.and(client.flush().await);
            if is_sent.is_err() || client.read_line(&mut response).await.unwrap_or(0) == 0 {
                break;
            }
            assert_eq!(response, format!(":{id}\r\n"), "replies must be complete");
        }
    });
    running.stop().await;
    requests.await.unwrap();
}
