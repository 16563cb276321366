//! A default node crashes directly after a command, and keeps what the command has recorded (S36).

use rustix::process::Signal;
use test_support::{Fault, assert_contains};

use super::nodes::{all_nodes, restart, signal_nodes};
use crate::env::{TestEnv, words};
use crate::live::{Live, plain};
use crate::undamaged::{UNDAMAGED, assert_undamaged_continues};

/// Returns a store that neither skips ahead after a crash nor refuses keys.
fn unprotected() -> Live {
    let live = Live::new();
    live.env.ok(&words("init --rf 1 --protection off"));
    live
}

/// Runs a command, and kills the nodes as soon as it has succeeded.
fn crash_after(env: &TestEnv, command: &str) {
    env.ok(&words(command));
    signal_nodes(&all_nodes(), Signal::STOP);
    restart(all_nodes().into_iter().map(Fault::kill).collect());
}

#[test]
#[ignore = "crashes: needs a Cassandra node with default settings"]
fn one_node_files_published_evidence_and_its_recovery_survive() {
    let live = unprotected();
    let (operator, other) = (&live.env, &live.new_env());
    operator.ok(&words("create tickets --per-key"));
    operator.ok(&words("alloc tickets:acme"));
    other.ok(&words("alloc tickets:acme --count 3"));
    let truncate = |table| format!("TRUNCATE \"{}\".{table}", live.keyspace());
    plain(&["counters", "watermarks", "reservations"].map(truncate)).unwrap();

    crash_after(other, "recover --publish");
    crash_after(operator, "recover --execute --complete");
    assert_eq!(live.new_env().ok(&words("alloc tickets:acme")), "5\n");
}

#[test]
#[ignore = "crashes: needs a Cassandra node with default settings"]
fn one_node_files_decisions_survive() {
    let live = unprotected();
    // Each check runs on a new host, which knows only what the node has kept.
    let on_new_host = |command| live.new_env().run(&words(command));
    live.env.ok(&words("create orders --max 5"));
    live.env.ok(&["create", UNDAMAGED]);
    for (command, check, expected) in [
        ("alter orders --max 777", "status orders", "777"),
        ("drop orders --yes", "alloc orders", "dropped"),
        ("advance orders --above 500 --recreate", "alloc orders", "501"),
        ("move --to sqlite:new.db --execute", "alloc orders", "moved"),
    ] {
        // This comes first, because the last command moves all sequences away.
        assert_undamaged_continues(&live.env);
        crash_after(&live.env, command);
        assert_contains!(on_new_host(check), expected);
    }
}

#[test]
#[ignore = "crashes: needs a Cassandra node with default settings"]
fn one_node_files_protections_and_new_sequences_survive() {
    let live = unprotected();
    live.env.ok(&["create", UNDAMAGED]);
    crash_after(&live.env, "init --protection skip-ahead");
    crash_after(&live.env, "create orders");
    // One skip, which has grown for the seconds that the restart took.
    let id: i64 = live.new_env().ok(&words("alloc orders")).trim().parse().unwrap();
    assert!((1_000_002..1_100_000).contains(&id), "{id}");
    assert_undamaged_continues(&live.env);
    crash_after(&live.env, "init --protection independent --watermark-store sqlite:other.db");
    live.new_env().fails(1, "requires a watermark store", &words("alloc orders"));
}
