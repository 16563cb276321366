//! When the store fails, the exit code shows whether anything may have changed.

use insta::assert_snapshot;

use crate::env::{TestEnv, growing_durations, ids};

#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_busy_store_exits_4_and_changes_nothing() {
    let env = TestEnv::with_sequence(&["orders"]);
    let other = env.execute("BEGIN IMMEDIATE");
    // The timeout must leave enough time to open the file and find the lock.
    let output = growing_durations(300)
        .map(|timeout| env.run(&["alloc", "orders", "--timeout", &timeout]))
        .find(|output| output.contains("is locked by another process"));
    assert_snapshot!(output.unwrap(), @"
    --- exit 4
    error: sqlite:[FOLDER]/ids.db was not available for [TIME]
    caused by: [FOLDER]/ids.db is locked by another process
    caused by: Error code 5: database is locked

    hint: find the process with `fuser -v FILE`
    ");
    other.execute_batch("ROLLBACK").unwrap();
    assert_eq!(env.ok(&["alloc", "orders"]), "1\n");
}

/// The disk fails while a transaction is being committed.
#[test]
#[ignore = "real-time: depends on a short timeout"]
fn real_time_unknown_outcome_exits_3() {
    let run = |timeout: String| {
        let env = TestEnv::with_sequence(&["orders"]);
        // An open reader prevents WAL resets, so the WAL grows until it hits the size limit.
        let _reader = env.execute("BEGIN; SELECT * FROM counters");
        let alloc = ["alloc", "orders", "--count", "40", "--block", "1", "--timeout", &timeout];
        let (issued, errors) = env.run_limited(64, &alloc);
        (env, issued, errors)
    };
    // The timeout must leave enough time to reach the limit.
    let mut runs = growing_durations(2000).map(run);
    let (env, issued, errors) = runs.find(|(.., errors)| errors.contains("disk I/O")).unwrap();

    assert!((1..40).contains(&issued.len()), "{issued:?}");
    assert_snapshot!(errors, @"
    --- exit 3
    error: only [N] of 40 IDs were issued
    caused by: sqlite:[FOLDER]/ids.db: the outcome of the last write is unknown; any IDs it reserved are burned
    caused by: [FOLDER]/ids.db cannot be read or written while a transaction was being committed
    caused by: Error code 778: disk I/O error

    hint: check the free disk space, and the system log for disk errors
    ");
    // The printed IDs are valid and are not reissued.
    let next = ids(env.ok(&["alloc", "orders"]).as_bytes());
    assert!(next > vec![*issued.last().unwrap()], "{issued:?}, then {next:?}");
}
