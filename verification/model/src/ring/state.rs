//! The state of the ring model, and the steps that lead from one state to the next.

use crate::checker::nodes::Nodes;

/// A poll that lets the row continue.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct View {
    /// The nodes that have crashed since. The poll expires before any of them is back.
    pub(super) crashed: Nodes,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Client {
    /// The nodes whose latest start the client has not seen.
    pub(super) unseen: Nodes,
    /// The nodes whose start it has seen, but not dealt with by a pass or a skip.
    pub(super) open: Nodes,
    /// The silent nodes for which it has made a pass since their latest crash.
    pub(super) passed_absent: Nodes,
    /// The row's replicas in the ring that the client last read.
    pub(super) ring: Option<Nodes>,
    /// Whether the journal recorded that ring. Otherwise, the store-wide rule applies.
    pub(super) trusts_ring: bool,
    /// Whether the journal recorded another ring.
    pub(super) has_other_ring: bool,
    /// The nodes that did not answer the latest poll.
    pub(super) silent: Nodes,
    /// The silent nodes that have already counted as a possible loss of the row.
    pub(super) presumed_down: Nodes,
    pub(super) view: Option<View>,
    pub(super) must_skip: bool,
}

/// The records that clients share.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Journal {
    /// The nodes whose latest start time is not recorded.
    pub(super) unrecorded: Nodes,
    /// The row's replicas stand for the checksum of the ring.
    pub(super) ring: Option<Nodes>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) cluster: Nodes,
    pub(super) up: Nodes,
    /// The nodes that have run for as long as a decommission takes, and so answer polls.
    pub(super) long_running: Nodes,
    pub(super) replicas: Nodes,
    /// The replicas that do not have the row's latest write.
    pub(super) behind: Nodes,
    /// The replicas that have that write only in memory.
    pub(super) unsynced: Nodes,
    pub(super) journal: Journal,
    /// The journal as it is on disk. Tracked only if the setup loses records.
    pub(super) synced_journal: Option<Journal>,
    pub(super) clients: [Client; 2],
    pub(super) crashes: u8,
    /// The nodes that have crashed at least once.
    pub(super) ever_crashed: Nodes,
    pub(super) ring_changes: u8,
    pub(super) has_duplicate: bool,
}

impl State {
    /// Returns the replicas that serve requests, whether or not they answer polls.
    pub(super) fn serving(&self) -> Nodes {
        self.replicas & self.up
    }

    /// Returns whether a reservation could read a quorum that lacks the latest write.
    pub(super) fn has_lost_write(&self) -> bool {
        (self.behind & self.up).has_quorum_of(self.replicas)
    }

    /// Reads the row from these replicas, which gives all of them the latest write if one has it.
    pub(super) fn read_repair(&mut self, readers: Nodes) {
        if !readers.is_subset(self.behind) {
            self.unsynced = self.unsynced | (readers & self.behind);
            self.behind = self.behind - readers;
        }
    }

    /// Applies `change` to every set of unknown starts, in the journal and in the first `clients`.
    pub(super) fn change_starts(&mut self, clients: u8, change: impl Fn(Nodes) -> Nodes) {
        for journal in [&mut self.journal].into_iter().chain(&mut self.synced_journal) {
            journal.unrecorded = change(journal.unrecorded);
        }
        for client in self.clients.iter_mut().take(clients.into()) {
            client.unseen = change(client.unseen);
        }
    }
}

/// The records that a crash returns to their state on disk.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Undone {
    Nothing,
    StartTimes,
    Ring,
    Both,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    Crash(u8, Undone),
    Start(u8),
    ChangeRing,
    Client(usize, Step),
}

/// A step of one client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Polls the nodes. The `hidden` ones have started and serve, but do not answer yet.
    Poll {
        hidden: Nodes,
    },
    /// Polls the nodes, and the cluster confirms that all silent ones are down.
    PollAndConfirm,
    /// Skips if that is due, and otherwise reserves an ID. The write does not reach `missed`.
    Write {
        missed: Nodes,
    },
    /// Reads the row from these replicas, for the nodes whose start is open.
    Pass {
        readers: Nodes,
    },
    /// Reads the row from these replicas, for a node that is down.
    PassAbsent {
        node: u8,
        readers: Nodes,
    },
    RecordStartTimes,
    RecordRing,
    /// Exits, and a new process takes over.
    Replace,
}
