//! The advice for each Cassandra version.

use lamport_seq::store::cql::scylla::errors::DbError;
use lamport_seq_doctor::Level::{Advice, Danger, Outage, Unseen};
use lamport_seq_doctor::Report;
use test_support::assert_contains;
use test_support::mock_cql::{Cell, Cluster, SAFE, bigint, collection, now_ms};
use uuid::{Builder, Uuid};

use crate::{cluster, examine, finding, ids};

/// Returns a `SERIAL` ballot with the current time.
fn ballot() -> Cell {
    let ticks = 0x01b2_1dd2_1381_4000 + now_ms().cast_unsigned() * 10_000 + 2;
    Builder::from_gregorian_timestamp(ticks, 0, &[0; 6]).as_uuid().as_bytes().to_vec()
}

fn cassandra(version: &str) -> Cluster {
    cluster().each(|node| {
        node.local("release_version", version);
        let table = Uuid::from_u128(1).into_bytes();
        node.change("system_schema.tables", "id", &table);
        let commit = [("cf_id", table.into()), ("most_recent_commit_at", ballot())];
        node.row("system.paxos", commit.into_iter().chain([("row_key", "orders".into())]));
        node.clear("system_distributed.parent_repair_history");
    })
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn version_3_11_gets_warnings_without_a_settings_table() {
    let report = examine(cassandra("3.11.19")).await;
    let expected =
        ["commitlog-periodic", "disk-errors-ignored", "paxos-v1", "read-balancing", "slow-server"];
    assert_eq!(ids(&report), expected);
    assert_contains!(finding(&report, "paxos-v1", Advice).how, "upgrade to Cassandra 4.1");
    let commit_log = finding(&report, "commitlog-periodic", Danger);
    assert_contains!(commit_log.problem, "`commitlog_sync` could not be read");
    assert_eq!(commit_log.mend, ["commitlog_sync: batch", "commitlog_sync_batch_window_in_ms: 2"]);
    assert_eq!(commit_log.remove, ["commitlog_sync_period_in_ms"]);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn paxos_v2_is_not_advised_until_every_node_has_it() {
    let mut cluster = cassandra("4.0.18").each(|node| {
        node.settings(&[
            ("commitlog_sync", "batch"),
            ("commit_failure_policy", "stop"),
            ("write_request_timeout_in_ms", "2000"),
            ("dynamic_snitch", "false"),
            ("endpoint_snitch", "GossipingPropertyFileSnitch"),
        ]);
    });
    cluster.nodes[0].local("release_version", "4.1.10");
    cluster.nodes[0].settings(&[("paxos_variant", "v1"), ("paxos_repair_enabled", "true")]);
    let report = examine(cluster).await;
    assert_eq!(ids(&report), ["mixed-versions", "paxos-v1"]);
    assert_eq!(finding(&report, "paxos-v1", Advice).mend, [""; 0]);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn accord_tables_are_reported() {
    let tuned = || cassandra("6.0-alpha2").each(|node| node.settings(&SAFE));
    let with_mode = |mode| tuned().each(|node| node.transactional_mode("counters", mode, "none"));
    assert_eq!(examine(with_mode("off")).await.findings, []);
    finding(&examine(tuned()).await, "accord-table", Unseen);
    assert_eq!(
        finding(&examine(with_mode("full")).await, "accord-table", Outage).mend,
        [
            "ALTER TABLE shop.counters WITH transactional_mode = 'off';",
            "nodetool repair --full shop",
        ]
    );
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn version_6_cannot_tell_a_restart_from_a_schema_change() {
    let cluster = cassandra("6.0-alpha2").each(|node| {
        node.change("system_schema.keyspaces", "WRITETIME(replication)", &bigint(now_ms() * 1000));
    });
    let report = examine(cluster).await;
    assert_contains!(finding(&report, "repair-old", Advice).problem, "or a node restarted");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn a_node_that_cannot_list_its_sequences_never_passes() {
    let mut cluster = cassandra("5.0.9").each(|node| node.settings(&SAFE));
    cluster.nodes[1].refuse("SELECT name, created FROM", DbError::Overloaded, "too many requests");
    let report = examine(cluster).await;
    for id in ["two-histories", "replica-behind", "plain-write", "expiring-row"] {
        let finding = finding(&report, id, Unseen);
        assert_contains!(finding.problem, "cannot read the sequences");
        assert_eq!(finding.nodes.len(), 1);
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn plain_write_does_not_pass_without_access_to_the_paxos_state() {
    let cluster = cassandra("5.0.9").each(|node| {
        node.settings(&SAFE);
        node.refuse("system.paxos", DbError::Unauthorized, "User app has no SELECT permission");
    });
    let report = examine(cluster).await;
    assert_eq!(ids(&report), ["local-serial", "paxos-state"]);
    let grant = "GRANT SELECT ON system.paxos TO ROLE;";
    assert_eq!(finding(&report, "paxos-state", Unseen).mend, [grant]);
    assert!(report.passed().all(|id| id != "plain-write"));
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn unknown_replication_factor_never_passes() {
    let options = ["class", "NetworkTopologyStrategy", "dc1", "3", "dc2", "[rack1]"];
    let cluster = cassandra("5.0.9").each(|node| {
        node.change("system_schema.keyspaces", "replication", &collection(3, &options));
    });
    assert_contains!(finding(&examine(cluster).await, "too-few-nodes", Unseen).problem, "`dc2`");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn dynamic_snitch_weakens_the_replica_comparison() {
    let mut cluster = cassandra("5.0.9").each(|node| node.settings(&SAFE));
    cluster.nodes[1].settings(&[("dynamic_snitch", "true")]);
    let report = examine(cluster).await;
    let finding = finding(&report, "read-balancing", Advice);
    assert_eq!(finding.nodes.len(), 1);
    assert_eq!(finding.mend, ["dynamic_snitch: false"]);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn an_unreachable_node_is_an_outage_only_in_a_datacenter_with_replicas() {
    let two_datacenters = || {
        Cluster::<6>::with_tokens(1).in_datacenter("dc2", 3..6).each(|node| node.settings(&SAFE))
    };

    let report = examine(two_datacenters().stop(3..6)).await;
    assert!(report.findings.iter().all(|found| found.nodes.is_empty()), "{:#?}", report.findings);
    assert!(report.passed().any(|id| id == "node-away"));

    let report = examine(two_datacenters().stop(2..6)).await;
    assert_eq!(finding(&report, "node-away", Outage).nodes.len(), 1);

    // A node that responds can coordinate transactions, so its settings still matter.
    let mut cluster = two_datacenters();
    cluster.nodes[5].settings(&[("paxos_variant", "v2_without_linearizable_reads")]);
    finding(&examine(cluster).await, "paxos-lax-reads", Danger);
}

/// Examines a cluster that has no dynamic snitch, and these additional settings.
async fn with_snitch(settings: &[(&str, &str)]) -> Report {
    let others: Vec<_> = SAFE.into_iter().filter(|(name, _)| *name != "endpoint_snitch").collect();
    examine(cassandra("5.0.9").each(|node| node.settings(&[&others, settings].concat()))).await
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn replica_comparison_passes_only_if_the_snitch_prefers_the_local_replica() {
    let gossiping = "endpoint_snitch: GossipingPropertyFileSnitch";
    for (settings, mend, how) in [
        (&[("endpoint_snitch", "SimpleSnitch")][..], &[gossiping][..], "`dc=datacenter1`"),
        (
            &[
                ("endpoint_snitch", "org.apache.cassandra.locator.SimpleSnitch"),
                ("dynamic_snitch", "true"),
            ],
            &[gossiping, "dynamic_snitch: false"],
            "`rack=rack1`",
        ),
        (
            &[("endpoint_snitch", "null"), ("node_proximity", "NoOpProximity")],
            &["node_proximity: NetworkTopologyProximity"],
            "restart",
        ),
        (&[("endpoint_snitch", "com.example.Ec2Snitch")], &[], "com.example.Ec2Snitch"),
        (&[], &[], "not among the reported settings"),
    ] {
        let mut report = with_snitch(settings).await;
        let finding = finding(&report, "read-balancing", Advice);
        assert_eq!(finding.mend, mend);
        assert_contains!(finding.how, how);
        report.accept(&["read-balancing"]);
        assert!(!report.passed().any(|id| matches!(id, "replica-behind" | "two-histories")));
    }
    for setting in
        [("endpoint_snitch", "Ec2Snitch"), ("node_proximity", "NetworkTopologyProximity")]
    {
        assert!(with_snitch(&[setting]).await.passed().any(|id| id == "replica-behind"));
    }
}
