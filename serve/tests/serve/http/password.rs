//! Who is answered.

use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::{Answer, ask, send};
use crate::{Running, tls};

async fn locked() -> Running {
    Running::start(Options { password: Some("pa:ss wörd".to_owned()), ..Options::default() }).await
}

#[tokio::test]
async fn a_password_comes_as_bearer_or_basic() {
    let running = locked().await;
    let good =
        ["Bearer pa:ss wörd", "Basic YW55Ym9keTpwYTpzcyB3w7ZyZA==", "Basic OnBhOnNzIHfDtnJk"];
    for header in good {
        let header = format!("Authorization: {header}\r\n");
        let answer = ask(running.http, "POST /v1/sequences/orders/ids", &header).await;
        assert_eq!(answer.status, 200, "{header}");
    }
    for header in
        ["", "Authorization: Bearer pa\r\n", "Authorization: Basic !\r\n", "Authorization:\r\n"]
    {
        let answer = ask(running.http, "POST /v1/sequences/orders/ids", header).await;
        assert_eq!(answer.status, 401, "{header}");
        assert!(answer.header("www-authenticate").unwrap().starts_with("basic realm="));
        answer.problem();
    }
    running.stop().await;
}

#[tokio::test]
async fn only_what_tells_nothing_of_the_sequences_is_open() {
    let running = locked().await;
    for path in ["/healthz", "/readyz"] {
        assert_eq!(ask(running.http, &format!("GET {path}"), "").await.status, 200, "{path}");
    }
    for path in ["/v1/sequences/orders", "/v1/sequences/unknown"] {
        assert_eq!(ask(running.http, &format!("GET {path}"), "").await.status, 401, "{path}");
    }
    running.stop().await;
}

#[tokio::test]
async fn a_page_of_another_site_takes_no_id() {
    let running = Running::start(Options::default()).await;
    let post = async |origin: &str| {
        let origin = format!("Origin: {origin}\r\n");
        ask(running.http, "POST /v1/sequences/orders/ids", &origin).await.status
    };
    assert_eq!(post("https://shop.example").await, 403);
    assert_eq!(post("null").await, 403);
    assert_eq!(post(&format!("http://{}", running.http)).await, 200);
    running.stop().await;
}

#[tokio::test]
async fn a_server_with_a_certificate_speaks_tls_only() {
    let running = Running::start(Options { tls: Some(tls::files()), ..Options::default() }).await;
    let request =
        b"POST /v1/sequences/orders/ids HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n";
    let mut client = tls::connect(running.http).await;
    client.write_all(request).await.unwrap();
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.unwrap();
    assert_eq!(Answer::parse(&answer).json()["id"], "1");
    assert!(!send(running.http, request).await.contains("HTTP"), "no answer without TLS");
    running.stop().await;
}
