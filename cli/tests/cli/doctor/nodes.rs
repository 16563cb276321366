//! Tests that reconfigure or stop nodes, and so need exclusive use of the cluster.

use std::time::Duration;

use serde_json::Value;
use test_support::Fault;

use super::fixes::{apply_fixes, findings, with_id};
use super::node::Node;
use crate::env::wait_until;
use crate::live::{Live, contact_points};
use crate::undamaged::{UNDAMAGED, assert_undamaged_continues};

/// Asserts that each check in `ids` has one finding, which affects only `node`.
#[track_caller]
fn assert_affects(found: &[Value], ids: &[&str], node: &str) {
    for id in ids {
        let of_id = with_id(found, id);
        assert_eq!(of_id.len(), 1, "{id}: {found:#?}");
        assert_eq!(of_id[0]["nodes"], serde_json::json!([node]));
    }
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_files_doctor_fixes_node_settings() {
    let node = Node::find(3);
    let live = Live::ready();
    live.env.ok(&["create", "orders"]);
    for line in [
        "commitlog_sync: periodic",
        "commitlog_sync_period: 10000ms",
        "commit_failure_policy: ignore",
        "paxos_variant: v1",
        "skip_paxos_repair_on_topology_change: true",
        "write_request_timeout: 5000ms",
        "write_consistency_levels_disallowed: [QUORUM]",
    ] {
        node.set(line);
    }
    assert!(node.restart().is_err(), "the cluster tool should report the changed settings");
    let contact_points = contact_points();
    let address = contact_points.rsplit(',').next().unwrap();
    let found = findings(&live.env);
    let by_settings = ["commitlog-periodic", "disk-errors-ignored", "paxos-v1", "paxos-repair-off"];
    assert_affects(&found, &by_settings, address);
    assert_affects(&found, &["slow-server", "consistency-refused"], address);
    live.env.fails(1, "", &["doctor", "-q"]);

    for finding in &found {
        node.apply_settings(finding);
    }
    // `consistency-refused` has only a manual fix.
    node.delete("write_consistency_levels_disallowed");
    node.restart().unwrap();
    let of_paxos = with_id(&found, "paxos-v1").remove(0);
    let repair = serde_json::json!({ "nodes": [], "mend": [of_paxos["mend"][1]] });
    apply_fixes(&live, &[repair]);
    let shown = live.env.run(&["doctor", "-q", "--accept", "slow-server"]);
    assert_eq!(shown, "");

    node.set("paxos_variant: v2_without_linearizable_reads");
    assert!(node.restart().is_err());
    assert_affects(&findings(&live.env), &["paxos-lax-reads"], address);
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_files_doctor_reports_clock_skew() {
    let node = Node::find(3);
    let live = Live::ready();
    let directories = std::fs::read_dir("/usr/lib").unwrap().flatten();
    let library = directories.map(|directory| directory.path().join("faketime/libfaketimeMT.so.1"));
    let library = library.into_iter().find(|library| library.exists());
    let library = library.expect("libfaketime, which `cargo xtask cluster prepare` installs");
    node.write(
        "environment",
        &format!(
            "LD_PRELOAD={}\nFAKETIME_TIMESTAMP_FILE={}\nFAKETIME_CACHE_DURATION=1\n\
             FAKETIME_DONT_FAKE_MONOTONIC=1\nFAKETIME_FORCE_MONOTONIC_FIX=0\n\
             JDK_JAVA_OPTIONS=-Dcassandra.settings.internode_timeout=false\n",
            library.display(),
            node.path("clock")
        ),
    );
    node.write("clock", "+0\n");
    node.restart().unwrap();
    assert_eq!(with_id(&findings(&live.env), "clocks"), Vec::<Value>::new());
    node.write("clock", "+5\n");
    // libfaketime rereads the file once a second.
    std::thread::sleep(Duration::from_secs(3));
    let found = with_id(&findings(&live.env), "clocks").remove(0);
    let problem = found["problem"].as_str().unwrap();
    assert!(problem.contains(" is 5.0 s ahead of the others"), "{problem}");
    assert!(problem.contains(contact_points().rsplit(',').next().unwrap()), "{problem}");
    assert_eq!(found["level"], "outage");
}

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_long_doctor_reports_an_unreachable_node() {
    let live = Live::ready();
    live.env.ok(&["create", "orders", UNDAMAGED]);
    let outage = Fault::kill(2);
    let found = findings(&live.env);
    let contact_points = contact_points();
    let address = contact_points.split(',').nth(1).unwrap();
    assert_affects(&found, &["node-away"], address);
    let problem = with_id(&found, "node-away")[0]["problem"].to_string();
    assert!(problem.contains("one more node failure stops allocation"), "{problem}");
    assert_affects(&found, &["commitlog-periodic", "replica-behind"], address);
    // The stopped node misses these reservations until hinted handoff delivers them.
    live.env.ok(&["alloc", "orders", "--count", "50", "--block", "1"]);
    assert_undamaged_continues(&live.env);
    drop(outage);
    wait_until("the node has caught up", || findings(&live.env).is_empty());
}
