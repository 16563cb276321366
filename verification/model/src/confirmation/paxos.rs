//! The replicas of one row, and their part in Paxos v1.

use crate::checker::nodes::Nodes;

pub(super) const ALL: Nodes = Nodes::first(3);

/// A write of the row. As in Cassandra, the one with the latest ballot hides the others.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Write {
    pub(super) ballot: u8,
    pub(super) client: usize,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
struct Replica {
    promised: u8,
    accepted: Option<Write>,
    committed: Option<Write>,
    /// `None` while the row has the value that both clients start from.
    row: Option<Write>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Replicas {
    replicas: [Replica; 3],
    latest_ballot: u8,
}

impl Replicas {
    /// Returns the latest write that `field` has on any of `nodes`.
    fn latest(&self, nodes: Nodes, field: fn(Replica) -> Option<Write>) -> Option<Write> {
        nodes.members().filter_map(|node| field(self.replicas[usize::from(node)])).max()
    }

    fn change(&mut self, nodes: Nodes, change: impl Fn(&mut Replica)) {
        for node in nodes.members() {
            change(&mut self.replicas[usize::from(node)]);
        }
    }

    /// Returns the latest write on `nodes`, without changing them.
    pub(super) fn row(&self, nodes: Nodes) -> Option<Write> {
        self.latest(nodes, |replica| replica.row)
    }

    /// Reads the row from `nodes`, and repairs them.
    pub(super) fn read(&mut self, nodes: Nodes) -> Option<Write> {
        let row = self.row(nodes);
        self.change(nodes, |replica| replica.row = row);
        row
    }

    /// Makes `quorum` promise a new ballot, and completes any earlier transaction that it knows.
    pub(super) fn prepare(&mut self, quorum: Nodes) -> u8 {
        self.latest_ballot += 1;
        let ballot = self.latest_ballot;
        self.change(quorum, |replica| replica.promised = ballot);

        let committed = self.latest(quorum, |replica| replica.committed);
        let accepted = self.latest(quorum, |replica| replica.accepted);
        let undecided = accepted.filter(|_| accepted > committed);
        if let Some(write) = undecided.map(|write| Write { ballot, ..write }).or(committed) {
            self.commit(quorum, write);
        }
        ballot
    }

    /// Makes `nodes` accept `write`. Returns `None` if one has promised a later ballot.
    pub(super) fn propose(&mut self, nodes: Nodes, write: Write) -> Option<()> {
        let is_preempted = |node| self.replicas[usize::from(node)].promised > write.ballot;
        if nodes.members().any(is_preempted) {
            return None;
        }
        self.change(nodes, |replica| {
            replica.promised = write.ballot;
            replica.accepted = Some(write);
        });
        Some(())
    }

    pub(super) fn commit(&mut self, nodes: Nodes, write: Write) {
        self.change(nodes, |replica| {
            replica.accepted = replica.accepted.filter(|accepted| *accepted > write);
            replica.committed = replica.committed.max(Some(write));
            replica.row = replica.row.max(Some(write));
        });
    }

    /// Gives `node` the row of `sources`, and no Paxos state.
    pub(super) fn rebuild(&mut self, node: Nodes, sources: Nodes) {
        let row = self.row(sources);
        self.change(node, |replica| *replica = Replica { row, ..Replica::default() });
    }
}
