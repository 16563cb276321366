//! Decides from the start times of the nodes whether a cluster may have lost writes (S24). Performs
//! no I/O.
//!
//! A node's status says when it `started`, and when it was last `seen` running. A node that does
//! not respond to a poll is *silent*, and has no status in it. A finding is *conclusive* unless
//! silent nodes may hide a further loss.
//!
//! A loss makes every sequence skip for all clients, and a silent node may only be out of this
//! client's reach. Such a node therefore makes the findings inconclusive, which holds back only
//! this client, for as long as the cluster reports it as up.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use uuid::Uuid;

use crate::store::{NodeStatus, Nodes, Silence};

/// How long nodes may be silent, while others respond, before they can be presumed to have
/// crashed. The driver reconnects sooner after a network fault.
const MAX_SILENCE: Duration = Duration::from_secs(20);

/// What one view of the nodes shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Finding {
    /// The time of a possible loss that no earlier view has shown.
    pub(super) loss: Option<i64>,
    /// Whether enough nodes have responded to rule out any other loss.
    pub(super) is_conclusive: bool,
}

/// A start of one node, after which a node that shares its rows has not been seen running.
#[derive(Clone, Copy, Debug)]
struct Overlap {
    started: i64,
    /// Whether the node that started was unknown until then.
    is_new: bool,
    /// The other node, or the same one if it is the only replica.
    partner: Uuid,
}

/// What a client knows about the nodes. Durations are times on the client's clock.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// The latest status of each node.
    pub(super) known: BTreeMap<Uuid, NodeStatus>,
    /// The silent nodes that the next poll must ask the cluster about.
    pub(super) doubted: BTreeSet<Uuid>,
    /// The overlaps that cannot be judged yet, because their partners are silent.
    overlaps: Vec<Overlap>,
    /// Since when the cluster has given no answer about those partners.
    unexplained_since: Option<Duration>,
    /// Since when too few nodes respond.
    partial_since: Option<Duration>,
    /// The silent nodes that may be down together, but have not counted as a possible loss.
    missing: BTreeSet<Uuid>,
    /// The silent nodes that have already counted as a possible loss.
    presumed_down: BTreeSet<Uuid>,
    /// When the cluster last confirmed that they are down.
    confirmed_at: Duration,
}

impl Restarts {
    /// Compares a poll of the nodes, requested at `now`, with the earlier ones. Writes may have
    /// been lost if replicas were down together, or still are.
    pub(super) fn observe(&mut self, nodes: &Nodes, now: Duration) -> Finding {
        self.update(nodes);

        // The cluster's answer says nothing about nodes that have only just come into doubt.
        let hidden = self.silent_together(nodes);
        let was_asked = self.in_doubt(nodes, &hidden).is_subset(&self.doubted);
        let silence = if was_asked { nodes.silence } else { Silence::Unexplained };

        let latest = nodes.all.values().flatten().map(|node| node.seen).max();
        let mut loss = None;
        if latest.is_none() {
            // No node responds, so it may be this client that is cut off.
            self.partial_since = None;
        } else {
            // A node that has been removed or replaced will never report a new start time.
            let has_lost_node = self.missing.iter().any(|id| !nodes.all.contains_key(id));
            if self.presume_crash(&hidden, silence, now) || has_lost_node {
                loss = latest;
            }
        }

        // Nodes that have counted as a loss can return, serve and crash again without ever
        // responding to this client, so every poll must confirm that they are still down.
        let is_counted = silence == Silence::Down && hidden.is_subset(&self.presumed_down);
        let sees_enough = hidden.is_empty() || is_counted;

        let is_overlap_certain = self.overlaps.iter().any(|it| !nodes.is_silent(it.partner));
        let is_partner_down = self.is_partner_down(sees_enough.then_some(silence), now);
        if loss.is_some() || is_overlap_certain || is_partner_down {
            loss = self.overlaps.drain(..).map(|overlap| overlap.started).chain(loss).max();
            self.unexplained_since = None;
        }

        self.doubted = self.in_doubt(nodes, &hidden);
        let is_conclusive = sees_enough && !self.is_undecided() && !self.known.is_empty();
        Finding { loss, is_conclusive }
    }

