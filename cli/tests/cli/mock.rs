//! Prepares the mock cluster, which ignores writes, for commands that need a protection.

use test_support::mock_cql::{Cluster, MockNode};

const NIL: &str = "00000000-0000-0000-0000-000000000000";

/// Makes a node report its start time, so that clients can watch it.
pub(crate) fn report_start(node: &mut MockNode) {
    node.change("system.local", "gossip_generation", &7_i32.to_be_bytes());
}

/// Returns an initialized cluster with the protection `off`.
///
/// The mock returns this declaration for every entry of the journal. It is closed, so it has no
/// effect as any other kind of entry. Commands that read a sequence's watermarks or write to the
/// journal do not work, so `lseq init` needs `--dry-run`.
pub(crate) fn with_protection_off() -> Cluster {
    let lineage = format!("{NIL}/{NIL}");
    let off = format!("v1 2@00000000-0000-0000-0000-000000000003 {NIL} -");
    Cluster::with_tables().each(|node| {
        let row = [
            ("DISTINCT scope", "journal/protection"),
            ("name", "current"),
            ("lineage", &lineage),
            ("watermark", &off),
        ];
        node.row("shop.watermarks", row.map(|(column, text)| (column, text.into())));
    })
}

/// How `lseq init` ends on a mock without a keyspace. It creates the schema, and then cannot find the
/// keyspace in which to declare the protection.
pub(crate) const KEYSPACE_NOT_KEPT: &str = "there is no keyspace";
