//! With `skip-ahead`, clients keep issuing unique IDs while an operator changes the cluster.
//!
//! `cargo xtask test node-changes` follows "Changing the cluster" in docs/guides/operations.md on
//! nodes with default settings. The order of the changes keeps the cluster at four nodes or fewer.

mod application;
mod callers;
pub(super) mod ring;
mod sequences;

use std::thread;

use test_support::{Fault, nodetool};

use self::application::Application;
use self::ring::{Keyspace, control, datacenters, log_of, wait_until_down};
use self::sequences::Usage;
use super::nodes::{Disks, restart};
use crate::env::StopOnDrop;
use crate::live::Live;

#[test]
#[ignore = "node-changes: needs three Cassandra nodes with default settings"]
fn three_nodes_files_clients_keep_issuing_unique_ids() {
    let live = Live::new();
    let application = &Application::start(&live);
    let keyspace = Keyspace(live.keyspace());

    thread::scope(|scope| {
        let _done = StopOnDrop(&application.is_done);
        application.start_load(scope);
        application.reserve_with_commands(Usage::IdleUntilTheEnd);
        application.check("the start");

        keyspace.repair();
        change_replication(application, keyspace, &[2]);
        change_replication(application, keyspace, &[3]);

        miss_writes(application, keyspace);
        replace_node(application, keyspace);
        add_node(application, keyspace);

        change_replication(application, keyspace, &[4]);
        crash_node(application, keyspace);
        change_replication(application, keyspace, &[3]);

        decommission_node(application, keyspace);
        add_datacenter(application, keyspace);
    });
    application.finish();
}

/// Adds or removes one replica. The previous change must have ended with a repair.
fn change_replication(application: &Application, keyspace: Keyspace, replicas: &[usize]) {
    keyspace.set_replication(replicas);
    // A new replica is still empty.
    application.check(&format!("the change to {replicas:?} replicas"));
    keyspace.repair();
}

/// Leaves node 3 without some writes, as an outage that outlasts the hint window does.
fn miss_writes(application: &Application, keyspace: Keyspace) {
    keyspace.execute("CREATE TABLE witness (id int PRIMARY KEY)");
    for node in ["1", "2"] {
        nodetool(node, ["disablehandoff"]);
    }

    // After a crash, unlike a clean stop, the guide would require a repair.
    nodetool("3", ["drain"]);
    let outage = Fault::kill(3);
    wait_until_down(3, &[1, 2]);
    // Clients repair the rows that they read, so only another table shows what nodetool repairs.
    keyspace.execute("INSERT INTO witness (id) VALUES (1)");
    application.reserve_with_commands(Usage::IdleUntilTheEnd);
    application.check("the loss of node 3");
    drop(outage);

    for node in ["1", "2"] {
        nodetool(node, ["enablehandoff"]);
    }
    application.check("the return of node 3");
}

fn replace_node(application: &Application, keyspace: Keyspace) {
    control(&["kill", "1"]);
    wait_until_down(1, &[2, 3]);
    application.check("the loss of node 1");

    assert!(!keyspace.has_rows(3, "witness"), "node 3 has missed no write");
    for survivor in ["2", "3"] {
        nodetool(survivor, ["repair", "--full", "--force", keyspace.0]);
    }
    assert!(keyspace.has_rows(3, "witness"), "the survivors have not been repaired");

    control(&["replace", "1"]);
    assert!(log_of(1).contains("Bootstrap completed"), "node 1 has not been replaced");
    assert!(keyspace.has_rows(1, "witness"), "the replacement has lost a write");
    application.check("the replacement");
    keyspace.repair();
}

fn add_node(application: &Application, keyspace: Keyspace) {
    control(&["add"]);
    assert!(log_of(4).contains("Bootstrap completed"), "node 4 has not bootstrapped");
    assert_eq!(datacenters(), ["dc1"; 4]);
    assert!(keyspace.has_rows(4, "counters"), "no sequence has moved to node 4");
    application.check("the addition");
    keyspace.repair();
}

/// Makes node 2 lose reservations that it has acknowledged.
fn crash_node(application: &Application, keyspace: Keyspace) {
    let disks = Disks::copy(&[2]);
    application.reserve_with_commands(Usage::Idle);
    application.reserve_with_commands(Usage::IdleUntilTheEnd);

    restart(disks.cut_power());
    application.check("the crash");
    keyspace.repair();
}

fn decommission_node(application: &Application, keyspace: Keyspace) {
    control(&["decommission"]);
    assert!(log_of(4).contains("DECOMMISSIONED"), "node 4 has not left");
    assert_eq!(datacenters(), ["dc1"; 3]);
    application.check("the decommission");
    keyspace.repair();
}

fn add_datacenter(application: &Application, keyspace: Keyspace) {
    control(&["add", "--new-datacenter"]);
    assert_eq!(datacenters(), ["dc1", "dc1", "dc1", "dc2"]);
    application.check("the addition of a datacenter");
    keyspace.repair();

    assert!(!keyspace.has_rows(4, "witness"), "the new datacenter is not empty");
    change_replication(application, keyspace, &[3, 1]);
    assert!(keyspace.has_rows(4, "witness"), "the repair has not filled the new datacenter");
}
