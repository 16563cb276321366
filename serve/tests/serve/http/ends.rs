//! Probes, and how a server ends.

use std::time::Duration;

use lamport_seq::testing::MemoryStore;
use lamport_seq::{SequenceName, StoreHandle};
use lamport_seq_serve::{Options, Server};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

use super::{Answer, ask};
use crate::Running;

/// Readiness stayed up after SIGTERM, and balancers went on sending clients.
#[tokio::test]
async fn a_server_that_was_told_to_stop_is_not_ready_and_gives_ids_all_the_same() {
    let running = Running::start(Options::default()).await;
    let options = Options {
        http: "127.0.0.1:0".parse().ok(),
        linger: Duration::from_secs(3600),
        ..Options::default()
    };
    let server = Server::bind(running.store.clone(), options).await.unwrap();
    let http = server.http().unwrap();
    let (stop, stopped) = oneshot::channel::<()>();
    let server = tokio::spawn(server.run(async {
        let _ = stopped.await;
    }));
    while ask(http, "GET /readyz", "").await.status != 200 {
        tokio::task::yield_now().await;
    }
    drop(stop);
    while ask(http, "GET /readyz", "").await.status != 503 {
        tokio::task::yield_now().await;
    }
    let mut client = TcpStream::connect(http).await.unwrap();
    client.write_all(b"POST /v1/sequences/orders/ids HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    let mut text = String::new();
    client.read_to_string(&mut text).await.unwrap();
    let answer = Answer::parse(&text);
    assert_eq!((answer.status, answer.header("connection")), (200, Some("close")), "{answer:?}");
    assert_eq!(ask(http, "GET /healthz", "").await.status, 200);
    server.abort();
    running.stop().await;
}

#[tokio::test]
async fn an_idle_connection_ends_with_the_server() {
    let running = Running::start(Options::default()).await;
    let mut fresh = TcpStream::connect(running.http).await.unwrap();
    let mut used = TcpStream::connect(running.http).await.unwrap();
    used.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    let read = used.read(&mut [0; 1000]).await.unwrap();
    assert!(read > 0);
    running.stop().await;
    for client in [&mut fresh, &mut used] {
        assert_eq!(client.read(&mut [0]).await.unwrap(), 0);
    }
}

#[tokio::test]
async fn readiness_goes_when_all_sequences_have_stopped() {
    let memory = MemoryStore::new();
    let running = Running::over(StoreHandle::new(memory.clone()), Options::default()).await;
    let post = "POST /v1/sequences/orders/ids";
    assert_eq!(ask(running.http, post, "").await.status, 200);
    let orders: SequenceName = "orders".parse().unwrap();
    memory.tamper(&orders, None);
    // The buffer is still there; the store is asked when it ends.
    let stopped = loop {
        let answer = ask(running.http, &format!("{post}?count=1000"), "").await;
        if answer.status != 200 {
            break answer;
        }
    };
    assert_eq!(stopped.status, 500, "{stopped:?}");
    let ready = ask(running.http, "GET /readyz", "").await;
    assert_eq!(ready.status, 503);
    assert!(ready.problem().contains("all sequences have stopped"));
    assert_eq!(ask(running.http, "GET /healthz", "").await.status, 200);
    running.stop().await;
}

/// A probe that a full server fails would have it restarted.
#[tokio::test]
async fn a_full_server_says_so_and_is_alive() {
    let running = Running::start(Options { connections: 1, ..Options::default() }).await;
    let mut first = TcpStream::connect(running.http).await.unwrap();
    first.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    assert!(first.read(&mut [0; 1000]).await.unwrap() > 0);
    let refused = ask(running.http, "POST /v1/sequences/orders/ids", "").await;
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    assert_eq!(ask(running.http, "GET /healthz", "").await.status, 200);
    drop(first);
    running.stop().await;
}
