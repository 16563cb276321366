//! Graceful shutdown, crashes and restarts.

use std::os::unix::net::UnixDatagram;
use std::process::Stdio;
use std::time::Duration;

use rustix::process::Signal;

use super::{Served, on_free_ports};
use crate::env::{TestEnv, assert_distinct, closed_pipe, finish, full_disk, signal, wait_until};
use crate::live::Live;

#[test]
fn sigterm_closes_connections_and_logs_burned_ids() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--linger", "1ms"]);
    let mut client = served.client();
    assert_eq!(client.id(), 1);
    served.signal(Signal::TERM);
    assert_eq!(client.line(), "", "the connection should be closed");
    let (code, log) = served.wait();
    assert_eq!(code, Some(0), "{log}");
    let burned = "\"message\":\"burned unused IDs\",\"sequence\":\"orders\",\"burned\":";
    assert!(log.contains(burned), "{log}");
}

#[test]
fn first_signal_drains_and_second_exits_immediately() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--linger", "1h"]);
    let mut client = served.client();
    assert_eq!(client.id(), 1);
    served.signal(Signal::INT);
    // Pending signals are coalesced, so wait until the first has been handled.
    wait_until("the server is draining", || served.get("/readyz").contains("503"));
    assert_eq!(client.id(), 2);
    served.signal(Signal::INT);
    assert_eq!(served.wait().0, Some(3), "IDs may be burned");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_restart_after_sigkill_reissues_nothing_and_keeps_the_history() {
    let env = TestEnv::embedded();
    let mut ids = Vec::new();
    for _ in 0..5 {
        let served = Served::start(&env, &["--history", "served.jsonl"]);
        let mut client = served.client();
        ids.extend((0..500).map(|_| client.id()));
        served.signal(Signal::KILL);
        assert_eq!(served.wait().0, None);
    }
    assert!(ids.is_sorted(), "each server should continue above the previous one");
    assert_distinct(ids);
    let report = env.ok(&["check", "served.jsonl", "--json"]);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["summary"]["ids"], 2500);
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_two_servers_sharing_a_file_issue_no_duplicates() {
    let env = TestEnv::embedded();
    let servers = [Served::start(&env, &[]), Served::start(&env, &[])];
    let take = |served: &Served| {
        let mut client = served.client();
        std::thread::spawn(move || (0..5000).map(|_| client.id()).collect::<Vec<_>>())
    };
    let callers: Vec<_> = servers.iter().chain(&servers).map(take).collect();
    let ids: Vec<i64> = callers.into_iter().flat_map(|caller| caller.join().unwrap()).collect();
    assert_eq!(ids.len(), 20_000);
    assert_distinct(ids);
}

#[test]
fn systemd_is_notified_of_startup_and_shutdown() {
    let env = TestEnv::embedded();
    let path = env.path("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    let env = env.with("NOTIFY_SOCKET", path.to_str().unwrap());
    let receive = || {
        let mut message = [0; 64];
        let length = socket.recv(&mut message).unwrap();
        String::from_utf8(message[..length].to_vec()).unwrap()
    };
    let served = Served::start(&env, &["--linger", "1ms"]);
    assert_eq!(receive(), "READY=1");
    served.signal(Signal::TERM);
    assert_eq!(receive(), "STOPPING=1");
    assert_eq!(served.wait().0, Some(0));
}

#[test]
fn the_server_runs_although_its_standard_output_fails() {
    let mut outputs = vec![Stdio::from(closed_pipe())];
    outputs.extend(full_disk().map(Stdio::from));

    for stdout in outputs {
        let env = TestEnv::with_sequence(&["orders"]);
        let socket = UnixDatagram::bind(env.path("notify")).unwrap();
        socket.set_read_timeout(Some(Duration::from_secs(60))).unwrap();

        let mut lseq = env.command(&on_free_ports(["serve", "--linger=1ms"].into_iter()));
        lseq.env("NOTIFY_SOCKET", env.path("notify")).stdout(stdout).stderr(Stdio::piped());
        let server = lseq.spawn().unwrap();
        let readiness = socket.recv(&mut [0; 64]);
        signal(server.id().try_into().unwrap(), Signal::TERM);

        let shown = env.snapshot(&finish(server));
        assert!(readiness.is_ok() && shown.starts_with("--- exit 0\n"), "{shown}");
        assert!(shown.contains("cannot print the addresses"), "{shown}");
    }
}

#[test]
fn tcp_health_checks_are_not_logged() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--linger", "1ms"]);
    for address in [served.redis, served.postgres, served.http] {
        drop(std::net::TcpStream::connect(address).unwrap());
    }
    served.signal(Signal::TERM);
    let (code, log) = served.wait();
    assert_eq!(code, Some(0));
    assert!(!log.contains("connection"), "{log}");
    assert!(log.contains("\"message\":\"stopping\""), "logging should be enabled: {log}");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_server_is_not_ready_until_its_keyspace_exists() {
    let live = Live::new();
    let served = Served::start_exactly(live.env.command(&[]), ["serve"].into_iter());
    served.wait_for_log("there is no keyspace", 1);
    assert!(served.get("/readyz").contains(" 503 "));
    assert!(!served.log.lock().unwrap().contains("notices"), "the log must name the real cause");
    live.env.ok(&["init", "--rf", &test_support::replicas().to_string(), "-q"]);
    wait_until("the server is ready", || served.get("/readyz").contains(" 200 "));
    live.env.ok(&["create", "orders"]);
    assert_eq!(served.client().id(), 1);
    live.env.ok(&["advance", "orders", "--above", "5000"]);
    served.wait_for_log(super::follow::DISCARDED, 1);
}
