//! Per-caller timeouts, independent of the shared reservation's deadline (S13).

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::broadcast;
use tokio::time::Instant;

use super::in_flight::Outcome;
use crate::error::Error;
use crate::protocol::Protocol;
use crate::protocol::pacing::MAX_WAITS;

/// One call's deadline, and the failure to report if it passes.
#[derive(Debug)]
pub(crate) struct Timeout<'a> {
    protocol: &'a Protocol,
    began: Instant,
    pub(crate) deadline: Instant,
    /// The time that the call may take, apart from the waits of the protection.
    allowed: Duration,
    /// How many of those waits the deadline includes.
    waits: u32,
    /// Why the last reservation failed, unless an earlier one had an unknown outcome.
    last: Option<Error>,
}

/// The delay before retrying a reservation whose task panicked or whose runtime shut down.
const PAUSE: Duration = Duration::from_millis(5);

impl<'a> Timeout<'a> {
    pub(crate) fn new(protocol: &'a Protocol, began: Instant, timeout: Duration) -> Self {
        let allowed = protocol.handle.limit_timeout(timeout);
        Self { protocol, began, deadline: began + allowed, allowed, waits: 0, last: None }
    }

    /// Waits until the reservation ends or expires, or until this caller's deadline, whichever
    /// comes first.
    pub(crate) async fn wait_for(
        &mut self,
        mut outcome: broadcast::Receiver<Outcome>,
        expires: Instant,
    ) -> Result<Option<Outcome>, Error> {
        match tokio::time::timeout_at(expires.min(self.deadline), outcome.recv()).await {
            Ok(Ok(outcome)) => Ok(Some(outcome)),
            // The reservation's task died without sending an outcome (S11).
            Ok(Err(_)) => self.pause().await.map(|()| None),
            Err(_) => self.check().map(|()| None),
        }
    }

    /// Pauses briefly before retrying after a task died.
    pub(crate) async fn pause(&mut self) -> Result<(), Error> {
        let until = Instant::now() + PAUSE;
        tokio::time::sleep_until(until.min(self.deadline)).await;
        self.check()
    }

    /// Remembers a transient failure as the cause of a later timeout. Returns any other failure.
    pub(crate) fn tolerate(&mut self, error: Error) -> Result<(), Error> {
        if !error.is_transient() {
            return Err(error);
        }

        // A write with an unknown outcome may still be applied, whatever fails after it (S3).
        if !self.last.as_ref().is_some_and(Error::is_unknown) {
            self.last = Some(error);
        }
        Ok(())
    }

    /// If the deadline has passed, starts the timeout again at the end of a deliberate wait (S25,
    /// S33, S42). Returns whether that has given the call more time.
    pub(crate) fn extend(&mut self) -> bool {
        let protocol = self.protocol;
        let now = Instant::now();
        // Keys take no part in those waits.
        if now < self.deadline || self.waits == MAX_WAITS || protocol.parent.is_some() {
            return false;
        }

        let wait = protocol.protection().pacing().and_then(|it| it.wait(protocol.name()));
        let extended = wait.map(|wait| wait.end + self.allowed).filter(|end| *end > now);
        let Some(extended) = extended else { return false };
        self.deadline = extended;
        self.waits += 1;
        true
    }

    /// Returns `error`, unless an earlier reservation of this call had an unknown outcome (S3).
    pub(crate) fn worst(&mut self, error: Error) -> Error {
        let unknown = self.last.take().filter(|last| last.is_unknown() && error.is_retryable());
        unknown.unwrap_or(error).after(self.began.elapsed())
    }

    /// Fails if the deadline has passed.
    pub(crate) fn check(&mut self) -> Result<(), Error> {
        if Instant::now() < self.deadline || self.extend() {
            return Ok(());
        }

        // The cause is the last failure, an ongoing outage or contention.
        let protocol = self.protocol;
        let ongoing = || match protocol.current_outage() {
            Some(outage) => Some(protocol.explain_contention(protocol.handle.unavailable(outage))),
            None => protocol.contended(),
        };
        let waited = self.began.elapsed();
        let cause = self.last.take().map(|last| last.after(waited)).or_else(ongoing);
        let sequence = protocol.name().clone();
        Err(Error::TimedOut { sequence, waited, source: cause.map(Arc::new) })
    }
}
