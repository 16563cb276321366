//! An in-memory store for unit tests.
//!
//! To test a custom store, use [`conformance_tests!`](crate::conformance_tests).

pub(crate) mod conformance;
#[cfg(feature = "__simulation")]
pub(crate) mod seeded;

pub use crate::store::memory::MemoryStore;
