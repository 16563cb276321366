//! One call's tries until its deadline, and the error if it passes (S13).

use std::time::Duration;

use tokio::time::Instant;

use crate::error::Error;
use crate::runtime::{Backoff, ClientRng};
use crate::store::{StoreError, StoreErrorKind, Watermark};

/// What one call has met with until now.
#[derive(Debug)]
pub(crate) struct Retry {
    began: Instant,
    pub(crate) deadline: Instant,
    backoff: Backoff,
    /// How often another client was first.
    pub(crate) conflicts: u32,
    /// The last failure that changed nothing.
    pub(crate) trouble: Option<StoreError>,
    /// The failure of a write that may still be applied (S3): once there, it is the call's error.
    pub(crate) doubt: Option<StoreError>,
}

impl Retry {
    pub(crate) fn until(deadline: Instant) -> Self {
        let began = Instant::now();
        let backoff = Backoff::default();
        Self { began, deadline, backoff, conflicts: 0, trouble: None, doubt: None }
    }

    /// Waits before the next try; the error if there is no time for one.
    pub(crate) async fn wait(&mut self, rng: &ClientRng, at: &Watermark) -> Result<(), Error> {
        if self.backoff.wait(rng, self.deadline).await {
            return Ok(());
        }
        Err(self.give_up(at))
    }

    /// The error if there is no time for another try.
    pub(crate) fn check(&mut self, at: &Watermark) -> Result<(), Error> {
        if Instant::now() < self.deadline { Ok(()) } else { Err(self.give_up(at)) }
    }

    /// Notes the failure of a write, or returns a refusal that no retry mends.
    pub(crate) fn note_write(&mut self, error: StoreError, at: &Watermark) -> Result<(), Error> {
        if error.kind() != StoreErrorKind::Unknown {
            return self.note_read(error, at);
        }
        self.doubt = Some(error);
        Ok(())
    }

    /// Notes that what was written can't be used yet, and perhaps never.
    pub(crate) fn note_doubt(&mut self, why: &str) {
        self.doubt.get_or_insert_with(|| StoreError::new(StoreErrorKind::Unknown, why));
    }

    /// Notes a failure that has changed nothing, such as that of a read, or returns a refusal that no retry mends.
    pub(crate) fn note_read(&mut self, error: StoreError, at: &Watermark) -> Result<(), Error> {
        match error.kind() {
            StoreErrorKind::Unknown | StoreErrorKind::NotApplied => self.trouble = Some(error),
            // A refusal after a write in doubt leaves the doubt.
            StoreErrorKind::Refused if self.doubt.is_some() => return Err(self.give_up(at)),
            _ => return Err(at.refusal(error)),
        }
        Ok(())
    }

    /// The error at the deadline: the gravest of what was met with.
    fn give_up(&mut self, at: &Watermark) -> Error {
        let (location, waited) = (at.location.clone(), self.waited());
        match (self.doubt.take(), self.trouble.take()) {
            (Some(source), _) => Error::Unknown { location, source },
            (None, None) if self.conflicts > 0 => {
                let (sequence, conflicts) = (at.sequence.clone(), self.conflicts);
                Error::Contended { sequence, conflicts, waited }
            }
            (None, source) => Error::Unavailable { location, waited, source },
        }
    }

    fn waited(&self) -> Duration {
        self.began.elapsed()
    }
}
