//! The migration steps.

mod change;
mod checks;
mod cutover;
mod discover;
mod draft;
mod fence;
mod generators;
mod headroom;
mod measure;
mod propose;
mod resumption;
mod rollback;
mod seed;
mod shard;
mod verify;
mod watch;

pub use self::change::Change;
pub use self::cutover::{Closed, Cutover, cutover, cutover_with};
pub use self::discover::{Discover, Discovery, discover, discover_with, extend, extend_with};
pub use self::fence::{Fenced, fence};
pub use self::headroom::{Extended, Headroom, add_headroom};
pub use self::measure::Measured;
pub use self::rollback::{Returned, rollback, rollback_warnings};
pub use self::seed::{Seed, Seeded, seed};
pub use self::verify::{Verified, verify};
pub use self::watch::{Watched, is_low, watch};
pub use crate::error::Problem;

/// The per-sequence results of a step. A failure for one sequence does not stop the others.
#[derive(Debug)]
pub struct Report<T> {
    /// The results for the sequences that succeeded.
    pub done: Vec<T>,
    /// The failures and their causes.
    pub problems: Vec<Problem>,
}

impl<T> Report<T> {
    fn new() -> Self {
        Self { done: Vec::new(), problems: Vec::new() }
    }

    fn add(&mut self, what: &dyn std::fmt::Display, result: Result<T, String>) {
        match result {
            Ok(done) => self.done.push(done),
            Err(problem) => self.problems.push(Problem::new(what, problem)),
        }
    }
}
