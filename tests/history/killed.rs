//! Every issued ID is in the history, even if the process is killed immediately afterward.

use std::io::{BufRead, BufReader, Write};
use std::process::{Command, Stdio};

use lamport_seq::__private::history::event::{Event, Process};
use lamport_seq::__private::history::{Options, Recorder, Source, check};
use lamport_seq::{Definition, LamportTimestamp};
use uuid::Uuid;

const FILE: &str = "LSEQ_TEST_KILLED_HISTORY";

/// Records and prints IDs until it is killed.
#[test]
#[ignore = "subprocess entry point"]
fn victim() {
    let file = std::env::var_os(FILE).expect("this test runs only as a subprocess");
    let recorder = Recorder::to_file_as(file, Process::current("victim")).unwrap();
    let generator = recorder.open(recorder.handle(), "orders", &Definition::default(), 0, 0);
    generator.reserve(0, LamportTimestamp::new(i64::MAX, Uuid::from_u128(7))).ok();
    let mut out = std::io::stdout().lock();
    for id in 1..i64::MAX {
        generator.give(id, generator.now());
        writeln!(out, "given {id}").unwrap();
    }
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_id_is_recorded_before_it_is_returned() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("h.jsonl");
    let (mut seen, runs) = (0, 5);
    for run in 0..runs {
        let mut victim = Command::new(std::env::current_exe().unwrap())
            .args(["--exact", "killed::victim", "--ignored", "--nocapture"])
            .env(FILE, &file)
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut lines = BufReader::new(victim.stdout.take().unwrap()).lines();
        let issued = |line: &String| line.strip_prefix("given ").and_then(|id| id.parse().ok());
        let wanted = 1000 + run * 137;
        let reached = lines.by_ref().map_while(Result::ok).find(|l| issued(l) == Some(wanted));
        assert!(reached.is_some());
        victim.kill().unwrap();
        let rest = lines.map_while(Result::ok);
        let last: i64 = rest.filter_map(|line| issued(&line)).last().unwrap_or(wanted);
        victim.wait().unwrap();
        seen += u64::try_from(last).unwrap();
    }
    let text = std::fs::read_to_string(&file).unwrap();
    let events = text.lines().filter_map(|line| serde_json::from_str(line).ok());
    let issued = events.filter(|event| matches!(event, Event::Give(_))).count() as u64;
    assert!(issued >= seen, "{issued} IDs in the history, {seen} were seen");
    let report = check(&[Source::file(&file)], Options::default()).unwrap();
    assert_eq!(report.summary.processes, 5, "each run appends");
    assert_eq!(report.summary.ids, issued);
    // All five runs start from 0, as if the row had been rolled back four times.
    assert!(!report.is_clean());
}
