//! Who is answered.

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Client, array, start};
use crate::{Running, tls};

fn with_password() -> Options {
    Options { password: Some("a secret".to_owned()), ..Options::default() }
}

#[tokio::test]
async fn a_server_without_a_password_takes_any() {
    let (running, mut client) = start(Options::default()).await;
    client.ask("AUTH lab", "+OK\r\n").await;
    client.ask("AUTH monolith lab", "+OK\r\n").await;
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn nobody_gets_an_id_without_the_password() {
    let (running, mut client) = start(with_password()).await;
    for request in ["INCR orders", "GET orders", "MULTI", "INFO", "HELLO 3", "SET a 1", "x"] {
        client.problem(request, "-NOAUTH").await;
    }
    for wrong in [
        &["AUTH", "a secre"][..],
        &["AUTH", "default", ""],
        &["HELLO", "3", "AUTH", "a secret", "x"],
    ] {
        client.send(array(wrong)).await;
        assert!(client.line().await.starts_with("-WRONGPASS"));
    }
    client.problem("INCR orders", "-NOAUTH").await;
    // HAProxy's check has no password.
    client.ask("PING", "+PONG\r\n").await;
    client.send(array(&["AUTH", "a secret"])).await;
    client.expect("+OK\r\n").await;
    client.ask("INCR orders", ":1\r\n").await;
    running.stop().await;
}

#[tokio::test]
async fn a_client_logs_in_and_asks_at_once() {
    let running = Running::start(with_password()).await;
    let logins = [
        (array(&["AUTH", "anybody", "a secret"]), "+OK\r\n"),
        (
            array(&["HELLO", "2", "AUTH", "default", "a secret", "SETNAME", "shop"]),
            "*14\r\n$6\r\nserver\r\n",
        ),
    ];
    for (login, answer) in logins {
        let mut client = Client::new(&running).await;
        client.send(login + &"PING\r\n".repeat(10_000)).await;
        client.expect(answer).await;
    }
    running.stop().await;
}

#[tokio::test]
async fn who_does_not_log_in_is_sent_away_after_five_seconds() {
    let (running, mut silent) = start(with_password()).await;
    let mut half = Client::new(&running).await;
    half.send("*2\r\n$4\r\nAU").await;
    let mut talking = Client::new(&running).await;
    talking.ask("PING", "+PONG\r\n").await;
    tokio::time::pause();
    for client in [&mut silent, &mut half, &mut talking] {
        assert_eq!(client.end().await, "");
    }
    running.stop().await;
}

#[tokio::test]
async fn little_is_read_before_a_login() {
    let (running, mut client) = start(with_password()).await;
    for _ in 0..10 {
        client.ask_all(&"PING\r\n".repeat(100), &"+PONG\r\n".repeat(100)).await;
    }
    // A server that went on would answer all of them.
    client.send("PING\r\n".repeat(4_000)).await;
    assert!(client.end().await.len() < 7 * 4_000);
    running.stop().await;
}

#[tokio::test]
async fn a_server_with_a_certificate_speaks_tls_only() {
    let options = Options { tls: Some(tls::files()), ..with_password() };
    let (running, mut plain) = start(options).await;
    let mut client = tls::connect(running.redis).await;
    let login = array(&["AUTH", "a secret"]) + "INCR orders\r\n";
    client.write_all(login.as_bytes()).await.unwrap();
    let mut answers = [0; 9];
    client.read_exact(&mut answers).await.unwrap();
    assert_eq!(&answers, b"+OK\r\n:1\r\n");

    plain.send("PING\r\n").await;
    assert!(!plain.end().await.contains("PONG"), "no answer without TLS");
    running.stop().await;
}
