//! The migration steps.

mod change;
mod checks;
mod correction;
mod cutover;
mod discover;
mod draft;
mod fence;
mod generators;
mod headroom;
mod later_tables;
mod measure;
mod position;
mod propose;
mod resumption;
mod rollback;
mod seed;
mod shard;
mod verify;
mod warnings;
mod watch;

pub use self::change::Change;
pub use self::cutover::{Closed, Cutover, cutover, cutover_with};
pub use self::discover::{Discover, Discovery, discover, discover_with, extend, extend_with};
pub use self::fence::{Fenced, fence};
pub use self::headroom::{Extended, Headroom, add_headroom};
pub use self::measure::Measured;
pub use self::rollback::{Returned, rollback};
pub use self::seed::{Seed, Seeded, seed};
pub use self::verify::{Verified, verify, verify_with_warnings};
pub use self::warnings::{extension_warnings, rollback_warnings};
pub use self::watch::{Watched, is_low, watch};
pub use crate::error::Problem;
use crate::error::{EntryError, Error, ErrorKind};

/// The per-sequence results of a step. A failure for one sequence does not stop the others.
#[derive(Debug)]
#[must_use = "the step may have failed for some sequences; call `into_result`"]
pub struct Report<T> {
    /// The results for the sequences that succeeded.
    pub done: Vec<T>,
    /// The failures and their causes.
    pub problems: Vec<Problem>,
}

impl<T> Report<T> {
    /// Returns the results if the step succeeded for every sequence.
    ///
    /// # Errors
    ///
    /// Lists the problems. The kind is [`ErrorKind::Unavailable`] if a write has an unknown
    /// outcome, and otherwise [`ErrorKind::Refused`].
    pub fn into_result(self) -> Result<Vec<T>, Error> {
        if self.problems.is_empty() {
            return Ok(self.done);
        }
        let is_unknown = self.problems.iter().any(|problem| problem.is_unknown);
        let kind = if is_unknown { ErrorKind::Unavailable } else { ErrorKind::Refused };
        let problems: Vec<_> = self.problems.iter().map(Problem::to_string).collect();
        Err(Error::new(kind, problems.join("\n"))
            .with_hint("fix these problems and run the step again; completed work is kept"))
    }

    fn new() -> Self {
        Self { done: Vec::new(), problems: Vec::new() }
    }

    fn add(&mut self, what: &dyn std::fmt::Display, result: Result<T, EntryError>) {
        match result {
            Ok(done) => self.done.push(done),
            Err(problem) => self.problems.push(Problem::new(what, problem)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_problem_fails_the_step() {
        let result = |problems| Report { done: vec![1], problems }.into_result();
        assert_eq!(result(Vec::new()).unwrap(), [1]);
        let refused = Problem::new(&"orders", "not seeded");
        assert_eq!(result(vec![refused.clone()]).unwrap_err().kind(), ErrorKind::Refused);
        let unknown = Problem { is_unknown: true, ..Problem::new(&"users", "timed out") };
        let error = result(vec![refused, unknown]).unwrap_err();
        assert_eq!(error.kind(), ErrorKind::Unavailable);
        assert_eq!(error.to_string(), "orders: not seeded\nusers: timed out");
    }
}