    /// Returns whether the known nodes include a restart that may yet count as a loss.
    pub(super) fn is_undecided(&self) -> bool {
        !self.overlaps.is_empty()
    }

    /// Brings the known nodes and the overlaps up to date.
    fn update(&mut self, nodes: &Nodes) {
        self.known.retain(|id, _| nodes.all.contains_key(id));
        self.overlaps.retain(|overlap| match nodes.all.get(&overlap.partner) {
            // A partner with the same start time has been running all along.
            Some(Some(new)) => {
                self.known.get(&overlap.partner).is_none_or(|old| old.started != new.started)
            }
            Some(None) => true,
            // For a moment, a new node can be listed beside the one that it replaces.
            None => !overlap.is_new,
        });

        let is_first = self.known.is_empty();
        let could_lose_before = self.may_lose();
        let overlaps = self.find_overlaps(nodes);
        // The first poll has no earlier start times to compare with. Later, a restart is harmless
        // if all nodes sync every write. That must hold both before and after `find_overlaps` has
        // updated the known nodes, because a restart can change the setting.
        if !is_first && (could_lose_before || self.may_lose()) {
            self.overlaps.extend(overlaps);
        }
    }

    /// Returns the silent nodes that could lose writes without any other node restarting. They may
    /// have crashed, and already be serving other coordinators again.
    fn silent_together(&self, nodes: &Nodes) -> BTreeSet<Uuid> {
        if !self.may_lose() {
            return BTreeSet::new();
        }
        let silent: Vec<_> = nodes.all.keys().copied().filter(|id| nodes.is_silent(*id)).collect();
        let has_silent_partner = |id: Uuid| silent.iter().any(|other| nodes.share_rows(id, *other));
        silent.iter().copied().filter(|id| nodes.replicas < 2 || has_silent_partner(*id)).collect()
    }

    /// Returns the `hidden` nodes, and the silent partners of the overlaps.
    fn in_doubt(&self, nodes: &Nodes, hidden: &BTreeSet<Uuid>) -> BTreeSet<Uuid> {
        let partners = self.overlaps.iter().map(|overlap| overlap.partner);
        partners.filter(|id| nodes.is_silent(*id)).chain(hidden.iter().copied()).collect()
    }

    /// Returns whether the `hidden` nodes, which are silent together, now count as a possible loss.
    ///
    /// That lets a cluster with enough other replicas carry on. The skip cannot wait for their new
    /// start times, because a node that returns serves as a replica before it responds to clients.
    fn presume_crash(&mut self, hidden: &BTreeSet<Uuid>, silence: Silence, now: Duration) -> bool {
        // A node that may have served since it was counted can have lost further writes.
        let is_up = silence == Silence::Unreachable;
        let may_have_served = is_up || now.saturating_sub(self.confirmed_at) >= MAX_SILENCE;
        self.presumed_down.retain(|id| hidden.contains(id) && !may_have_served);
        self.missing.retain(|id| hidden.contains(id) && !is_up);
        if silence == Silence::Down {
            self.confirmed_at = now;
        }
        if hidden.is_subset(&self.presumed_down) {
            self.partial_since = None;
            return false;
        }

        let has_lasted = now.saturating_sub(*self.partial_since.get_or_insert(now)) >= MAX_SILENCE;
        match silence {
            Silence::Down if has_lasted => {
                self.presumed_down.clone_from(hidden);
                self.missing.clear();
                self.partial_since = None;
                return true;
            }
            Silence::NoQuorum => {
                self.missing.clone_from(hidden);
                // When a partition heals, the nodes need a moment to find each other again.
                self.partial_since = None;
            }
            Silence::Unexplained if has_lasted => self.missing.clone_from(hidden),
            _ => {}
        }
        false
    }

