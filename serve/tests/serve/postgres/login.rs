//! From the first byte to the first question.

use std::time::Duration;

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::client::{Client, startup};
use crate::{Running, tls};

const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

fn with_password() -> Options {
    Options { password: Some("lab".to_owned()), ..Options::default() }
}

#[tokio::test]
async fn the_password_is_asked_for_whoever_comes() {
    let running = Running::start(with_password()).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[startup()]).await;
    assert_eq!(client.next().await.unwrap(), "R 10", "a balancer's check wants no error");
    client.send(&[super::client::query("select nextval('orders')")]).await;
    assert_eq!(client.next().await.unwrap(), "E 08P01");
    assert_eq!(client.next().await, None);
    running.stop().await;
}

#[tokio::test]
async fn a_client_that_asks_for_tls_goes_on_without_if_there_is_none() {
    let running = Running::start(Options::default()).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[TLS_REQUEST.to_vec()]).await;
    assert_eq!(client.stream.read_u8().await.unwrap(), b'N');
    client.send(&[startup()]).await;
    assert_eq!(client.until_ready().await[0], "R 0");
    running.stop().await;
}

#[tokio::test]
async fn a_client_that_asks_for_tls_gets_it() {
    let tls = Some(tls::files());
    let running = Running::start(Options { tls, ..Options::default() }).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[TLS_REQUEST.to_vec()]).await;
    assert_eq!(client.stream.read_u8().await.unwrap(), b'S');
    let mut client = tls::begin(client.stream).await;
    client.write_all(&startup()).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), b'R');
    running.stop().await;
}

#[tokio::test]
async fn what_is_sent_ahead_of_tls_is_refused() {
    let tls = Some(tls::files());
    let running = Running::start(Options { tls, ..Options::default() }).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[TLS_REQUEST.to_vec(), startup()]).await;
    let mut answer = Vec::new();
    let _ = client.stream.read_to_end(&mut answer).await;
    assert_eq!(answer, b"S", "it is for the client to begin TLS");
    // TLS is offered, and no duty.
    Client::connect(running.postgres).await;
    running.stop().await;
}

#[tokio::test]
async fn what_is_no_client_is_not_listened_to() {
    let running = Running::start(Options::default()).await;
    let too_long = [10_001_u32.to_be_bytes().as_slice(), &[0; 10_000]].concat();
    for garbage in [b"GET / HTTP/1.1\r\n\r\n".to_vec(), vec![0; 8], vec![0xFF; 9_999], too_long] {
        let mut client = Client::open(running.postgres).await;
        // The server may be gone before all is written.
        let _ = client.stream.write_all(&garbage).await;
        let mut answer = Vec::new();
        let _ = client.stream.read_to_end(&mut answer).await;
        assert_eq!(answer, b"", "{garbage:?}");
    }
    running.stop().await;
}

#[tokio::test]
async fn a_newer_protocol_is_answered_with_what_there_is() {
    let running = Running::start(Options::default()).await;
    let mut client = Client::open(running.postgres).await;
    let mut newer = startup();
    newer[7] = 2;
    client.send(&[newer]).await;
    assert_eq!(client.next().await.unwrap(), "v \0\u{3}");
    assert_eq!(client.until_ready().await[0], "R 0");
    running.stop().await;
}

#[tokio::test]
async fn too_many_clients_are_told_so_when_they_begin() {
    let running = Running::start(Options { connections: 1, ..Options::default() }).await;
    let first = Client::connect(running.postgres).await;
    let mut second = Client::open(running.postgres).await;
    second.send(&[startup()]).await;
    assert_eq!(second.next().await.unwrap(), "E 53300");
    drop(first);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_client_that_says_nothing_is_not_waited_for() {
    let running = Running::start(Options::default()).await;
    let mut client = Client::open(running.postgres).await;
    let began = tokio::time::Instant::now();
    assert_eq!(client.stream.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(began.elapsed().as_secs(), 5);
    assert!(began.elapsed() < Duration::from_secs(6));
    running.stop().await;
}
