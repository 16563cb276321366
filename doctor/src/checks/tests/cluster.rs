//! Tests of the node, keyspace, privilege and repair checks.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::__private::server::{Distribution, Version};
use lamport_seq::Definition;
use lamport_seq::recovery::Declaration;

use super::{DAY, NOW, SECOND, denied, healthy, node};
use crate::facts::{Facts, Permission, Repair, Unreadable};
use crate::finding::Level::{Advice, Danger, Outage, Unseen};

#[test]
fn too_few_replicas() {
    let mut facts = healthy();
    facts.keyspace().replicas.insert("dc1".to_owned(), 1);
    let alter =
        "ALTER KEYSPACE shop WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3};";
    facts.assert_finding(
        "one-replica",
        Danger,
        "1 replica in datacenter dc1: a disk failure",
        "clients can keep running",
    );
    let repair = "nodetool repair --full shop";
    let found = facts.only_finding();
    assert_eq!(found.mend, [repair, &alter.replace('3', "2"), repair, alter, repair]);
    assert_eq!(found.how.matches("};\nwait until `nodetool describecluster`").count(), 2);
    // The statement must not name a datacenter that is gone.
    facts.keyspace().replicas.insert("gone".to_owned(), 0);
    facts.keyspace().replicas.insert("dc1".to_owned(), 2);
    facts.assert_finding("two-replicas", Outage, "allocation stops while one node is down", alter);
    facts.keyspace().name = "Order".to_owned();
    assert!(facts.only_finding().mend[1].starts_with("ALTER KEYSPACE \"Order\""));
    // The fix cannot ask for more replicas than there are nodes.
    facts.cluster().nodes.truncate(2);
    facts.assert_finding("two-replicas", Outage, "2 replicas", "grow the cluster to 3 nodes");
}

impl Facts {
    #[track_caller]
    fn fix_of(&self, id: &str) -> String {
        self.findings().into_iter().find(|found| found.id == id).unwrap().how
    }
}

#[test]
fn only_scylladb_needs_stopped_clients() {
    let mut facts = healthy();
    facts.second_datacenter();
    facts.keyspace().replicas = ["dc1", "dc2"].map(|name| (name.to_owned(), 1)).into();
    facts.cluster().nodes[0].is_connected = false;
    let stops = |facts: &Facts| {
        let ids = ["two-replicas", "two-datacenters", "node-away"];
        ids.map(|id| facts.fix_of(id).contains("stop all clients"))
    };
    assert_eq!(stops(&facts), [false; 3]);
    assert_eq!(facts.fix_of("two-replicas").matches("ALTER KEYSPACE").count(), 4);

    facts.scylladb("2026.1.11");
    for distribution in [Distribution::Vnodes, Distribution::Tablets] {
        facts.keyspace().distribution = distribution;
        assert_eq!(stops(&facts), [true; 3]);
    }
}

#[test]
fn a_replacement_needs_a_repair_first_unless_there_is_a_watermark_store() {
    let mut facts = healthy();
    facts.cluster().nodes[0].is_connected = false;
    assert!(facts.fix_of("node-away").contains("remove a node, repair keyspace shop"));
    facts.declaration = Declaration::Independent;
    assert!(!facts.fix_of("node-away").contains("repair"));
}

#[test]
fn four_replicas_or_two_in_each_of_three_datacenters_are_healthy() {
    let mut facts = healthy();
    facts.cluster().nodes.push(node(4));
    facts.keyspace().replicas.insert("dc1".to_owned(), 4);
    assert_eq!(facts.findings(), []);

    let datacenters = ["dc1", "dc2", "dc3"].map(str::to_owned);
    facts.cluster().nodes.extend([node(5), node(6)]);
    for (node, name) in facts.cluster().nodes.iter_mut().zip(datacenters.iter().cycle()) {
        node.datacenter.clone_from(name);
    }
    facts.keyspace().replicas = datacenters.map(|name| (name, 2)).into();
    assert_eq!(facts.findings(), []);
}

