//! Bounds and rule variants of the ring model.

use std::fmt;

use crate::checker::nodes::Nodes;
use crate::checker::trace::quantity;

/// A deviation from S24, S38 or S42 in `docs/design.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Flaw {
    /// A row continues without a skip if the cluster reports its silent replicas as down.
    SilentNodesTrusted,
    /// A row continues without a skip whenever a quorum of its replicas answers.
    QuorumAnswers,
    /// A possible loss requires one more replica to have been down.
    LimitRaised,
    /// A possible loss replaces the earlier ones, whose rows may not have skipped yet.
    LatestLossOnly,
    /// A client records the start times before the row has skipped.
    StartTimesRecordedEarly,
    /// A client relies on the ring without comparing it with the recorded one.
    RingUnrecorded,
    /// The store-wide rule applies to restarts, but not to silent nodes.
    FallbackIgnoresSilence,
    /// A client reads the ring only once.
    StaleRing,
    /// A client reads the ring again only if a poll differs, even while two nodes are silent.
    StaleRingWhileSilent,
    /// A single restart is harmless even if the ring differs from the recorded one.
    RestartBeforeChangeIgnored,
    /// A client reserves beside a suspect replica without hearing from the others.
    SuspectIgnored,
    /// It hears from them through only one coordinator.
    OneCoordinator,
    /// A client records a start time without a pass.
    RecordedWithoutPass,
    /// A pass reads only a quorum.
    PassReadsQuorum,
    /// The pass for a node that is down counts although another replica is suspect too.
    AbsenceBesideSuspect,
}

/// Bounds of an exploration with one row. The cluster has one more node than the row has replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Setup {
    /// Number of replicas of the row, from 1 to 6.
    pub replicas: u8,
    /// Number of clients that run at the same time, 1 or 2.
    pub clients: u8,
    /// Total number of crashes of single nodes.
    pub crashes: u8,
    /// How often the row may move between the first node and the last.
    pub ring_changes: u8,
    /// Whether that change is a repair, followed by the removal of the first node.
    pub decommissions: bool,
    /// Whether one running replica may miss each write.
    pub misses_writes: bool,
    /// Whether a crash may undo the latest records, and the ring may be unrecorded at first.
    pub loses_records: bool,
}

impl Setup {
    /// Returns a setup with one client at a time and two crashes.
    pub(super) const fn replicas(replicas: u8) -> Self {
        Self {
            replicas,
            clients: 1,
            crashes: 2,
            ring_changes: 0,
            decommissions: false,
            misses_writes: false,
            loses_records: false,
        }
    }

    pub(super) const fn two_clients(self) -> Self {
        Self { clients: 2, ..self }
    }

    pub(super) const fn crashes(self, crashes: u8) -> Self {
        Self { crashes, ..self }
    }

    pub(super) const fn ring_changes(self, ring_changes: u8) -> Self {
        Self { ring_changes, ..self }
    }

    pub(super) const fn decommission(self) -> Self {
        Self { ring_changes: 1, decommissions: true, ..self }
    }

    pub(super) const fn missed_writes(self) -> Self {
        Self { misses_writes: true, ..self }
    }

    pub(super) const fn lost_records(self) -> Self {
        Self { loses_records: true, ..self }
    }

    pub(super) fn initial_cluster(self) -> Nodes {
        Nodes::first(self.replicas + 1)
    }

    /// Returns the two nodes between which the row can move.
    pub(super) fn exchanged(self) -> Nodes {
        Nodes::only(0) | Nodes::only(self.replicas)
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (replicas, nodes) = (quantity(self.replicas, "replica"), self.replicas + 1);
        let clients = quantity(self.clients, "client");
        write!(f, "{replicas} on {nodes} nodes, {clients}; up to {} crashes", self.crashes)?;

        if self.decommissions {
            write!(f, ", 1 decommission")?;
        } else if self.ring_changes > 0 {
            write!(f, ", {}", quantity(self.ring_changes, "ring change"))?;
        }
        if self.misses_writes {
            write!(f, ", missed writes")?;
        }
        if self.loses_records {
            write!(f, ", lost records")?;
        }
        Ok(())
    }
}
