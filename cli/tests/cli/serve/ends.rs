//! How a server ends, in order or not, and what the next one gives.

use std::os::unix::net::UnixDatagram;

use rustix::process::Signal;

use super::Served;
use crate::env::{TestEnv, assert_distinct, wait_until};

#[test]
fn a_server_that_is_told_to_stop_ends_its_connections_and_says_what_is_burned() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--linger", "1ms"]);
    let mut client = served.client();
    assert_eq!(client.id(), 1);
    served.signal(Signal::TERM);
    assert_eq!(client.line(), "", "the connection has ended");
    let (code, log) = served.ended();
    assert_eq!(code, Some(0), "{log}");
    let burned = "\"message\":\"what was left is a gap\",\"sequence\":\"orders\",\"burned\":";
    assert!(log.contains(burned), "{log}");
}

#[test]
fn it_goes_on_after_the_first_signal_and_ends_at_once_after_the_second() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--linger", "1h"]);
    let mut client = served.client();
    assert_eq!(client.id(), 1);
    served.signal(Signal::INT);
    // Of two signals that come before the first is looked at, a process sees one.
    wait_until("it has seen the first", || served.get("/readyz").contains("503"));
    assert_eq!(client.id(), 2);
    served.signal(Signal::INT);
    assert_eq!(served.ended().0, Some(3), "ids may be burned");
}

#[test]
fn after_a_kill_the_next_server_gives_no_id_again_and_all_are_in_the_history() {
    let env = TestEnv::embedded();
    let mut ids = Vec::new();
    for _ in 0..5 {
        let served = Served::start(&env, &["--history", "served.jsonl"]);
        let mut client = served.client();
        ids.extend((0..500).map(|_| client.id()));
        served.signal(Signal::KILL);
        assert_eq!(served.ended().0, None);
    }
    assert!(ids.is_sorted(), "each goes on beyond the last");
    assert_distinct(ids);
    let report = env.done(&["check", "served.jsonl", "--json"]);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["summary"]["ids"], 2500);
}

#[test]
fn two_servers_on_one_file_give_no_id_twice() {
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
fn systemd_is_told_how_far_it_is() {
    let env = TestEnv::embedded();
    let path = env.path("notify");
    let socket = UnixDatagram::bind(&path).unwrap();
    let env = env.with("NOTIFY_SOCKET", path.to_str().unwrap());
    let told = || {
        let mut message = [0; 64];
        let length = socket.recv(&mut message).unwrap();
        String::from_utf8(message[..length].to_vec()).unwrap()
    };
    let served = Served::start(&env, &["--linger", "1ms"]);
    assert_eq!(told(), "READY=1");
    served.signal(Signal::TERM);
    assert_eq!(told(), "STOPPING=1");
    assert_eq!(served.ended().0, Some(0));
}

#[test]
fn a_connection_that_says_nothing_is_no_news() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--linger", "1ms"]);
    for address in [served.redis, served.postgres, served.http] {
        drop(std::net::TcpStream::connect(address).unwrap());
    }
    served.signal(Signal::TERM);
    let (code, log) = served.ended();
    assert_eq!(code, Some(0));
    assert!(!log.contains("connection"), "{log}");
    assert!(log.contains("\"message\":\"stopping\""), "the log is on: {log}");
}
