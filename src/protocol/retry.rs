//! Retry state of one call, and the error to report at its deadline (S13).

use std::time::Duration;

use tokio::time::Instant;

use super::handle::SequenceState;
use crate::error::Error;
use crate::runtime::{Backoff, ClientRng, boxed};
use crate::store::{StoreError, StoreErrorKind};

/// The deadline, backoff and failures of one call.
#[derive(Debug)]
pub(crate) struct Retry {
    began: Instant,
    pub(crate) deadline: Instant,
    backoff: Backoff,
    pub(crate) conflicts: u32,
    /// The last failure that changed nothing.
    pub(crate) last_error: Option<StoreError>,
    /// The error of a write that may still be applied (S3). It takes precedence over other
    /// failures.
    pub(crate) doubt: Option<StoreError>,
}

impl Retry {
    pub(crate) fn until(deadline: Instant) -> Self {
        let began = Instant::now();
        let backoff = Backoff::default();
        Self { began, deadline, backoff, conflicts: 0, last_error: None, doubt: None }
    }

    /// Backs off before the next attempt, or fails at the deadline.
    #[boxed]
    pub(crate) async fn wait(&mut self, rng: &ClientRng, at: &SequenceState) -> Result<(), Error> {
        if self.backoff.wait(rng, self.deadline).await {
            return Ok(());
        }
        Err(self.give_up(at))
    }

    /// Lets the next wait last up to `delay`, but no more than half of the remaining time.
    pub(crate) fn slow_down(&mut self, delay: Duration) {
        self.backoff.extend_next(delay.min(self.remaining() / 2));
    }

    /// Returns the time until the deadline.
    pub(crate) fn remaining(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }

    /// Fails if the deadline has passed.
    pub(crate) fn check(&mut self, at: &SequenceState) -> Result<(), Error> {
        if Instant::now() < self.deadline { Ok(()) } else { Err(self.give_up(at)) }
    }

    /// Records a failed write. Returns an error if the failure is permanent.
    pub(crate) fn write_failed(
        &mut self,
        error: StoreError,
        at: &SequenceState,
    ) -> Result<(), Error> {
        if error.kind() != StoreErrorKind::Unknown {
            return self.read_failed(error, at);
        }
        self.doubt = Some(error);
        Ok(())
    }

    /// Records that a write is not yet confirmed, so a timeout reports an unknown outcome.
    pub(crate) fn add_doubt(&mut self, why: &str) {
        self.doubt.get_or_insert_with(|| StoreError::new(StoreErrorKind::Unknown, why));
    }

    /// Records a failure that changed nothing. Returns an error if the failure is permanent.
    pub(crate) fn read_failed(
        &mut self,
        error: StoreError,
        at: &SequenceState,
    ) -> Result<(), Error> {
        match error.kind() {
            // A request that came too late to be sent says less than the failure before it.
            StoreErrorKind::NotApplied if Instant::now() >= self.deadline => {
                self.last_error.get_or_insert(error);
            }
            StoreErrorKind::Unknown | StoreErrorKind::NotApplied => self.last_error = Some(error),
            // A refusal does not resolve an earlier write's unknown outcome.
            StoreErrorKind::Refused if self.doubt.is_some() => return Err(self.give_up(at)),
            _ => return Err(at.refusal(error)),
        }
        Ok(())
    }

    /// Returns the most severe failure seen so far.
    fn give_up(&mut self, at: &SequenceState) -> Error {
        let location = at.location.clone();
        let waited = self.waited();

        match (self.doubt.take(), self.last_error.take()) {
            (Some(source), _) => Error::Unknown { location, source },
            (None, None) if self.conflicts > 0 => {
                let sequence = at.sequence.clone();
                Error::Contended { sequence, conflicts: self.conflicts, waited }
            }
            (None, source) => Error::Unavailable { location, waited, source },
        }
    }

    /// Returns the time since the call began.
    pub(crate) fn waited(&self) -> Duration {
        self.began.elapsed()
    }
}
