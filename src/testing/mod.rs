//! Test utilities: an in-memory store, a conformance suite for store implementations, and
//! deterministic simulation.

mod clock;
pub mod conformance;
#[cfg(feature = "history")]
pub mod simulation;

pub use self::clock::SimulatedClock;
pub use crate::runtime::clock::Clock;
pub use crate::runtime::rng::{Entropy, OsEntropy};
pub use crate::store::memory::MemoryStore;
