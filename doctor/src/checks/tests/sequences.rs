//! Tests of the row and replica checks.

use lamport_seq::{Definition, LamportTimestamp};
use uuid::Uuid;

use super::{DAY, NOW, NOW_TICKS, SECOND, attempt, healthy};
use crate::facts::{Facts, ReplicaRow, Unreadable};
use crate::finding::Level::{Advice, Danger, Outage, Unseen};

/// Returns a healthy cluster with one sequence, reserved up to 100.
fn orders() -> Facts {
    let mut facts = healthy();
    facts.sequence("orders", Definition::default(), 100);
    facts
}

#[test]
fn lagging_replica() {
    let mut facts = orders();
    let back = |row: &mut Option<ReplicaRow>| row.as_mut().unwrap().value = Some(50);
    facts.on_replica("orders", 2, back);
    let finding = facts.only_finding();
    assert_eq!((finding.id, finding.level), ("replica-behind", Danger));
    assert_eq!(
        finding.problem,
        "10.0.0.2 is missing the latest reservations of orders; if another replica loses them \
         too, IDs will be duplicated"
    );
    assert_eq!(finding.how, "on 10.0.0.2: nodetool repair --full shop");
    assert_eq!(
        (finding.mend, finding.sequences),
        (vec!["nodetool repair --full shop".to_owned()], vec!["orders".to_owned()])
    );
    // The replica catches up between the two reads.
    facts.replicas().last = orders().replicas().last.clone();
    assert_eq!(facts.findings(), []);
}

#[test]
fn lagging_majority_requires_stopping_clients() {
    let mut facts = orders();
    for node in [1, 3] {
        facts.on_replica("orders", node, |row| *row = None);
    }
    let findings = facts.findings();
    assert_eq!(findings.len(), 2, "expected one finding per node: {findings:#?}");
    assert!(findings.iter().all(|found| found.how.contains("stop all clients")), "{findings:#?}");
}

#[test]
fn larger_value_lags_in_a_descending_sequence() {
    let mut facts = healthy();
    facts.sequence("descending", Definition::builder().increment_by(-1).build().unwrap(), -100);
    facts.on_replica("descending", 2, |row| row.as_mut().unwrap().value = Some(-50));
    assert_eq!(facts.only_finding().nodes, ["10.0.0.2"]);
}

#[test]
fn uncompared_replicas_do_not_pass() {
    let mut facts = orders();
    facts
        .replicas()
        .unreadable
        .insert("10.0.0.2".to_owned(), Unreadable::new("no response within 3s"));
    let findings = facts.findings();
    assert!(findings.iter().any(|found| found.id == "replica-behind"), "{findings:#?}");
    assert!(findings.iter().all(|found| found.level == Unseen && found.nodes == ["10.0.0.2"]));
    let mut facts = orders();
    facts.replicas().skipped = vec!["a".to_owned(), "b".to_owned()];
    let finding = facts.findings().remove(0);
    assert_eq!((finding.level, &*finding.how), (Unseen, "lseq doctor --all"));
    assert_eq!(
        finding.problem,
        "replicas were not compared for 2 sequences outside this run's random batch: a and b"
    );
    assert_eq!(finding.sequences, ["a", "b"]);
}

#[test]
fn two_writers_of_one_value() {
    let mut facts = orders();
    facts.on_replica("orders", 3, |row| row.as_mut().unwrap().node = Some(attempt(2)));
    facts.assert_finding(
        "two-histories",
        Danger,
        "its latest IDs were issued twice",
        "lseq recover --above N orders",
    );
    assert_eq!(facts.only_finding().nodes, ["10.0.0.1", "10.0.0.3"]);
}

/// Stopping a per-key sequence changes the node of its parent row, but not the value.
#[test]
fn a_replica_that_missed_a_stop_has_no_second_history() {
    let mut facts = orders();
    let parent = Uuid::from_bytes(*b"perkey0123456789");
    for node in 1..=3 {
        facts.on_replica("orders", node, |row| row.as_mut().unwrap().created = Some(parent));
    }
    facts.on_replica("orders", 3, |row| row.as_mut().unwrap().node = Some(attempt(2)));
    assert_eq!(facts.findings(), []);
}

#[test]
fn value_written_without_node_is_a_plain_write() {
    let mut facts = orders();
    facts.on_replica("orders", 1, |row| {
        row.as_mut().unwrap().value_written_us = Some(NOW);
    });
    facts.assert_finding(
        "plain-write",
        Danger,
        "wrote orders without a condition",
        "stop that program",
    );
}