#[test]
fn planned_keyspace_is_fixed_with_an_init_flag() {
    let mut facts = healthy();
    facts.keyspace().replicas.insert("dc1".to_owned(), 1);
    facts.keyspace().is_planned = true;
    facts.assert_finding("one-replica", Danger, "1 replica", "lseq init --rf 3");
}

#[test]
fn more_replicas_than_nodes() {
    let mut facts = healthy();
    facts.cluster().nodes.truncate(2);
    facts.assert_finding(
        "too-few-nodes",
        Outage,
        "dc1 has 2 nodes for 3 replicas",
        "add 1 node to datacenter dc1",
    );
}

#[test]
fn non_durable_writes_and_short_gc_grace() {
    let mut facts = healthy();
    facts.keyspace().durable_writes = false;
    let fix = "ALTER KEYSPACE shop WITH durable_writes = true;";
    facts.assert_finding("durable-writes", Danger, "a crash can roll back its sequences", fix);
    let mut facts = healthy();
    facts.keyspace().paxos_grace = Ok(Some(Duration::from_secs(3600)));
    let fix = "ALTER TABLE shop.counters WITH gc_grace_seconds = 864000;";
    facts.assert_finding("short-memory", Danger, "after 60 min", fix);
}

#[test]
fn two_datacenters_and_simple_strategy() {
    let mut facts = healthy();
    facts.keyspace().replicas.insert("dc2".to_owned(), 3);
    facts.second_datacenter();
    facts.assert_finding(
        "two-datacenters",
        Advice,
        "dc1 and dc2",
        "to three datacenters, or to the one",
    );
    let mut facts = healthy();
    facts.simple(3);
    facts.assert_finding("simple-strategy", Advice, "ignores datacenters", "'dc1': 3}");
}

impl Facts {
    /// Switches the keyspace to `SimpleStrategy`.
    fn simple(&mut self, replicas: u32) {
        let keyspace = self.keyspace();
        keyspace.is_simple = true;
        keyspace.replicas = BTreeMap::from([("replication_factor".to_owned(), replicas)]);
    }
}

/// With `SimpleStrategy`, all replicas of a sequence may be in the second datacenter.
#[test]
fn replication_fix_includes_every_datacenter() {
    let mut facts = healthy();
    facts.second_datacenter();
    let alter = "ALTER KEYSPACE shop WITH replication = \
                 {'class': 'NetworkTopologyStrategy', 'dc1': 3, 'dc2': 3};";
    let repair = "nodetool repair --full shop";
    for (replicas, ids) in [
        (1, &["one-replica", "simple-strategy"][..]),
        (2, &["two-replicas", "simple-strategy"]),
        (3, &["simple-strategy"]),
    ] {
        facts.simple(replicas);
        let findings = facts.findings();
        assert_eq!(findings.iter().map(|found| found.id).collect::<Vec<_>>(), ids);
        for found in findings {
            assert_eq!(found.mend, [repair, alter, repair], "{found:#?}");
            assert!(found.how.starts_with("stop all clients until this is done\n"), "{found:#?}");
        }
    }
}

#[test]
fn simple_strategy_counts_nodes_in_all_datacenters() {
    let mut facts = healthy();
    facts.second_datacenter();
    facts.simple(5);
    assert_eq!(facts.only_finding().id, "simple-strategy");
    facts.simple(7);
    let findings = facts.findings();
    let few = findings.iter().find(|found| found.id == "too-few-nodes").unwrap();
    assert!(few.problem.starts_with("the cluster has 6 nodes for 7 replicas: "), "{few:#?}");
    assert_eq!(few.how, "add 1 node to the cluster");
    facts.simple(3);
    for node in &mut facts.cluster().nodes[4..] {
        node.is_connected = false;
    }
    let findings = facts.findings();
    let away = findings.iter().find(|found| found.id == "node-away").unwrap();
    assert!(away.problem.ends_with("a majority of replicas may be down, which stops allocation"));
}

