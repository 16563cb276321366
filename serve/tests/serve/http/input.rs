//! Requests that are none, or too much.

use lamport_seq::Sequence;
use lamport_seq_serve::Options;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;

use super::{Answer, ask, send};
use crate::Running;

#[tokio::test]
async fn bad_paths_are_errors() {
    let running = Running::start(Options::default()).await;
    for path in
        ["/v1", "/v1/sequences/", "/v1/sequences//ids", "/v1/sequences/a%00/ids", "/../etc", "/ids"]
    {
        let answer = ask(running.http, &format!("POST {path}"), "").await;
        assert_eq!(answer.status, 404, "{path}");
        answer.problem();
    }
    let answer = ask(running.http, "POST /v1/sequences/%ff%fe/ids", "").await;
    assert_eq!(answer.status, 400);
    running.stop().await;
}

/// What is tried first, and what is forgotten then.
#[tokio::test]
async fn a_post_to_a_sequence_itself_is_told_where_its_ids_are() {
    let running = Running::start(Options::default()).await;
    let answer = ask(running.http, "POST /v1/sequences/orders", "").await;
    assert_eq!(answer.status, 405);
    assert!(answer.problem().contains("POST /v1/sequences/{name}/ids gives an id"), "{answer:?}");
    running.stop().await;
}

#[tokio::test]
async fn a_head_that_is_too_long_or_garbage_ends_the_connection() {
    let running = Running::start(Options::default()).await;
    let long = format!("GET /healthz HTTP/1.1\r\nHost: a\r\nX-Long: {}", "x".repeat(20_000));
    assert_eq!(Answer::parse(&send(running.http, long.as_bytes()).await).status, 431);
    let many = format!("GET /healthz HTTP/1.1\r\nHost: a\r\n{}\r\n", "X: y\r\n".repeat(500));
    assert_eq!(Answer::parse(&send(running.http, many.as_bytes()).await).status, 431);
    assert_eq!(
        Answer::parse(&send(running.http, b"\x16\x03\x01\x02\x00\r\n\r\n").await).status,
        400
    );
    assert_eq!(ask(running.http, "GET /healthz", "").await.status, 200);
    running.stop().await;
}

/// Clients that put the number of ids into a body would get one id, and use more.
#[tokio::test]
async fn a_body_takes_no_id() {
    let running = Running::start(Options::default()).await;
    for body in
        ["Content-Length: 7\r\n\r\ncount=5", "Transfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n0\r\n"]
    {
        let answer = ask(running.http, "POST /v1/sequences/orders/ids", body).await;
        assert_eq!(answer.status, 400, "{body}");
        assert!(answer.problem().contains("?count=5"), "{answer:?}");
    }
    let orders = Sequence::open(&running.store, "orders").await.unwrap();
    assert_eq!(orders.next_id().await.unwrap(), 1);
    for body in ["Content-Length: 0\r\n", "Transfer-Encoding: chunked\r\n\r\n0\r\n"] {
        let answer = ask(running.http, "POST /v1/sequences/orders/ids", body).await;
        assert_eq!(answer.status, 200, "{body}");
    }
    running.stop().await;
}

#[tokio::test]
async fn a_request_is_found_by_its_id() {
    let running = Running::start(Options::default()).await;
    let answer = ask(running.http, "GET /healthz", "X-Request-Id: abc-1\r\n").await;
    assert_eq!(answer.header("x-request-id"), Some("abc-1"));
    let first = ask(running.http, "GET /healthz", "").await;
    let second = ask(running.http, "GET /nothing", "").await;
    assert!(first.header("x-request-id").is_some_and(|id| id.len() > 12), "{first:?}");
    assert_ne!(first.header("x-request-id"), second.header("x-request-id"));
    running.stop().await;
}

#[tokio::test]
async fn requests_that_come_together_are_answered_in_their_order() {
    let running = Running::start(Options::default()).await;
    let post = "POST /v1/sequences/orders/ids HTTP/1.1\r\nHost: a\r\nAccept: text/plain\r\n";
    let last = format!("{post}Connection: close\r\n\r\n");
    let answers = send(running.http, format!("{post}\r\n{post}\r\n{last}").as_bytes()).await;
    let ids: Vec<_> =
        answers.split("\r\n\r\n").skip(1).filter_map(|body| body.lines().next()).collect();
    assert_eq!(ids, ["1", "2", "3"], "{answers}");
    running.stop().await;
}

/// Time is the test's: it moves on when nothing else can.
#[tokio::test(start_paused = true)]
async fn a_client_that_reads_nothing_is_gone_after_a_while() {
    let running = Running::start(Options::default()).await;
    let begin = tokio::time::Instant::now();
    let mut client = TcpStream::connect(running.http).await.unwrap();
    let request = "POST /v1/sequences/orders/ids?count=10000 HTTP/1.1\r\nHost: a\r\n\r\n";
    // Far more than any buffer on the way holds.
    client.write_all(request.repeat(200).as_bytes()).await.unwrap();
    let orders = Sequence::open(&running.store, "orders").await.unwrap();
    tokio::time::sleep(std::time::Duration::from_secs(11)).await;
    let mut answers = Vec::new();
    let _ = client.read_to_end(&mut answers).await;
    assert!(begin.elapsed().as_secs() < 60, "it was not idle, but too slow");
    assert!(orders.next_id().await.unwrap() < 2_000_000, "most ids were not taken");
    running.stop().await;
}

/// Time is the test's: it moves on when nothing else can.
#[tokio::test(start_paused = true)]
async fn a_client_that_sends_no_request_is_gone_after_a_while() {
    let running = Running::start(Options::default()).await;
    let begin = tokio::time::Instant::now();
    let mut client = TcpStream::connect(running.http).await.unwrap();
    client.write_all(b"GET /healthz HTTP/1.1\r\n").await.unwrap();
    assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    assert_eq!(begin.elapsed().as_secs(), 5, "the time to log in");
    let mut client = TcpStream::connect(running.http).await.unwrap();
    client.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    let begin = tokio::time::Instant::now();
    client.read_to_end(&mut Vec::new()).await.unwrap();
    assert_eq!(begin.elapsed().as_secs(), 60, "the time between two requests");
    running.stop().await;
}
