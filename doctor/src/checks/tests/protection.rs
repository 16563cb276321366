//! Stores that declare an independent store.

use lamport_seq::__private::Declaration;
use lamport_seq::__private::server::Distribution;

use super::healthy;
use crate::facts::{Facts, Unreadable, Unrecorded};
use crate::finding::Level::{Advice, Unseen};

#[test]
fn claims_make_crashes_and_node_changes_safe() {
    let (mut cassandra, mut scylladb) = (healthy(), healthy());
    cassandra.set(1, "commitlog_sync", "periodic");
    cassandra.set(1, "paxos_variant", "v1");
    cassandra.set(1, "paxos_repair_enabled", "false");
    scylladb.scylladb("2026.1.11");
    scylladb.keyspace().distribution = Distribution::Vnodes;
    for (mut facts, count) in [(cassandra, 3), (scylladb, 1)] {
        facts.declaration = Declaration::Skip { allows_keys: true };
        assert_eq!(facts.findings().len(), count);
        facts.declaration = Declaration::Independent;
        facts.set(1, "dynamic_snitch", "true");
        assert_eq!(facts.findings(), []);
        facts.keyspace().durable_writes = false;
        facts.assert_finding("durable-writes", Advice, "only the independent store", "ALTER");
    }
}

#[test]
fn an_incomplete_comparison_does_not_pass() {
    let partial = Unrecorded { sequences: Vec::new(), is_partial: true };
    let mut facts = Facts { unrecorded: Some(Ok(partial)), ..healthy() };
    facts.assert_finding("independent-behind", Unseen, "only some", "lseq doctor --all");
    facts.unrecorded = Some(Err(Unreadable::new("timed out")));
    facts.assert_finding("independent-behind", Unseen, "timed out", "");
}
