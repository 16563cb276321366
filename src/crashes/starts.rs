//! The starts of nodes that have not been dealt with, and the possible losses among them (S24).
//!
//! A node that has started may lack writes, which the other replicas of a row normally still have.
//! The start stays open until a pass has copied them back (S38), or the rows have had to skip. It
//! becomes a possible loss if too many of the other nodes in one of its groups are down or have
//! open starts too.

use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use super::groups::Group;
use super::losses::LostRows;
use crate::store::{Nodes, Rows};

/// What a start means for the rows of one group.
#[derive(Debug)]
struct Risk {
    /// The other nodes of the group.
    partners: BTreeSet<Uuid>,
    /// How many partners must be down too to reach the group's limit.
    needed: usize,
    /// How many partners must have started too for any one that is down to be enough. Without that
    /// one, no read is sure to reach the last holder of a write.
    needed_beside_silent: usize,
    rows: Rows,
    /// The silent partners, if the limit is reached in case they are down.
    doubted: BTreeSet<Uuid>,
}

#[derive(Debug)]
struct Start {
    /// The start time, on the fastest clock.
    time: i64,
    /// Whether the node was unknown until then.
    is_new: bool,
    risks: Vec<Risk>,
}

/// The open start of each node that has one.
#[derive(Debug, Default)]
pub(super) struct Starts(BTreeMap<Uuid, Start>);

impl Starts {
    /// Opens the start of a node. `is_known` says which nodes had a start time before this poll.
    pub(super) fn open(
        &mut self,
        id: Uuid,
        time: i64,
        groups: &[Group<'_>],
        is_known: impl Fn(&Uuid) -> bool,
    ) {
        // A new node has lost nothing by itself, even if it is the only replica. Of nodes that are
        // seen for the first time, none counts against another.
        let is_new = !is_known(&id);
        let is_at_risk =
            |group: &&Group<'_>| group.nodes.contains(&id) && (!is_new || group.limit > 1);
        let is_partner = |other: &Uuid| *other != id && (!is_new || is_known(other));

        let risks = groups.iter().filter(is_at_risk).map(|group| Risk {
            partners: group.nodes.iter().copied().filter(is_partner).collect(),
            needed: group.limit - 1,
            needed_beside_silent: group.overlap - 1,
            rows: group.rows.clone(),
            doubted: BTreeSet::new(),
        });
        self.0.insert(id, Start { time, is_new, risks: risks.collect() });
    }

    /// Closes a node's start for the groups that a pass has repaired. It could rely only on the
    /// `steady` partners to have their writes.
    pub(super) fn repair(&mut self, id: Uuid, steady: &BTreeSet<Uuid>) {
        let started = self.nodes();
        let remains = |risk: &Risk| {
            let unsteady = risk.partners.difference(steady).count();
            let restarts = risk.partners.intersection(&started).count();
            unsteady >= risk.needed || (unsteady > 0 && restarts >= risk.needed_beside_silent)
        };
        if let Some(start) = self.0.get_mut(&id) {
            start.risks.retain(remains);
        }
        self.0.retain(|_, start| !start.risks.is_empty());
    }

    /// Adds the rows to `lost` whose groups have reached their limit, and finds the silent partners
    /// that would make others reach it.
    pub(super) fn compare(&mut self, nodes: &Nodes, lost: &mut LostRows) {
        let mut threats = BTreeSet::new();
        for (id, start) in &self.0 {
            let partners = start.risks.iter().flat_map(|risk| &risk.partners);
            threats.extend(partners.map(|partner| (*id, *partner)));
        }

        for (id, start) in &mut self.0 {
            let is_down = |partner: &Uuid| {
                // For a moment, a new node can be listed beside the one that it replaces.
                let was_removed = !nodes.all.contains_key(partner) && !start.is_new;
                was_removed || threats.contains(&(*partner, *id))
            };

            for risk in &mut start.risks {
                let (down, others): (Vec<_>, Vec<_>) =
                    risk.partners.iter().copied().partition(is_down);
                risk.doubted = others.into_iter().filter(|id| nodes.is_silent(*id)).collect();

                if down.len() >= risk.needed {
                    lost.add(&risk.rows, start.time);
                } else if down.len() + risk.doubted.len() < risk.needed
                    && down.len() < risk.needed_beside_silent
                {
                    risk.doubted.clear();
                }
            }
        }
        self.close_lost(lost);
    }

    /// Counts the `doubted` partners as down.
    pub(super) fn presume_down(&mut self, lost: &mut LostRows) {
        for start in self.0.values() {
            for risk in start.risks.iter().filter(|risk| !risk.doubted.is_empty()) {
                lost.add(&risk.rows, start.time);
            }
        }
    }

    /// Returns the time of the latest open start of a node that was known before.
    pub(super) fn latest_restart(&self) -> Option<i64> {
        self.0.values().filter(|start| !start.is_new).map(|start| start.time).max()
    }

    /// Closes the starts for the rows that skip anyway. Their skip must follow those starts too.
    pub(super) fn close_lost(&mut self, lost: &mut LostRows) {
        for start in self.0.values_mut() {
            for risk in std::mem::take(&mut start.risks) {
                if lost.includes(&risk.rows) {
                    lost.add(&risk.rows, start.time);
                } else {
                    start.risks.push(risk);
                }
            }
        }
        self.0.retain(|_, start| !start.risks.is_empty());
    }

    /// Forgets the starts of the nodes that have left the cluster.
    pub(super) fn forget_removed(&mut self, nodes: &Nodes) {
        self.0.retain(|id, _| nodes.all.contains_key(id));
    }

    /// Returns the nodes with an open start.
    pub(super) fn nodes(&self) -> BTreeSet<Uuid> {
        self.0.keys().copied().collect()
    }

    /// Returns those of them that were unknown until their start.
    pub(super) fn new_nodes(&self) -> BTreeSet<Uuid> {
        self.0.iter().filter(|(_, start)| start.is_new).map(|(id, _)| *id).collect()
    }

    /// Adds the rows to `lost` of whose replicas a quorum are new. They may have replaced every
    /// holder of a write.
    pub(super) fn compare_new(&self, nodes: &Nodes, lost: &mut LostRows) {
        let new = self.new_nodes();
        for (replicas, rows) in nodes.ring.iter().flat_map(|ring| ring.replica_sets()) {
            let times: Vec<_> = replicas.intersection(&new).map(|id| self.0[id].time).collect();
            if 2 * times.len() > replicas.len() {
                lost.add(rows, times.into_iter().fold(0, i64::max));
            }
        }
    }

    /// Returns the silent partners on which a possible loss depends.
    pub(super) fn doubted(&self) -> impl Iterator<Item = &Uuid> {
        self.risks().flat_map(|risk| &risk.doubted)
    }

    /// Returns the rows that have had a possible loss if those partners are down.
    pub(super) fn undecided(&self) -> impl Iterator<Item = &Rows> {
        self.risks().filter(|risk| !risk.doubted.is_empty()).map(|risk| &risk.rows)
    }

    fn risks(&self) -> impl Iterator<Item = &Risk> {
        self.0.values().flat_map(|start| &start.risks)
    }
}