    /// Returns whether the silent partners of the overlaps count as having been down. `silence` is
    /// `None` if the client could not reserve anyway, so that it loses nothing by waiting.
    fn is_partner_down(&mut self, silence: Option<Silence>, now: Duration) -> bool {
        if self.is_undecided() && silence == Some(Silence::Unexplained) {
            // A skip is safe, whereas waiting for a dead node would be an outage.
            return now.saturating_sub(*self.unexplained_since.get_or_insert(now)) >= MAX_SILENCE;
        }
        self.unexplained_since = None;
        silence == Some(Silence::Down)
    }

    /// Returns whether any node acknowledges writes before they are on disk.
    fn may_lose(&self) -> bool {
        self.known.values().any(|node| !node.sync_period.is_zero())
    }

    /// Updates the known nodes, and returns the restarts during which another replica may have been
    /// down, or for which there is no other replica. Other restarts count as harmless, because the
    /// remaining replicas normally have the writes that the node has lost.
    fn find_overlaps(&mut self, nodes: &Nodes) -> Vec<Overlap> {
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

            let was_up = |other: &Uuid| match self.known.get(other) {
                Some(status) => status.seen > new.started,
                // Of nodes that are seen for the first time, none counts against another.
                None => old.is_none(),
            };
            let other_replicas = nodes.all.keys().filter(|other| nodes.share_rows(id, **other));
            let is_only_replica = nodes.replicas < 2 && old.is_some();
            let unseen = other_replicas.copied().filter(|other| !was_up(other));
            for partner in unseen.chain(is_only_replica.then_some(id)) {
                overlaps.push(Overlap { started: new.started, is_new: old.is_none(), partner });
            }
        }
        overlaps
    }
}

#[cfg(test)]
mod tests {
    use super::*;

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
        findings(replicas, period, views).iter().filter_map(|finding| finding.loss).collect()
    }

    /// Returns a view of four nodes, of which the first two and the last two share rows.
    fn two_pairs(seen: i64, starts: [i64; 4]) -> Nodes {
        let sync_period = NodeStatus::DEFAULT_SYNC_PERIOD;
        let status = |started| (started > 0).then_some(NodeStatus::new(started, seen, sync_period));
        let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
        let partners = [1, 0, 3, 2].map(|partner| [Uuid::from_u128(partner)].into());
        let neighbors: BTreeMap<_, _> = (0..).map(Uuid::from_u128).zip(partners).collect();
        Nodes {
            replicas: 2,
            all,
            neighbors: neighbors.into(),
            silence: Silence::Down,
            ..Nodes::default()
        }
    }

    #[test]
    fn s24_a_dead_node_counts_only_for_the_nodes_that_share_its_rows() {
        let mut restarts = Restarts::default();
        let mut observe = |seen, starts| restarts.observe(&two_pairs(seen, starts), Duration::ZERO);
        for (seen, starts) in [(100, [1; 4]), (110, [0, 1, 1, 0]), (130, [120, 1, 1, 0])] {
            assert_eq!(observe(seen, starts), Finding { loss: None, is_conclusive: true });
        }
        assert!(!observe(140, [120, 1, 0, 0]).is_conclusive);
        assert_eq!(observe(160, [120, 1, 150, 0]).loss, Some(150));
    }

    #[test]
    fn s24_a_node_that_was_never_reached_counts_as_unseen() {
        let mut restarts = Restarts::default();
        let mut observe = |seen, starts| restarts.observe(&two_pairs(seen, starts), Duration::ZERO);
        assert!(!observe(100, [1, 1, 0, 0]).is_conclusive);
        assert_eq!(observe(110, [1, 1, 1, 0]), Finding { loss: None, is_conclusive: true });
        assert_eq!(observe(140, [1, 1, 131, 130]).loss, Some(130));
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
        assert!(findings(3, 0, &power_loss).iter().all(|finding| finding.is_conclusive));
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
            findings(3, 10, &outage).iter().map(|it| it.is_conclusive).collect();
        assert_eq!((losses(3, 10, &outage), conclusive), (vec![], vec![false, false, true, true]));
        assert_eq!(
            losses(3, 10, &[110, 129, 130, 145, 160, 175].map(|time| (time, [1, 0, 0]))),
            [130]
        );
    }
}
