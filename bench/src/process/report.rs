//! Messages from a worker to its parent.

use serde::{Deserialize, Serialize};

use crate::workload::{Reservations, Span, Tally};

/// One line of a worker's stdout.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) enum Response {
    /// The worker is connected and waiting for the start signal.
    Ready,
    Done(Box<Report>),
    Failed(String),
}

/// The results of one worker, or the merged results of several.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Report {
    /// The number of IDs that each client received.
    pub(crate) shares: Vec<u64>,
    pub(crate) tally: Tally,
    pub(crate) reservations: Reservations,
    /// The first client's block size over time, as `(seconds, size)`, including the warm-up.
    pub(crate) blocks: Vec<(f64, u64)>,
    /// All issued IDs, including those of the warm-up.
    pub(crate) issued: Vec<Span>,
    pub(crate) duplicates: u64,
    pub(crate) out_of_order: u64,
}

impl Report {
    /// Merges another worker's results, except `issued`. Keeps the first worker's block sizes.
    pub(crate) fn merge(&mut self, other: Self) {
        if self.shares.is_empty() {
            self.blocks = other.blocks;
        }
        self.shares.extend(other.shares);
        self.tally.merge(&other.tally);
        self.reservations = self.reservations.and(other.reservations);
        self.duplicates += other.duplicates;
        self.out_of_order += other.out_of_order;
    }
}
