//! The steps of a migration, a file each.

mod checks;
mod cutover;
mod discover;
mod fence;
mod limits;
mod measure;
mod propose;
mod rollback;
mod seed;
mod verify;
mod watch;

pub use self::cutover::{Closed, Cutover, cutover};
pub use self::discover::{Discover, Discovery, discover, extend};
pub use self::fence::{Fenced, fence};
pub use self::limits::Change;
pub use self::measure::Measured;
pub use self::rollback::{Returned, rollback};
pub use self::seed::{Seed, Seeded, seed};
pub use self::verify::{Verified, verify};
pub use self::watch::{Watched, watch};
pub use crate::error::Problem;

/// What became of each sequence of a plan: one that can't be done does not keep the others from it.
#[derive(Debug)]
pub struct Report<T> {
    /// What was done, or would be, or is right.
    pub done: Vec<T>,
    /// What was not, and why.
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
