//! The instructions for a worker process.

use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use super::{Schedule, Window};
use crate::mode::Mode;

/// One worker's part of a trial, sent as a JSON line on its stdin.
///
/// The next line starts the callers, and a third begins the warm-up.
#[derive(Clone, Debug, Deserialize, Serialize)]
pub(crate) struct Trial {
    pub(crate) mode: Mode,
    pub(crate) sequence: String,
    /// Generators in this process.
    pub(crate) clients: u64,
    /// Tasks per generator.
    pub(crate) callers: u64,
    /// The fixed block size, if any.
    pub(crate) block: Option<u64>,
    /// The maximum adaptive block size.
    pub(crate) ceiling: Option<u64>,
    /// The timeout per call.
    pub(crate) timeout: Duration,
    /// How long a block can wait for the cluster's disks. Zero in modes without a buffer.
    pub(crate) disk_wait: Duration,
    pub(crate) warm_up: Duration,
    /// The length of a round.
    pub(crate) duration: Duration,
    /// The number of consecutive rounds after the warm-up.
    pub(crate) rounds: u32,
    /// Calls per second across all processes.
    pub(crate) rate: Option<u64>,
    /// The index of this process's first caller, out of `all` callers in total.
    pub(crate) first: u64,
    pub(crate) all: u64,
}

impl Trial {
    /// Returns the index and the measured interval of each round, given when the warm-up `began`.
    pub(crate) fn windows(&self, began: Instant) -> impl Iterator<Item = (u32, Window)> {
        (0..self.rounds).map(move |round| {
            let from = began + self.warm_up + self.duration * round;
            (round, Window { from, until: from + self.duration })
        })
    }

    /// Returns the schedule of caller `number`, or `None` if the rate is unlimited.
    pub(crate) fn schedule(&self, began: Instant, number: u64) -> Option<Schedule> {
        self.rate.map(|rate| Schedule { began, number, stride: self.all, rate })
    }
}
