//! `lseq doctor` on a store with keys.

use std::fmt::Write as _;

use test_support::assert_contains;

use crate::env::TestEnv;
use crate::live::{Live, plain};

/// Creates `tickets` with `keys` keys, and the ordinary sequence `users`.
fn create(env: &TestEnv, keys: u32) {
    env.ok(&["create", "tickets", "--per-key"]);
    env.ok(&["create", "users"]);
    let mut csv = String::new();
    (0..keys).for_each(|key| writeln!(csv, "k{key},1").unwrap());
    env.write("keys.csv", &csv);
    env.ok(&["import", "tickets", "keys.csv"]);
}

#[track_caller]
fn assert_keys_are_not_sequences(report: &str) {
    assert_contains!(report, "2 sequences", "the keys of tickets have no watermarks");
    for finding in ["exhaustion", "unborn-row", "missing-row", "tickets:k"] {
        assert!(!report.contains(finding), "{report}");
    }
}

#[test]
fn keys_are_reported_as_unchecked_and_hide_no_sequence() {
    let env = TestEnv::embedded();
    create(&env, 1100);
    assert_keys_are_not_sequences(&env.ok(&["doctor"]));
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_keys_are_sampled_and_hide_no_lost_creation_record() {
    let live = Live::ready();
    let (env, keyspace) = (&live.env, live.keyspace());
    create(env, 20);
    let stray_record = "(name, created) VALUES ('tickets:k1', uuid()) IF NOT EXISTS";
    plain(&[format!("INSERT INTO \"{keyspace}\".sequences {stray_record}")]).unwrap();
    assert_keys_are_not_sequences(&env.run(&["doctor"]));
    plain(&[
        format!("UPDATE \"{keyspace}\".counters SET value = 9 WHERE name = 'tickets:k7'"),
        format!("DELETE FROM \"{keyspace}\".sequences WHERE name = 'users' IF EXISTS"),
    ])
    .unwrap();
    assert_contains!(
        env.run(&["doctor"]),
        "wrote tickets:k7 without a condition",
        "users has a row but no creation record"
    );
}
