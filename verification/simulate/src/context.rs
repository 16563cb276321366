//! State shared by the clients and the operator of a simulation.

use std::sync::Mutex;
use std::time::Duration;

use lamport_seq::__private::lock;
use lamport_seq::{Definition, LamportTimestamp, SequenceName};
use tokio::time::Instant;

use super::buffer::LogicalClock;
use super::rng::Chance;
use super::store::SimulatedStore;

#[derive(Debug)]
pub(super) struct Simulation {
    pub(super) rng: Chance,
    pub(super) store: SimulatedStore,
    pub(super) clock: LogicalClock,
    pub(super) sequences: Vec<(SequenceName, Definition)>,
    /// When fault injection ends.
    pub(super) heals_at: Instant,
    /// Liveness failures.
    stuck: Mutex<Vec<String>>,
    /// Recently broadcast timestamps, each with the index of its sequence.
    timestamps: Mutex<Vec<(usize, LamportTimestamp)>>,
}

const MAX_TIMESTAMPS: usize = 16;

impl Simulation {
    pub(super) fn new(
        rng: Chance,
        store: SimulatedStore,
        sequences: Vec<(SequenceName, Definition)>,
        duration: Duration,
    ) -> Self {
        Self {
            rng,
            store,
            clock: LogicalClock::default(),
            sequences,
            heals_at: Instant::now() + duration,
            stuck: Mutex::default(),
            timestamps: Mutex::default(),
        }
    }

    pub(super) fn is_healed(&self) -> bool {
        Instant::now() >= self.heals_at
    }

    /// Makes a timestamp available for other clients to observe.
    pub(super) fn broadcast(&self, sequence: usize, timestamp: LamportTimestamp) {
        let mut timestamps = lock(&self.timestamps);
        if timestamps.len() == MAX_TIMESTAMPS {
            timestamps.remove(0);
        }
        timestamps.push((sequence, timestamp));
    }

    /// Returns a random recently broadcast timestamp of the sequence.
    pub(super) fn receive(&self, sequence: usize) -> Option<LamportTimestamp> {
        let mut timestamps = lock(&self.timestamps).clone();
        timestamps.retain(|(index, _)| *index == sequence);
        self.rng.choose(&timestamps).map(|(_, timestamp)| *timestamp)
    }

    /// Records a liveness failure.
    pub(super) fn report_stuck(&self, message: String) {
        lock(&self.stuck).push(message);
    }

    pub(super) fn stuck(&self) -> Vec<String> {
        lock(&self.stuck).clone()
    }
}
