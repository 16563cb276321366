//! Tests that misconfigure a keyspace or damage its rows, then apply the suggested fix.

use serde_json::Value;
use test_support::{replicas, replication, topology};

use super::fixes::{apply_fixes, findings, texts, with_id};
use crate::live::{Live, future_timestamp, plain};

/// Returns a keyspace with one sequence that has issued some IDs.
fn with_orders() -> Live {
    let live = Live::ready();
    live.env.ok(&["create", "orders"]);
    live.env.ok(&["alloc", "orders", "--count", "10", "--range"]);
    live
}

impl Live {
    /// Runs statements after replacing `{k}` with the keyspace name.
    fn plain(&self, statements: &[&str]) {
        let keyspace = format!("\"{}\"", self.keyspace());
        let statements: Vec<_> =
            statements.iter().map(|cql| cql.replace("{k}", &keyspace)).collect();
        plain(&statements).unwrap();
    }

    fn replicate(&self, how: &str) {
        self.plain(&[&format!("ALTER KEYSPACE {{k}} WITH replication = {how}")]);
    }

    /// Asserts that finding `id` is reported and that its suggested fix clears it.
    #[track_caller]
    fn assert_fixes(&self, id: &str) {
        apply_fixes(self, &self.finds(id));
        let found = findings(&self.env);
        assert_eq!(with_id(&found, id), Vec::<Value>::new());
        self.env.ok(&["alloc", "orders"]);
    }

    #[track_caller]
    fn finds(&self, id: &str) -> Vec<Value> {
        let found = findings(&self.env);
        let of_id = with_id(&found, id);
        assert!(!of_id.is_empty(), "no {id}: {found:#?}");
        of_id
    }
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_fixes_a_single_replica() {
    let live = Live::new();
    live.env.ok(&["init", "--rf", "1", "-q"]);
    live.env.ok(&["alloc", "orders", "--create"]);
    live.assert_fixes("one-replica");
}

/// ScyllaDB rejects both changes on tablets.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_cassandra_only_doctor_finds_simple_strategy_and_too_few_nodes() {
    let live = with_orders();
    live.replicate(&format!("{{'class': 'SimpleStrategy', 'replication_factor': {}}}", replicas()));
    live.assert_fixes("simple-strategy");
    live.replicate(&replication(topology().nodes + 1));
    assert_eq!(
        live.finds("too-few-nodes")[0]["how"],
        format!("add 1 node to datacenter {}", topology().datacenter)
    );
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_fixes_durability_settings() {
    let live = with_orders();
    live.plain(&["ALTER KEYSPACE {k} WITH durable_writes = false"]);
    live.assert_fixes("durable-writes");
    let grace = if topology().is_scylladb() { "paxos_grace_seconds" } else { "gc_grace_seconds" };
    live.plain(&[&format!("ALTER TABLE {{k}}.counters WITH {grace} = 3600")]);
    live.assert_fixes("short-memory");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_fixes_rows() {
    let live = with_orders();
    live.plain(&["DELETE FROM {k}.sequences WHERE name = 'orders'"]);
    live.assert_fixes("unborn-row");
    live.plain(&["UPDATE {k}.counters USING TTL 500 SET max_value = 9223372036854775807 WHERE \
        name = 'orders'"]);
    live.assert_fixes("expiring-row");
}

/// Reproduces the state after a replica was rolled back and its IDs were reissued. This needs new
/// replicas that start empty, which tablets do not have.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_cassandra_only_doctor_finds_divergent_replicas() {
    let live = Live::new();
    live.env.ok(&["init", "--rf", "1", "-q"]);
    let written = |using: &str, node: &str| {
        format!(
            "INSERT INTO {{k}}.counters (name, value, node) VALUES ('orders', 50, {node}) {using}"
        )
    };
    live.plain(&[
        &written("", "00000000-0000-8000-8000-000000000001"),
        &format!("ALTER KEYSPACE {{k}} WITH replication = {}", replication(replicas())),
        // The old timestamp lets the first replica keep its own version.
        &written("USING TIMESTAMP 1", "00000000-0000-8000-8000-000000000002"),
    ]);
    let found = live.finds("two-histories");
    assert_eq!(found[0]["sequences"], serde_json::json!(["orders"]));
    assert_eq!(texts(&found[0]["nodes"]).len(), 2);
}

/// These findings have only manual fixes.
#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_finds_rows_that_were_written_by_hand() {
    let live = with_orders();
    live.plain(&["UPDATE {k}.counters SET value = 5 WHERE name = 'orders'"]);
    assert_eq!(live.finds("plain-write")[0]["sequences"], serde_json::json!(["orders"]));
    live.env.ok(&[
        "recover",
        "--above",
        "11",
        "--margin",
        "0",
        "orders",
        "--wait",
        "0s",
        "--execute",
    ]);
    assert_eq!(with_id(&findings(&live.env), "plain-write"), Vec::<Value>::new());
    // With both columns written together, only the Paxos state reveals the plain write.
    live.plain(&["UPDATE {k}.counters SET value = 7, node = uuid() WHERE name = 'orders'"]);
    if topology().is_scylladb() {
        assert_eq!(live.finds("paxos-state")[0]["level"], "unseen");
    } else {
        assert_eq!(live.finds("plain-write")[0]["sequences"], serde_json::json!(["orders"]));
    }
    live.finds("other-writers");
    live.plain(&["UPDATE {k}.counters SET value = null WHERE name = 'orders'"]);
    live.finds("corrupt-row");
    live.plain(&[
        "DELETE FROM {k}.counters WHERE name = 'orders'",
        "UPDATE {k}.sequences SET created_at = '2026-01-01' WHERE name = 'orders'",
    ]);
    live.finds("missing-row");
    live.env.ok(&["advance", "orders", "--above", "500", "--recreate"]);
    assert_eq!(with_id(&findings(&live.env), "missing-row"), Vec::<Value>::new());

    live.env.ok(&["create", "small", "--max", "100"]);
    live.env.ok(&["alloc", "small", "--count", "90", "--range"]);
    live.finds("exhaustion");
    live.env.ok(&["alter", "small", "--max", "1000000"]);
    assert_eq!(with_id(&findings(&live.env), "exhaustion"), Vec::<Value>::new());
    let using = format!("USING TIMESTAMP {}", future_timestamp());
    live.plain(&[&format!("UPDATE {{k}}.counters {using} SET value = 90 WHERE name = 'small'")]);
    live.finds("future-write");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_needs_a_keyspace() {
    let live = Live::new();
    live.env.fails(1, "does not exist", &["doctor"]);
    live.env.fails(1, "lseq init --rf 3", &["doctor"]);
}
