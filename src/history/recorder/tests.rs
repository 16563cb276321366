//! What is written, and what is there when writing ends early.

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

/// A writer that a test can look into, with room for so many bytes.
#[derive(Clone, Default)]
struct SharedBuffer {
    written: Arc<Mutex<Vec<u8>>>,
    writes: Arc<AtomicUsize>,
    room: Option<usize>,
}

impl Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut written = self.written.lock().unwrap();
        let room = self.room.map_or(bytes.len(), |room| room - written.len());
        if room == 0 {
            return Err(io::Error::new(io::ErrorKind::StorageFull, "no space left"));
        }
        let some = room.min(bytes.len());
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

fn recorder(paper: &SharedBuffer) -> Recorder {
    let time = AtomicU64::new(0);
    let clock = move || time.fetch_add(1, Ordering::Relaxed);
    Recorder::to_writer(paper.clone(), process("a"), clock).unwrap()
}

fn target(value: i64) -> LamportTimestamp {
    LamportTimestamp::new(value, Uuid::from_u128(7))
}

fn record(recorder: &Recorder) {
    let definition = Definition::builder().max_value(99).build().unwrap();
    let own = recorder.open(recorder.handle(), "orders", &definition, 0, recorder.now());
    own.reserve(0, target(10)).ok();
    own.reserve(10, target(20)).fail("conflict");
    own.reserve(10, target(20)).info("timeout");
    let began = own.now();
    own.give(1, began);
    let ranges = [IdRange::new(2, 4, 1).unwrap(), IdRange::new(5, 5, 1).unwrap()];
    own.give_ranges(How::NextIds, &ranges, own.now());
    own.observe(target(6), own.now());
    own.observe(7.into(), own.now());
    own.advance(8);
    recorder.alter("orders", &definition);
    recorder.nemesis(&Fault::Restore, Some("orders"), Some("node 2")).ok();
    recorder.nemesis(&Fault::Other("kill".into()), None, None).info("no answer");
    own.stop(Cause::Regressed);
    own.close();
}

/// This is the format as it is documented; a change of it is a new version.
#[test]
fn each_event_is_one_line() {
    let paper = SharedBuffer::default();
    record(&recorder(&paper));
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
        r#"{"info":{"n":5,"why":"no answer","t":21}}"#,
        r#"{"stop":{"g":1,"cause":"regressed","t":22}}"#,
        r#"{"close":{"g":1,"t":23}}"#,
    ];
    let text = paper.text();
    assert_eq!(text.lines().collect::<Vec<_>>(), expected);
    for line in text.lines() {
        let event: Event<'_> = serde_json::from_str(line).unwrap();
        assert_eq!(serde_json::to_string(&event).unwrap(), line);
    }
}

#[test]
fn one_call_is_one_write() {
    let paper = SharedBuffer::default();
    let recorder = recorder(&paper);
    let own = recorder.open(1, "orders", &Definition::default(), 0, 0);
    let before = paper.writes.load(Ordering::Relaxed);
    let ranges = [IdRange::new(2, 4, 1).unwrap(), IdRange::new(5, 5, 1).unwrap()];
    own.give_ranges(How::NextIds, &ranges, 0);
    assert_eq!(paper.writes.load(Ordering::Relaxed), before + 1);
    assert!(paper.text().ends_with("}}\n"), "and it is not kept back");
}

/// A full disk ends the recording and nothing else; what is there is a history.
#[test]
fn a_write_that_fails_ends_the_history_and_not_the_ids() {
    let whole = SharedBuffer::default();
    record(&recorder(&whole));
    for room in [300, 301, 302, 500, whole.text().len() - 1] {
        let paper = SharedBuffer { room: Some(room), ..SharedBuffer::default() };
        let recorder = recorder(&paper);
        record(&recorder);
        assert_eq!(recorder.failure(), Some("no space left"));
        assert_eq!(paper.text(), whole.text()[..room]);
        let source = Source::bytes("h", paper.text().into_bytes());
        check(&[source], Options::default()).unwrap();
    }
}

/// The caller of the recorder holds the buffer's lock, and a logger may ask for the generator's state.
#[test]
fn the_end_of_a_history_is_logged_by_a_thread_that_holds_no_lock() {
    struct Log(mpsc::Sender<ThreadId>);
    impl Write for Log {
        fn write(&mut self, line: &[u8]) -> io::Result<usize> {
            if String::from_utf8_lossy(line).contains("ends here") {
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
    record(&recorder(&SharedBuffer { room: Some(300), ..SharedBuffer::default() }));
    let first = loggers.recv_timeout(Duration::from_secs(20)).expect("nobody is told");
    // Other tests' are among them.
    let mut loggers = iter::once(first).chain(loggers.try_iter());
    assert!(loggers.all(|logger| logger != thread::current().id()));
}

#[test]
fn lines_of_many_threads_are_whole_and_in_the_order_of_their_times() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("h.jsonl");
    let recorder = Recorder::to_file(&path).unwrap();
    let definition = Definition::default();
    thread::scope(|threads| {
        for thread in 0..4 {
            let (recorder, definition) = (&recorder, &definition);
            threads.spawn(move || {
                let own = recorder.open(recorder.handle(), "orders", definition, 0, 0);
                let first = thread * 1000;
                let node = Uuid::from_u128(u128::try_from(thread).unwrap());
                own.reserve(first, LamportTimestamp::new(first + 1000, node)).ok();
                for id in first + 1..=first + 1000 {
                    own.give(id, own.now());
                }
            });
        }
    });
    assert_eq!(recorder.failure(), None);
    let report = check(&[Source::file(&path)], Options::default()).unwrap();
    assert_eq!(report.violations, []);
    assert_eq!((report.summary.ids, report.summary.generators), (4000, 4));
}

/// With one word too many on the command line, the history would be appended to a file of data.
#[test]
fn what_is_no_history_is_left_as_it_was() {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("ids.db");
    let event = r#"{"close":{"g":1,"t":9}}"#;
    for (data, why) in [
        ("SQLite format 3\0", "expected value"),
        ("id,name\n1,a\n", "expected value"),
        ("[]", "expected value"),
        (event, "the first line of a history says which process it is of"),
    ] {
        std::fs::write(&path, data).unwrap();
        let refused = Recorder::to_file(&path).unwrap_err();
        assert_eq!(refused.kind(), io::ErrorKind::InvalidData, "{data}");
        assert!(refused.to_string().contains(why), "{refused}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), data);
    }
    let device = Recorder::to_file("/dev/null").unwrap_err();
    assert!(device.to_string().starts_with("it is no regular file"), "{device}");
    // The host crashed while the first line of a history was written.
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
