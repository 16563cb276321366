//! Numbers for processes that make ids by the time of day, are killed, and have clocks of their own.

use std::collections::HashMap;
use std::io::{BufRead as _, BufReader};
use std::process::{Child, Command, Stdio};
use std::sync::mpsc::{self, Sender};
use std::thread;
use std::time::{Duration, Instant};

use test_support::example;

use crate::support::{Keyspace, contact_points};

/// More than the pool has numbers for.
const PROCESSES: usize = 24;

/// An id, and the process that printed it.
type Printed = (usize, i64);

/// Runs for 20 seconds, or for `LSEQ_TEST_SECONDS`, with `LSEQ_TEST_PROCESSES`. Where `LSEQ_TEST_FAKETIME` names the
/// library of libfaketime, the processes' clocks are up to five seconds apart.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "live: needs a Cassandra cluster"]
async fn live_no_worker_gives_an_id_of_another_however_they_end() {
    let keyspace = Keyspace::create(3).await;
    let store = format!("cassandra://{}/{}", contact_points().join(","), keyspace.name);
    let (seconds, processes) = (told("SECONDS", 20), told("PROCESSES", PROCESSES as u64));
    let (printed, ids) = mpsc::channel();
    let mut started = 0;
    let mut start = || {
        started += 1;
        worker(&store, started, &printed)
    };
    let mut workers: Vec<Child> = (0..processes).map(|_| start()).collect();
    let end = Instant::now() + Duration::from_secs(seconds);
    let mut turn = 0;
    while Instant::now() < end {
        thread::sleep(Duration::from_millis(300));
        // One after the other, whether it has a number or waits for one.
        turn = (turn + 7) % workers.len();
        workers[turn].kill().unwrap();
        workers[turn].wait().unwrap();
        workers[turn] = start();
    }
    for worker in &mut workers {
        worker.kill().unwrap();
        worker.wait().unwrap();
    }
    drop(printed);
    let ids: Vec<Printed> = ids.iter().collect();
    let (holders, twice) = judge(&ids);
    println!("{} ids, {started} processes, {holders} of them had a number", ids.len());
    assert_eq!(twice, Vec::<String>::new());
    assert!(holders > 16, "no number came to a second process: {holders}");
}

/// A process that makes ids until it is killed, and hands on what it prints.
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

/// How many processes had a number, and what must not be: an id that came twice, a number that two have used by turns.
fn judge(ids: &[Printed]) -> (usize, Vec<String>) {
    let mut wrong = Vec::new();
    let mut first: HashMap<i64, usize> = HashMap::new();
    // Which process has which worker's number, and which had it before.
    let mut holder: HashMap<i64, usize> = HashMap::new();
    let mut former: HashMap<usize, i64> = HashMap::new();
    for &(process, id) in ids {
        if let Some(other) = first.insert(id, process) {
            wrong.push(format!("id {id} came from process {other} and from process {process}"));
        }
        let worker = id >> 12 & 0x3ff;
        match holder.insert(worker, process) {
            Some(last) if last != process => {
                former.insert(last, worker);
            }
            _ => {}
        }
        if former.contains_key(&process) {
            wrong.push(format!(
                "process {process} went on as worker {worker} after another had begun"
            ));
        }
    }
    (holder.len() + former.len(), wrong)
}

fn told(what: &str, otherwise: u64) -> u64 {
    let told = std::env::var(format!("LSEQ_TEST_{what}"));
    told.map_or(otherwise, |told| told.parse().unwrap())
}
