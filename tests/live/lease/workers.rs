//! Leased worker numbers for Snowflake ID generators, under process kills and clock skew.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::{Duration, Instant};

use test_support::{example, replicas};

use crate::support::{Keyspace, TIMEOUT, contact_points};

/// Exceeds the number of worker numbers in the pool.
const PROCESSES: usize = 24;

/// A process number and an ID that the process printed.
type Printed = (usize, i64);

/// `LSEQ_TEST_SECONDS` and `LSEQ_TEST_PROCESSES` override the defaults. If `LSEQ_TEST_FAKETIME` is
/// the path of libfaketime, the processes' clocks differ by up to five seconds.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_killed_workers_never_cause_duplicate_ids() {
    let keyspace = Keyspace::create(replicas()).await;
    let store = format!("cassandra://{}/{}", contact_points().join(","), keyspace.name);
    let (seconds, processes) = (setting("SECONDS", 20), setting("PROCESSES", PROCESSES as u64));
    let (printed, received) = mpsc::channel();
    let mut started = 0;
    let mut start = || {
        started += 1;
        worker(&store, started, &printed)
    };
    let mut workers: Vec<Child> = (0..processes).map(|_| start()).collect();
    let end = Instant::now() + Duration::from_secs(seconds);
    let mut turn = 0;
    let mut ids: Vec<Printed> = Vec::new();
    // A slow machine needs more time to reassign a worker number.
    while Instant::now() < end || (check_ids(&ids).0 <= 16 && end.elapsed() < TIMEOUT) {
        thread::sleep(Duration::from_millis(300));
        // Kill each process in turn, whether it holds a number or is waiting for one.
        turn = (turn + 7) % workers.len();
        workers[turn].kill().unwrap();
        workers[turn].wait().unwrap();
        workers[turn] = start();
        ids.extend(received.try_iter());
    }
    for worker in &mut workers {
        worker.kill().unwrap();
        worker.wait().unwrap();
    }
    drop(printed);
    ids.extend(received);
    let (holders, violations) = check_ids(&ids);
    println!("{} ids, {started} processes, {holders} of them had a number", ids.len());
    assert_eq!(violations, Vec::<String>::new());
    assert!(holders > 16, "no worker number was reassigned: {holders}");
}

/// Starts a process that generates IDs until it is killed, and forwards its output.
fn worker(store: &str, number: usize, printed: &Sender<Printed>) -> Child {
    let mut command = Command::new(example("snowflake"));
    command.arg("1000000").env("LSEQ_STORE", store).stdout(Stdio::piped()).stderr(Stdio::null());
    if let Some(library) = std::env::var_os("LSEQ_TEST_FAKETIME") {
        let ahead = format!("+{}.{}s", number % 5, number % 7);
        command
            .env("LD_PRELOAD", library)
            .env("FAKETIME", ahead)
            .env("FAKETIME_DONT_FAKE_MONOTONIC", "1");
    }
    let mut child = command.spawn().unwrap();
    let lines = BufReader::new(child.stdout.take().unwrap()).lines();
    let printed = printed.clone();
    thread::spawn(move || {
        for id in lines.map_while(Result::ok) {
            let _ = printed.send((number, id.parse().unwrap()));
        }
    });
    child
}

/// Returns the number of lease holders, and any duplicate IDs or overlapping uses of a worker
/// number.
fn check_ids(ids: &[Printed]) -> (usize, Vec<String>) {
    let mut violations = Vec::new();
    let mut first: HashMap<i64, usize> = HashMap::new();
    // The current holder of each worker number, and the processes that have lost theirs.
    let mut holder: HashMap<i64, usize> = HashMap::new();
    let mut former: HashMap<usize, i64> = HashMap::new();
    for &(process, id) in ids {
        if let Some(other) = first.insert(id, process) {
            violations.push(format!("processes {other} and {process} both issued ID {id}"));
        }
        let worker = id >> 12 & 0x3ff;
        match holder.insert(worker, process) {
            Some(last) if last != process => {
                former.insert(last, worker);
            }
            _ => {}
        }
        if former.contains_key(&process) {
            violations.push(format!(
                "process {process} continued as worker {worker} after another process took over"
            ));
        }
    }
    (holder.len() + former.len(), violations)
}

fn setting(name: &str, default: u64) -> u64 {
    let setting = std::env::var(format!("LSEQ_TEST_{name}"));
    setting.map_or(default, |setting| setting.parse().unwrap())
}
