//! HTTP authentication, origin checks and TLS.

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Response, fetch, send};
use crate::{TestServer, tls};

async fn with_password() -> TestServer {
    TestServer::start(Options { password: Some("pa:ss wörd".to_owned()), ..Options::default() })
        .await
}

#[tokio::test]
async fn accepts_bearer_and_basic_credentials() {
    let running = with_password().await;
    let good =
        ["Bearer pa:ss wörd", "Basic YW55Ym9keTpwYTpzcyB3w7ZyZA==", "Basic OnBhOnNzIHfDtnJk"];
    for header in good {
        let header = format!("Authorization: {header}\r\n");
        let response = fetch(running.http, "POST /v1/sequences/orders/ids", &header).await;
        assert_eq!(response.status, 200, "{header}");
    }
    for header in
        ["", "Authorization: Bearer pa\r\n", "Authorization: Basic !\r\n", "Authorization:\r\n"]
    {
        let response = fetch(running.http, "POST /v1/sequences/orders/ids", header).await;
        assert_eq!(response.status, 401, "{header}");
        assert!(response.header("www-authenticate").unwrap().starts_with("basic realm="));
        response.problem();
    }
    running.stop().await;
}

#[tokio::test]
async fn password_with_surrounding_spaces_works_in_a_header() {
    let options = Options { password: Some(" se cret ".to_owned()), ..Options::default() };
    let running = TestServer::start(options).await;
    for (credentials, status) in [
        ("Bearer  se cret ", 200),
        ("Bearer se cret", 200),
        ("Basic OiBzZSBjcmV0IA==", 200),
        ("Bearer secret", 401),
        ("Bearer ", 401),
    ] {
        let header = format!("Authorization: {credentials}\r\n");
        let response = fetch(running.http, "GET /v1/sequences", &header).await;
        assert_eq!(response.status, status, "{credentials}");
    }
    running.stop().await;
}

#[tokio::test]
async fn probes_are_public_but_sequences_are_not() {
    let running = with_password().await;
    for path in ["/healthz", "/readyz"] {
        assert_eq!(fetch(running.http, &format!("GET {path}"), "").await.status, 200, "{path}");
    }
    for path in ["/v1/sequences/orders", "/v1/sequences/unknown"] {
        assert_eq!(fetch(running.http, &format!("GET {path}"), "").await.status, 401, "{path}");
    }
    running.stop().await;
}

#[tokio::test]
async fn public_metrics_leave_the_other_routes_protected() {
    let options = Options { password: Some("secret".to_owned()), ..Options::default() };
    let running = TestServer::with_config(options, |config| config.public_metrics(true)).await;
    assert_eq!(fetch(running.http, "GET /metrics", "").await.status, 200);
    for request in
        ["GET /", "GET /v1/sequences", "GET /v1/sequences/orders", "POST /v1/sequences/orders/ids"]
    {
        assert_eq!(fetch(running.http, request, "").await.status, 401, "{request}");
    }
    running.stop().await;
}

#[tokio::test]
async fn cross_origin_requests_are_rejected() {
    let running = TestServer::start(Options::default()).await;
    let post = async |origin: &str| {
        let origin = format!("Origin: {origin}\r\n");
        fetch(running.http, "POST /v1/sequences/orders/ids", &origin).await.status
    };
    assert_eq!(post("https://shop.example").await, 403);
    assert_eq!(post("null").await, 403);
    assert_eq!(post(&format!("http://{}", running.http)).await, 200);
    running.stop().await;
}

#[tokio::test]
async fn certificate_makes_tls_mandatory() {
    let running =
        TestServer::start(Options { tls: Some(tls::files()), ..Options::default() }).await;
    let request =
        b"POST /v1/sequences/orders/ids HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    let mut client = tls::connect(running.http).await;
    client.write_all(request).await.unwrap();
    let mut response = String::new();
    client.read_to_string(&mut response).await.unwrap();
    assert_eq!(Response::parse(&response).json()["id"], "1");
    assert!(!send(running.http, request).await.contains("HTTP"), "plaintext must be rejected");
    running.stop().await;
}

#[tokio::test]
async fn browser_needs_a_password_to_allocate_by_host_name() {
    let (open, protected) = (TestServer::start(Options::default()).await, with_password().await);
    for (server, host, status) in [
        (&open, "ids.example:7080", 403),
        (&open, "localhost.example", 403),
        (&open, "localhost:7080", 200),
        (&open, "[::1]:7080", 200),
        (&protected, "ids.example:7080", 200),
    ] {
        let request = format!(
            "POST /v1/sequences/orders/ids HTTP/1.0\r\nHost: {host}\r\nOrigin: http://{host}\r\n\
             Authorization: Bearer pa:ss wörd\r\n\r\n"
        );
        let response = Response::parse(&send(server.http, request.as_bytes()).await);
        assert_eq!(response.status, status, "{host}");
    }
}

#[tokio::test]
async fn metrics_require_the_password_at_the_connection_limit() {
    let password = Some("secret".to_owned());
    let running =
        TestServer::start(Options { password, connections: 1, ..Options::default() }).await;
    let _first = crate::slots::log_in(&running).await;
    assert_eq!(fetch(running.http, "GET /", "").await.status, 503);
    assert_eq!(fetch(running.http, "GET /metrics", "").await.status, 401);
}
