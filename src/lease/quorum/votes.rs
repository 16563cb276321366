//! Collects the responses of a quorum's members.

use std::time::Duration;

use tokio::task::JoinSet;
use tokio::time::{Instant, timeout_at};

use crate::store::{StoreError, StoreErrorKind};

pub(super) fn majority(count: usize) -> usize {
    count / 2 + 1
}

/// How long to wait for the remaining stores once a majority has responded.
const STRAGGLER_TIMEOUT: Duration = Duration::from_secs(1);

/// Concurrent requests to all members, and the responses so far.
pub(super) struct Votes<T> {
    pending: JoinSet<Result<T, StoreError>>,
    pub(super) responses: Vec<T>,
    failure: Option<StoreError>,
}

impl<T: Send + 'static> Votes<T> {
    pub(super) fn of<F>(requests: impl Iterator<Item = F>) -> Self
    where
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        Self { pending: requests.collect(), responses: Vec::new(), failure: None }
    }

    /// Waits until `is_enough` holds or a majority is out of reach. Outstanding requests keep
    /// running.
    ///
    /// `is_enough` receives the responses and the number of outstanding requests.
    pub(super) async fn wait(
        &mut self,
        deadline: Instant,
        is_enough: impl Fn(&[T], usize) -> bool,
    ) {
        let needed = majority(self.pending.len());
        let mut until = deadline;

        while self.responses.len() + self.pending.len() >= needed
            && !is_enough(&self.responses, self.pending.len())
            && let Ok(Some(response)) = timeout_at(until, self.pending.join_next()).await
        {
            match response {
                Ok(Ok(response)) => {
                    self.responses.push(response);
                    // A majority has responded, so wait only briefly for the other members.
                    if self.responses.len() == needed {
                        until = deadline.min(Instant::now() + STRAGGLER_TIMEOUT);
                    }
                }
                Ok(Err(error)) => self.failure = Some(error),
                // The request's runtime shut down.
                Err(_) => {}
            }
        }

        self.pending.detach_all();
    }

    /// Returns the error for too few responses from `count` stores.
    pub(super) fn error(&self, count: usize, kind: StoreErrorKind) -> StoreError {
        let responded = self.responses.len();
        let message = format!(
            "{responded} of {count} stores responded, but {} are required",
            majority(count)
        );
        let error = StoreError::new(kind, message);
        match &self.failure {
            Some(failure) => error.with_source(failure.clone()),
            None => error,
        }
    }
}
