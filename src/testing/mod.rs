//! For tests of your own: a store in memory, the suite that every store must pass, and simulated worlds.

mod clock;
pub mod conformance;
mod memory;
#[cfg(feature = "history")]
pub mod simulation;

pub use self::clock::SimulatedClock;
pub use self::memory::MemoryStore;
pub use crate::runtime::clock::Clock;
pub use crate::runtime::rng::{Entropy, OsEntropy};
