//! One replica at a time fails or restarts, beside clients with default options (S38, S42).

use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::thread::{self, sleep};
use std::time::{Duration, Instant};

use futures::{StreamExt as _, TryStreamExt as _, stream};
use lamport_seq::{Client, Definition};
use serde_json::Value;
use test_support::{Fault, assert_contains, node_addresses};
use tokio::runtime::Runtime;

use super::keyspace;
use crate::env::{StopOnDrop, assert_distinct, ids, wait_until};
use crate::live::{Live, url};
use crate::serve::Served;
use crate::serve::node_changes::ring::wait_until_down;
use crate::serve::nodes::{all_nodes, setting, stop_cleanly};

/// The server's log message for a node that is down.
const NO_RESPONSE: &str = "a node does not respond";

/// How long a node stays down in a rolling restart. The test nodes start without Cassandra's usual
/// delays, and share their cores with the passes.
const DOWNTIME: Duration = Duration::from_secs(15);

type Inject = fn(usize) -> Fault;

/// The IDs that one kind of caller has received, and its longest wait since that was last taken.
#[derive(Default)]
struct Caller {
    ids: Vec<i64>,
    longest: Duration,
}

fn call_until(is_done: &AtomicBool, caller: &Mutex<Caller>, mut call: impl FnMut() -> i64) {
    while !is_done.load(Relaxed) {
        let began = Instant::now();
        let id = call();
        {
            let mut caller = caller.lock().unwrap();
            caller.ids.push(id);
            caller.longest = caller.longest.max(began.elapsed());
        }
        sleep(Duration::from_millis(100));
    }
}

fn unreachable_nodes(server: &Served) -> Option<String> {
    let (_, metrics) = crate::serve::Client::connect(server.http).http("GET /metrics", "");
    let mut lines = metrics.lines();
    lines.find_map(|line| Some(line.strip_prefix("lamport_seq_unreachable_nodes ")?.to_owned()))
}

#[test]
#[ignore = "crashes: needs three Cassandra nodes with default settings"]
fn three_nodes_files_one_failed_replica_fails_no_request_and_is_reported() {
    let live = keyspace();
    live.env.ok(&["create", "orders", "--timeout=2m"]);
    let host = live.new_env();
    let server = Served::start_exactly(host.command(&[]), ["serve"].into_iter());

    let is_done = AtomicBool::new(false);
    let callers: [Mutex<Caller>; 2] = Default::default();
    let await_calls = || {
        for caller in &callers {
            let before = caller.lock().unwrap().ids.len();
            wait_until("calls succeed", || caller.lock().unwrap().ids.len() > before + 2);
        }
    };

    thread::scope(|scope| {
        let _done = StopOnDrop(&is_done);
        let request = || server.client().request("INCR orders")[1..].parse().unwrap();
        let command = || ids(live.env.ok(&["alloc", "orders"]).as_bytes())[0];
        let (is_done, [of_server, of_command]) = (&is_done, &callers);
        scope.spawn(move || call_until(is_done, of_server, request));
        scope.spawn(move || call_until(is_done, of_command, command));

        // The server sizes its buffer by the rate that it has seen.
        wait_until("the server is warm", || of_server.lock().unwrap().ids.len() > 200);

        let faults: [(_, Inject); 3] =
            [("kill", Fault::kill), ("freeze", Fault::pause), ("clean stop", stop_cleanly)];
        for (node, (name, inject)) in (1..).zip(faults) {
            await_calls();
            let fault = inject(node);
            if node == 1 {
                // A creation needs the same reads as a reservation, and waits for them too.
                live.new_env().ok(&["create", "invoices"]);
            }
            let survivors: Vec<_> = all_nodes().into_iter().filter(|it| *it != node).collect();
            wait_until_down(node, &survivors);
            await_calls();

            server.wait_for_log(NO_RESPONSE, node);
            assert_eq!(unreachable_nodes(&server).unwrap(), "1");
            let address = node_addresses()[node - 1];
            assert_contains!(live.env.ok(&["status"]), &format!("no response from {address}"));

            drop(fault);
            wait_until("the node responds", || unreachable_nodes(&server).unwrap() == "0");
            let longest =
                callers.each_ref().map(|it| std::mem::take(&mut it.lock().unwrap().longest));
            println!("{name}: the longest request and command took {longest:.1?}");
        }
    });

    let issued: Vec<_> = callers.into_iter().flat_map(|it| it.into_inner().unwrap().ids).collect();
    assert!(issued.iter().all(|id| *id < 1_000_000), "the sequence has skipped");
    assert_distinct(issued);
}

/// `LSEQ_TEST_SEQUENCES` sets the number of sequences, and `LSEQ_TEST_TRIALS` that of the restarts.
#[test]
#[ignore = "crashes: needs three Cassandra nodes with default settings"]
fn three_nodes_files_rolling_restarts_skip_none_of_many_sequences() {
    let count = setting("LSEQ_TEST_SEQUENCES", 2_000);

    // Without a protection, the creations need not wait for the disks.
    let live = Live::new();
    live.env.ok(&["init", "--rf=3", "--protection=off"]);
    Runtime::new().unwrap().block_on(async {
        let client = Client::connect(url(live.keyspace())).watermark_dir(live.env.path("state"));
        let catalog = &client.await.unwrap().catalog().timeout(Duration::from_secs(120));
        let create = |number| async move {
            catalog.create(format!("s{number}").as_str(), Definition::default()).await.map(drop)
        };
        stream::iter(0..count).map(create).buffer_unordered(16).try_collect::<()>().await.unwrap();
    });
    live.env.ok(&["init", "--protection=skip-ahead", "--timeout=5m"]);

    let hosts = [live.new_env(), live.new_env()];
    let servers = hosts
        .each_ref()
        .map(|host| Served::start_exactly(host.command(&[]), ["serve"].into_iter()));
    for (server, name) in servers.iter().zip(["s0", "s1"]) {
        wait_until("the first ID", || server.client().request(&format!("INCR {name}")) == ":1");
    }

    for _ in 0..setting("LSEQ_TEST_TRIALS", 5) {
        for node in all_nodes() {
            let _stopped = stop_cleanly(node);
            sleep(DOWNTIME);
        }
    }
    for server in &servers {
        wait_until("the nodes respond", || unreachable_nodes(server).is_some_and(|it| it == "0"));
    }

    // A command finishes any skip that is due before it creates a sequence.
    live.env.ok(&["create", "last", "--timeout=5m"]);
    let listed = live.env.ok(&["list", "--json", "--timeout=5m"]);
    let value = |line| serde_json::from_str::<Value>(line).unwrap()["value"].as_i64().unwrap();
    let values: Vec<_> = listed.lines().map(value).collect();

    let log = servers.each_ref().map(|server| server.log.lock().unwrap().clone()).concat();
    log.lines().filter(|line| line.contains("read the sequences")).for_each(|it| println!("{it}"));
    assert_eq!(values.len(), count + 1);
    assert_eq!(values.iter().filter(|value| **value >= 1_000_000).count(), 0, "{log}");
}
