//! File descriptor, idle time and block size limits.

use std::process::Command;
use std::time::Duration;

use super::{Client, Served};
use crate::env::{TestEnv, ids};

/// Starts a server with few file descriptors, and returns the limit.
fn with_ulimit(env: &TestEnv, flags: &str) -> (Served, usize) {
    // Each worker thread needs descriptors for its event loop.
    let limit = 48 + 4 * std::thread::available_parallelism().unwrap().get();
    let mut shell = Command::new("/bin/sh");
    let script = format!("ulimit {flags} {limit} && exec \"$0\" \"$@\"");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_lseq")]);
    (Served::attach(Served::spawn(env.isolate(shell), &["--connections=500"])), limit)
}

#[test]
fn soft_descriptor_limit_is_raised() {
    let env = TestEnv::embedded();
    let (served, limit) = with_ulimit(&env, "-Sn");
    let mut clients: Vec<_> = (0..limit.min(100)).map(|_| served.client()).collect();
    assert!(clients.iter_mut().all(|client| client.request("PING") == "+PONG"));
}

#[test]
fn monitoring_works_at_the_hard_descriptor_limit() {
    let env = TestEnv::embedded();
    let (served, limit) = with_ulimit(&env, "-n");
    served.wait_for_log("lowered the connection limit", 1);
    let allowed = served.metric("", "max_connections").unwrap();
    assert!(allowed < limit as u64, "{allowed}");
    let mut first = served.client();
    assert_eq!(first.id(), 1);
    let _idle: Vec<_> = (0..allowed).map(|_| served.client()).collect();
    assert_eq!(served.client().line(), "-ERR max number of clients reached");
    let _silent = [(); 20].map(|()| [served.postgres, served.http].map(Client::connect));
    for path in ["/healthz", "/readyz", "/metrics"] {
        assert!(served.get(path).contains(" 200 "), "{path}");
    }
    assert!(served.metric("", "rejected_connections_total{protocol=\"redis\"}") > Some(0));
    assert_eq!(first.id(), 2);
    served.wait_for_log("connection limit reached", 1);
    let log = served.log.lock().unwrap().clone();
    assert!(!log.contains("cannot accept"), "{log}");
}

#[test]
fn idle_timeout_closes_redis_connections() {
    let env = TestEnv::embedded();
    assert_eq!(Served::start(&env, &["--idle-timeout=10ms"]).client().line(), "");
}

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_http_idle_timeout_closes_connections() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--http-idle-timeout=10ms"]);
    let mut client = Client::connect(served.http);
    // Any other timeout would take longer than this.
    client.0.get_ref().set_read_timeout(Some(Duration::from_secs(4))).unwrap();
    assert_eq!(client.line(), "");
}

#[test]
fn block_size_limits_what_a_restart_burns() {
    for options in [
        &["--block-size=1000", "--block-size=orders=2..5"][..],
        &["--block-size=5", "--block-size=invoices=1000"],
        &["--config=lseq.toml"],
    ] {
        let env = TestEnv::embedded();
        env.write("lseq.toml", "store = 'sqlite:ids.db'\n[serve]\nblock_size = ['orders=2..5']\n");
        let served = Served::start(&env, options);
        let mut client = served.client();
        assert!((1..=30).all(|id| client.id() == id));
        drop(served);
        let next = ids(env.ok(&["alloc", "orders"]).as_bytes())[0];
        assert!((31..=41).contains(&next), "{options:?}: {next}");
    }
}

#[test]
fn invalid_limits_are_usage_errors() {
    let env = TestEnv::embedded();
    for (option, message) in [
        ("--block-size=0..5", "minimum block size"),
        ("--block-size=orders=9..5", "minimum block size"),
        ("--block-size=9999999999", "maximum block size"),
        ("--block-size=v=5", "is a view"),
        ("--idle-timeout=0s", "idle timeout"),
    ] {
        env.fails(2, message, &["serve", "--redis=127.0.0.1:0", "--view=v=orders:5", option]);
    }
}
