//! Concurrent processes on one SQLite file, with crashes and with the file moved or deleted.

use std::io::Read;
use std::process::Child;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use crate::env::{TestEnv, assert_distinct, exists, finish, ids, wait_until};

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_concurrent_allocations_from_a_new_file() {
    // On a busy machine, a process can wait long for the lock that the others keep taking.
    let env = TestEnv::embedded().with("LSEQ_TIMEOUT", "2m");
    let arguments = ["alloc", "orders", "--create", "--count", "1250", "--block", "25"];
    let readers: Vec<Reader> = (0..8).map(|_| Reader::of(env.spawn(&arguments))).collect();
    let mut all = Vec::new();
    for (code, ids, errors) in readers.into_iter().map(Reader::finish) {
        assert_eq!((code, &*errors), (Some(0), ""));
        all.extend(ids);
    }
    all.sort_unstable();
    assert!(all.into_iter().eq(1..=10_000), "expected no duplicates and no gaps");
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_concurrent_creation_of_a_new_file() {
    let env = TestEnv::embedded();
    let children: Vec<Child> = (0..8).map(|n| env.spawn(&["create", &format!("s{n}")])).collect();
    for child in children {
        let output = finish(child);
        let errors = String::from_utf8_lossy(&output.stderr);
        assert_eq!((output.status.code(), &*errors), (Some(0), ""));
    }
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 8);
}

#[test]
#[ignore = "real-time: races between processes"]
fn real_time_killed_processes_cause_no_duplicates() {
    let env = TestEnv::with_sequence(&["orders"]).with("LSEQ_TIMEOUT", "2m");
    let arguments = ["alloc", "orders", "--count", "40000", "--block", "1000"];
    let mut readers: Vec<Reader> = (0..8).map(|_| Reader::of(env.spawn(&arguments))).collect();
    for (index, reader) in readers.iter_mut().enumerate().filter(|(index, _)| index % 2 == 0) {
        // Kill each process at a different point in its work.
        reader.wait_for(1 + index * 10_000);
        reader.kill();
    }
    let mut all = Vec::new();
    for (index, reader) in readers.into_iter().enumerate() {
        let (code, ids, errors) = reader.finish();
        if index % 2 == 1 {
            assert_eq!((code, ids.len(), &*errors), (Some(0), 40_000, ""), "{index}");
        }
        all.extend(ids);
    }
    assert_distinct(all);
}

#[test]
fn deleting_the_file_stops_clients() {
    let env = TestEnv::with_sequence(&["orders"]);
    let reader = start_long_allocation(&env);
    for file in ["ids.db", "ids.db-wal", "ids.db-shm"] {
        std::fs::remove_file(env.path(file)).unwrap();
    }
    let (code, _, errors) = reader.finish();
    assert_eq!(code, Some(1), "{errors}");
    assert!(errors.contains("has stopped"), "{errors}");
    assert!(!exists(&env.path("ids.db")), "the file must not be recreated");
    env.fails(1, "", &["alloc", "orders"]);
}

/// A leftover WAL proves that a store existed. A new file would reissue its IDs.
#[test]
fn orphaned_wal_prevents_recreation() {
    let env = TestEnv::with_sequence(&["orders"]);
    let mut reader = start_long_allocation(&env);
    reader.kill();
    reader.finish();
    std::fs::rename(env.path("ids.db"), env.path("elsewhere.db")).unwrap();
    for arguments in [&["alloc", "orders", "--create"][..], &["init"]] {
        env.fails(1, "put the file back", arguments);
    }
    std::fs::rename(env.path("elsewhere.db"), env.path("ids.db")).unwrap();
    env.ok(&["alloc", "orders", "--create"]);
}

#[test]
fn clean_exit_leaves_no_wal() {
    let env = TestEnv::with_sequence(&["orders"]);
    for _ in 0..20 {
        env.ok(&["alloc", "orders"]);
        assert!(!exists(&env.path("ids.db-wal")), "the WAL must be removed on exit");
    }
}

#[test]
fn replacing_the_file_stops_clients() {
    let env = TestEnv::embedded();
    env.ok(&["create", "orders"]);
    env.ok(&["create", "orders", "--store", "sqlite:other.db"]);
    let reader = start_long_allocation(&env);
    std::fs::rename(env.path("other.db"), env.path("ids.db")).unwrap();
    let (code, ids, errors) = reader.finish();
    assert_eq!(code, Some(1), "{errors}");
    assert!(errors.contains("has stopped"), "{errors}");
    assert_distinct(ids);
}

/// Reservations must reach the main database file, not just the WAL.
#[test]
fn moving_the_file_without_its_wal_reissues_nothing() {
    let env = TestEnv::with_sequence(&["orders"]);
    let mut killed = start_long_allocation(&env);
    killed.kill();
    let (_, issued, _) = killed.finish();
    assert!(!issued.is_empty());
    assert!(exists(&env.path("ids.db-wal")), "the crash should leave a WAL");
    std::fs::rename(env.path("ids.db"), env.path("moved.db")).unwrap();
    let next = ids(env.ok(&["alloc", "orders", "--store", "sqlite:moved.db"]).as_bytes());
    let last = issued[issued.len() - 1];
    assert!(next[0] > last, "{next:?} after {last}");
}

/// Starts a long-running allocation and waits for its first IDs.
fn start_long_allocation(env: &TestEnv) -> Reader {
    let reader = Reader::of(env.spawn(&["alloc", "orders", "--count", "1000000", "--block", "10"]));
    reader.wait_for(1000);
    reader
}

/// A process whose output is read continuously.
struct Reader {
    child: Child,
    read: Arc<AtomicUsize>,
    stdout: JoinHandle<Vec<u8>>,
}

impl Reader {
    fn of(mut child: Child) -> Self {
        let mut pipe = child.stdout.take().unwrap();
        let read = Arc::new(AtomicUsize::new(0));
        let counter = read.clone();
        let stdout = std::thread::spawn(move || {
            let (mut all, mut buffer) = (Vec::new(), [0; 4096]);
            loop {
                match pipe.read(&mut buffer).unwrap() {
                    0 => return all,
                    bytes => all.extend_from_slice(&buffer[..bytes]),
                }
                counter.store(all.len(), Ordering::Relaxed);
            }
        });
        Self { child, read, stdout }
    }

    /// Waits until the process has printed `bytes` bytes.
    fn wait_for(&self, bytes: usize) {
        wait_until("output", || self.read.load(Ordering::Relaxed) >= bytes);
        std::thread::sleep(Duration::from_millis(3));
    }

    fn kill(&mut self) {
        self.child.kill().unwrap();
    }

    fn finish(self) -> (Option<i32>, Vec<i64>, String) {
        let output = finish(self.child);
        let printed = self.stdout.join().unwrap();
        let errors = String::from_utf8(output.stderr).unwrap();
        (output.status.code(), ids(&printed), errors)
    }
}
