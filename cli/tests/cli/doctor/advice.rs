//! The findings of `lseq doctor` on each server version and configuration.
//!
//! `LSEQ_TEST_PROFILE` names the configuration: `tuned` (the default) or `stock` for Cassandra, and
//! `tablets` or `vnodes` for ScyllaDB.

use std::collections::BTreeSet;

use serde_json::Value;
use test_support::{Topology, assert_contains, node_addresses, topology};

use super::fixes::{findings, texts, with_id};
use crate::live::{Live, query};

#[test]
#[ignore = "live: needs a Cassandra cluster"]
fn live_doctor_advice_matches_the_server() {
    let live = Live::ready();
    live.env.ok(&["alloc", "orders", "--create"]);
    let Topology { product, version: [major, minor], datacenter, nodes } = topology();
    let server = format!(": {product} {major}.{minor}");
    let shown = live.env.run(&["doctor", "-v"]);
    assert_contains!(shown, &format!(", {nodes} node"), &format!(" in {datacenter}, 1 seq"));
    for node in node_addresses() {
        let start = format!("node    {}", node.ip());
        assert!(
            shown.lines().any(|line| line.starts_with(&start) && line.contains(&server)),
            "{shown}"
        );
    }

    let mut found = findings(&live.env);
    assert_eq!(with_id(&found, "one-replica").len(), usize::from(*nodes == 1), "{shown}");
    found.retain(|finding| finding["id"] != "one-replica");
    match (*product, std::env::var("LSEQ_TEST_PROFILE").as_deref().unwrap_or("tuned")) {
        ("Cassandra", "tuned") => check_cassandra(&found, false),
        ("Cassandra", "stock") => check_cassandra(&found, true),
        ("ScyllaDB", "tablets") => check_scylladb(&live, &found, true),
        ("ScyllaDB", "vnodes") => check_scylladb(&live, &found, false),
        (_, other) => panic!("LSEQ_TEST_PROFILE={other} does not apply to {product}"),
    }
}

/// Returns the IDs of the findings that have one of `levels`.
fn ids<'a>(found: &'a [Value], levels: &[&str]) -> BTreeSet<&'a str> {
    let found = found.iter().filter(|finding| levels.contains(&finding["level"].as_str().unwrap()));
    found.map(|finding| finding["id"].as_str().unwrap()).collect()
}

fn check_cassandra(found: &[Value], stock: bool) {
    let version = topology().version;
    let (reports_settings, has_paxos_v2) = (version >= [4, 0], version >= [4, 1]);
    let (periodic, paxos_v1) = (stock || !reports_settings, stock || !has_paxos_v2);
    let balances_reads = stock && reports_settings && topology().nodes > 1;
    let advice = [
        periodic.then_some("commitlog-periodic"),
        paxos_v1.then_some("paxos-v1"),
        balances_reads.then_some("read-balancing"),
    ];
    assert_eq!(ids(found, &["advice"]), advice.into_iter().flatten().collect(), "{found:#?}");
    assert!(ids(found, &["danger", "outage"]).is_empty(), "{found:#?}");

    let finding = |id| with_id(found, id).remove(0);
    if periodic && reports_settings {
        let fix = finding("commitlog-periodic");
        assert_eq!(texts(&fix["mend"]), ["commitlog_sync: batch"]);
        let period =
            if has_paxos_v2 { "commitlog_sync_period" } else { "commitlog_sync_period_in_ms" };
        assert!(texts(&fix["remove"]).contains(&period.to_owned()), "{fix}");
    }
    if !has_paxos_v2 {
        // A node refuses to start with a setting that it does not have.
        assert_eq!(texts(&finding("paxos-v1")["mend"]), [""; 0]);
        assert_contains!(finding("paxos-v1")["how"], "upgrade to Cassandra 4.1");
    } else if stock {
        assert_eq!(texts(&finding("paxos-v1")["mend"])[0], "paxos_variant: v2");
    }
    if reports_settings {
        assert!(ids(found, &["unseen"]).is_empty(), "{found:#?}");
    } else {
        let unread = finding("commitlog-periodic");
        assert_contains!(unread["problem"], "could not be read");
        assert_contains!(unread, "commitlog_sync: batch", "commitlog_sync_batch_window_in_ms");
    }
}

fn check_scylladb(live: &Live, found: &[Value], tablets: bool) {
    let select = format!(
        "SELECT initial_tablets FROM system_schema.scylla_keyspaces WHERE keyspace_name = '{}'",
        live.keyspace()
    );
    let rows = query(&[select]).unwrap().into_rows_result().unwrap();
    let initial_tablets = rows.maybe_first_row::<(Option<i32>,)>().unwrap().and_then(|row| row.0);
    assert_eq!(initial_tablets.is_some(), tablets, "the keyspace does not match the profile");

    assert!(ids(found, &["danger", "outage"]).is_empty(), "{found:#?}");
    let advice = if tablets { "commitlog-periodic" } else { "vnode-topology" };
    assert!(ids(found, &["advice"]).contains(advice), "{found:#?}");
    assert!(ids(found, &["unseen"]).contains("paxos-state"), "{found:#?}");
    // These checks must have found and read the replicas.
    for id in ["two-histories", "expiring-row"] {
        assert!(with_id(found, id).is_empty(), "{found:#?}");
    }
    for finding in found.iter().map(Value::to_string) {
        assert!(!finding.contains("cassandra.yaml"), "{finding}");
        assert!(!(tablets && finding.contains("nodetool repair")), "{finding}");
    }
}
