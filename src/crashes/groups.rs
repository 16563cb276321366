//! Says how many nodes must be down together to lose a write, and whose rows that affects (S24).

use std::borrow::Cow;
use std::collections::BTreeSet;

use uuid::Uuid;

use crate::store::{Nodes, Rows};

/// Which rows a possible loss affects.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Extent {
    /// All rows, as soon as any two nodes were down together. A client needs this if the rows may
    /// have had other replicas at the time of a crash.
    Cluster,
    /// All rows, as soon as two nodes that share any were down together.
    #[default]
    Store,
    /// Only the rows of which too many replicas were down together.
    Replicas,
}

/// Nodes that share rows.
pub(crate) struct Group<'a> {
    pub(crate) nodes: Cow<'a, BTreeSet<Uuid>>,
    /// How many of them count as a possible loss if they were down together.
    pub(crate) limit: usize,
    /// How many restarts count as a possible loss beside any node that is down.
    pub(crate) overlap: usize,
    /// The rows that must skip after a possible loss.
    pub(crate) rows: Rows,
}

impl Group<'_> {
    /// Returns how many of the group's nodes are among `others`.
    pub(crate) fn count(&self, others: &BTreeSet<Uuid>) -> usize {
        self.nodes.intersection(others).count()
    }
}

impl Extent {
    /// Returns a group for each replica set, or a single one if any two nodes may share rows.
    pub(crate) fn groups(self, nodes: &Nodes) -> Vec<Group<'_>> {
        let limit = nodes.store_wide_limit();
        let overlap = 1;
        let rows = Rows::all();
        let Some(ring) = nodes.ring.as_ref().filter(|_| self != Self::Cluster) else {
            let nodes = Cow::Owned(nodes.all.keys().copied().collect());
            return vec![Group { nodes, limit, overlap, rows }];
        };

        let groups = ring.replica_sets().map(|(replicas, held)| {
            let nodes = Cow::Borrowed(replicas);
            match self {
                Self::Cluster | Self::Store => Group { nodes, limit, overlap, rows: rows.clone() },
                Self::Replicas => Group {
                    nodes,
                    limit: limit_of(replicas.len()),
                    overlap: quorum_overlap(replicas.len()),
                    rows: held.clone(),
                },
            }
        });
        groups.collect()
    }
}

/// Returns how many of a row's replicas count as a possible loss if they were down together.
///
/// A write is lost once a quorum lacks it. With four or more replicas, the limit is one less than a
/// quorum, because a replica that kept running may have missed the write. With fewer, that would
/// make every restart a possible loss.
fn limit_of(replicas: usize) -> usize {
    if replicas < 2 { 1 } else { (replicas / 2).max(2) }
}

/// Returns how many replicas any two quorums share. If that many lose a write, a quorum can lack
/// it.
pub(super) fn quorum_overlap(replicas: usize) -> usize {
    2 - replicas % 2
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s24_a_loss_is_two_of_up_to_five_replicas_three_of_six_and_four_of_nine() {
        assert_eq!([1, 2, 3, 4, 5, 6, 7, 8, 9].map(limit_of), [1, 2, 2, 2, 2, 3, 3, 4, 4]);
    }
}
