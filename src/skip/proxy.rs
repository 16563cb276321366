//! Recognizes a proxy that shows several nodes under one host ID (S24).
//!
//! Shotover, for example, reports the start time of any one node of a rack, so clients would miss
//! the crashes of the others. A real node never reports an earlier start time than before.

use std::collections::BTreeMap;

use uuid::{Uuid, Variant};

use crate::store::{Nodes, StoreError, unwatchable};

/// The latest start time that each host ID has reported.
#[derive(Default)]
pub(super) struct StartTimes(BTreeMap<Uuid, i64>);

impl StartTimes {
    /// Fails if a node reports an earlier start than to a previous poll, or than the store has
    /// `recorded`.
    pub(super) fn check(
        &mut self,
        nodes: &Nodes,
        recorded: impl Fn(Uuid) -> Option<i64>,
    ) -> Result<(), StoreError> {
        // All Cassandra 6.0 clusters have the same host IDs, which are of this variant. A backup of
        // one can therefore bring later start times to another.
        let is_unique = |id: &Uuid| id.get_variant() != Variant::Microsoft;

        for (id, node) in nodes.responses().filter(|(id, _)| is_unique(id)) {
            // A start after the node's response may have been recorded before the record was read.
            let recorded = || recorded(id).filter(|started| *started <= node.seen);
            let latest = self.0.insert(id, node.started).or_else(recorded);

            if latest > Some(node.started) && !node.sync_period.is_zero() {
                return Err(unwatchable(&format!(
                    "the start time of the node {id} has gone backward, as it does behind a proxy \
                     that shows several nodes as one"
                )));
            }
        }
        Ok(())
    }
}