#[test]
fn under_replicated_system_auth() {
    let mut facts = healthy();
    facts.cluster().login_replicas = Ok(Some(1));
    facts.assert_finding(
        "login-replicas",
        Outage,
        "1 replica in `system_auth`",
        "ALTER KEYSPACE system_auth",
    );
    assert_eq!(facts.only_finding().mend[2], "nodetool repair --full system_auth");
    // Since 6.0, ScyllaDB stores roles on all nodes.
    facts.cluster().login_replicas = Ok(None);
    assert_eq!(facts.findings(), []);
}

#[test]
fn versions_with_paxos_bugs() {
    for (version, fixed_in) in
        [("3.0.23", "3.0.24"), ("3.11.9", "3.11.10"), ("2.2.19", "3.0.24"), ("4.1.3", "4.1.6")]
    {
        let mut facts = healthy();
        facts.version(version);
        for node in 1..=3 {
            facts.set(node, "paxos_state_purging", "gc_grace");
        }
        let found = facts.findings();
        let faulty = found.iter().find(|found| found.id == "faulty-version").unwrap();
        assert_eq!(
            (faulty.level, &*faulty.how),
            (Danger, &*format!("upgrade to {fixed_in} or later"))
        );
    }
    for version in ["3.0.30", "3.11.10", "4.0.0", "4.1.3", "4.1.6", "5.0.0"] {
        let mut facts = healthy();
        facts.version(version);
        assert!(facts.findings().iter().all(|found| found.id != "faulty-version"), "{version}");
    }
    let mut facts = healthy();
    facts.scylladb("4.2.0");
    facts.assert_finding("faulty-version", Danger, "version 4.2.0", "upgrade to 4.2.1");
}

#[test]
fn mixed_versions() {
    let mut facts = healthy();
    facts.cluster().nodes[0].version = Ok(Version::parse("5.0.8"));
    facts.assert_finding(
        "mixed-versions",
        Advice,
        "5.0.8 on 10.0.0.1; 5.0.9 on 10.0.0.2 and",
        "finish the upgrade",
    );
}

#[test]
fn unreachable_nodes() {
    let mut facts = healthy();
    facts.cluster().nodes[1].is_connected = false;
    facts.assert_finding(
        "node-away",
        Outage,
        "cannot reach 10.0.0.2: one more node failure",
        "start or replace it",
    );
    facts.cluster().nodes[2].is_connected = false;
    facts.assert_finding(
        "node-away",
        Outage,
        "a majority of replicas may be down",
        "start or replace them",
    );
    let mut facts = healthy();
    facts.keyspace().replicas.insert("dc1".to_owned(), 5);
    facts.cluster().nodes.extend([node(4), node(5)]);
    facts.cluster().nodes[1].is_connected = false;
    facts.assert_finding(
        "node-away",
        Outage,
        "can survive 1 more node failure",
        "start or replace it",
    );
}

#[test]
fn clock_skew_is_relative_to_other_nodes() {
    let mut facts = healthy();
    for node in &mut facts.cluster().nodes {
        node.clock_offset_us = Ok(90 * SECOND);
    }
    assert_eq!(facts.findings(), [], "only the local clock is wrong");
    facts.cluster().nodes[2].clock_offset_us = Ok(95 * SECOND);
    let problem = "the clock of 10.0.0.3 is 5.0 s ahead of the others";
    facts.assert_finding("clocks", Outage, problem, "on 10.0.0.3: chronyc makestep");
    facts.cluster().nodes[2].clock_offset_us = Ok(89 * SECOND);
    facts.assert_finding("clocks", Advice, "1.0 s behind the others", "chronyc makestep");
    facts.cluster().nodes[2].clock_offset_us = Ok(90 * SECOND + 100_000);
    assert_eq!(facts.findings(), []);
    facts.cluster().nodes[2].clock_offset_us = Err(Unreadable::new("no response within 3s"));
    facts.assert_finding("clocks", Unseen, "10.0.0.3: no response within 3s", "");
}

