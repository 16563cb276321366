//! Answers of several stores, as they come.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::store::{StoreError, StoreErrorKind};

/// How many of `count` stores are more than half.
pub(super) fn majority(count: usize) -> usize {
    count / 2 + 1
}

/// How long the others are waited for when more than half of the stores have answered: those that are down must not hold
/// them up.
const PATIENCE: Duration = Duration::from_secs(1);

/// What several stores were asked at once.
pub(super) struct Votes<T> {
    asked: JoinSet<Result<T, StoreError>>,
    pub(super) answers: Vec<T>,
    failure: Option<StoreError>,
}

impl<T: Send + 'static> Votes<T> {
    pub(super) fn of<F>(questions: impl Iterator<Item = F>) -> Self
    where
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        Self { asked: questions.collect(), answers: Vec::new(), failure: None }
    }

    /// Waits until the answers are enough, or can't be. What is still on its way then arrives all the same.
    ///
    /// `is_enough` is given the answers, and how many stores may yet answer.
    pub(super) async fn wait(
        &mut self,
        deadline: Instant,
        is_enough: impl Fn(&[T], usize) -> bool,
    ) {
        let (needed, mut until) = (majority(self.asked.len()), deadline);
        while self.answers.len() + self.asked.len() >= needed
            && !is_enough(&self.answers, self.asked.len())
            && let Ok(Some(answer)) = timeout_at(until, self.asked.join_next()).await
        {
            match answer {
                Ok(Ok(answer)) => {
                    self.answers.push(answer);
                    if self.answers.len() == needed {
                        until = deadline.min(Instant::now() + PATIENCE);
                    }
                }
                Ok(Err(error)) => self.failure = Some(error),
                // Its runtime has shut down.
                Err(_) => {}
            }
        }
        self.asked.detach_all();
    }

    /// The error if too few of `count` stores have answered.
    pub(super) fn trouble(&self, count: usize, kind: StoreErrorKind) -> StoreError {
        let answered = self.answers.len();
        let what =
            format!("{answered} of {count} stores responded, but {} are required", majority(count));
        let error = StoreError::new(kind, what);
        match &self.failure {
            Some(failure) => error.with_source(failure.clone()),
            None => error,
        }
    }
}
