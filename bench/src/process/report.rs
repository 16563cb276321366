//! Messages from a worker to its parent.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::workload::{Reservations, Span, Tally};

/// One line of a worker's stdout.
#[derive(Debug, Deserialize, Serialize)]
pub(crate) enum Response {
    /// The worker is connected and waiting for the start signal.
    Ready,
    /// The worker's clients have started, and keep running until the warm-up begins.
    Started {
        initial_wait: Duration,
    },
    /// The report of each round. Whatever concerns the whole trial is in the last one.
    Done(Vec<Report>),
    Failed(String),
}

/// The results of one worker in one round, or the merged results of several.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(crate) struct Report {
    /// The number of IDs that each client received.
    pub(crate) shares: Vec<u64>,
    pub(crate) tally: Tally,
    /// How long the slowest client took to start.
    pub(crate) initial_wait: Duration,
    pub(crate) reservations: Reservations,
    /// The busiest client's block size over time, as `(seconds, size)`, including the warm-up.
    pub(crate) blocks: Vec<(f64, u64)>,
    /// All issued IDs, including those of the warm-up.
    pub(crate) issued: Vec<Span>,
    pub(crate) duplicates: u64,
    pub(crate) out_of_order: u64,
}

impl Report {
    /// Adds the results of one of the callers of `client`.
    pub(crate) fn add(&mut self, client: usize, tally: &Tally) {
        if self.shares.len() <= client {
            self.shares.resize(client + 1, 0);
        }
        self.shares[client] += tally.ids;
        self.tally.merge(tally);
    }

    /// Merges another worker's results, except `issued`. Keeps the busiest client's block sizes.
    pub(crate) fn merge(&mut self, other: Self) {
        if other.shares.iter().max() > self.shares.iter().max() {
            self.blocks = other.blocks;
        }
        self.shares.extend(other.shares);
        self.tally.merge(&other.tally);
        self.reservations = self.reservations.and(other.reservations);
        self.duplicates += other.duplicates;
        self.out_of_order += other.out_of_order;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn merging_keeps_the_block_sizes_of_the_busiest_client() {
        let mut all = Report::default();
        for (share, block) in [(5, 100), (900, 7000), (40, 200)] {
            all.merge(Report {
                shares: vec![share],
                blocks: vec![(1.0, block)],
                ..Report::default()
            });
        }
        assert_eq!(all.blocks[0].1, 7000);
    }
}