#[test]
fn write_after_the_last_commit_is_a_plain_write() {
    let mut facts = orders();
    for node in 1..=3 {
        facts.on_replica("orders", node, |row| {
            let row = row.as_mut().unwrap();
            (row.value_written_us, row.node_written_us) = (Some(NOW), Some(NOW));
        });
    }
    facts.assert_finding("plain-write", Danger, "wrote orders without a condition", "lseq recover");
    // A replaced replica may have held the latest commit.
    let commits = facts.replicas().commits.as_mut().unwrap().get_mut("orders").unwrap();
    commits.insert("10.0.0.1".to_owned(), None);
    facts.assert_finding("paxos-state", Unseen, "for the last write of orders", "adoption");
}

#[test]
fn missing_paxos_state_is_reported_only_for_an_unexplained_recent_write() {
    let mut facts = orders();
    let commits = facts.replicas().commits.as_mut().unwrap().get_mut("orders").unwrap();
    commits.insert("10.0.0.1".to_owned(), None);
    assert_eq!(facts.findings(), [], "the other replicas have the commit");
    facts.replicas().commits.as_mut().unwrap().clear();
    facts.assert_finding("paxos-state", Unseen, "`plain-write` can miss", "");
    for node in 1..=3 {
        facts.on_replica("orders", node, |row| {
            let (row, written) = (row.as_mut().unwrap(), Some(NOW - 11 * DAY));
            (row.value_written_us, row.node_written_us) = (written, written);
        });
    }
    assert_eq!(facts.findings(), [], "the Paxos state has expired");
}

#[test]
fn local_serial_writer() {
    let mut facts = orders();
    let commits = facts.replicas().commits.as_mut().unwrap().get_mut("orders").unwrap();
    commits.insert("10.0.0.1".to_owned(), Some(NOW_TICKS + 1));
    facts.assert_finding("local-serial", Advice, "orders at LOCAL_SERIAL", "to SERIAL");
    facts.second_datacenter();
    let level = |facts: &Facts| {
        let findings = facts.findings();
        findings.iter().find(|found| found.id == "local-serial").unwrap().level
    };
    assert_eq!(level(&facts), Advice, "the other datacenter has no replica");
    facts.keyspace().is_simple = true;
    assert_eq!(level(&facts), Danger, "SimpleStrategy can place a replica in dc2");
    facts.keyspace().is_simple = false;
    facts.keyspace().replicas.insert("dc2".to_owned(), 3);
    assert_eq!(level(&facts), Danger, "dc2 has its own quorum");
}

#[test]
fn value_with_a_ttl() {
    let mut facts = orders();
    facts.on_replica("orders", 1, |row| row.as_mut().unwrap().timestamp_ttl = Some(14));
    facts.assert_finding(
        "expiring-row",
        Outage,
        "orders will lose the value in 14 s and stop",
        "lseq alloc orders",
    );
    facts.sequence("o'brien", Definition::default(), 100);
    facts.on_replica("o'brien", 1, |row| row.as_mut().unwrap().timestamp_ttl = Some(9));
    facts.assert_finding(
        "expiring-row",
        Outage,
        "o'brien and orders will lose the value in 9 s",
        "lseq alloc orders",
    );
    assert_eq!(facts.only_finding().mend, [r"lseq alloc 'o'\''brien'", "lseq alloc orders"]);
}

#[test]
fn definition_with_a_ttl_is_rewritten() {
    let mut facts = orders();
    facts.on_replica("orders", 1, |row| row.as_mut().unwrap().definition_ttl = Some(3000));
    let created = attempt(9);
    let finding = facts.only_finding();
    let fix = format!(
        "UPDATE shop.counters SET created = {created}, start_value = 1, increment_by = 1, \
         min_value = 1, max_value = 9223372036854775807, strict = false, retired = false WHERE \
         name = 'orders' IF created = {created};"
    );
    assert_eq!(finding.mend, [fix]);
}

#[test]
fn missing_row() {
    let mut facts = orders();
    facts.rows = Ok(Vec::new());
    facts.assert_finding(
        "missing-row",
        Outage,
        "orders was created, but the row is missing",
        "nodetool repair --full shop",
    );
    assert!(facts.only_finding().how.contains("lseq recover"), "{}", facts.only_finding().how);
    // Creation may still be in progress.
    let records = facts.creations.as_mut().unwrap().as_mut().unwrap();
    records.before.get_mut("orders").unwrap().at_us = NOW - SECOND;
    assert_eq!(facts.findings(), []);
}

#[test]
fn corrupt_row() {
    let mut facts = orders();
    facts.row("orders").row = Err("its value is null".to_owned());
    facts.assert_finding(
        "corrupt-row",
        Outage,
        "orders is corrupt: its value is null",
        "conditional update",
    );
}

