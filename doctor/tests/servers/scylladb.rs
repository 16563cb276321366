//! ScyllaDB, simulated from its documentation and source code.

use std::time::Duration;

use lamport_seq::StoreHandle;
use lamport_seq::store::cql::Replication;
use lamport_seq::store::cql::scylla::errors::DbError;
use lamport_seq_doctor::Level::{Advice, Danger, Outage, Unseen};
use lamport_seq_doctor::{Options, Report, before_use};
use test_support::assert_contains;
use test_support::mock_cql::{
    Cluster, LWT_ON_TABLETS, MockNode, bigint, collection, host_id, now_ms, tablet_replicas,
};

use crate::{DAY_MS, cluster, finding, ids};

const REPAIR: &str = "nodetool cluster repair --incremental-mode full shop";

/// Examines a cluster, and accepts the finding that every ScyllaDB cluster has.
async fn examine(cluster: Cluster) -> Report {
    let mut report = crate::examine(cluster).await;
    report.accept(&["paxos-state"]);
    report
}

fn vnodes() -> Cluster {
    cluster().each(|node| {
        node.scylladb(LWT_ON_TABLETS);
        node.settings(&[
            ("commitlog_sync", "\"batch\""),
            ("cache_hit_rate_read_balancing", "false"),
            ("write_request_timeout_in_ms", "2000"),
        ]);
        node.clear("system.repair_history");
    })
}

/// Returns a cluster in which `orders` is in the second of three tablets, on the given nodes.
fn tablets_on(replicas: &[usize]) -> Cluster {
    vnodes().each(|node| {
        node.use_tablets();
        for (last, nodes) in [(i64::MIN + 1, &[0][..]), (i64::MAX - 1, replicas), (i64::MAX, &[0])]
        {
            let hosts: Vec<_> = nodes.iter().copied().map(host_id).collect();
            let row = [("last_token", bigint(last)), ("replicas", tablet_replicas(&hosts))];
            node.row("system.tablets", row);
        }
    })
}

fn tablets() -> Cluster {
    tablets_on(&[0, 1, 2])
}

fn set_extension(node: &mut MockNode, name: &str, value: &str) {
    node.change("system_schema.tables", "extensions", &collection(1, &[name, value]));
}

fn make_repair_due(node: &mut MockNode) {
    node.change("shop.sequences", "created_at", &bigint(now_ms() - 11 * DAY_MS));
}

