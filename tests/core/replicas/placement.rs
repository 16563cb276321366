//! Decides which simulated nodes take part in a request, and what they report to a poll.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use lamport_seq::__private::store::{NodeStatus, Nodes, Silence};
use lamport_seq::SequenceName;

use super::cluster::State;

/// How many replicas a request needs.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Level {
    Quorum,
    All,
}

/// The nodes that take part in a request.
pub(super) struct Participants {
    pub(super) readers: Vec<usize>,
    pub(super) writers: Vec<usize>,
}

/// Returns a name whose replicas hold the watermarks of `name` in `scope`. As in Cassandra, they are
/// unrelated to those of the sequence's row.
pub(super) fn partition(scope: &str, name: &SequenceName) -> SequenceName {
    let bytes = scope.bytes().chain(name.as_str().bytes());
    let hash = bytes.fold(0_u64, |hash, byte| hash.wrapping_mul(31).wrapping_add(byte.into()));
    hash.to_string().parse().unwrap()
}

impl State {
    /// Returns the nodes that hold a partition.
    pub(super) fn holders(&self, key: &SequenceName) -> Vec<usize> {
        let replicas = self.ring.as_ref().map(|ring| ring.replicas_of(key));
        let holds =
            |node: &usize| replicas.as_ref().is_none_or(|it| it.contains(&self.host_ids[*node]));
        (0..self.started.len()).filter(holds).collect()
    }

    /// Returns the nodes for a request about the partition `key`, or for a listing of all. Returns
    /// `None` if too many are down.
    pub(super) fn participants(
        &self,
        level: Level,
        key: Option<&SequenceName>,
    ) -> Option<Participants> {
        let required = if level == Level::All { self.replicas } else { self.replicas / 2 + 1 };
        let mut up = key.map_or_else(|| (0..self.started.len()).collect(), |key| self.holders(key));
        up.retain(|node| self.started[*node].is_some());
        if up.len() < required || (key.is_none() && self.fewest_running() < required) {
            return None;
        }

        let mut writers = up.clone();
        if level == Level::Quorum && up.len() == self.replicas {
            writers.retain(|node| Some(*node) != self.slowest);
        }

        let mut readers = writers.clone();
        if let Some(key) = key.filter(|_| self.ring.is_some()) {
            // Read from the replicas that are most likely to lack a write.
            let written = |node: usize| self.tables[node].timestamps.get(key).map(|cell| cell.0);
            readers.sort_by_key(|node| (written(*node), Reverse(self.started[*node])));
            readers.truncate(required);
        }
        Some(Participants { readers, writers })
    }

    /// Returns the smallest number of running replicas that any row has.
    fn fewest_running(&self) -> usize {
        if self.started.iter().all(Option::is_some) {
            return self.replicas;
        }
        let samples = (0..100).map(|number| number.to_string().parse().unwrap());
        let sets: BTreeSet<_> = samples.map(|key| self.holders(&key)).collect();
        let running = |set: &Vec<usize>| set.iter().filter_map(|node| self.started[*node]).count();
        sets.iter().map(running).min().unwrap()
    }

    pub(super) fn poll(&self, now: i64) -> Nodes {
        let status = |node: usize| {
            let started = self.started[node].filter(|_| !self.unseen.contains(&node))?;
            Some(NodeStatus::new(started, now, NodeStatus::DEFAULT_SYNC_PERIOD))
        };
        let nodes = 0..self.started.len();
        let all = nodes.clone().map(|node| (self.host_ids[node], status(node))).collect();
        let silent = nodes.filter(|node| status(*node).is_none());

        let silence = match self.ring {
            None => Silence::Unexplained,
            Some(_) if self.unseen.is_empty() => Silence::Down,
            Some(_) => Silence::Unreachable,
        };
        Nodes {
            replicas: self.replicas,
            all,
            ring: self.ring.clone(),
            silent_addresses: silent.map(|node| format!("db{node}:9042")).collect(),
            silence,
            ..Nodes::default()
        }
    }
}
