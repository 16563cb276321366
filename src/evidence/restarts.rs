//! Decides from the start times of the nodes whether a cluster may have lost writes (S24). Performs
//! no I/O.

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
    /// Adds a view of the nodes that was requested at `now`.
    pub(super) fn observe(&mut self, nodes: &Nodes, now: Duration) -> Finding {
        self.known.retain(|id, _| nodes.all.contains_key(id));
        let may_lose = self.known.values().any(|node| !node.sync_period.is_zero());
        let loss = self.find_overlap(nodes).filter(|_| may_lose);
        let is_silent = |id: &Uuid| nodes.all.get(id).is_some_and(Option::is_none);
        self.presumed_down.retain(is_silent);
        let silent: Vec<_> = self.known.keys().copied().filter(is_silent).collect();
        // Silent nodes may have crashed and already be serving other coordinators again.
        let hide_loss = may_lose
            && silent.len() >= nodes.replicas.clamp(1, 2)
            && silent.len() > self.presumed_down.len();
        let Some(latest) = nodes.all.values().flatten().map(|node| node.seen).max() else {
            self.partial_since = None;
            return Finding { loss, is_conclusive: !self.known.is_empty() && !hide_loss };
        };
        if !hide_loss {
            self.partial_since = None;
            return Finding { loss, is_conclusive: true };
        }
        if now.saturating_sub(*self.partial_since.get_or_insert(now)) < MAX_SILENCE {
            return Finding { loss, is_conclusive: false };
        }
        (self.presumed_down, self.partial_since) = (silent, None);
        Finding { loss: Some(latest), is_conclusive: true }
    }

    /// Updates the known nodes, and returns the latest restart during which another node may have
    /// been down. Otherwise the other replicas have every write that the restarted node has lost.
    fn find_overlap(&mut self, nodes: &Nodes) -> Option<i64> {
        let responses = nodes.all.iter().filter_map(|(id, status)| Some((*id, (*status)?)));
        let mut responses: Vec<_> = responses.collect();
        let has_restarted = |old: Option<&NodeStatus>, new: &NodeStatus| {
            old.is_some_and(|old| old.started != new.started)
        };
        responses.sort_by_key(|(id, new)| (has_restarted(self.known.get(id), new), new.started));
        let mut overlap = None;
        for (id, new) in responses {
            if has_restarted(self.known.insert(id, new).as_ref(), &new) {
                let was_up = |other| self.known.get(other).is_some_and(|it| it.seen >= new.started);
                if nodes.replicas < 2 || !nodes.all.keys().all(was_up) {
                    overlap = Some(new.started);
                }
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
                |started| (started > 0).then_some(NodeStatus { started, seen, sync_period });
            let all = (0..).map(Uuid::from_u128).zip(starts.map(status)).collect();
            restarts.observe(&Nodes { replicas, all }, Duration::from_secs(seen.unsigned_abs()))
        });
        findings.skip(1).collect()
    }

    fn losses(replicas: usize, period: u64, views: &[(i64, [i64; 3])]) -> Vec<i64> {
        findings(replicas, period, views).iter().filter_map(|finding| finding.loss).collect()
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
    fn s24_silence_is_no_loss_until_it_lasts_while_another_node_responds() {
        let outage = [(110, [0, 0, 0]), (900, [1, 0, 0]), (910, [1, 1, 0]), (990, [1, 1, 0])];
        let conclusive: Vec<_> =
            findings(3, 10, &outage).iter().map(|it| it.is_conclusive).collect();
        assert_eq!((losses(3, 10, &outage), conclusive), (vec![], vec![false, false, true, true]));
        assert_eq!(losses(3, 10, &[110, 129, 130, 200].map(|time| (time, [1, 0, 0]))), [130]);
    }
}
