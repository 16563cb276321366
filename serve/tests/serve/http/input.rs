//! Malformed, oversized and slow requests.

use lamport_seq::__private::open_sequence;
use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{Response, fetch, send};
use crate::TestServer;

#[tokio::test]
async fn bad_paths_are_errors() {
    let running = TestServer::start(Options::default()).await;
    for path in
        ["/v1", "/v1/sequences/", "/v1/sequences//ids", "/v1/sequences/a%00/ids", "/../etc", "/ids"]
    {
        let response = fetch(running.http, &format!("POST {path}"), "").await;
        assert_eq!(response.status, 404, "{path}");
        response.problem();
    }
    let response = fetch(running.http, "POST /v1/sequences/%ff%fe/ids", "").await;
    assert_eq!(response.status, 400);
    running.stop().await;
}

#[tokio::test]
async fn post_without_the_ids_suffix_gets_a_hint() {
    let running = TestServer::start(Options::default()).await;
    let response = fetch(running.http, "POST /v1/sequences/orders", "").await;
    assert_eq!(response.status, 405);
    assert!(response.problem().contains("POST /v1/sequences/{name}/ids"), "{response:?}");
    running.stop().await;
}

#[tokio::test]
async fn oversized_or_malformed_headers_close_the_connection() {
    let running = TestServer::start(Options::default()).await;
    let long = format!("GET /healthz HTTP/1.1\r\nHost: a\r\nX-Long: {}", "x".repeat(20_000));
    assert_eq!(Response::parse(&send(running.http, long.as_bytes()).await).status, 431);
    let many = format!("GET /healthz HTTP/1.1\r\nHost: a\r\n{}\r\n", "X: y\r\n".repeat(500));
    assert_eq!(Response::parse(&send(running.http, many.as_bytes()).await).status, 431);
    assert_eq!(
        Response::parse(&send(running.http, b"\x16\x03\x01\x02\x00\r\n\r\n").await).status,
        400
    );
    assert_eq!(fetch(running.http, "GET /healthz", "").await.status, 200);
    running.stop().await;
}

/// A client that sends the count in the body would otherwise get one ID and assume it has more.
#[tokio::test]
async fn request_body_is_rejected_without_allocating() {
    let running = TestServer::start(Options::default()).await;
    for body in
        ["Content-Length: 7\r\n\r\ncount=5", "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n"]
    {
        let response = fetch(running.http, "POST /v1/sequences/orders/ids", body).await;
        assert_eq!(response.status, 400, "{body}");
        assert!(response.problem().contains("?count=5"), "{response:?}");
    }
    let orders = open_sequence(&running.store, "orders").await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 1);
    for body in ["Content-Length: 0\r\n", "Transfer-Encoding: chunked\r\n\r\n0\r\n"] {
        let response = fetch(running.http, "POST /v1/sequences/orders/ids", body).await;
        assert_eq!(response.status, 200, "{body}");
    }
    running.stop().await;
}

#[tokio::test]
async fn request_id_is_echoed_or_generated() {
    let running = TestServer::start(Options::default()).await;
    let response = fetch(running.http, "GET /healthz", "X-Request-Id: abc-1\r\n").await;
    assert_eq!(response.header("x-request-id"), Some("abc-1"));
    let first = fetch(running.http, "GET /healthz", "").await;
    let second = fetch(running.http, "GET /nothing", "").await;
    assert!(first.header("x-request-id").is_some_and(|id| id.len() > 12), "{first:?}");
    assert_ne!(first.header("x-request-id"), second.header("x-request-id"));
    running.stop().await;
}

#[tokio::test]
async fn pipelined_requests_complete_in_order() {
    let running = TestServer::start(Options::default()).await;
    let post = "POST /v1/sequences/orders/ids HTTP/1.1\r\nHost: a\r\nAccept: text/plain\r\n";
    let last = format!("{post}Connection: close\r\n\r\n");
    let responses = send(running.http, format!("{post}\r\n{post}\r\n{last}").as_bytes()).await;
    let ids: Vec<_> =
        responses.split("\r\n\r\n").skip(1).filter_map(|body| body.lines().next()).collect();
    assert_eq!(ids, ["1", "2", "3"], "{responses}");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn client_that_does_not_read_times_out() {
    let running = TestServer::start(Options::default()).await;
    let begin = tokio::time::Instant::now();
    let mut client = TcpStream::connect(running.http).await.unwrap();
    let request = "POST /v1/sequences/orders/ids?count=10000 HTTP/1.1\r\nHost: a\r\n\r\n";
    // The responses are much larger than the socket buffers.
    client.write_all(request.repeat(200).as_bytes()).await.unwrap();
    let orders = open_sequence(&running.store, "orders").await.unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(11)).await;
    let mut responses = Vec::new();
    let _ = client.read_to_end(&mut responses).await;
    assert!(
        begin.elapsed().as_secs() < 60,
        "the write timeout should fire before the idle timeout"
    );
    assert!(orders.next_id().await.unwrap() < 2_000_000, "most requests should not have run");
    running.stop().await;
}

#[tokio::test(start_paused = true)]
async fn silent_client_times_out() {
    let running = TestServer::start(Options::default()).await;
    let begin = tokio::time::Instant::now();
    let mut client = TcpStream::connect(running.http).await.unwrap();
    client.write_all(b"GET /healthz HTTP/1.1\r\n").await.unwrap();
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(begin.elapsed().as_secs(), 5, "login timeout");
    let mut client = TcpStream::connect(running.http).await.unwrap();
    client.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    let begin = tokio::time::Instant::now();
    client.read_to_end(&mut Vec::new()).await.unwrap();
    assert_eq!(begin.elapsed().as_secs(), 60, "idle timeout");
    running.stop().await;
}

#[tokio::test]
async fn nonce_is_echoed_or_rejected() {
    let running = TestServer::start(Options::default()).await;
    let post = async |name: &str, nonce: &str| {
        let request = format!("POST /v1/sequences/{name}/ids");
        fetch(running.http, &request, &format!("Lseq-Nonce: {nonce}\r\n")).await
    };
    for invalid in ["a-b", "a b", "é", &"a".repeat(65)] {
        let response = post("orders", invalid).await;
        assert_eq!((response.status, response.header("lseq-nonce")), (400, None), "{invalid}");
    }
    let nonce = "a1".repeat(32);
    let (issued, missing) = (post("orders", &nonce).await, post("ordres", &nonce).await);
    assert_eq!(issued.json()["id"], "1", "rejected requests allocate nothing");
    assert_eq!([issued.header("lseq-nonce"), missing.header("lseq-nonce")], [Some(&*nonce); 2]);
    assert_eq!(fetch(running.http, "GET /healthz", "").await.header("lseq-nonce"), None);
    running.stop().await;
}
