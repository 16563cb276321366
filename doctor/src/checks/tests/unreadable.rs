//! Makes each input unreadable in turn, and lists the checks that must then not pass.

use std::collections::BTreeSet;
use std::time::SystemTime;

use lamport_seq::Definition;

use super::{denied, healthy};
use crate::facts::{Facts, Losses, Unreadable};
use crate::finding::Level;
use crate::report::Report;

const REPLICA_CHECKS: &str = "two-histories replica-behind plain-write expiring-row paxos-state";
/// The checks that report a finding about the default of an unread setting.
const ASSUME_DEFAULTS: [&str; 2] = ["commitlog-periodic", "paxos-v1"];

fn lost() -> Unreadable {
    denied("the input", "SELECT")
}

fn cassandra() -> Facts {
    let mut facts = Facts { losses: Some(Ok(Losses::default())), ..healthy() };
    facts.sequence("orders", Definition::default(), 100);
    facts
}

fn scylladb() -> Facts {
    let mut facts = cassandra();
    facts.scylladb("2026.1.11");
    facts
}

/// Asserts that `damage` stops exactly the `expected` checks from passing, and raises no alarm
/// except where a default setting is assumed.
#[track_caller]
fn assert_blocks(mut facts: Facts, damage: impl FnOnce(&mut Facts), expected: &str) {
    let before: BTreeSet<_> = Report::of(&facts).passed().collect();
    damage(&mut facts);
    let mut report = Report::of(&facts);
    report.accept(&ASSUME_DEFAULTS);
    assert!(report.findings.iter().all(|found| found.level == Level::Unseen), "{report:#?}");
    assert_eq!(report.verdict().verdict, "unseen");
    report.accept(&crate::ids().collect::<Vec<_>>());
    let blocked = &before - &report.passed().collect();
    assert_eq!(blocked, expected.split_whitespace().collect());
    let metrics = report.metrics(SystemTime::UNIX_EPOCH);
    for sample in metrics.lines().filter(|sample| sample.ends_with("} 0")) {
        let mut unseen = blocked.iter().filter(|id| !ASSUME_DEFAULTS.contains(id));
        assert!(unseen.all(|id| !sample.contains(&format!("\"{id}\""))), "{sample}");
    }
}

#[test]
fn rows_and_evidence() {
    for facts in [cassandra, scylladb] {
        let rows = "missing-row corrupt-row unborn-row future-write exhaustion other-writers";
        assert_blocks(facts(), |facts| facts.rows = Err(lost()), rows);
        let creations = "rolled-back missing-row unborn-row exhaustion repair-old";
        assert_blocks(facts(), |facts| facts.creations = Some(Err(lost())), creations);
        let evidence = "rolled-back watermark-unavailable";
        assert_blocks(facts(), |facts| facts.losses = Some(Err(lost())), evidence);
    }
}

#[test]
fn replicas_and_paxos_state() {
    let replicas = |facts: &mut Facts| facts.cluster().replicas = Err(lost());
    assert_blocks(cassandra(), replicas, &format!("{REPLICA_CHECKS} local-serial"));
    assert_blocks(scylladb(), replicas, REPLICA_CHECKS);
    let commits = |facts: &mut Facts| facts.replicas().commits = Err(lost());
    assert_blocks(cassandra(), commits, "plain-write local-serial paxos-state");
    assert_blocks(scylladb(), commits, "plain-write paxos-state");
    let mut facts = cassandra();
    commits(&mut facts);
    assert!(facts.findings().iter().all(|found| found.mend == ["GRANT SELECT TO shop;"]));
}

#[test]
fn nodes() {
    let both = "commitlog-periodic consistency-refused slow-server";
    let cassandra_only = "disk-errors-ignored paxos-v1 paxos-lax-reads paxos-repair-off";
    let forwarding = "read-balancing two-histories replica-behind";
    let settings = |facts: &mut Facts| facts.cluster().nodes[1].settings = Err(lost());
    assert_blocks(cassandra(), settings, &format!("{both} {forwarding} {cassandra_only}"));
    assert_blocks(scylladb(), settings, &format!("{both} {forwarding}"));

    let server = |facts: &mut Facts| facts.cluster().nodes[1].server = Err(lost());
    assert_blocks(cassandra(), server, &format!("{both} node-away {cassandra_only}"));
    assert_blocks(scylladb(), server, &format!("{both} node-away tablets"));

    let version = |facts: &mut Facts| facts.cluster().nodes[1].version = Err(lost());
    assert_blocks(cassandra(), version, "faulty-version mixed-versions");
    assert_blocks(scylladb(), version, "faulty-version mixed-versions tablet-migration");

    let clocks = |facts: &mut Facts| {
        facts.cluster().nodes.iter_mut().for_each(|node| node.clock_offset_us = Err(lost()));
    };
    assert_blocks(cassandra(), clocks, "clocks future-write");
}

#[test]
fn single_settings() {
    for (setting, check) in [
        ("commit_failure_policy", "disk-errors-ignored"),
        ("paxos_repair_enabled", "paxos-repair-off"),
        ("write_request_timeout", "slow-server"),
    ] {
        let remove = |facts: &mut Facts| {
            facts.cluster().nodes[1].settings.as_mut().unwrap().remove(setting);
        };
        assert_blocks(cassandra(), remove, check);
    }
    assert_blocks(scylladb(), |facts| facts.set(1, "write_request_timeout", "soon"), "slow-server");
}

#[test]
fn keyspace_and_repairs() {
    for facts in [cassandra, scylladb] {
        let replication = "one-replica two-replicas too-few-nodes two-datacenters";
        assert_blocks(
            facts(),
            |facts| facts.keyspace().unknown_replicas = Some(lost()),
            replication,
        );
        let grace = "short-memory paxos-state plain-write";
        assert_blocks(facts(), |facts| facts.keyspace().paxos_grace = Err(lost()), grace);
        assert_blocks(facts(), |facts| facts.keyspace().changed_us = None, "repair-old");
        assert_blocks(facts(), |facts| facts.cluster().repairs = Err(lost()), "repair-old");
    }
}

#[test]
fn privileges() {
    for facts in [cassandra, scylladb] {
        let watermarks = "watermark-unavailable";
        assert_blocks(facts(), |facts| facts.role().is_superuser = Err(lost()), "superuser");
        let own = format!("wide-rights {watermarks}");
        assert_blocks(facts(), |facts| facts.role().own = Err(lost()), &own);
        let others = format!("other-writers {watermarks}");
        assert_blocks(facts(), |facts| facts.role().on_counters = Err(lost()), &others);
        assert_blocks(facts(), |facts| facts.role().on_watermarks = Err(lost()), watermarks);
        let logins = "login-replicas";
        assert_blocks(facts(), |facts| facts.cluster().login_replicas = Err(lost()), logins);
    }
}
