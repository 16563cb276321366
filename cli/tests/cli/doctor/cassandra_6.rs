//! Accord and repeated table IDs. These tests reconfigure and erase a single Cassandra 6.0 node.

use test_support::{assert_contains, cluster};

use super::fixes::{apply_fixes, findings, with_id};
use super::node::Node;
use crate::live::{Live, plain};

/// Stops the node and deletes its data.
fn erase(node: &Node) {
    assert!(cluster().args(["kill", "1"]).status().unwrap().success());
    std::fs::remove_dir_all(node.path("data")).unwrap();
}

#[test]
#[ignore = "needs a single Cassandra 6.0 node"]
fn accord_tables_are_avoided_and_refused() {
    let node = Node::find(1);
    node.set("accord: {enabled: true, default_transactional_mode: full}");
    node.restart().unwrap();
    let live = Live::new();
    live.env.ok(&["init", "-q"]);
    assert_eq!(live.env.ok(&["alloc", "orders", "--create"]), "1\n");

    let keyspace = format!("\"{}\"", live.keyspace());
    plain(&[
        format!("ALTER TABLE {keyspace}.counters WITH transactional_mode = 'mixed_reads'"),
        // A manually created table gets the cluster's default.
        format!("DROP TABLE {keyspace}.notices"),
        format!(
            "CREATE TABLE {keyspace}.notices (kind text, name text, id uuid, \
             PRIMARY KEY (kind, name))"
        ),
    ])
    .unwrap();
    live.env.fails(1, "Accord is not supported", &["alloc", "orders"]);
    live.env.fails(1, "Accord is not supported", &["init"]);

    let found = with_id(&findings(&live.env), "accord-table");
    assert_contains!(found[0], "counters has", "notices has transactional_mode = 'full'");
    apply_fixes(&live, &found);
    // Cassandra skips the repair of a single replica, so the migration stays unfinished.
    live.env.fails(1, "transactional_migration_from", &["alloc", "orders"]);
    // The node cannot replay its schema changes once Accord is disabled again.
    erase(&node);
}

#[test]
#[ignore = "needs a single Cassandra 6.0 node"]
fn s17_recreated_cluster_is_not_a_rollback() {
    let node = Node::find(1);
    let live = Live::new();
    let recreate_cluster = || {
        erase(&node);
        node.restart().unwrap();
        live.env.ok(&["init", "-q"]);
    };
    let alloc = ["alloc", "orders", "--create", "--watermark-dir", "watermarks"];
    recreate_cluster();
    assert_eq!(live.env.ok(&alloc), "1\n");

    // With the same address and token, the host cannot tell the node from the former one.
    recreate_cluster();
    live.env.fails(1, "in tables that were dropped", &alloc);
    live.env.ok(&["create", "orders", "--start=1", "--watermark-dir", "watermarks"]);
    assert_eq!(live.env.ok(&alloc), "1\n");
}
