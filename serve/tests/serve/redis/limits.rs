//! Clients that send garbage, half a request or nothing, or don't read: none takes an id or holds anything.

use std::time::Duration;

use lamport_seq_serve::Options;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufStream};
use tokio::net::TcpSocket;

use super::{Client, array, start};
use crate::Running;
use test_support::faulty::FaultyStore;

#[tokio::test]
async fn garbage_takes_no_id() {
    let running = Running::start(Options::default()).await;
    let long = ["INCR", "orders", &"x".repeat(1025)];
    for (garbage, says) in [
        (vec![b'x'; 64 * 1024], "at most 1024 bytes"),
        (vec![0; 64 * 1024], "not for PostgreSQL"),
        (b"*2\r\nINCR orders\r\n".to_vec(), "a request is"),
        (array(&long).into_bytes(), "at most 1024 bytes"),
        (array(&["INCR"; 65]).into_bytes(), "at most 64 arguments"),
        (b"\x16\x03\x01\x02\x00\x01".to_vec(), "looks like TLS"),
        (b"POST / HTTP/1.1\r\nHost: x\r\n\r\nINCR orders\r\n".to_vec(), "not for HTTP"),
    ] {
        let mut client = Client::new(&running).await;
        // The server may have ended the connection before it is all sent.
        let _ = client.0.write_all(&garbage).await;
        let last = client.end().await;
        assert!(last.is_empty() || last.contains(says), "{last}");
    }
    Client::new(&running).await.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn half_a_request_takes_no_id_and_keeps_nobody_waiting() {
    let running = Running::start(Options::default()).await;
    let whole = array(&["INCR", "orders"]);
    for length in 1..whole.len() {
        Client::new(&running).await.send(&whole[..length]).await;
    }
    Client::new(&running).await.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn who_does_not_read_is_sent_away() {
    let running = Running::start(Options::default()).await;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    let mut deaf = socket.connect(running.redis).await.unwrap();
    deaf.write_all(b"PING\r\n").await.unwrap();
    tokio::time::pause();
    let requests = "PING\r\n".repeat(10_000);
    // It could go on for ever, if the server read without being read.
    while deaf.write_all(requests.as_bytes()).await.is_ok() {}
    Client::new(&running).await.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn one_client_too_many_is_told_so() {
    let (running, mut client) = start(Options { connections: 1, ..Options::default() }).await;
    client.ask("PING", "+PONG\r\n").await;
    let mut other = Client::new(&running).await;
    assert_eq!(other.end().await, "-ERR max number of clients reached\r\n");
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn an_answer_that_is_ready_does_not_wait_for_one_that_is_not() {
    let store = FaultyStore::new();
    let options = Options { wait: Duration::from_secs(3600), ..Options::default() };
    let running = Running::over(store.handle(), options).await;
    let mut client = Client::new(&running).await;
    client.ask("INCRBY orders 10000", ":10000\r\n").await;
    store.set_unavailable(true);
    // More than is buffered.
    client.send("PING\r\nINCRBY orders 10000\r\nINCRBY orders 10000\r\nPING\r\n").await;
    client.expect("+PONG\r\n").await;
    store.set_unavailable(false);
    client.line().await;
    client.line().await;
    client.expect("+PONG\r\n").await;
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_gets_no_id_in_an_outage_is_told_to_try_again() {
    let store = FaultyStore::new();
    let running = Running::over(store.handle(), Options::default()).await;
    let mut client = Client::new(&running).await;
    store.set_unavailable(true);
    client.send("INCR orders\r\n").await;
    let refused = client.line().await;
    assert!(refused.contains("; hint: try again"), "{refused}");
    store.set_unavailable(false);
    running.stop().await;
}

#[tokio::test]
async fn a_server_that_stops_ends_a_connection_between_two_requests() {
    let (running, mut client) = start(Options::default()).await;
    client.ask("INCR orders", ":1\r\n").await;
    let mut client = BufStream::new(client.0);
    let asking = tokio::spawn(async move {
        for id in 2.. {
            let mut answer = String::new();
            let is_sent = client.write_all(b"INCR orders\r\n").await.and(client.flush().await);
            if is_sent.is_err() || client.read_line(&mut answer).await.unwrap_or(0) == 0 {
                break;
            }
            assert_eq!(answer, format!(":{id}\r\n"), "a whole answer");
        }
    });
    running.stop().await;
    asking.await.unwrap();
}
