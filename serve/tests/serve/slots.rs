//! Clients without the password cannot keep the connection slots.

use std::time::Duration;

use lamport_seq_serve::Options;
use test_support::assert_contains;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{pause, resume, sleep};

use crate::TestServer;
use crate::http::fetch;

pub(crate) const ALLOCATE: &str = "POST /v1/sequences/orders/ids";
pub(crate) const PASSWORD: &str = "Authorization: Bearer secret\r\n";

/// Longer than the grace period, and shorter than the login timeout.
const OVERDUE: Duration = Duration::from_secs(2);

async fn with_one_slot() -> TestServer {
    let password = Some("secret".to_owned());
    TestServer::start(Options { password, connections: 1, ..Options::default() }).await
}

/// Returns a Redis connection that has authenticated.
pub(crate) async fn log_in(server: &TestServer) -> TcpStream {
    let mut client = TcpStream::connect(server.redis).await.unwrap();
    exchange(&mut client, "AUTH secret\r\n", "+OK\r\n").await;
    client
}

pub(crate) async fn exchange(client: &mut TcpStream, request: &str, expected: &str) {
    client.write_all(request.as_bytes()).await.unwrap();
    let mut reply = vec![0; expected.len()];
    client.read_exact(&mut reply).await.unwrap();
    assert_eq!(reply, expected.as_bytes());
}

/// Lets time pass in small steps, between which the server reads its sockets.
pub(crate) async fn fast_forward(time: Duration) {
    const STEPS: u32 = 100;

    pause();
    for _ in 0..STEPS {
        sleep(time / STEPS).await;
    }
    resume();
}

#[tokio::test]
async fn an_http_connection_without_the_password_gets_one_response() {
    for (request, headers) in [
        (ALLOCATE, ""),
        (ALLOCATE, "Authorization: Bearer wrong\r\n"),
        ("GET /healthz", ""),
        ("GET /unknown", ""),
    ] {
        let server = with_one_slot().await;
        let mut client = TcpStream::connect(server.http).await.unwrap();
        let request = format!("{request} HTTP/1.1\r\nHost: a\r\n{headers}\r\n");
        client.write_all(request.as_bytes()).await.unwrap();

        let mut response = String::new();
        client.read_to_string(&mut response).await.unwrap();
        assert_contains!(response, "connection: close");
        assert_eq!(fetch(server.http, ALLOCATE, PASSWORD).await.status, 200, "{request}");
    }
}

#[tokio::test]
async fn a_new_client_takes_the_slot_of_an_overdue_login_on_any_protocol() {
    let server = with_one_slot().await;
    for address in [server.http, server.redis, server.postgres] {
        let mut silent = TcpStream::connect(address).await.unwrap();
        fast_forward(OVERDUE).await;

        assert_eq!(fetch(server.http, ALLOCATE, PASSWORD).await.status, 200);
        assert_eq!(silent.read(&mut [0]).await.unwrap(), 0);
    }
}

#[tokio::test]
async fn a_client_that_has_authenticated_late_keeps_its_slot() {
    let server = with_one_slot().await;
    let mut client = TcpStream::connect(server.redis).await.unwrap();
    fast_forward(OVERDUE).await;
    exchange(&mut client, "AUTH secret\r\n", "+OK\r\n").await;

    assert_eq!(fetch(server.http, ALLOCATE, PASSWORD).await.status, 503);
    fast_forward(10 * OVERDUE).await;
    exchange(&mut client, "INCR orders\r\n", ":1\r\n").await;
}
