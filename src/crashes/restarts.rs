//! Decides from the start times of the nodes which rows may have lost writes (S24). Performs
//! no I/O.
//!
//! A node's status says when it `started`, and when it was last `seen` running. A node that does
//! not respond to a poll is *silent*, and has no status in it. Rows are *unwatched* while silent
//! nodes may hide a further loss of their writes.
//!
//! A loss makes sequences skip for all clients, and a silent node may only be out of this client's
//! reach. Such a node therefore leaves rows unwatched, which holds back only this client, for as
//! long as the cluster reports it as up.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use uuid::Uuid;

use super::groups::{Extent, Group};
use super::losses::LostRows;
use super::silent::{Hidden, MAX_SILENCE, SilentNodes};
use crate::store::{NodeStatus, Nodes, Ring, Rows, Silence, Token};

/// What one poll of the nodes shows.
#[derive(Debug)]
pub(crate) struct Finding {
    /// The possible losses that no earlier poll has shown.
    pub(crate) lost: LostRows,
    /// The rows for which too few nodes have responded to rule out any other loss.
    pub(crate) unwatched: BTreeSet<Rows>,
}

/// A start of one node, after which other nodes of a group have not been seen running.
#[derive(Debug)]
struct Overlap {
    started: i64,
    /// Whether the node that started was unknown until then.
    is_new: bool,
    /// The other nodes, for as long as it is unknown whether they were down.
    partners: BTreeSet<Uuid>,
    /// How many of them must have been down to reach the group's limit.
    needed: usize,
    rows: Rows,
}

/// What a client knows about the nodes. Durations are times on the client's clock.
#[derive(Debug, Default)]
pub(crate) struct Restarts {
    /// The latest status of each node.
    pub(crate) known: BTreeMap<Uuid, NodeStatus>,
    /// The silent nodes that the next poll must ask the cluster about.
    pub(crate) doubted: BTreeSet<Uuid>,
    /// The ring of the latest poll that had one.
    pub(crate) ring: Option<Arc<Ring>>,
    /// The checksum of a ring such that all restarts in earlier rings have been dealt with.
    pub(crate) recorded_ring: Option<Uuid>,
    /// Whether some unwatched rows would skip and continue if the silent nodes stayed down.
    pub(crate) can_skip_silent_nodes: bool,
    /// Whether a poll has ever had another ring than the recorded one.
    has_ring_changed: bool,
    /// The extent of a loss in the latest poll.
    extent: Extent,
    silent: SilentNodes,
    /// The overlaps that cannot be judged yet, because their partners are silent.
    overlaps: Vec<Overlap>,
    /// Since when the cluster has given no answer about those partners.
    unexplained_since: Option<Duration>,
}

impl Restarts {
    /// Compares a poll of the nodes, requested at `now`, with the earlier ones. Writes may have
    /// been lost if replicas were down together, or still are.
    pub(crate) fn observe(&mut self, nodes: &Nodes, now: Duration) -> Finding {
        self.update_ring(nodes);
        let groups = self.extent.groups(nodes);
        self.update(nodes, &groups);

        let hidden = if self.may_lose() {
            Hidden::find(nodes, &groups, self.extent)
        } else {
            Hidden::default()
        };
        self.can_skip_silent_nodes = hidden.can_skip();

        // The cluster's answer says nothing about nodes that have only just come into doubt.
        let was_asked = self.in_doubt(&hidden).is_subset(&self.doubted);
        let silence = if was_asked { nodes.silence } else { Silence::Unexplained };

        let mut lost = self.silent.observe(nodes, &hidden, silence, now);
        let mut unwatched = self.silent.unwatched(&hidden, silence);

        // The client loses nothing by waiting for the partners if it could not reserve anyway.
        let is_delayed = self.overlaps.iter().any(|overlap| !unwatched.contains(&overlap.rows));
        let are_partners_down = self.are_partners_down(is_delayed.then_some(silence), now);
        self.judge_overlaps(are_partners_down, &mut lost);

        self.doubted = self.in_doubt(&hidden);
        unwatched.extend(self.overlaps.iter().map(|overlap| overlap.rows.clone()));
        unwatched.extend(self.known.is_empty().then(Rows::all));
        Finding { lost, unwatched }
    }

