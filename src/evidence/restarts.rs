//! Decides from the start times of the nodes whether a cluster may have lost writes (S24). Performs
//! no I/O.
//!
//! A node's status says when it `started`, and when it was last `seen` running. A node that does
//! not respond to a poll is *silent*, and has no status in it. A finding is *conclusive* unless
//! silent nodes may hide a further loss.

use std::collections::BTreeMap;
use std::time::Duration;

use uuid::Uuid;

use crate::store::{NodeStatus, Nodes};

/// How long nodes may be silent, while others respond, before they are presumed to have crashed.
/// The driver reconnects sooner after a network fault.
const MAX_SILENCE: Duration = Duration::from_secs(20);

/// What one view of the nodes shows.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Finding {
    /// The time of a possible loss that no earlier view has shown.
    pub(super) loss: Option<i64>,
    /// Whether enough nodes have responded to rule out any other loss.
    pub(super) is_conclusive: bool,
}

/// What a client knows about the nodes.
#[derive(Debug, Default)]
pub(super) struct Restarts {
    /// The latest status of each node.
    pub(super) known: BTreeMap<Uuid, NodeStatus>,
    /// The silent nodes that have already counted as a possible loss.
    presumed_down: Vec<Uuid>,
    /// Since when too few nodes respond, on the client's clock.
    partial_since: Option<Duration>,
}

impl Restarts {
    /// Compares a poll of the nodes, requested at `now`, with the earlier ones. Writes may have
    /// been lost if replicas were down together, or if they stay silent for too long.
    pub(super) fn observe(&mut self, nodes: &Nodes, now: Duration) -> Finding {
        self.known.retain(|id, _| nodes.all.contains_key(id));
        let is_first = self.known.is_empty();
        let could_lose_before = self.may_lose();
        let overlap = self.find_overlap(nodes);
        // The first poll has no earlier start times to compare with. Later, a restart is harmless
        // if all nodes sync every write. That must hold both before and after `find_overlap` has
        // updated the known nodes, because a restart can change the setting.
        let loss = overlap.filter(|_| !is_first && (could_lose_before || self.may_lose()));

        // A node that does not respond may have crashed without this client seeing the restart.
        let is_silent = |id: &Uuid| nodes.all.get(id).is_some_and(Option::is_none);
        self.presumed_down.retain(is_silent);
        let silent: Vec<_> = nodes.all.keys().copied().filter(is_silent).collect();
        let may_hide_loss = self.may_hide_loss(nodes, &silent);

        let Some(latest) = nodes.all.values().flatten().map(|node| node.seen).max() else {
            // No node responds, so it may be this client that is cut off.
            self.partial_since = None;
            return Finding { loss, is_conclusive: !self.known.is_empty() && !may_hide_loss };
        };
        if !may_hide_loss {
            self.partial_since = None;
            return Finding { loss, is_conclusive: true };
        }

        // Wait for the silent nodes for a while, and then assume the worst.
        let silent_since = *self.partial_since.get_or_insert(now);
        if now.saturating_sub(silent_since) < MAX_SILENCE {
            return Finding { loss, is_conclusive: false };
        }
        self.presumed_down = silent;
        self.partial_since = None;
        Finding { loss: Some(latest), is_conclusive: true }
    }

    /// Returns whether the `silent` nodes could have caused a loss that has not been counted. They
    /// may have crashed, and already be serving other coordinators again.
    fn may_hide_loss(&self, nodes: &Nodes, silent: &[Uuid]) -> bool {
        let has_silent_partner = |id: Uuid| silent.iter().any(|other| nodes.share_rows(id, *other));
        let mut uncounted = silent.iter().filter(|id| !self.presumed_down.contains(id));
        self.may_lose() && uncounted.any(|id| nodes.replicas < 2 || has_silent_partner(*id))
    }

    /// Returns whether any node acknowledges writes before they are on disk.
    fn may_lose(&self) -> bool {
        self.known.values().any(|node| !node.sync_period.is_zero())
    }

    /// Updates the known nodes, and returns the time of the latest restart during which another
    /// replica may have been down, or for which there is no other replica. Other restarts count as
    /// harmless, because the remaining replicas normally have the writes that the node has lost.
    fn find_overlap(&mut self, nodes: &Nodes) -> Option<i64> {
        let responses = nodes.all.iter().filter_map(|(id, status)| Some((*id, (*status)?)));
        let mut responses: Vec<_> = responses.collect();

        // Take the nodes that kept running first, and then the restarts in order, so that each
        // restart is judged by the nodes that were up before it.
        let is_unchanged =
            |id: &Uuid, started| self.known.get(id).is_some_and(|old| old.started == started);
        responses.sort_by_key(|(id, new)| (!is_unchanged(id, new.started), new.started));

        let mut overlap = None;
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
            let mut other_replicas = nodes.all.keys().filter(|other| nodes.share_rows(id, **other));
            let is_only_replica = nodes.replicas < 2 && old.is_some();
            if is_only_replica || !other_replicas.all(was_up) {
                overlap = Some(new.started);
            }
        }
        overlap
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds views of three nodes to a client, and returns its findings after the first. A view has
    /// a time and each node's start time, which is 0 if the node is silent.
    fn findings(replicas: usize, period: u64, views: &[(i64, [i64; 3])]) -> Vec<Finding> {
        let (mut restarts, sync_period) = (Restarts::default(), Duration::from_secs(period));
        let views = [(100, [1, 1, 1])].into_iter().chain(views.iter().copied());
        let findings = views.map(|(seen, starts)| {
            let status =
                |started| (started > 0).then_some(NodeStatus::new(started, seen, sync_period));
            let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
            restarts.observe(
                &Nodes { replicas, all, ..Nodes::default() },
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
        Nodes { replicas: 2, all, neighbors: neighbors.into(), refusal: None }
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
        assert_eq!(losses(3, 10, &[(110, [1, 1, 0]), (135, [130, 1, 0])]), [130]);
    }

    #[test]
    fn s24_a_node_that_was_last_seen_in_the_second_of_a_start_may_have_crashed() {
        assert_eq!(losses(3, 10, &[(107, [0, 100, 1])]), [100]);
    }

    #[test]
    fn s24_silence_is_no_loss_until_it_lasts_while_another_node_responds() {
        let outage = [(110, [0, 0, 0]), (900, [1, 0, 0]), (910, [1, 1, 0]), (990, [1, 1, 0])];
        let conclusive: Vec<_> =
            findings(3, 10, &outage).iter().map(|it| it.is_conclusive).collect();
        assert_eq!((losses(3, 10, &outage), conclusive), (vec![], vec![false, false, true, true]));
        assert_eq!(losses(3, 10, &[110, 129, 130, 200].map(|time| (time, [1, 0, 0]))), [130]);
    }
}
