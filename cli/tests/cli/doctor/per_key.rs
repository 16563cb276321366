//! `lseq doctor` on a store with keys.

use std::fmt::Write as _;

use test_support::assert_contains;

use super::rollbacks::{assert_healthy, execute};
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
    assert_contains!(report, "2 sequences");
    for finding in ["rolled-back", "exhaustion", "unborn-row", "missing-row", "tickets:k"] {
        assert!(!report.contains(finding), "{report}");
    }
}

#[test]
fn healthy_keys_pass_and_hide_no_sequence() {
    let env = TestEnv::embedded();
    create(&env, 3);
    assert_keys_are_not_sequences(&env.ok(&["doctor"]));
}

#[test]
#[ignore = "exhaustive: imports many keys"]
fn exhaustive_several_pages_of_keys_hide_no_sequence() {
    let env = TestEnv::embedded();
    create(&env, 1100);
    assert_keys_are_not_sequences(&env.ok(&["doctor"]));
}

#[test]
fn key_rollback_is_a_danger_until_it_is_recovered() {
    let env = TestEnv::embedded();
    create(&env, 3);
    env.ok(&["alloc", "tickets:k1", "--count", "9"]);
    execute(&env, "UPDATE counters SET value = 4 WHERE name = 'tickets:k1'");
    execute(&env, "DELETE FROM counters WHERE name = 'tickets:k2'");
    assert_contains!(
        env.run(&["doctor"]),
        "danger  rolled-back: tickets is behind its watermarks for 2 of 3 keys",
        "`k1` (at 4, watermark has 10), `k2` (no row, watermark has 1); IDs can be reissued",
        "lseq recover\n",
        "--- exit 1"
    );

    // The stop outlasts the evidence that caused it.
    env.fails(1, "has stopped", &["alloc", "tickets:k1"]);
    execute(&env, "DELETE FROM watermarks WHERE name != 'tickets'");
    env.fails(1, "danger  rolled-back: a key of tickets has lost writes", &["doctor"]);
    env.write("keys.csv", "k0,1\nk1,10\nk2,1\n");
    env.ok(&["recover", "tickets", "--keys", "keys.csv", "--execute", "--complete"]);
    assert_healthy(&env);
}

#[test]
fn keys_that_cannot_be_compared_do_not_pass() {
    let env = TestEnv::embedded();
    create(&env, 3);
    execute(&env, "UPDATE counters SET value = -5 WHERE name = 'tickets:k1'");
    assert_contains!(
        env.run(&["doctor"]),
        "unseen  rolled-back: cannot compare the keys of tickets"
    );
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_keys_are_sampled_and_hide_no_lost_creation_record() {
    let live = Live::ready_for_keys();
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
        "`lseq recover --keys FILE tickets`",
        "users has a row but no creation record"
    );
}