    /// Returns whether the known nodes include a restart that may yet count as a loss for this row,
    /// or for any row.
    pub(crate) fn is_undecided(&self, row: Option<Token>) -> bool {
        self.overlaps.iter().any(|overlap| overlap.rows.may_include(row))
    }

    /// Limits a loss to a row's own replicas only in the recorded ring. In any other, the row may
    /// have moved away from the nodes that lost its writes (S24).
    fn update_ring(&mut self, nodes: &Nodes) {
        if let Some(ring) = &nodes.ring {
            let outdated = self.recorded_ring.take_if(|recorded| *recorded != ring.checksum());
            self.has_ring_changed |= outdated.is_some();
            self.ring = Some(ring.clone());
        }

        let is_recorded = nodes.ring.is_some() && self.recorded_ring.is_some();
        if self.extent == Extent::Replicas && !is_recorded {
            self.silent.count_again();
        }
        self.extent = match (is_recorded, self.has_ring_changed) {
            (true, _) => Extent::Replicas,
            (false, true) => Extent::Cluster,
            (false, false) => Extent::Store,
        };
    }

    /// Brings the known nodes and the overlaps up to date.
    fn update(&mut self, nodes: &Nodes, groups: &[Group<'_>]) {
        self.known.retain(|id, _| nodes.all.contains_key(id));
        for overlap in &mut self.overlaps {
            overlap.partners.retain(|partner| match nodes.all.get(partner) {
                // A partner with the same start time has been running all along.
                Some(Some(new)) => {
                    self.known.get(partner).is_none_or(|old| old.started != new.started)
                }
                Some(None) => true,
                // For a moment, a new node can be listed beside the one that it replaces.
                None => !overlap.is_new,
            });
        }

        // The first poll has no earlier start times to compare with.
        let groups = if self.known.is_empty() { &[] } else { groups };
        let could_lose_before = self.may_lose();
        let overlaps = self.find_overlaps(nodes, groups);
        // A restart is harmless if all nodes sync every write. That must hold both before and after
        // `find_overlaps` has updated the known nodes, because a restart can change the setting.
        if could_lose_before || self.may_lose() {
            self.overlaps.extend(overlaps);
        }

        // The remaining partners that are not silent have restarted, or were removed.
        self.overlaps.retain(|overlap| overlap.partners.len() >= overlap.needed);
        for overlap in &mut self.overlaps {
            let down = overlap.partners.iter().filter(|id| !nodes.is_silent(**id)).count();
            overlap.needed = overlap.needed.saturating_sub(down);
            overlap.partners.retain(|id| nodes.is_silent(*id));
        }
    }

    /// Returns the `hidden` nodes, and the silent partners of the overlaps.
    fn in_doubt(&self, hidden: &Hidden) -> BTreeSet<Uuid> {
        let partners = self.overlaps.iter().flat_map(|overlap| &overlap.partners);
        partners.chain(&hidden.nodes).copied().collect()
    }

    /// Returns whether the silent partners of the overlaps count as having been down. `silence` is
    /// `None` if there is no need to decide that yet.
    fn are_partners_down(&mut self, silence: Option<Silence>, now: Duration) -> bool {
        if silence == Some(Silence::Unexplained) {
            // A skip is safe, whereas waiting for a dead node would be an outage.
            return now.saturating_sub(*self.unexplained_since.get_or_insert(now)) >= MAX_SILENCE;
        }
        self.unexplained_since = None;
        silence == Some(Silence::Down)
    }

    /// Turns the overlaps that have reached their limit into losses. Rows that skip anyway need not
    /// wait for the partners of their other overlaps.
    fn judge_overlaps(&mut self, are_partners_down: bool, lost: &mut LostRows) {
        for overlap in self.overlaps.iter().filter(|it| it.needed == 0 || are_partners_down) {
            lost.add(&overlap.rows, overlap.started);
        }

        for overlap in std::mem::take(&mut self.overlaps) {
            if lost.includes(&overlap.rows) {
                lost.add(&overlap.rows, overlap.started);
            } else {
                self.overlaps.push(overlap);
            }
        }
        if self.overlaps.is_empty() {
            self.unexplained_since = None;
        }
    }

    /// Returns whether any node acknowledges writes before they are on disk.
    fn may_lose(&self) -> bool {
        self.known.values().any(|node| !node.sync_period.is_zero())
    }

    /// Updates the known nodes, and returns an overlap for each group of each node that has started.
    /// One with too few partners counts as harmless, because the remaining replicas normally have
    /// the writes that the others have lost.
    fn find_overlaps(&mut self, nodes: &Nodes, groups: &[Group<'_>]) -> Vec<Overlap> {
        let responses = nodes.all.iter().filter_map(|(id, status)| Some((*id, (*status)?)));
        let mut responses: Vec<_> = responses.collect();

        // Take the nodes that kept running first, and then the restarts in order, so that each
        // restart is judged by the nodes that were up before it.
        let is_unchanged =
            |id: &Uuid, started| self.known.get(id).is_some_and(|old| old.started == started);
        responses.sort_by_key(|(id, new)| (!is_unchanged(id, new.started), new.started));

        let mut overlaps = Vec::new();
        for (id, new) in responses {
            let old = self.known.insert(id, new);
            if old.is_some_and(|old| old.started == new.started) {
                continue;
            }

            let is_new = old.is_none();
            let was_up = |other: &Uuid| match self.known.get(other) {
                Some(status) => status.seen > new.started,
                // Of nodes that are seen for the first time, none counts against another.
                None => is_new,
            };

            // A new node has lost nothing by itself, even if it is the only replica.
            let can_lose = |group: &&Group<'_>| !is_new || group.limit > 1;
            for group in groups.iter().filter(|group| group.nodes.contains(&id)).filter(can_lose) {
                let others = group.nodes.iter().copied().filter(|other| *other != id);
                overlaps.push(Overlap {
                    started: new.started,
                    is_new,
                    partners: others.filter(|other| !was_up(other)).collect(),
                    needed: group.limit - 1,
                    rows: group.rows.clone(),
                });
            }
        }
        overlaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    impl Finding {
        fn loss(&self) -> Option<i64> {
            self.lost.latest(None)
        }

        fn is_conclusive(&self) -> bool {
            self.unwatched.is_empty()
        }

        fn is_harmless(&self) -> bool {
            self.is_conclusive() && self.loss().is_none()
        }
    }

    /// Feeds views of three nodes to a client, and returns its findings after the first. A view has
    /// a time and each node's start time, which is 0 if the node is down.
    fn findings(replicas: usize, period: u64, views: &[(i64, [i64; 3])]) -> Vec<Finding> {
        let (mut restarts, sync_period) = (Restarts::default(), Duration::from_secs(period));
        let views = [(100, [1, 1, 1])].into_iter().chain(views.iter().copied());
        let findings = views.map(|(seen, starts)| {
            let status =
                |started| (started > 0).then_some(NodeStatus::new(started, seen, sync_period));
            let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
            restarts.observe(
                &Nodes { replicas, all, silence: Silence::Down, ..Nodes::default() },
                Duration::from_secs(seen.unsigned_abs()),
            )
        });
        findings.skip(1).collect()
    }

    fn losses(replicas: usize, period: u64, views: &[(i64, [i64; 3])]) -> Vec<i64> {
        findings(replicas, period, views).iter().filter_map(Finding::loss).collect()
    }

    /// Returns a view of four nodes, of which the first two and the last two share rows.
    fn two_pairs(seen: i64, starts: [i64; 4]) -> Nodes {
        let sync_period = NodeStatus::DEFAULT_SYNC_PERIOD;
        let status = |started| (started > 0).then_some(NodeStatus::new(started, seen, sync_period));
        let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
        let pairs = [[0, 1], [2, 3]].map(|pair| pair.map(Uuid::from_u128).into());
        let ring = Ring::new(&(0..).zip(pairs).collect(), |_| 0).map(Arc::new);
        Nodes { replicas: 2, all, ring, silence: Silence::Down, ..Nodes::default() }
    }

    #[test]
    fn s24_a_dead_node_counts_only_for_the_nodes_that_share_its_rows() {
        let mut restarts = Restarts::default();
        let mut observe = |seen, starts| restarts.observe(&two_pairs(seen, starts), Duration::ZERO);
        for (seen, starts) in [(100, [1; 4]), (110, [0, 1, 1, 0]), (130, [120, 1, 1, 0])] {
            assert!(observe(seen, starts).is_harmless());
        }
        assert!(!observe(140, [120, 1, 0, 0]).is_conclusive());
        assert_eq!(observe(160, [120, 1, 150, 0]).loss(), Some(150));
    }

    #[test]
    fn s24_a_node_that_was_never_reached_counts_as_unseen() {
        let mut restarts = Restarts::default();
        let mut observe = |seen, starts| restarts.observe(&two_pairs(seen, starts), Duration::ZERO);
        assert!(!observe(100, [1, 1, 0, 0]).is_conclusive());
        assert!(observe(110, [1, 1, 1, 0]).is_harmless());
        assert_eq!(observe(140, [1, 1, 131, 130]).loss(), Some(130));
    }

    #[test]
    fn s24_restarts_in_turn_are_no_loss_even_if_seen_late() {
        let views = [(112, [0, 1, 1]), (115, [0, 0, 1]), (117, [110, 0, 1]), (135, [110, 130, 1])];
        assert_eq!(losses(3, 10, &views), [0; 0]);
        assert_eq!(losses(1, 10, &views), [110, 130], "a single replica has no other copy");
    }

    #[test]
    fn s24_overlapping_restarts_are_a_loss_unless_every_node_syncs() {
        let power_loss = [(110, [0, 0, 0]), (135, [130, 131, 0]), (150, [130, 131, 145])];
        assert_eq!(losses(3, 10, &power_loss), [131]);
        assert_eq!(losses(3, 0, &power_loss), [0; 0]);
        assert!(findings(3, 0, &power_loss).iter().all(Finding::is_conclusive));
        let beside_dead_node = [(110, [1, 1, 0]), (135, [130, 1, 0]), (136, [130, 1, 0])];
        assert_eq!(losses(3, 10, &beside_dead_node), [130]);
    }

    #[test]
    fn s24_a_node_that_was_last_seen_in_the_second_of_a_start_may_have_crashed() {
        assert_eq!(losses(3, 10, &[(107, [0, 100, 1]), (108, [0, 100, 1])]), [100]);
    }

    #[test]
    fn s24_silence_is_no_loss_until_it_lasts_while_another_node_responds() {
        let outage = [(110, [0, 0, 0]), (900, [1, 0, 0]), (910, [1, 1, 0]), (990, [1, 1, 0])];
        let conclusive: Vec<_> =
            findings(3, 10, &outage).iter().map(Finding::is_conclusive).collect();
        assert_eq!((losses(3, 10, &outage), conclusive), (vec![], vec![false, false, true, true]));
        assert_eq!(
            losses(3, 10, &[110, 129, 130, 145, 160, 175].map(|time| (time, [1, 0, 0]))),
            [130]
        );
    }
}