#[test]
fn no_repair_since_replication_changed() {
    let mut facts = healthy();
    facts.sequence("orders", Definition::default(), 100);
    facts.keyspace().changed_us = Some(NOW - 3600 * SECOND);
    facts.assert_finding(
        "repair-old",
        Advice,
        "in the last 60 min, since its replication",
        "nodetool repair --full shop",
    );
    let half = |started_us, range| Repair { started_us, ranges: vec![range] };
    let repairs = vec![half(NOW - 60 * SECOND, (0, 5)), half(NOW - 2 * DAY, (5, 0))];
    facts.cluster().repairs = Ok(repairs);
    assert_eq!(
        facts.only_finding().id,
        "repair-old",
        "half the ring was repaired before the change"
    );
    // Repair tools work on one token range at a time.
    facts.cluster().repairs.as_mut().unwrap()[1].started_us = NOW - 50 * SECOND;
    assert_eq!(facts.findings(), []);
    facts.cluster().repairs =
        Err(denied("the repair history", "SELECT ON system_distributed.parent_repair_history"));
    facts.assert_finding(
        "repair-old",
        Unseen,
        "permission to read the repair history",
        "GRANT SELECT ON system_dist",
    );
}

#[test]
fn no_repair_in_ten_days() {
    let mut facts = healthy();
    facts.sequence("orders", Definition::default(), 100);
    let records = facts.creations.as_mut().unwrap().as_mut().unwrap();
    records.after.get_mut("orders").unwrap().at_us = NOW - 40 * DAY;
    facts.keyspace().changed_us = Some(NOW - 50 * DAY);
    facts.assert_finding(
        "repair-old",
        Advice,
        "had no full repair in the last 10 days:",
        "on every node",
    );
}

#[test]
fn excessive_privileges() {
    let permission = |role: &str, name: &str, resource: &str| Permission {
        role: role.to_owned(),
        resource: resource.to_owned(),
        name: name.to_owned(),
    };
    let mut facts = healthy();
    facts.role().is_superuser = Ok(true);
    facts.assert_finding("superuser", Advice, "shop is a superuser", "cql/grants.cql");
    let mut facts = healthy();
    facts.role().own = Ok(vec![
        permission("shop", "MODIFY", "<table shop.counters>"),
        permission("shop", "SELECT", "<keyspace shop>"),
        permission("shop", "ALTER", "<keyspace other>"),
    ]);
    assert_eq!(facts.findings(), []);
    facts.role().own.as_mut().unwrap().push(permission("shop", "MODIFY", "<keyspace shop>"));
    facts.assert_finding("wide-rights", Advice, "MODIFY on <keyspace shop>", "cql/grants.cql");
    let mut facts = healthy();
    let table = "<table shop.counters>";
    facts.role().on_counters =
        Ok(vec![permission("shop", "MODIFY", table), permission("doctor", "SELECT", table)]);
    assert_eq!(facts.findings(), []);
    facts.role().on_counters.as_mut().unwrap().push(permission("old", "MODIFY", table));
    facts.assert_finding(
        "other-writers",
        Advice,
        "old and shop can modify",
        "REVOKE MODIFY ON shop.counters",
    );
    facts.role().on_counters = Err(denied("who may write", "DESCRIBE ON ALL ROLES"));
    facts.assert_finding(
        "other-writers",
        Unseen,
        "permission to read",
        "GRANT DESCRIBE ON ALL ROLES",
    );
    let mut facts = healthy();
    facts.role().is_encrypted = false;
    facts.assert_finding("password-in-clear", Advice, "the password of shop", "tls=true");
    facts.cluster().role = None;
    assert_eq!(facts.findings(), [], "authentication is disabled");
}

#[test]
fn datacenter_names_are_escaped() {
    let mut facts = healthy();
    for node in &mut facts.cluster().nodes {
        node.datacenter = "o'dc".to_owned();
    }
    facts.keyspace().replicas = BTreeMap::from([("o'dc".to_owned(), 2)]);
    assert!(facts.only_finding().mend[1].contains("'o''dc': 3"), "{:?}", facts.only_finding().mend);
}
