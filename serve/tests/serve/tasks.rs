//! The server reports the panics of its background tasks, and continues after them.

use std::cell::RefCell;
use std::fs;
use std::sync::Arc;
use std::time::Duration;

use lamport_seq::store::{WatermarkDirectory, WatermarkOptions};
use lamport_seq::{Definition, StoreHandle};
use lamport_seq_serve::Options;
use test_support::panicking::{Call, Panicking};
use test_support::{Intercepted, assert_contains};
use tokio::io::AsyncReadExt as _;
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};
use tracing::subscriber::DefaultGuard;

use crate::TestServer;
use crate::http::{Response, fetch};
use crate::slots::{ALLOCATE, PASSWORD, exchange, fast_forward, log_in};

/// Longer than a panic is reported.
const SETTLING_TIME: Duration = Duration::from_secs(70);

/// Runs `test` on a runtime whose threads all log to the store that it receives.
fn run(test: impl AsyncFnOnce(&Panicking)) {
    thread_local!(static LOG: RefCell<Option<DefaultGuard>> = RefCell::default());

    let store = Panicking::default();
    let log = store.clone();
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .on_thread_start(move || LOG.set(Some(log.listen())))
        .on_thread_stop(|| LOG.set(None))
        .build()
        .unwrap();

    let _log = store.listen();
    runtime.block_on(test(&store));
}

fn handle(store: &Panicking) -> StoreHandle {
    StoreHandle::new(Intercepted(store.clone()))
}

async fn get(server: &TestServer, path: &str) -> Response {
    fetch(server.http, &format!("GET {path}"), PASSWORD).await
}

/// Waits until the response for `path` contains `expected`.
async fn wait_for(server: &TestServer, path: &str, expected: &str) {
    let found = async {
        while !get(server, path).await.body.contains(expected) {
            sleep(Duration::from_millis(50)).await;
        }
    };
    timeout(SETTLING_TIME, found).await.expect(expected);
}

/// Asserts that the panic of `task` is reported, and that the report ends after the panics do.
async fn outlast_panics_of(task: &str, server: &TestServer, store: &Panicking) {
    wait_for(server, "/v1/sequences", &format!("`{task}` panicked")).await;
    assert_contains!(get(server, "/metrics").await.body, "server_degraded 1");

    store.heal();
    fast_forward(SETTLING_TIME).await;
    assert_contains!(get(server, "/metrics").await.body, "server_degraded 0");
}

#[test]
fn the_metrics_show_a_panic_in_the_library() {
    run(async |store| {
        let server = TestServer::with_store(handle(store), Options::default()).await;
        assert_eq!(fetch(server.http, ALLOCATE, "").await.status, 200);
        wait_for(&server, "/v1/sequences", "verdict").await;

        store.panic_in(Call::Notices);
        wait_for(&server, "/metrics", "lamport_seq_degraded{sequence=\"orders\"} 1").await;
        outlast_panics_of("follower", &server, store).await;
    });
}

#[test]
fn a_listener_keeps_its_socket_and_its_clients() {
    run(async |store| {
        let options = Options { connections: 1, ..Options::default() };
        let server = TestServer::with_store(handle(store), options).await;
        let mut first = log_in(&server).await;

        // The listener warns about the connection limit.
        store.panic_in(Call::Log);
        let mut rejected = TcpStream::connect(server.redis).await.unwrap();
        rejected.read_to_end(&mut Vec::new()).await.unwrap();
        exchange(&mut first, "INCR orders\r\n", ":1\r\n").await;
        drop(first);

        outlast_panics_of("listener", &server, store).await;
        exchange(&mut log_in(&server).await, "INCR orders\r\n", ":2\r\n").await;
        server.stop().await;
    });
}

#[test]
fn the_password_is_reloaded_after_a_panic() {
    run(async |store| {
        let file = tempfile::NamedTempFile::new().unwrap();
        fs::write(&file, "secret").unwrap();
        let server =
            TestServer::with_config(Options::default(), |config| config.password_file(file.path()))
                .await;

        store.panic_in(Call::Log);
        fs::write(&file, "").unwrap();
        outlast_panics_of("credential reload", &server, store).await;

        fs::write(&file, "rotated").unwrap();
        wait_for(&server, "/metrics", "wrong password").await;
    });
}

#[test]
fn readiness_follows_the_volume_after_a_panic() {
    run(async |store| {
        let root = tempfile::tempdir().unwrap();
        let directory = root.path().join("watermarks");
        let moved = root.path().join("moved");
        let host = Arc::new(WatermarkDirectory::new(&directory));
        let handle = handle(store).with_watermarks(WatermarkOptions::default().host(host));
        let server = TestServer::with_store(handle, Options::default()).await;
        wait_for(&server, "/metrics", "server_ready 1").await;

        store.panic_in(Call::Log);
        fs::rename(&directory, &moved).unwrap();
        fs::write(&directory, "not a directory").unwrap();
        wait_for(&server, "/metrics", "server_ready 0").await;
        wait_for(&server, "/metrics", "server_degraded 1").await;

        fs::remove_file(&directory).unwrap();
        fs::rename(&moved, &directory).unwrap();
        wait_for(&server, "/metrics", "server_ready 1").await;
    });
}

#[test]
fn new_sequences_are_opened_after_a_panic() {
    run(async |store| {
        let options = Options { ahead: Duration::from_secs(3600), ..Options::default() };
        let server = TestServer::with_store(handle(store), options).await;
        wait_for(&server, "/metrics", "server_ready 1").await;
        server.create("new", Definition::builder().strict(true)).await;

        store.panic_in(Call::ListCreations);
        fast_forward(SETTLING_TIME).await;
        assert_contains!(get(&server, "/metrics").await.body, "server_degraded 1");

        store.heal();
        wait_for(&server, "/metrics", "buffered_ids{sequence=\"new\"}").await;
    });
}
