//! Tells a node from those of other clusters (S41).

use scylla::cluster::{ClusterState, Node};
use uuid::Uuid;

use crate::store::watermark::crc;

/// The first half of every host ID that Cassandra 6.0 assigns. The rest is the node's number.
const NUMBERED_PREFIX: u64 = 0x6d19_4555_f6eb_41d0;

/// Returns whether the nodes of other clusters have this host ID too.
pub(super) fn is_numbered(host_id: Uuid) -> bool {
    host_id.as_u64_pair().0 == NUMBERED_PREFIX
}

/// Returns the host ID of `node` or, if that is not unique, an ID that is made from its address and
/// its first token. A restore can keep the tokens, and another network can have the address.
pub(super) fn unique_id(node: &Node, driver: &ClusterState) -> Uuid {
    if !is_numbered(node.host_id) {
        return node.host_id;
    }

    let mut ring = driver.replica_locator().ring().iter();
    let token = ring.find(|(_, owner)| owner.host_id == node.host_id).map(|(it, _)| it.value());
    let address = crc(&node.address.ip().to_string());
    let id = Uuid::from_u64_pair(address, token.unwrap_or_default().cast_unsigned());
    Uuid::new_v8(id.into_bytes())
}
