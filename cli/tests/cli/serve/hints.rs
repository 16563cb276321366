//! Following the server's error hints must never cause duplicate IDs.

use rustix::process::Signal;

use super::Served;
use crate::env::{TestEnv, ids, wait_until};

/// Creates a sequence with `flags`, allocates from it, and calls `inject_fault`. Returns the last
/// ID and the error of the next request.
fn error_after_fault(env: &TestEnv, flags: &[&str], inject_fault: impl FnOnce()) -> (i64, String) {
    env.ok(&[&["create", "orders", "--strict"], flags].concat());
    let served = Served::start(env, &[]);
    let mut client = served.client();
    let last = [(); 4].map(|()| client.id())[3];
    inject_fault();
    let reply = client.request("INCR orders");
    assert!(reply.starts_with('-'), "{reply}");
    (last, reply)
}

/// Runs the last command suggested in `hint`, substituting `last` for N.
#[track_caller]
fn follow(env: &TestEnv, hint: &str, last: i64) {
    let command = hint.rsplit('`').find_map(|part| part.strip_prefix("lseq ")).unwrap();
    let command = command.replace(" N ", &format!(" {last} "));
    env.ok(&command.split(' ').collect::<Vec<_>>());
}

fn next(env: &TestEnv) -> i64 {
    ids(env.ok(&["alloc", "orders"]).as_bytes())[0]
}

#[test]
fn moved_store_file_can_be_restored() {
    let env = TestEnv::embedded();
    let (file, elsewhere) = (env.path("ids.db"), env.path("elsewhere.db"));
    let (last, hint) = error_after_fault(&env, &[], || std::fs::rename(&file, &elsewhere).unwrap());
    assert!(hint.contains("put the file back unchanged, then restart the clients"), "{hint}");
    std::fs::rename(elsewhere, file).unwrap();
    assert_eq!(next(&env), last + 1);
}

#[test]
fn hint_for_a_lost_file_resumes_above_the_issued_ids() {
    let env = TestEnv::embedded();
    let (last, hint) = error_after_fault(&env, &[], || {
        for file in ["ids.db", "ids.db-wal", "ids.db-shm"] {
            std::fs::remove_file(env.path(file)).unwrap();
        }
    });
    follow(&env, &hint, last);
    assert_eq!(next(&env), last + 1);
    assert!(env.ok(&["status", "orders"]).contains("strict"));
}

#[test]
fn hint_for_a_lost_row_keeps_a_sequence_descending() {
    let env = TestEnv::embedded();
    let flags = ["--increment", "-5", "--min", "1", "--max", "1000"];
    let (last, hint) = error_after_fault(&env, &flags, || {
        let file = rusqlite::Connection::open(env.path("ids.db")).unwrap();
        file.execute("DELETE FROM counters", ()).unwrap();
    });
    assert!(hint.contains("`lseq recover orders`"), "{hint}");
    env.ok(&["recover", "orders", "--execute"]);
    assert_eq!((last, next(&env)), (985, 975));
}

#[test]
fn missing_sequence_in_only_is_logged_with_a_hint() {
    let env = TestEnv::embedded();
    let served = Served::start(&env, &["--only", "invoices", "--linger", "1ms"]);
    wait_until("the server is ready", || served.get("/readyz").contains(" 200 "));
    served.signal(Signal::TERM);
    let (_, log) = served.wait();
    assert!(log.contains("not ready yet") && log.contains("`lseq create invoices`"), "{log}");
}
