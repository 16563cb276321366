//! A store that fails: the exit code tells whether anything was changed.

use insta::assert_snapshot;

use crate::env::{TestEnv, ids};

#[test]
fn a_busy_store_has_changed_nothing() {
    let env = TestEnv::embedded();
    env.done(&["create", "orders"]);
    let other = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    other.execute_batch("BEGIN IMMEDIATE").unwrap();
    assert_snapshot!(env.run(&["alloc", "orders", "--timeout", "300ms"]), @"
    --- exit 4
    error: sqlite:[FOLDER]/ids.db was not available for [TIME]
    caused by: [FOLDER]/ids.db is locked by another process
    caused by: Error code 5: database is locked

    hint: find the process with `fuser -v FILE`
    ");
    other.execute_batch("ROLLBACK").unwrap();
    assert_eq!(env.done(&["alloc", "orders"]), "1\n");
}

/// The disk fails while a transaction is being committed.
#[test]
fn an_unknown_outcome_has_an_exit_code_of_its_own() {
    let env = TestEnv::embedded();
    env.done(&["create", "orders"]);
    // While somebody reads an old state, the log can't begin again: it grows until it meets the limit.
    let reader = rusqlite::Connection::open(env.path("ids.db")).unwrap();
    reader.execute_batch("BEGIN; SELECT * FROM counters").unwrap();
    let options = ["--count", "40", "--block", "1", "--timeout", "2s"];
    let (given, errors) = env.run_limited(64, &[&["alloc", "orders"], &options[..]].concat());
    assert!((1..40).contains(&given.len()), "{given:?}");
    assert_snapshot!(errors, @"
    error: only [N] of 40 ids were given
    caused by: sqlite:[FOLDER]/ids.db: the outcome of the last write is unknown; any IDs it reserved are burned
    caused by: [FOLDER]/ids.db cannot be read or written while a transaction was being committed
    caused by: Error code 778: disk I/O error

    hint: check the free disk space, and the system log for disk errors
    ");
    // What was printed is valid, and is not given again.
    let next = ids(env.done(&["alloc", "orders"]).as_bytes());
    assert!(next > vec![*given.last().unwrap()], "{given:?}, then {next:?}");
}
