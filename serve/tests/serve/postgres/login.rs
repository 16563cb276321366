//! Connection startup, TLS negotiation and authentication.

use std::time::Duration;

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::client::{Client, startup};
use crate::{TestServer, tls};

const TLS_REQUEST: [u8; 8] = [0, 0, 0, 8, 4, 210, 22, 47];

fn with_password() -> Options {
    Options { password: Some("lab".to_owned()), ..Options::default() }
}

/// Negotiates TLS and asserts that the server then starts authentication.
async fn assert_tls_is_accepted(running: &TestServer) {
    let mut client = Client::open(running.postgres).await;
    client.send(&[TLS_REQUEST.to_vec()]).await;
    assert_eq!(client.stream.read_u8().await.unwrap(), b'S');
    let mut client = tls::begin(client.stream).await;
    client.write_all(&startup()).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), b'R');
}

#[tokio::test]
async fn every_user_must_authenticate() {
    let running = TestServer::start(with_password()).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[startup()]).await;
    assert_eq!(client.next().await.unwrap(), "R 10", "health checks expect a challenge");
    client.send(&[super::client::query("select nextval('orders')")]).await;
    assert_eq!(client.next().await.unwrap(), "E 08P01");
    assert_eq!(client.next().await, None);
    running.stop().await;
}

#[tokio::test]
async fn tls_request_is_declined_without_a_certificate() {
    let running = TestServer::start(Options::default()).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[TLS_REQUEST.to_vec()]).await;
    assert_eq!(client.stream.read_u8().await.unwrap(), b'N');
    client.send(&[startup()]).await;
    assert_eq!(client.until_ready().await[0], "R 0");
    running.stop().await;
}

#[tokio::test]
async fn tls_request_is_accepted_with_a_certificate() {
    let tls = Some(tls::files());
    let running = TestServer::start(Options { tls, ..Options::default() }).await;
    assert_tls_is_accepted(&running).await;
    running.stop().await;
}

#[tokio::test]
async fn plaintext_before_the_tls_handshake_is_rejected() {
    let tls = Some(tls::files());
    let running = TestServer::start(Options { tls, ..Options::default() }).await;
    let mut client = Client::open(running.postgres).await;
    client.send(&[TLS_REQUEST.to_vec(), startup()]).await;
    let mut response = Vec::new();
    let _ = client.stream.read_to_end(&mut response).await;
    assert_eq!(response, b"S", "the startup message must be ignored");
    running.stop().await;
}

#[tokio::test]
async fn invalid_startup_packets_get_no_response() {
    let running = TestServer::start(Options::default()).await;
    let too_long = [10_001_u32.to_be_bytes().as_slice(), &[0; 10_000]].concat();
    for garbage in [b"GET / HTTP/1.1\r\n\r\n".to_vec(), vec![0; 8], vec![0xFF; 9_999], too_long] {
        let mut client = Client::open(running.postgres).await;
        // The server may close the connection before the write completes.
        let _ = client.stream.write_all(&garbage).await;
        let mut response = Vec::new();
        let _ = client.stream.read_to_end(&mut response).await;
        assert_eq!(response, b"", "{garbage:?}");
    }
    running.stop().await;
}

#[tokio::test]
async fn newer_protocol_is_negotiated_down() {
    let running = TestServer::start(Options::default()).await;
    let mut client = Client::open(running.postgres).await;
    let mut newer = startup();
    newer[7] = 2;
    client.send(&[newer]).await;
    assert_eq!(client.next().await.unwrap(), "v \0\u{3}");
    assert_eq!(client.until_ready().await[0], "R 0");
    running.stop().await;
}

#[tokio::test]
async fn connection_limit_is_reported_at_startup() {
    let running = TestServer::start(Options { connections: 1, ..Options::default() }).await;
    let first = Client::connect(running.postgres).await;
    let mut second = Client::open(running.postgres).await;
    second.send(&[startup()]).await;
    assert_eq!(second.next().await.unwrap(), "E 53300");
    drop(first);
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn silent_client_times_out() {
    let running = TestServer::start(Options::default()).await;
    let mut client = Client::open(running.postgres).await;
    let began = tokio::time::Instant::now();
    assert_eq!(client.stream.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(began.elapsed().as_secs(), 5);
    assert!(began.elapsed() < Duration::from_secs(6));
    running.stop().await;
}

#[tokio::test]
async fn certificate_rejects_plaintext_before_asking_for_the_password() {
    let options = Options { tls: Some(tls::files()), ..with_password() };
    let running = TestServer::start(options).await;
    let mut plaintext = Client::open(running.postgres).await;
    plaintext.send(&[startup()]).await;
    assert_eq!(plaintext.next().await.unwrap(), "E 28000");
    assert_eq!(plaintext.next().await, None);

    assert_tls_is_accepted(&running).await;
}

#[tokio::test]
async fn direct_tls_selects_the_postgresql_protocol() {
    let running = TestServer::start(Options { tls: Some(tls::files()), ..with_password() }).await;
    let offering = async |protocol: &str| {
        let stream = Client::open(running.postgres).await.stream;
        tls::handshake_offering(stream, vec![protocol.into()]).await
    };

    let mut client = offering("postgresql").await.unwrap();
    assert_eq!(client.get_ref().1.alpn_protocol().unwrap(), b"postgresql");
    client.write_all(&TLS_REQUEST).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), b'N', "the connection is already encrypted");
    client.write_all(&startup()).await.unwrap();
    assert_eq!(client.read_u8().await.unwrap(), b'R');

    offering("http/1.1").await.unwrap_err();
}

#[tokio::test]
async fn tls_connections_end_with_a_notification() {
    let running =
        TestServer::start(Options { tls: Some(tls::files()), ..Options::default() }).await;
    let cancel = vec![0, 0, 0, 16, 4, 210, 22, 46, 0, 0, 0, 1, 0, 0, 0, 1];
    let terminate = [startup(), b"X\0\0\0\x04".to_vec()].concat();

    for (server, request) in [
        (running.postgres, cancel),
        (running.postgres, terminate),
        (running.redis, b"QUIT\r\n".to_vec()),
        (running.http, b"GET /healthz HTTP/1.0\r\n\r\n".to_vec()),
    ] {
        let mut client = tls::connect(server).await;
        client.write_all(&request).await.unwrap();
        // Without the notification, this fails with an unexpected end of file.
        client.read_to_end(&mut Vec::new()).await.unwrap();
    }
}
