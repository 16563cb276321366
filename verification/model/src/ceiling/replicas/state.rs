//! The state of a ceiling's replicas, and the steps that lead from one state to the next.

use crate::checker::nodes::Nodes;

pub(super) const REPLICAS: Nodes = Nodes::first(3);

/// The runs of the replicas that responded to a poll.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Runs {
    pub(super) nodes: Nodes,
    /// Those of them whose run has ended since.
    pub(super) ended: Nodes,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Stamp {
    pub(super) runs: Runs,
    /// Whether one sync time has passed.
    pub(super) is_old: bool,
}

/// The next step of a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Phase {
    Write,
    Hear,
    Stamp,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Renewal {
    pub(super) phase: Phase,
    pub(super) runs: Runs,
    /// Whether the first poll found a stamp with the same runs that was one sync time old.
    pub(super) has_old_stamp: bool,
}

/// A pass after a replacement that has read all replicas, and is not recorded yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Pass {
    /// Whether one sync time has passed.
    pub(super) is_old: bool,
}

/// What is known about the raise, and what depends on it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) enum Progress {
    #[default]
    Raising,
    /// The record shows the raise as on disk.
    Synced,
    /// An ID that only the raise covers was issued, and its reservation can be lost.
    Issued,
    /// A skip has passed the raise.
    Skipped,
    Stopped,
    Duplicate,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) down: Nodes,
    /// The nodes that serve as replicas, but do not answer polls yet.
    pub(super) hidden: Nodes,
    /// The nodes whose start has had neither a pass nor a skip.
    pub(super) open: Nodes,
    /// Those of them that have replaced another node.
    pub(super) new: Nodes,
    /// The nodes that are down, and whose next start has had its pass already.
    pub(super) passed_absent: Nodes,
    /// The nodes that have the raise, in memory or on disk.
    pub(super) holders: Nodes,
    pub(super) on_disk: Nodes,
    pub(super) stalled: Nodes,
    /// The nodes that have been stalled for one sync time, and so acknowledge no write.
    pub(super) blocked: Nodes,
    pub(super) stamp: Option<Stamp>,
    pub(super) renewals: [Option<Renewal>; 2],
    pub(super) pass: Option<Pass>,
    pub(super) progress: Progress,
    /// Whether a quorum of the watermarks' replicas have restarted. Used if those are other nodes.
    pub(super) has_lost_watermarks: bool,
    pub(super) crashes: u8,
    pub(super) ring_changes: u8,
}

impl State {
    pub(super) fn serving(&self) -> Nodes {
        REPLICAS - self.down
    }

    pub(super) fn responding(&self) -> Nodes {
        self.serving() - self.hidden
    }

    pub(super) fn suspects(&self) -> Nodes {
        self.down | self.open
    }

    /// Reads the ceiling from `readers`, which gives the raise to all of them if one has it.
    /// Returns whether one had it, or `None` if a reader is down or cannot be repaired.
    pub(super) fn read(&mut self, readers: Nodes) -> Option<bool> {
        let is_found = !(readers & self.holders).is_empty();
        let repaired = if is_found { readers - self.holders } else { Nodes::NONE };
        self.holders = self.holders | repaired;
        (readers.is_subset(self.serving()) && (repaired & self.blocked).is_empty())
            .then_some(is_found)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// A client begins a renewal.
    Poll(usize),
    /// A client writes the record, which reaches these replicas.
    Write(usize, Nodes),
    Hear(usize),
    Stamp(usize),
    /// A client reads the ceiling from these replicas, and issues an ID.
    Issue(Nodes),
    Pass,
    /// A client makes the pass for the only node that is down.
    PassAbsent,
    /// A client records the pass that it has made after a replacement.
    Record,
    /// A client reads the ceiling from these replicas, and skips or stops the sequence.
    Skip(Nodes),
    /// One sync time passes.
    Wait,
    Stall(u8),
    Crash(Nodes),
    CrashWatermarks,
    Start(u8),
    Respond(u8),
    /// A new node takes the place of `node`, with the copy of `source`, which may be `node` itself.
    Replace {
        node: u8,
        source: u8,
    },
}
