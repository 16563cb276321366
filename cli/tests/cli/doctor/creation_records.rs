//! Sequences that have lost their creation record, and names that only a creation record holds.

use test_support::assert_contains;

use super::rollbacks::execute;
use crate::env::TestEnv;
use crate::live::{Live, column, plain};

/// Loses all creation records with `delete`, and follows the hint.
fn check_hint(env: &TestEnv, delete: impl Fn()) {
    env.ok(&["alloc", "tickets", "--key", "acme", "--create"]);
    env.ok(&["alloc", "orders", "--create"]);
    delete();
    assert_contains!(
        env.run(&["list"]),
        "tickets: its creation record is missing",
        "orders: its creation record is missing",
        "--- exit 1"
    );
    env.ok(&["init", "--adopt", "--dry-run"]);
    for name in ["tickets:acme", "orders"] {
        env.fails(1, "`lseq init --adopt`", &["alloc", name]);
    }
    env.ok(&["init", "--adopt"]);
    for name in ["tickets:acme", "orders"] {
        assert_eq!(env.ok(&["alloc", name]), "2\n");
    }
    assert_eq!(env.ok(&["list", "--json"]).lines().count(), 2);
}

#[test]
fn adoption_restores_lost_creation_records() {
    let env = TestEnv::embedded();
    check_hint(&env, || execute(&env, "DELETE FROM sequences"));
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_adoption_restores_lost_creation_records() {
    let live = Live::ready();
    let table = format!("\"{}\".sequences", live.keyspace());
    let delete = |name| format!("DELETE FROM {table} WHERE name = '{name}' IF EXISTS");
    check_hint(&live.env, || plain(&["tickets", "orders"].map(delete)).unwrap());
    // A new creation time would hide the earlier reservation records. Keys get no record.
    assert_eq!(column(format!("SELECT count(created_at) FROM {table}")).unwrap(), [0]);
    assert_eq!(column(format!("SELECT count(*) FROM {table}")).unwrap(), [2]);
}

#[test]
fn creation_warns_about_a_key_that_a_dropped_sequence_blocks() {
    let env = TestEnv::embedded();
    env.ok(&["create", "tickets:acme"]);
    env.ok(&["drop", "tickets:acme", "--yes"]);
    let created = env.run(&["create", "tickets", "--per-key"]);
    assert_contains!(created, "created tickets", "`tickets:acme` can never be used as a key");
    assert_eq!(env.ok(&["alloc", "tickets", "--key", "globex"]), "1\n");
}
