//! One file shared by many processes, some of which are killed.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::PermissionsExt;
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, Stdio};
use std::{env, thread};

use lamport_seq::store::StoreErrorKind::{NotApplied, Refused, Unknown};
use test_support::assert_contains;

use super::*;

const ROLE: &str = "LAMPORT_SEQ_TEST_ROLE";
const FILE: &str = "LAMPORT_SEQ_TEST_FILE";

/// Returns a command that runs [`child`] with `role` in a new process.
fn process(role: &str, file: &Path) -> Command {
    process_from(&env::current_exe().unwrap(), role, file)
}

fn process_from(executable: &Path, role: &str, file: &Path) -> Command {
    let mut command = Command::new(executable);
    command.args(["--exact", "sqlite::processes::child", "--ignored", "--nocapture"]);
    command.env(ROLE, role).env(FILE, file).stdout(Stdio::null());
    command
}

#[tokio::test]
#[ignore = "subprocess entry point"]
async fn child() {
    let role = env::var(ROLE).expect("only other tests may run this entry point");
    let file = PathBuf::from(env::var(FILE).unwrap());
    match role.split_once(' ') {
        Some(("reserve", count)) => reserve(&file, count.parse().unwrap()).await,
        None if role == "full" => writes_fail(&file).await,
        None if role == "forbidden" => forbidden(&file).await,
        None if role == "crowded" => exhaust_descriptors(&file).await,
        _ => panic!("no such role: {role}"),
    }
}

/// Reserves `count` ranges of 10 IDs, and logs the end of each applied range to a per-process file.
async fn reserve(path: &Path, count: u32) {
    let store = SqliteStore::open(path).await.unwrap();
    let mut log = File::create(path.with_extension(format!("{}.ids", std::process::id()))).unwrap();
    store.insert(&name(), &fresh(), deadline()).await.unwrap();
    for attempt in 0..count {
        loop {
            let row = read(&store).await.unwrap().unwrap();
            let node = Uuid::from_u64_pair(std::process::id().into(), attempt.into());
            let to = LamportTimestamp::new(row.timestamp.value + 10, node);
            let response = store.swap(&name(), &row, Change::Move { to }, deadline()).await;
            if response.unwrap() == Swapped::Applied {
                // Use a single write, so that a kill cannot leave a partial line.
                log.write_all(format!("{}\n", to.value).as_bytes()).unwrap();
                break;
            }
        }
    }
}

/// Returns the last ID of every range that the clients logged.
fn logged(path: &Path) -> Vec<i64> {
    let entries = fs::read_dir(path.parent().unwrap()).unwrap().map(|entry| entry.unwrap().path());
    let log = entries.filter(|path| path.extension().is_some_and(|extension| extension == "ids"));
    let text: String = log.map(|log| fs::read_to_string(log).unwrap()).collect();
    text.lines().map(|line| line.parse().unwrap()).collect()
}

/// Asserts that no range was duplicated, that the row covers all ranges and that the file is
/// intact.
async fn check_ranges(path: &Path, at_least: usize) {
    let logged = logged(path);
    let distinct: BTreeSet<_> = logged.iter().copied().collect();
    assert_eq!(distinct.len(), logged.len(), "a range was issued twice");
    assert!(logged.len() >= at_least, "only {} ranges were issued", logged.len());
    let row = open_and_read(path).await.unwrap().unwrap();
    let (value, last) = (row.timestamp.value, *distinct.last().unwrap());
    assert!(value >= last, "the row is at {value}, but {last} was issued");
    let other = rusqlite::Connection::open(path).unwrap();
    let integrity: String =
        other.query_row("PRAGMA integrity_check", [], |row| row.get(0)).unwrap();
    assert_eq!(integrity, "ok");
}

#[tokio::test]
#[ignore = "real-time: races between processes"]
async fn real_time_eight_processes_open_one_new_file_and_share_it() {
    for _ in 0..5 {
        let (_directory, path) = new_path("ids.db");
        let children: Vec<_> =
            (0..8).map(|_| process("reserve 25", &path).spawn().unwrap()).collect();
        for mut child in children {
            assert!(child.wait().unwrap().success());
        }
        check_ranges(&path, 200).await;
        let row = open_and_read(&path).await.unwrap().unwrap();
        assert_eq!(row.timestamp.value, 2000, "nothing was lost and nothing counted twice");
    }
}

