//! State shared by the clients and the operator of a simulation.

use std::sync::{Mutex, MutexGuard};
use std::time::Duration;

use tokio::time::Instant;

use super::buffer::LogicalClock;
use super::rng::Chance;
use super::store::SimulatedStore;
use crate::runtime::lock;
use crate::values::{Definition, LamportTimestamp, SequenceName};

#[derive(Debug)]
pub(super) struct Simulation {
    pub(super) rng: Chance,
    pub(super) store: SimulatedStore,
    pub(super) clock: LogicalClock,
    pub(super) sequences: Vec<(SequenceName, Definition)>,
    /// When fault injection ends.
    pub(super) heals_at: Instant,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Recently broadcast timestamps, each with the index of its sequence.
    timestamps: Vec<(usize, LamportTimestamp)>,
    stuck: Vec<String>,
}

const MAX_TIMESTAMPS: usize = 16;

impl Simulation {
    pub(super) fn new(
        rng: Chance,
        store: SimulatedStore,
        sequences: Vec<(SequenceName, Definition)>,
        duration: Duration,
    ) -> Self {
        let (clock, state) = (LogicalClock::default(), Mutex::default());
        Self { rng, store, clock, sequences, heals_at: Instant::now() + duration, state }
    }

    pub(super) fn is_healed(&self) -> bool {
        Instant::now() >= self.heals_at
    }

    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    /// Makes a timestamp available for other clients to observe.
    pub(super) fn broadcast(&self, sequence: usize, timestamp: LamportTimestamp) {
        let mut state = self.state();
        if state.timestamps.len() == MAX_TIMESTAMPS {
            state.timestamps.remove(0);
        }
        state.timestamps.push((sequence, timestamp));
    }

    /// Returns a random recently broadcast timestamp of the sequence.
    pub(super) fn receive(&self, sequence: usize) -> Option<LamportTimestamp> {
        let timestamps: Vec<_> = self
            .state()
            .timestamps
            .iter()
            .filter(|(index, _)| *index == sequence)
            .map(|(_, t)| *t)
            .collect();
        self.rng.choose(&timestamps).copied()
    }

    /// Records a liveness failure.
    pub(super) fn report_stuck(&self, message: String) {
        self.state().stuck.push(message);
    }

    pub(super) fn stuck(&self) -> Vec<String> {
        self.state().stuck.clone()
    }
}
