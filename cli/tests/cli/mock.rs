//! Prepares the mock cluster, which ignores writes, for commands that need a protection.

use test_support::mock_cql::{Cluster, MockNode};

/// Makes a node report its start time, so that clients can watch it.
pub(crate) fn report_start(node: &mut MockNode) {
    node.change("system.local", "gossip_generation", &7_i32.to_be_bytes());
}

/// Returns an initialized cluster with the protection `off`.
///
/// Commands that write to the journal do not work, so `lseq init` needs `--dry-run`.
pub(crate) fn with_protection_off() -> Cluster {
    Cluster::with_tables().each(MockNode::declare_off)
}

/// How `lseq init` ends on a mock without a keyspace. It creates the schema, and then cannot find the
/// keyspace in which to declare the protection.
pub(crate) const KEYSPACE_NOT_KEPT: &str = "there is no keyspace";