#[tokio::test]
#[ignore = "real-time: races between processes"]
async fn real_time_killed_clients_leave_the_file_consistent() {
    let (_directory, path) = new_path("ids.db");
    let start = |count: u32| process(&format!("reserve {count}"), &path).spawn().unwrap();
    let survivors: Vec<Child> = (0..3).map(|_| start(150)).collect();
    for round in 0..8 {
        let mut victims: Vec<Child> = (0..3).map(|_| start(u32::MAX)).collect();
        thread::sleep(Duration::from_millis(20 + 17 * round));
        for victim in &mut victims {
            victim.kill().unwrap();
            victim.wait().unwrap();
        }
    }
    for mut survivor in survivors {
        assert!(survivor.wait().unwrap().success());
    }
    check_ranges(&path, 450).await;
}

/// If the disk fills up during COMMIT, the transaction may or may not be durable.
#[tokio::test]
async fn s3_a_failed_commit_is_unknown() {
    let (_directory, store) = crate::new_file().await;
    insert(&store).await;
    let path = close(store);
    // Limit files to 64 KiB (128 blocks). The WAL reaches the limit first.
    run_with_limits(r#"trap "" XFSZ; ulimit -f 128"#, "full", &path);
    let row = open_and_read(&path).await.unwrap().unwrap();
    assert!(row.timestamp.value > 0, "some swaps were applied before the limit");
}

/// Runs [`child`] under the given shell resource limits.
fn run_with_limits(limits: &str, role: &str, file: &Path) {
    let mut shell = Command::new("sh");
    shell.args(["-c", &format!(r#"{limits}; exec "$@""#), "sh"]);
    let child = process(role, file);
    shell.arg(child.get_program()).args(child.get_args());
    let status = shell.env(ROLE, role).env(FILE, file).stdout(Stdio::null()).status();
    assert!(status.unwrap().success());
}

async fn writes_fail(path: &Path) {
    let store = SqliteStore::open(path).await.unwrap();
    let mut row = read(&store).await.unwrap().unwrap();
    // An open reader prevents WAL truncation, so the WAL grows until it reaches the limit.
    let reader = rusqlite::Connection::open(path).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM counters").unwrap();
    let mut failures = 0;
    for value in 1..=40 {
        match store.swap(&name(), &row, move_to(value), deadline()).await {
            Ok(response) => {
                assert_eq!(response, Swapped::Applied);
                assert_eq!(failures, 0, "a write succeeded after the limit was reached");
                row = row.changed(move_to(value));
            }
            Err(error) => {
                failures += 1;
                assert_eq!(error.kind(), Unknown, "{error}");
                assert_contains!(error, "while a transaction was being committed");
            }
        }
        // The failed transaction does not block the next call.
        assert_eq!(read(&store).await.unwrap(), Some(row));
    }
    assert!(failures > 0, "the limit was never met");
}

/// Root bypasses file permissions, so in that case the child runs as an unprivileged user.
#[tokio::test]
async fn read_only_file_or_directory_is_rejected() {
    let (directory, path) = new_path("ids.db");
    drop(SqliteStore::open(&path).await.unwrap());
    let allow =
        |path: &Path, mode| fs::set_permissions(path, fs::Permissions::from_mode(mode)).unwrap();
    let mut command = process("forbidden", &path);
    if rustix::process::geteuid().is_root() {
        // The build directory may be private to root. Copy in a subprocess, so that concurrently
        // forked children cannot inherit a writable descriptor and cause ETXTBSY.
        let copy = directory.path().join("child");
        assert!(
            Command::new("cp").arg(command.get_program()).arg(&copy).status().unwrap().success()
        );
        allow(&copy, 0o555);
        command = process_from(&copy, "forbidden", &path);
        command.uid(65534).gid(65534);
    }
    allow(&path, 0o444);
    allow(directory.path(), 0o555);
    let status = command.status();
    allow(directory.path(), 0o755);
    assert!(status.unwrap().success());
}

async fn forbidden(path: &Path) {
    assert_error(SqliteStore::open(path).await, Refused, "cannot be written");
    let new = path.with_extension("new");
    assert_error(SqliteStore::open(&new).await, Refused, "cannot be opened");
    assert!(!new.exists());
}

#[tokio::test]
async fn opening_recovers_from_file_descriptor_exhaustion() {
    let (_directory, store) = crate::new_file().await;
    insert(&store).await;
    run_with_limits("ulimit -n 64", "crowded", store.path());
}

async fn exhaust_descriptors(path: &Path) {
    let open = SqliteStore::open(path).await.unwrap();
    let taken: Vec<File> = std::iter::from_fn(|| File::open("/dev/null").ok()).collect();
    assert!((1..64).contains(&taken.len()), "the limit was never met");
    assert_error(SqliteStore::open(path).await, NotApplied, "cannot be opened now");
    assert_eq!(read(&open).await.unwrap(), Some(fresh()), "an open store needs no new descriptors");
    drop(taken);
    assert_eq!(open_and_read(path).await.unwrap(), Some(fresh()));
}
