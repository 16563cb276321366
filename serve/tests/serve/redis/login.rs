//! Redis authentication and TLS.

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Client, array, start};
use crate::{TestServer, tls};

fn with_password() -> Options {
    Options { password: Some("a secret".to_owned()), ..Options::default() }
}

#[tokio::test]
async fn server_without_a_password_accepts_any_auth() {
    let (running, mut client) = start(Options::default()).await;
    client.exchange("AUTH lab", "+OK\r\n").await;
    client.exchange("AUTH monolith lab", "+OK\r\n").await;
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn commands_require_authentication() {
    let (running, mut client) = start(with_password()).await;
    for request in ["INCR orders", "GET orders", "MULTI", "INFO", "HELLO 3", "SET a 1", "x"] {
        client.expect_error(request, "-NOAUTH").await;
    }
    for wrong in [
        &["AUTH", "a secre"][..],
        &["AUTH", "default", ""],
        &["HELLO", "3", "AUTH", "a secret", "x"],
    ] {
        client.send(array(wrong)).await;
        assert!(client.line().await.starts_with("-WRONGPASS"));
    }
    client.expect_error("INCR orders", "-NOAUTH").await;
    // HAProxy's health check does not authenticate.
    client.exchange("PING", "+PONG\r\n").await;
    client.send(array(&["AUTH", "a secret"])).await;
    client.expect("+OK\r\n").await;
    client.exchange("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn requests_can_be_pipelined_after_auth() {
    let running = TestServer::start(with_password()).await;
    let logins = [
        (array(&["AUTH", "anybody", "a secret"]), "+OK\r\n"),
        (
            array(&["HELLO", "2", "AUTH", "default", "a secret", "SETNAME", "shop"]),
            "*14\r\n$6\r\nserver\r\n",
        ),
    ];
    for (login, response) in logins {
        let mut client = Client::new(&running).await;
        client.send(login + &"PING\r\n".repeat(10_000)).await;
        client.expect(response).await;
    }
    running.stop().await;
}

#[tokio::test]
async fn unauthenticated_clients_time_out() {
    let (running, mut silent) = start(with_password()).await;
    let mut half = Client::new(&running).await;
    half.send("*2\r\n$4\r\nAU").await;
    let mut talking = Client::new(&running).await;
    talking.exchange("PING", "+PONG\r\n").await;
    tokio::time::pause();
    for client in [&mut silent, &mut half, &mut talking] {
        assert_eq!(client.read_until_closed().await, "");
    }
    running.stop().await;
}

#[tokio::test]
async fn input_before_authentication_is_limited() {
    let (running, mut client) = start(with_password()).await;
    for _ in 0..10 {
        client.pipeline(&"PING\r\n".repeat(100), &"+PONG\r\n".repeat(100)).await;
    }
    // Without the limit, every one of these would get a reply.
    client.send("PING\r\n".repeat(4_000)).await;
    assert!(client.read_until_closed().await.len() < 7 * 4_000);
    running.stop().await;
}

#[tokio::test]
async fn certificate_makes_tls_mandatory() {
    let options = Options { tls: Some(tls::files()), ..with_password() };
    let (running, mut plain) = start(options).await;
    let mut client = tls::connect(running.redis).await;
    let login = array(&["AUTH", "a secret"]) + "INCR orders\r\n";
    client.write_all(login.as_bytes()).await.unwrap();
    let mut replies = [0; 9];
    client.read_exact(&mut replies).await.unwrap();
    assert_eq!(&replies, b"+OK\r\n:1\r\n");

    plain.send("PING\r\n").await;
    assert!(!plain.read_until_closed().await.contains("PONG"), "plaintext must be rejected");
    running.stop().await;
}
