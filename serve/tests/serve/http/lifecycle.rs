//! Health probes and shutdown.

use std::time::Duration;

use lamport_seq::testing::MemoryStore;
use lamport_seq::{SequenceName, StoreHandle};
use lamport_seq_serve::{Options, Server};
use test_support::faulty::FaultyStore;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::sync::oneshot;

use super::{Response, fetch, send};
use crate::TestServer;

/// Load balancers keep sending clients to a stopping server unless its readiness probe fails.
#[tokio::test]
async fn draining_server_is_not_ready_but_still_issues_ids() {
    let running = TestServer::start(Options::default()).await;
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
    while fetch(http, "GET /readyz", "").await.status != 200 {
        tokio::task::yield_now().await;
    }
    drop(stop);
    while fetch(http, "GET /readyz", "").await.status != 503 {
        tokio::task::yield_now().await;
    }
    assert_eq!(fetch(http, "OPTIONS /readyz", "").await.status, 503);
    let mut client = TcpStream::connect(http).await.unwrap();
    client.write_all(b"POST /v1/sequences/orders/ids HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    let mut text = String::new();
    client.read_to_string(&mut text).await.unwrap();
    let response = Response::parse(&text);
    assert_eq!(
        (response.status, response.header("connection")),
        (200, Some("close")),
        "{response:?}"
    );
    assert_eq!(fetch(http, "GET /healthz", "").await.status, 200);
    server.abort();
    running.stop().await;
}

/// Otherwise a rollout with a wrong store would replace every healthy server.
#[tokio::test]
#[ignore = "real-time: waits for a timer of the product"]
async fn real_time_server_is_not_ready_until_it_has_checked_its_store() {
    let store = FaultyStore::new();
    store.set_unavailable(true);
    let options = Options { http: "127.0.0.1:0".parse().ok(), ..Options::default() };
    let server = Server::bind(store.handle(), options).await.unwrap();
    let http = server.http().unwrap();
    let server = tokio::spawn(server.run(std::future::pending()));
    assert_eq!(fetch(http, "GET /healthz", "").await.status, 200);
    let ready = fetch(http, "GET /readyz", "").await;
    assert_eq!(ready.status, 503);
    assert!(ready.problem().contains("checking its store"), "{ready:?}");
    store.set_unavailable(false);
    while fetch(http, "GET /readyz", "").await.status != 200 {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    store.set_unavailable(true);
    assert_eq!(fetch(http, "GET /readyz", "").await.status, 200);
    server.abort();
}

#[tokio::test]
async fn shutdown_closes_idle_connections() {
    let running = TestServer::start(Options::default()).await;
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
async fn readiness_fails_when_all_sequences_have_stopped() {
    let memory = MemoryStore::new();
    let running =
        TestServer::with_store(StoreHandle::new(memory.clone()), Options::default()).await;
    let post = "POST /v1/sequences/orders/ids";
    assert_eq!(fetch(running.http, post, "").await.status, 200);
    let orders: SequenceName = "orders".parse().unwrap();
    memory.tamper(&orders, None);
    // Buffered IDs are issued until the missing row is noticed.
    let stopped = loop {
        let response = fetch(running.http, &format!("{post}?count=1000"), "").await;
        if response.status != 200 {
            break response;
        }
    };
    assert_eq!(stopped.status, 500, "{stopped:?}");
    let ready = fetch(running.http, "GET /readyz", "").await;
    assert_eq!(ready.status, 503);
    assert!(ready.problem().contains("all sequences have stopped"));
    assert_eq!(fetch(running.http, "GET /healthz", "").await.status, 200);
    running.stop().await;
}

/// A failed liveness probe would get a busy server restarted.
#[tokio::test]
async fn probes_succeed_at_the_connection_limit() {
    let running = TestServer::start(Options { connections: 1, ..Options::default() }).await;
    let mut first = TcpStream::connect(running.http).await.unwrap();
    first.write_all(b"GET /healthz HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
    assert!(first.read(&mut [0; 1000]).await.unwrap() > 0);
    let refused = fetch(running.http, "POST /v1/sequences/orders/ids", "").await;
    assert_eq!((refused.status, refused.header("retry-after")), (503, Some("1")));
    for request in ["GET /healthz", "GET /readyz", "GET /metrics"] {
        assert_eq!(fetch(running.http, request, "").await.status, 200, "{request}");
    }
    drop(first);
    running.stop().await;
}

/// `option httpchk /readyz` in a load balancer's configuration sends this request.
#[tokio::test]
async fn probes_respond_to_options() {
    let running = TestServer::start(Options::default()).await;
    for path in ["/healthz", "/readyz"] {
        let request = format!("OPTIONS {path} HTTP/1.0\r\n\r\n");
        assert_eq!(Response::parse(&send(running.http, request.as_bytes()).await).status, 200);
    }
    running.stop().await;
}
