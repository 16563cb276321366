//! The steps around each write of a reservation. `mod.rs` explains why they prevent a duplicate.

use futures_util::future::join;
use tokio::time::Instant;

use super::guard::Guard;
use crate::crashes::Era;
use crate::error::Error;
use crate::evidence::Urgency;
use crate::protocol::checks::Checks;
use crate::protocol::protection::{Gate, Ownership, Preparation, Step};
use crate::protocol::{Protocol, Retry, Start};
use crate::runtime::BoxFuture;
use crate::store::{Row, StoreError, StoreErrorKind};

/// Keeps one reservation within a single era, which the next possible loss ends.
pub(super) struct EraGate<'g> {
    guard: &'g Guard,
    /// The era in which the latest attempt began. A key has none, because it never skips.
    era: Option<Era>,
}

impl Gate for EraGate<'_> {
    fn read_ahead<'a>(&'a self, protocol: &'a Protocol, deadline: Instant) -> BoxFuture<'a, ()> {
        let evidence = protocol.prefetch_evidence(Urgency::Reservation, deadline);
        Box::pin(async move {
            join(evidence, self.guard.await_view(deadline)).await;
        })
    }

    /// Waits until the sequence has skipped ahead after any crash, and checks its row.
    fn before_write<'a>(
        &'a mut self,
        checks: &'a mut Checks<'_>,
        start: Start,
        retry: &'a mut Retry,
    ) -> Step<'a, Preparation> {
        Box::pin(async move {
            let protocol = checks.protocol;
            self.era = ask(self.guard, protocol, retry, || self.admit(protocol)).await?;

            let start = match checks.compare_with_evidence(start, retry).await? {
                Preparation::Ready(start) => start,
                repeat @ Preparation::Repeat(_) => return Ok(repeat),
            };

            // If the cluster has crashed meanwhile, start over. This write could otherwise replace
            // the UUID by which other clients recognize that the row has skipped, and they would
            // skip again (S24).
            if !self.is_era_current(protocol, retry).await? {
                return Ok(Preparation::Repeat(start));
            }
            Ok(Preparation::Ready(start))
        })
    }

    /// A skip after a later crash must pass the range, and no crash may have overlapped its write.
    fn after_write<'a>(
        &'a self,
        checks: &'a Checks<'_>,
        _: &'a Row,
        new: &'a Row,
        deadline: Instant,
    ) -> Step<'a, Ownership> {
        Box::pin(async move {
            let protocol = checks.protocol;
            if !checks.confirm_declaration(deadline).await? {
                return Ok(Ownership::Burned);
            }

            // Wait until the range ends within one skip of a value that is on disk (S33). If the
            // watermarks were raised first, a crash could leave the row too far behind them to
            // skip. The wait does not count toward the timeout.
            let wait_began = Instant::now();
            if let Some(era) = self.era
                && self.guard.cover(era, protocol.name(), new).await.is_err()
            {
                return Err(possible_crash(protocol));
            }
            let deadline = deadline + wait_began.elapsed();

            // No ID may be in use without evidence of it, so a failure burns the range (S18).
            protocol.raise_at(Urgency::Reservation, new, deadline).await?;

            // Check last, because a crash until now may have let another client take the range
            // (S24).
            match self.is_era_current(protocol, &mut Retry::until(deadline)).await {
                Ok(true) => Ok(Ownership::Owned),
                Ok(false) | Err(_) => Err(possible_crash(protocol)),
            }
        })
    }
}

impl<'g> EraGate<'g> {
    pub(super) fn new(guard: &'g Guard) -> Self {
        Self { guard, era: None }
    }

    /// Asks the guard whether an attempt may begin, and in which era.
    fn admit(&self, protocol: &Protocol) -> Result<Option<Era>, StoreError> {
        protocol.handle.start_background_work(protocol.rng.entropy());
        if protocol.parent.is_some() {
            self.guard.admit_key().map(|()| None)
        } else {
            self.guard.admit(Some(protocol.name()))
        }
    }

    /// Returns whether no possible loss has occurred since the attempt was admitted.
    async fn is_era_current(&self, protocol: &Protocol, retry: &mut Retry) -> Result<bool, Error> {
        let Some(era) = self.era else { return Ok(true) };
        ask(self.guard, protocol, retry, || self.guard.is_current(era)).await
    }
}

fn possible_crash(protocol: &Protocol) -> Error {
    let reason = "the cluster may have crashed during the reservation, so its IDs were burned";
    let source = StoreError::new(StoreErrorKind::Unknown, reason);
    Error::Unknown { location: protocol.state.location.clone(), source }
}

/// Repeats a `question` until the guard can answer it. Only a failure counts as an outage.
pub(super) async fn ask<T>(
    guard: &Guard,
    protocol: &Protocol,
    retry: &mut Retry,
    question: impl Fn() -> Result<T, StoreError>,
) -> Result<T, Error> {
    if let Ok(answer) = question() {
        return Ok(answer);
    }
    // After an idle time, the guard only needs to poll the nodes, which is no reason to back off.
    guard.await_view(retry.deadline).await;

    loop {
        let error = match question() {
            Ok(answer) => return Ok(answer),
            Err(error) => error,
        };
        retry.read_failed(error.clone(), &protocol.state)?;
        let waited = retry.wait(&protocol.rng, &protocol.state).await;
        waited.inspect_err(|_| protocol.outage.failed(&error, &protocol.state))?;
    }
}
