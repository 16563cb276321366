//! Tests of the recorder's output and of write failures.

use std::iter;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc;
use std::thread::ThreadId;
use std::time::Duration;

use uuid::Uuid;

use super::*;
use crate::history::event::How;
use crate::history::{Cause, Options, Source, check};
use crate::values::{IdRange, LamportTimestamp};

/// An inspectable writer with an optional capacity.
#[derive(Clone, Default)]
struct SharedBuffer {
    written: Arc<Mutex<Vec<u8>>>,
    writes: Arc<AtomicUsize>,
    capacity: Option<usize>,
}

impl Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut written = self.written.lock().unwrap();
        let capacity = self.capacity.map_or(bytes.len(), |capacity| capacity - written.len());
        if capacity == 0 {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "no space left"));
        }
        let some = capacity.min(bytes.len());
        written.extend_from_slice(&bytes[..some]);
        self.writes.fetch_add(1, Ordering::Relaxed);
        Ok(some)
    }
    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl SharedBuffer {
    fn text(&self) -> String {
        String::from_utf8(self.written.lock().unwrap().clone()).unwrap()
    }
}

fn process(client: &'static str) -> Process<'static> {
    let run = Uuid::from_u128(1);
    Process { run, boot_id: "b".into(), time_namespace: "n".into(), ..Process::current(client) }
}

fn recorder(buffer: &SharedBuffer) -> Recorder {
    let time = AtomicU64::new(0);
    let clock = move || time.fetch_add(1, Ordering::Relaxed);
    Recorder::to_writer(buffer.clone(), process("a"), clock).unwrap()
}

fn target(value: i64) -> LamportTimestamp {
    LamportTimestamp::new(value, Uuid::from_u128(7))
}

fn record(recorder: &Recorder) {
    let definition = Definition::builder().max_value(99).build().unwrap();
    let generator = recorder.open(recorder.handle(), "orders", &definition, 0, recorder.now());
    generator.reserve(0, target(10)).ok();
    generator.reserve(10, target(20)).fail("conflict");
    generator.reserve(10, target(20)).info("timeout");
    let began = generator.now();
    generator.give(1, began);
    let ranges = [IdRange::new(2, 4, 1).unwrap(), IdRange::new(5, 5, 1).unwrap()];
    generator.give_ranges(How::NextIds, &ranges, generator.now());
    generator.observe(target(6), generator.now());
    generator.observe(7.into(), generator.now());
    generator.advance(8);
    recorder.alter("orders", &definition);
    recorder.nemesis(&Fault::Restore, Some("orders"), Some("node 2")).ok();
    recorder.nemesis(&Fault::Other("kill".into()), None, None).info("timeout");
    generator.stop(Cause::Regressed);
    generator.close();
}

/// Pins the documented format. Any change requires a new format version.
#[test]
fn each_event_is_one_line() {
    let buffer = SharedBuffer::default();
    record(&recorder(&buffer));
    let attempt = r#""attempt":"00000000-0000-0000-0000-000000000007""#;
    let expected = [
        r#"{"process":{"format":1,"client":"a","run":"00000000-0000-0000-0000-000000000001","boot_id":"b","time_namespace":"n"}}"#,
        r#"{"open":{"g":1,"h":1,"sequence":"orders","definition":{"start_value":1,"increment_by":1,"min_value":1,"max_value":99},"value":0,"d":1,"t":1}}"#,
        &format!(r#"{{"reserve":{{"g":1,"n":1,{attempt},"old":0,"value":10,"t":2}}}}"#),
        r#"{"ok":{"n":1,"t":3}}"#,
        &format!(r#"{{"reserve":{{"g":1,"n":2,{attempt},"old":10,"value":20,"t":4}}}}"#),
        r#"{"fail":{"n":2,"why":"conflict","t":5}}"#,
        &format!(r#"{{"reserve":{{"g":1,"n":3,{attempt},"old":10,"value":20,"t":6}}}}"#),
        r#"{"info":{"n":3,"why":"timeout","t":7}}"#,
        r#"{"give":{"g":1,"id":1,"d":1,"t":9}}"#,
        r#"{"give":{"g":1,"id":2,"to":4,"how":"next_ids","d":1,"t":11}}"#,
        r#"{"give":{"g":1,"id":5,"how":"next_ids","d":1,"t":11}}"#,
        &format!(r#"{{"observe":{{"g":1,"id":6,{attempt},"d":1,"t":13}}}}"#),
        r#"{"observe":{"g":1,"id":7,"d":1,"t":15}}"#,
        r#"{"advance":{"g":1,"id":8,"t":16}}"#,
        r#"{"alter":{"sequence":"orders","min_value":1,"max_value":99,"t":17}}"#,
        r#"{"nemesis":{"n":4,"fault":"restore","sequence":"orders","target":"node 2","t":18}}"#,
        r#"{"ok":{"n":4,"t":19}}"#,
        r#"{"nemesis":{"n":5,"fault":"kill","t":20}}"#,
        r#"{"info":{"n":5,"why":"timeout","t":21}}"#,
        r#"{"stop":{"g":1,"cause":"regressed","t":22}}"#,
        r#"{"close":{"g":1,"t":23}}"#,
    ];
    let text = buffer.text();
    assert_eq!(text.lines().collect::<Vec<_>>(), expected);
    for line in text.lines() {
        let event: Event<'_> = serde_json::from_str(line).unwrap();
        assert_eq!(serde_json::to_string(&event).unwrap(), line);
    }
}

#[test]
fn one_call_is_one_write() {
    let buffer = SharedBuffer::default();
    let recorder = recorder(&buffer);
    let generator = recorder.open(1, "orders", &Definition::default(), 0, 0);
    let before = buffer.writes.load(Ordering::Relaxed);
    let ranges = [IdRange::new(2, 4, 1).unwrap(), IdRange::new(5, 5, 1).unwrap()];
    generator.give_ranges(How::NextIds, &ranges, 0);
    assert_eq!(buffer.writes.load(Ordering::Relaxed), before + 1);
    assert!(buffer.text().ends_with("}}\n"), "the output must not be buffered");
}

#[test]
fn write_failure_leaves_a_valid_history() {
    let whole = SharedBuffer::default();
    record(&recorder(&whole));
    for capacity in [300, 301, 302, 500, whole.text().len() - 1] {
        let buffer = SharedBuffer { capacity: Some(capacity), ..SharedBuffer::default() };
        let recorder = recorder(&buffer);
        record(&recorder);
        assert_eq!(recorder.failure(), Some("no space left"));
        assert_eq!(buffer.text(), whole.text()[..capacity]);
        let source = Source::bytes("h", buffer.text().into_bytes());
        check(&[source], Options::default()).unwrap();
    }
}

#[test]
fn thread_waiting_for_a_failing_write_does_not_write() {
    let recorder = recorder(&SharedBuffer { capacity: Some(300), ..SharedBuffer::default() });
    thread::scope(|threads| {
        recorder.write(|_| {
            threads.spawn(|| recorder.write(|_| panic!("wrote after a failure")));
            // Give the other thread time to block on the lock.
            thread::sleep(Duration::from_millis(100));
            Event::Process(Process::current("x".repeat(300)))
        });
    });
    assert_eq!(recorder.failure(), Some("no space left"));
}

/// The recording thread holds the buffer lock, which a logger might need.
#[test]
fn write_failure_is_logged_from_another_thread() {
    struct Log(mpsc::Sender<ThreadId>);
    impl Write for Log {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            if String::from_utf8_lossy(line).contains("recording stopped") {
                self.0.send(thread::current().id()).unwrap();
            }
            Ok(line.len())
        }
        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }
    let (sender, loggers) = mpsc::channel();
    let log = tracing_subscriber::fmt().with_writer(move || Log(sender.clone())).finish();
    tracing::subscriber::set_global_default(log).unwrap();
    record(&recorder(&SharedBuffer { capacity: Some(300), ..SharedBuffer::default() }));
    let first = loggers.recv_timeout(Duration::from_secs(20)).expect("nothing was logged");
    // The subscriber is global, so it also receives messages from other tests.
    let mut loggers = iter::once(first).chain(loggers.try_iter());
    assert!(loggers.all(|logger| logger != thread::current().id()));
}

#[test]
fn concurrent_events_are_intact_and_in_time_order() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("h.jsonl");
    let recorder = Recorder::to_file(&path).unwrap();
    let definition = Definition::default();
    thread::scope(|threads| {
        for thread in 0..4 {
            let (recorder, definition) = (&recorder, &definition);
            threads.spawn(move || {
                let generator = recorder.open(recorder.handle(), "orders", definition, 0, 0);
                let first = thread * 1000;
                let node = Uuid::from_u128(u128::try_from(thread).unwrap());
                generator.reserve(first, LamportTimestamp::new(first + 1000, node)).ok();
                for id in first + 1..=first + 1000 {
                    generator.give(id, generator.now());
                }
            });
        }
    });
    assert_eq!(recorder.failure(), None);
    let report = check(&[Source::file(&path)], Options::default()).unwrap();
    assert_eq!(report.violations, []);
    assert_eq!((report.summary.ids, report.summary.generators), (4000, 4));
}

/// A misplaced command-line argument must not corrupt a data file.
#[test]
fn other_files_are_left_unchanged() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ids.db");
    let event = r#"{"close":{"g":1,"t":9}}"#;
    for (data, why) in [
        ("SQLite format 3\0", "expected value"),
        ("id,name\n1,a\n", "expected value"),
        ("[]", "expected value"),
        (event, "the first line is not a `process` event"),
    ] {
        std::fs::write(&path, data).unwrap();
        let refused = Recorder::to_file(&path).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::InvalidData, "{data}");
        assert!(refused.to_string().contains(why), "{refused}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), data);
    }
    let device = Recorder::to_file("/dev/null").unwrap_err();
    assert!(device.to_string().starts_with("not a regular file"), "{device}");
    // Simulate a host crash during the first line.
    for torn in ["", "{\"proc", "\0\0\0", "\n"] {
        std::fs::write(&path, torn).unwrap();
        drop(Recorder::to_file(&path).unwrap());
        let report = check(&[Source::file(&path)], Options::default()).unwrap();
        assert_eq!(report.summary.processes, 1, "{torn:?}");
    }
}

#[test]
fn a_file_is_appended_to_by_one_process_at_a_time() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("h.jsonl");
    let first = Recorder::to_file_as(&path, Process::current("a")).unwrap();
    let second = Recorder::to_file(&path).unwrap_err();
    assert_eq!(second.kind(), io::ErrorKind::WouldBlock);
    drop(first);
    OpenOptions::new().append(true).open(&path).unwrap().write_all(b"{\"give\":{\"g\"").unwrap();
    drop(Recorder::to_file_as(&path, Process::current("b")).unwrap());
    let report = check(&[Source::file(&path)], Options::default()).unwrap();
    assert_eq!((report.torn.len(), report.summary.processes), (1, 2));
}
