//! The single source of randomness in a simulation.

use std::ops::RangeInclusive;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lamport_seq::__private::lock;
use lamport_seq::__private::simulation::Entropy;
use uuid::Uuid;

/// A seeded, deterministic random number generator. Clones share its state.
#[derive(Clone, Debug)]
#[doc(alias = "SeededRng")]
pub struct Chance(Arc<Mutex<fastrand::Rng>>);

impl Chance {
    /// Creates a generator from `seed`.
    pub fn new(seed: u64) -> Self {
        Self(Arc::new(Mutex::new(fastrand::Rng::with_seed(seed))))
    }

    fn draw<T>(&self, draw: impl FnOnce(&mut fastrand::Rng) -> T) -> T {
        draw(&mut lock(&self.0))
    }

    /// Returns a uniformly distributed number in `range`.
    pub fn number(&self, range: RangeInclusive<u64>) -> u64 {
        self.draw(|rng| rng.u64(range))
    }

    /// Returns `true` with a probability of `per_mille` / 1000.
    pub fn happens(&self, per_mille: u32) -> bool {
        self.draw(|rng| rng.u32(0..1000)) < per_mille
    }

    pub(super) fn choose<'a, T>(&self, list: &'a [T]) -> Option<&'a T> {
        self.draw(|rng| rng.choice(list))
    }

    pub(super) fn millis(&self, range: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.number(range))
    }

    pub(super) fn uuid(&self) -> Uuid {
        let bytes = self.draw(|rng| rng.u128(..)).to_le_bytes();
        uuid::Builder::from_custom_bytes(bytes).into_uuid()
    }
}

impl Entropy for Chance {
    fn fill(&self, bytes: &mut [u8]) -> Result<(), String> {
        self.draw(|rng| rng.fill(bytes));
        Ok(())
    }
}