#[test]
fn a_row_without_a_creation_record() {
    let mut facts = orders();
    let records = facts.creations.as_mut().unwrap().as_mut().unwrap();
    records.after.clear();
    records.before.clear();
    facts.assert_finding(
        "unborn-row",
        Outage,
        "orders has a row but no creation record",
        "IF NOT EXISTS;",
    );
    facts.row("orders").row.as_mut().unwrap().created = None;
    facts.assert_finding("unborn-row", Outage, "no creation record", "`lseq init --adopt`");
    let mut facts = orders();
    facts.row("orders").row.as_mut().unwrap().created = Some(attempt(7));
    facts.assert_finding("unborn-row", Outage, "has a different identity", "nodetool repair");
}

#[test]
fn future_write_timestamp() {
    let mut facts = orders();
    let row = facts.row("orders").row.as_mut().unwrap();
    row.written.as_mut().unwrap().value_us = Some(NOW + 3600 * SECOND);
    facts.assert_finding(
        "future-write",
        Outage,
        "60 min in the future",
        "lseq create --start N NEW",
    );
    // All node clocks are ahead of the local clock.
    for node in &mut facts.cluster().nodes {
        node.clock_offset_us = Ok(3600 * SECOND);
    }
    assert_eq!(facts.findings(), []);
}

#[test]
fn exhaustion_forecast() {
    let within = |max| Definition::builder().max_value(max).build().unwrap();
    let mut facts = healthy();
    facts.sequence("small", within(1000), 100);
    facts.assert_finding(
        "exhaustion",
        Outage,
        "small reaches its limit of 1000 in 9 days",
        "lseq alter --max N small",
    );
    let mut facts = healthy();
    facts.sequence("small", within(20_000), 100);
    facts.assert_finding("exhaustion", Advice, "in 199 days", "lseq alter --max N small");
    let mut facts = healthy();
    facts.sequence("small", within(100), 100);
    facts.assert_finding("exhaustion", Outage, "small is exhausted: it ends at 100", "lseq alter");
    let mut facts = healthy();
    facts.sequence("small", within(100_000), 100);
    assert_eq!(facts.findings(), []);
}

#[test]
fn restored_creation_record_does_not_hide_a_high_rate() {
    let restored = |max| {
        let mut facts = healthy();
        facts.sequence("orders", Definition::builder().max_value(max).build().unwrap(), 100);
        let records = facts.creations.as_mut().unwrap().as_mut().unwrap();
        records.after.get_mut("orders").unwrap().at_us = 0;
        facts.findings().into_iter().find(|found| found.id == "exhaustion").map(|found| found.level)
    };
    assert_eq!((restored(1000), restored(i64::MAX)), (Some(Unseen), None));
}

#[test]
fn an_old_sequence_is_judged_by_its_recent_use() {
    let level = |daily_use| {
        let mut facts = healthy();
        facts.sequence("orders", Definition::builder().max_value(100_000).build().unwrap(), 70_000);
        let records = facts.creations.as_mut().unwrap().as_mut().unwrap();
        records.after.get_mut("orders").unwrap().at_us = NOW - 1461 * DAY;
        facts.daily_use.insert("orders".parse().unwrap(), daily_use);
        facts.findings().into_iter().find(|found| found.id == "exhaustion").map(|found| found.level)
    };

    assert_eq!(level(Ok(600.0)), Some(Outage));
    assert_eq!(level(Ok(50.0)), None);
    assert_eq!(level(Err(super::denied("the records", "SELECT"))), Some(Unseen));
}

#[test]
fn dropped_sequence_is_ignored() {
    let mut facts = healthy();
    facts.sequence("small", Definition::builder().max_value(100).build().unwrap(), 100);
    facts.row("small").row.as_mut().unwrap().retired = true;
    assert_eq!(facts.findings(), []);
}

#[test]
fn writer_that_ignores_the_protocol() {
    let mut facts = orders();
    let random = Uuid::from_u128(0x1234_5678_1234_4234_8234_1234_5678_1234);
    facts.row("orders").row.as_mut().unwrap().timestamp = LamportTimestamp::new(100, random);
    facts.assert_finding(
        "other-writers",
        Advice,
        "orders was last written by a program",
        "follow the protocol",
    );
    facts.row("orders").row.as_mut().unwrap().retired = true;
    assert_eq!(facts.findings(), []);
}

#[test]
fn damaged_file() {
    let mut facts = Facts { cluster: None, damage: Some(Ok(Vec::new())), ..orders() };
    assert_eq!(facts.findings(), []);
    facts.damage = Some(Ok(vec!["row 1 missing from index".to_owned()]));
    facts.assert_finding("damaged-file", Outage, "row 1 missing from index", "restore a backup");
    facts.damage = Some(Err(Unreadable::new("cannot read the file: it is locked")));
    facts.assert_finding("damaged-file", Unseen, "it is locked", "");
}
