//! Compares a server's gauges and status page with `lseq doctor` and with real reservations.

use rustix::process::Signal;
use test_support::{assert_contains, replicas};

use super::{Client, Served};
use crate::env::{TestEnv, wait_until};
use crate::live::{Live, plain};

/// Starts a server with a buffered, a strict and a per-key sequence.
pub(crate) fn serve(env: &TestEnv) -> Served {
    env.ok(&["create", "invoices", "--strict"]);
    env.ok(&["create", "tickets", "--per-key"]);
    let server = Served::start(env, &[]);
    assert_eq!(server.client().id(), 1);
    assert_eq!(reserve(&server), [true; 2]);
    server
}

/// Returns whether a strict sequence and a key have each issued an ID.
fn reserve(server: &Served) -> [bool; 2] {
    std::thread::scope(|threads| {
        let paths = ["/v1/sequences/invoices/ids", "/v1/sequences/tickets/ids?key=a"];
        let requests = paths.map(|path| threads.spawn(|| server.post(path).0 == 200));
        requests.map(|request| request.join().unwrap())
    })
}

fn await_gauge(server: &Served, value: u8) {
    let mut client = Client::connect(server.http);
    wait_until(&format!("`degraded` is {value}"), || {
        let (_, metrics) = client.http("GET /metrics", "");
        metrics.contains(&format!("server_degraded {value}"))
            && ["orders", "invoices", "tickets"]
                .iter()
                .all(|name| metrics.contains(&format!("degraded{{sequence=\"{name}\"}} {value}")))
    });
}

/// The gauge must rise without the help of a request.
pub(crate) fn assert_outage(env: &TestEnv, server: &Served) {
    await_gauge(server, 1);
    let (_, status) = Client::connect(server.http).http("GET /v1/sequences", "");
    assert_contains!(status, r#""kind":"degraded""#);
    env.fails(1, "outage  watermark-unavailable", &["doctor", "--timeout=3s"]);
    assert_eq!(reserve(server), [false; 2]);
}

/// The gauge must fall without the help of a request.
pub(crate) fn assert_available(env: &TestEnv, server: &Served) {
    await_gauge(server, 0);
    assert_eq!(reserve(server), [true; 2]);
    env.ok(&["doctor"]);
}

/// This test needs the cluster to itself. If others change the schema during the drop, the nodes may
/// never agree on it again.
#[test]
#[ignore = "live: needs Cassandra"]
fn live_nodes_a_missing_format_version_and_a_dropped_keyspace_are_reported() {
    let live = Live::ready();
    live.remove_format_version();
    live.env.fails(1, "no format version", &["alloc", "orders"]);
    live.env.fails(1, "allocation fails", &["doctor"]);

    let env = live.new_env().with("LSEQ_WATERMARK_STORE", "sqlite:independent.db");
    let init = ["init", "--protection=independent", "--rf", &replicas().to_string()];
    env.ok(&init);
    let server = serve(&env);

    // Cassandra can fail a drop with "Unknown CF" if one of the tables is written meanwhile.
    server.signal(Signal::STOP);
    plain(&[format!("DROP KEYSPACE \"{}\"", live.keyspace())]).unwrap();
    server.signal(Signal::CONT);

    await_gauge(&server, 1);
    env.fails(1, "does not exist", &["doctor"]);
    assert_eq!(reserve(&server), [false; 2]);
    env.ok(&init);
    assert_available(&env, &server);
}
