//! What a client or the journal knows about the start times of the nodes.
//!
//! The rule only compares times, so the model stores the results of those comparisons. Executions
//! that differ in nothing but their times then reach the same state.

use super::nodes::{MAX_NODES, Nodes};

/// The latest start of a node, until it is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Start {
    /// The nodes that have been seen running since.
    seen: Nodes,
    /// The other nodes that have been running ever since.
    running: Nodes,
}

/// The starts that a client or the journal has yet to learn of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Starts {
    /// The nodes whose latest start time is not known.
    pub(super) unknown: Nodes,
    latest: [Start; MAX_NODES],
}

impl Starts {
    /// Notes that `node` has started while the `running` nodes were up.
    pub(super) fn start(&mut self, node: u8, running: Nodes) {
        self.unknown = self.unknown | Nodes::only(node);
        self.latest[usize::from(node)] = Start { seen: Nodes::NONE, running };
    }

    pub(super) fn crash(&mut self, node: u8) {
        for start in &mut self.latest {
            start.running = start.running - Nodes::only(node);
        }
    }

    /// Returns the nodes that a poll with these `answers` shows to have been up after `node`
    /// started. A node that has started later does not count, because it was down in between.
    pub(super) fn seen_since(&self, node: u8, answers: Nodes) -> Nodes {
        let start = self.latest[usize::from(node)];
        (start.seen | (start.running & answers)) - Nodes::only(node)
    }

    /// Takes in a poll with these `answers`.
    pub(super) fn learn(&mut self, answers: Nodes) {
        self.keep(self.unknown - answers, |_| answers);
    }

    /// Takes in everything that `other` knows.
    pub(super) fn merge(&mut self, other: &Self) {
        self.keep(self.unknown & other.unknown, |index| other.latest[index].seen);
    }

    /// Keeps only the starts that are still `unknown`, and adds the nodes `seen` since each.
    fn keep(&mut self, unknown: Nodes, seen: impl Fn(usize) -> Nodes) {
        for node in self.unknown.members() {
            let index = usize::from(node);
            let start = &mut self.latest[index];
            start.seen = start.seen | seen(index);
            if !unknown.contains(node) {
                *start = Start::default();
            }
        }
        self.unknown = unknown;
    }
}
