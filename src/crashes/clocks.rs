//! Orders restarts and skips although the clocks of the nodes differ (S25).
//!
//! A restart gets its time on the fastest clock of a poll, and a skip on the slowest. Any two polls
//! that cover a row share a node, so a skip with a later time than a restart was made after it.

use uuid::Uuid;

use crate::store::{NodeStatus, Nodes};

/// Rounding and the duration of a poll can put this many seconds between equal clocks.
const TOLERANCE: i64 = 2;

/// The clocks of the nodes that have responded to one poll.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Clocks {
    slowest: i64,
    fastest: i64,
    /// The node that has started last, and its [start time](Self::start_of).
    latest_start: Option<(i64, Uuid)>,
}

impl Clocks {
    pub(crate) fn of(nodes: &Nodes) -> Self {
        let times = || nodes.responses().map(|(_, node)| node.seen);
        let (slowest, fastest) = times().min().zip(times().max()).unwrap_or_default();

        let clocks = Self { slowest, fastest, latest_start: None };
        let latest_start = nodes.responses().map(|(id, node)| (clocks.start_of(node), id)).max();
        Self { latest_start, ..clocks }
    }

    fn differ(self) -> bool {
        self.fastest - self.slowest > TOLERANCE
    }

    /// Returns when a node of this poll has started, on the fastest clock.
    pub(super) fn start_of(self, node: NodeStatus) -> i64 {
        if self.differ() { node.started + self.fastest - node.seen } else { node.started }
    }

    /// Returns a node that has started at or after `time`, if there is one.
    pub(crate) fn started_since(self, time: i64) -> Option<Uuid> {
        self.latest_start.filter(|(started, _)| *started >= time).map(|(_, id)| id)
    }

    /// Returns the time of a skip that follows this poll, for a loss that has ended at `loss`.
    pub(crate) fn time_of_skip(self, loss: i64) -> i64 {
        if self.differ() {
            return self.slowest;
        }
        let started = self.latest_start.map_or(loss, |(started, _)| started);
        // The time of the loss may come from a faster clock, whose node has fallen silent since.
        started.max(loss).min(self.fastest)
    }
}
