//! Tests of the node setting checks.

use super::{denied, healthy};
use crate::facts::Unreadable;
use crate::finding::Level::{Advice, Danger, Outage, Unseen};
use crate::report::Report;

/// The fix must delete the period, or the node refuses to start in `batch` mode.
#[test]
fn periodic_commit_log() {
    let mut facts = healthy();
    facts.set(3, "commitlog_sync", "periodic");
    facts.set(3, "commitlog_sync_period", "10000ms");
    let finding = facts.only_finding();
    assert_eq!((finding.id, finding.level), ("commitlog-periodic", Danger));
    assert_eq!(
        finding.problem,
        "10.0.0.3 acknowledges writes up to 10 s before they are on disk; a process crash or a \
         power failure can cause duplicate IDs"
    );
    assert_eq!(
        finding.how,
        "in cassandra.yaml of 10.0.0.3: `commitlog_sync: batch`, and delete the line \
         `commitlog_sync_period` or `commitlog_sync_period_in_ms`; then restart it"
    );
    assert_eq!(finding.mend, ["commitlog_sync: batch"]);
    assert_eq!(finding.remove, ["commitlog_sync_period", "commitlog_sync_period_in_ms"]);
    assert_eq!(finding.nodes, ["10.0.0.3"]);
    facts.set(3, "commitlog_sync", "group");
    assert_eq!(facts.findings(), []);
}

#[test]
fn nodes_with_the_same_fault_are_grouped() {
    let mut facts = healthy();
    for node in [1, 2] {
        facts.set(node, "commitlog_sync", "periodic");
    }
    facts.assert_finding(
        "commitlog-periodic",
        Danger,
        "10.0.0.1 and 10.0.0.2 acknowledge writes up to 10 s",
        "restart them one at a time",
    );
    // A different period produces a separate finding.
    facts.set(2, "commitlog_sync_period", "1s");
    assert_eq!(facts.findings().len(), 2);
}

/// Cassandra 4.0 has unitless durations and no `paxos_variant`.
#[test]
fn cassandra_4_0() {
    let mut facts = healthy();
    facts.version("4.0.17");
    for node in &mut facts.cluster().nodes {
        let settings = [
            ("commitlog_sync", "batch"),
            ("commit_failure_policy", "stop"),
            ("dynamic_snitch", "false"),
            ("endpoint_snitch", "GossipingPropertyFileSnitch"),
            ("write_request_timeout_in_ms", "2000"),
        ];
        node.settings = Ok(settings.map(|(k, v)| (k.to_owned(), v.to_owned())).into());
    }
    facts.assert_finding(
        "paxos-v1",
        Danger,
        "run Paxos v1",
        "stop all clients while nodes are added",
    );
    assert_eq!(facts.only_finding().mend, Vec::<String>::new());
    facts.set(1, "commitlog_sync", "periodic");
    facts.set(1, "commitlog_sync_period_in_ms", "5000");
    let actual = facts.findings();
    assert!(actual.iter().any(|found| found.problem.contains("up to 5 s")), "{actual:#?}");
    // Cassandra 4.0 does not record the serial consistency level.
    assert!(Report::of(&facts).checks.iter().all(|(id, _)| *id != "local-serial"));
}

#[test]
fn unsafe_paxos_variants() {
    let mut facts = healthy();
    facts.set(1, "paxos_variant", "v1");
    facts.assert_finding("paxos-v1", Danger, "10.0.0.1 runs Paxos v1", "`paxos_variant: v2`");
    assert_eq!(
        facts.only_finding().mend,
        ["paxos_variant: v2", "nodetool repair --paxos-only shop"]
    );
    facts.set(1, "paxos_variant", "v2_without_linearizable_reads");
    facts.assert_finding(
        "paxos-lax-reads",
        Danger,
        "reads may miss the last write",
        "`paxos_variant: v2`",
    );
}

#[test]
fn paxos_repair_disabled() {
    for (name, value, fix) in [
        ("paxos_repair_enabled", "false", "paxos_repair_enabled: true"),
        (
            "skip_paxos_repair_on_topology_change",
            "true",
            "skip_paxos_repair_on_topology_change: false",
        ),
    ] {
        let mut facts = healthy();
        facts.set(2, name, value);
        facts.assert_finding("paxos-repair-off", Danger, "10.0.0.2 skips Paxos repair", fix);
        assert_eq!(facts.only_finding().mend, [fix]);
    }
    let mut facts = healthy();
    let keyspaces = "skip_paxos_repair_on_topology_change_keyspaces";
    facts.set(2, keyspaces, "[workshop, other]");
    assert_eq!(facts.findings(), []);
    facts.set(2, keyspaces, "[other, shop]");
    assert_eq!(facts.only_finding().remove, [keyspaces]);
}

#[test]
fn commit_log_errors_ignored() {
    let mut facts = healthy();
    facts.set(1, "commit_failure_policy", "ignore");
    facts.assert_finding(
        "disk-errors-ignored",
        Danger,
        "10.0.0.1 ignores",
        "`commit_failure_policy: stop`",
    );
}

#[test]
fn required_consistency_level_disallowed() {
    for (name, value, level) in [
        ("write_consistency_levels_disallowed", "[ANY, QUORUM]", "QUORUM in `write"),
        ("read_consistency_levels_disallowed", "[ALL]", "ALL in `read"),
    ] {
        let mut facts = healthy();
        facts.set(1, name, value);
        facts.assert_finding("consistency-refused", Outage, level, "remove");
    }
    let mut facts = healthy();
    facts.set(1, "write_consistency_levels_disallowed", "[LOCAL_QUORUM, ANY]");
    assert_eq!(facts.findings(), []);
}

#[test]
fn server_timeout_exceeds_client_timeout() {
    let mut facts = healthy();
    facts.set(1, "write_request_timeout", "5s");
    facts.assert_finding(
        "slow-server",
        Advice,
        "after 5 s, but clients wait 3 s",
        "`request_timeout=6s`",
    );
}

#[test]
fn unreadable_settings_never_pass() {
    let mut facts = healthy();
    for node in &mut facts.cluster().nodes {
        node.settings = Err(denied("the settings", "SELECT ON system_views.settings"));
    }
    let report = Report::of(&facts);
    assert_eq!(report.verdict().verdict, "unseen");
    let grant = "GRANT SELECT ON system_views.settings TO shop;";
    for finding in &report.findings {
        assert_eq!((finding.level, &*finding.how), (Unseen, grant));
        assert_eq!(finding.nodes.len(), 3);
    }
    let actual = report.verdict().to_string();
    assert_eq!(actual, "nothing found, but 8 of 36 checks could not run");
}

#[test]
fn unresponsive_node_does_not_hide_other_findings() {
    let mut facts = healthy();
    facts.set(1, "commitlog_sync", "periodic");
    facts.cluster().nodes[1].settings = Err(Unreadable::new("no response within 3s"));
    let findings = facts.findings();
    let of = |level| findings.iter().filter(|found| found.level == level).count();
    assert_eq!((of(Danger), of(Unseen)), (1, 8));
}