fn use_one_replica(node: &mut MockNode) {
    let replication = collection(2, &["class", "NetworkTopologyStrategy", "dc1", "1"]);
    node.change("system_schema.keyspaces", "replication", &replication);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn tuned_cluster_is_healthy_even_without_shard_awareness() {
    let report = examine(tablets().each(|node| node.supported.clear())).await;
    assert_eq!(report.findings, []);
    assert_eq!(report.subject, "ScyllaDB 2026.1.11, 3 nodes in dc1, 1 sequence");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn system_auth_is_not_judged_if_the_roles_are_on_all_nodes() {
    for has_roles in [false, true] {
        let running = vnodes()
            .each(|node| {
                use_one_replica(node);
                if has_roles {
                    node.row(
                        "system_schema.tables",
                        [("table_name", "roles".into()), ("id", vec![1; 16])],
                    );
                }
            })
            .start()
            .await;
        let store = StoreHandle::new(running.connect().await.unwrap());
        let report = lamport_seq_doctor::examine(&store, Options::default()).await.unwrap();
        assert_eq!(ids(&report).contains(&"login-replicas"), !has_roles, "{report:#?}");
    }
}

/// A plain write of both `value` and `node` leaves a row that looks like any other.
#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn plain_write_never_passes_but_does_not_fail_the_run() {
    for cluster in [tablets(), vnodes()] {
        let report = crate::examine(cluster).await;
        assert_contains!(finding(&report, "paxos-state", Unseen).problem, "`plain-write` can miss");
        assert!(report.passed().all(|id| id != "plain-write"));
        assert_contains!(report.verdict(), "1 of ", " checks could not run");
        assert!(!report.has(Outage));
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn warnings_for_a_new_keyspace_follow_the_tablets_mode() {
    for (mode, id, problem) in [
        (Some("\"enabled\""), "commitlog-periodic", "on tablets"),
        (Some("\"enforced\""), "commitlog-periodic", "on tablets"),
        (Some("\"disabled\""), "vnode-topology", "shop uses vnodes"),
        (None, "vnode-topology", "shop may use vnodes"),
    ] {
        let cluster = Cluster::new().each(|node| {
            node.scylladb(LWT_ON_TABLETS);
            node.settings(&[("commitlog_sync", "\"periodic\"")]);
            match mode {
                Some(mode) => node.settings(&[("tablets_mode_for_new_keyspaces", mode)]),
                None => node.refuse("system.config", DbError::Unauthorized, "no permission"),
            }
        });
        let running = cluster.start().await;
        let store = running.connect().await.unwrap();
        let (replication, timeout) = (Replication::Everywhere(3), Duration::from_secs(120));
        let found = before_use(&store, Some(&replication), timeout).await.unwrap();
        assert_eq!(found.iter().map(|found| found.id).collect::<Vec<_>>(), [id]);
        assert_contains!(found[0].problem, problem);
    }
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product, and needs Linux"]
async fn real_time_tablet_replicas_are_compared() {
    let mut cluster = tablets();
    cluster.nodes[1].change("shop.counters", "node", &[0; 16]);
    cluster.nodes[1].change("shop.counters", "TTL(value)", &60_i32.to_be_bytes());
    cluster.nodes[1].change("shop.counters", "WRITETIME(value)", &bigint(1));
    cluster.nodes[2].change("shop.counters", "value", &bigint(50));
    let report = examine(cluster).await;
    assert_eq!(finding(&report, "two-histories", Danger).mend, [REPAIR]);
    assert_eq!(finding(&report, "replica-behind", Danger).mend, [REPAIR]);
    finding(&report, "plain-write", Danger);
    finding(&report, "expiring-row", Outage);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn unknown_tablet_replicas_never_pass() {
    let denied = tablets().each(|node| {
        node.refuse("system.tablets", DbError::Unauthorized, "User app has no SELECT permission");
    });
    for (cluster, fix) in [
        (denied, "GRANT SELECT ON system.tablets TO ROLE;"),
        (tablets().each(|node| node.clear("system.tablets")), ""),
        (tablets_on(&[0, 1, 7]), ""),
    ] {
        let report = examine(cluster).await;
        for id in ["two-histories", "replica-behind", "plain-write", "expiring-row"] {
            assert_eq!(finding(&report, id, Unseen).how, fix);
        }
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn repair_of_every_tablet_clears_repair_old() {
    let repaired = || {
        let repair =
            |node: &mut MockNode| node.change("system.tablets", "repair_time", &bigint(now_ms()));
        tablets().each(make_repair_due).each(repair)
    };
    assert_eq!(examine(repaired()).await.findings, []);
    let unrepaired = [("last_token", bigint(i64::MIN + 2))];
    let report =
        examine(repaired().each(|node| node.row("system.tablets", unrepaired.clone()))).await;
    assert_eq!(finding(&report, "repair-old", Advice).how, format!("on one node: {REPAIR}"));
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn vnode_repairs_are_known_only_in_repair_mode() {
    let in_mode = |mode| {
        let map = format!("\x01\0\0\0\x04\0\0\0mode{mode}");
        vnodes().each(make_repair_due).each(|node| set_extension(node, "tombstone_gc", &map))
    };
    let report = examine(in_mode("\x07\0\0\0timeout")).await;
    assert_contains!(finding(&report, "repair-old", Unseen).how, "tombstone_gc");
    let report = examine(in_mode("\x06\0\0\0repair")).await;
    assert_eq!(finding(&report, "repair-old", Advice).mend, ["nodetool repair --full shop"]);
    let repaired = in_mode("\x06\0\0\0repair").each(|node| {
        let row = [("repair_time", now_ms()), ("range_start", i64::MIN), ("range_end", i64::MAX)];
        node.row("system.repair_history", row.map(|(name, value)| (name, bigint(value))));
    });
    assert_eq!(ids(&examine(repaired).await), ["vnode-topology"]);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn tablet_replicas_are_added_one_at_a_time() {
    let cluster = tablets().each(use_one_replica).each(|node| {
        node.refuse("replication_v2", DbError::Invalid, "Unrecognized name replication_v2");
    });
    let [two, three] = [2, 3].map(|n| {
        let replication = format!("{{'class': 'NetworkTopologyStrategy', 'dc1': {n}}}");
        format!("ALTER KEYSPACE shop WITH replication = {replication};")
    });
    let report = examine(cluster).await;
    assert_eq!(
        finding(&report, "one-replica", Danger).mend,
        [REPAIR, &two, REPAIR, &three, REPAIR]
    );
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn rack_lists_are_not_replaced_by_numbers() {
    let cluster = tablets().each(use_one_replica).each(|node| {
        let racks = collection(2, &["class", "NetworkTopologyStrategy", "dc1:0", "rack1"]);
        node.change("system_schema.keyspaces", "replication_v2", &racks);
    });
    let report = examine(cluster).await;
    let found = finding(&report, "one-replica", Danger);
    assert_contains!(found.how, "add racks", REPAIR);
    assert_eq!(found.mend, [""; 0]);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn periodic_commit_log_matters_only_on_tablets() {
    let periodic = |node: &mut MockNode| node.settings(&[("commitlog_sync", "\"periodic\"")]);
    let report = examine(tablets().each(periodic)).await;
    let found = finding(&report, "commitlog-periodic", Advice);
    assert_contains!(found.problem, "a crash loses no reservation");
    assert_contains!(found.how, "in scylla.yaml", "`commitlog_sync: batch`; then restart");
    assert_eq!(ids(&examine(vnodes().each(periodic)).await), ["vnode-topology"]);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn known_paxos_bugs_are_reported() {
    let report = examine(vnodes()).await;
    assert_contains!(finding(&report, "vnode-topology", Advice).how, "stop all clients");
    for (version, fixed_in) in [("2025.4.5", "2026.1.10"), ("2026.2.2", "2026.2.3")] {
        let old =
            tablets().each(|node| node.change("system.versions", "version", version.as_bytes()));
        assert_contains!(finding(&examine(old).await, "tablet-migration", Advice).how, fixed_in);
    }
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn tablets_without_transactions_are_an_outage() {
    let cluster = tablets().each(|node| node.local("supported_features", "LWT,TABLETS"));
    assert_contains!(finding(&examine(cluster).await, "tablets", Outage).how, "'enabled': false");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn read_balancing_weakens_the_replica_comparison() {
    let mut cluster = tablets();
    cluster.nodes[1].settings(&[("cache_hit_rate_read_balancing", "true")]);
    let report = examine(cluster).await;
    assert_eq!(finding(&report, "read-balancing", Advice).nodes.len(), 1);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn paxos_state_expires_by_paxos_grace_seconds() {
    let no_gc_grace =
        tablets().each(|node| node.change("system_schema.tables", "gc_grace_seconds", &[0; 4]));
    assert_eq!(examine(no_gc_grace).await.findings, []);
    let with_grace =
        |bytes| tablets().each(|node| set_extension(node, "paxos_grace_seconds", bytes));
    let report = examine(with_grace("\x64\0\0\0")).await;
    let found = finding(&report, "short-memory", Danger);
    assert_contains!(found.problem, "after 100 s");
    assert_eq!(found.mend, ["ALTER TABLE shop.counters WITH paxos_grace_seconds = 864000;"]);
    finding(&examine(with_grace("\x64")).await, "short-memory", Unseen);
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn clock_skew_affects_ballots() {
    let mut cluster = tablets();
    cluster.nodes[2].clock_offset_ms = 30_000;
    assert_contains!(finding(&examine(cluster).await, "clocks", Outage).problem, "Paxos ballots");
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs several loopback addresses")]
async fn settings_are_read_from_system_config() {
    let settings = [
        ("write_request_timeout_in_ms", "5000"),
        ("write_consistency_levels_disallowed", r#"["ANY","QUORUM"]"#),
    ];
    let report = examine(tablets().each(|node| node.settings(&settings))).await;
    assert_contains!(finding(&report, "slow-server", Advice).how, "request_timeout=6s");
    assert_contains!(finding(&report, "consistency-refused", Outage).how, "scylla.yaml");
}
