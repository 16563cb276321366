//! The steps around each write of a reservation. `mod.rs` explains why they prevent a duplicate.

use std::time::Duration;

use tokio::time::Instant;

use super::guard::Guard;
use super::suspects::Heard;
use crate::crashes::{Era, Survey};
use crate::error::Error;
use crate::evidence::Urgency;
use crate::protocol::checks::Checks;
use crate::protocol::protection::{Gate, Ownership, Preparation, Step};
use crate::protocol::{Protocol, Retry, Start};
use crate::runtime::BoxFuture;
use crate::store::{Row, StoreError, StoreErrorKind};
use crate::values::LamportTimestamp;

/// Keeps one reservation within a single era, which the next possible loss ends.
pub(super) struct EraGate<'g> {
    guard: &'g Guard,
    /// The era in which the latest attempt began. A key has none, because it never skips.
    era: Option<Era>,
    /// The sequence's replicas when that attempt began (S42).
    survey: Survey,
    /// When that attempt was ready to write, on the client's clock.
    ready: Duration,
}

impl Gate for EraGate<'_> {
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
            let heard = match self.era {
                Some(_) => self.guard.hear(protocol, retry).await?,
                None => Heard::default(),
            };
            self.survey = heard.survey;

            let start = match checks.compare_with_evidence(start, retry).await? {
                Preparation::Ready(start) => start,
                repeat @ Preparation::Repeat(_) => return Ok(repeat),
            };

            // If Paxos sets the row back behind what a replica had, the write must fail (S42).
            let start = heard.timestamps.into_iter().fold(start, Start::at_least);

            // If the cluster has crashed meanwhile, start over. This write could otherwise replace
            // the UUID by which other clients recognize that the row has skipped, and they would
            // skip again (S24).
            if !self.is_era_current(protocol, retry).await? {
                return Ok(Preparation::Repeat(start));
            }
            self.ready = self.guard.clock.elapsed();
            Ok(Preparation::Ready(start))
        })
    }

    /// Raises the store's own watermark early, unless the range may have to wait for the disks.
    fn while_confirming<'a>(
        &'a self,
        checks: &'a Checks<'_>,
        new: Row,
        deadline: Instant,
    ) -> BoxFuture<'a, ()> {
        Box::pin(async move {
            let Protocol { locations, state, .. } = checks.protocol;
            if self.needs_own_watermark()
                && self.guard.is_covered(checks.protocol.name(), &new)
                && checks.confirm_declaration(deadline).await.unwrap_or(false)
            {
                drop(locations.raise_own(&state.watermarks, &new, deadline).await);
            }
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
            let Some(survey) = self.cover(protocol, new, deadline).await? else {
                return Ok(Ownership::Burned);
            };
            let deadline = deadline + wait_began.elapsed();

            // No ID may be in use without evidence of it, so a failure burns the range (S18).
            let is_urgent =
                self.needs_own_watermark() && !protocol.state.watermarks.has_stored(new);
            let urgency = if is_urgent { Urgency::Immediate } else { Urgency::Reservation };
            protocol.raise_at(urgency, new, deadline).await?;

            // Check last, because a crash until now may have let another client take the range
            // (S24).
            self.confirm(protocol, &survey, deadline).await
        })
    }
}

impl<'g> EraGate<'g> {
    pub(super) fn new(guard: &'g Guard) -> Self {
        Self { guard, era: None, survey: Survey::default(), ready: Duration::ZERO }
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

    /// Returns whether the store's own watermark must not be deferred. After a crash, Paxos can set
    /// the row back on all replicas, and only that watermark then shows it (S42).
    fn needs_own_watermark(&self) -> bool {
        self.era.is_some() && !self.guard.sync_time().is_zero()
    }

    /// Waits until a skip would pass `new`. Returns the survey that holds for the rest of the
    /// attempt, or `None` if a replica may have restarted before that.
    async fn cover(
        &self,
        protocol: &Protocol,
        new: &Row,
        deadline: Instant,
    ) -> Result<Option<Survey>, Error> {
        let Some(era) = self.era else { return Ok(Some(Survey::default())) };
        let name = protocol.name();
        self.guard.note_write(name, self.ready);

        let may_wait = !self.guard.is_covered(name, new);
        if may_wait && self.confirm(protocol, &self.survey, deadline).await? == Ownership::Burned {
            return Ok(None);
        }

        let began = Instant::now();
        self.guard.cover(era, name, new).await.map_err(|_| possible_crash(protocol))?;
        if !may_wait {
            return Ok(Some(self.survey.clone()));
        }

        // What the attempt has heard before the wait is too old by now (S42).
        let retry = &mut Retry::until(deadline + began.elapsed());
        let heard = self.guard.hear(protocol, retry).await.map_err(Error::after_change)?;
        let is_behind =
            |found: &LamportTimestamp| new.definition().is_beyond(new.timestamp.value, found.value);
        let is_kept =
            heard.survey.continues(&self.survey) && !heard.timestamps.iter().any(is_behind);
        Ok(is_kept.then_some(heard.survey))
    }

    /// Fails after a possible loss, and burns the range if a replica may have restarted since
    /// `survey`.
    async fn confirm(
        &self,
        protocol: &Protocol,
        survey: &Survey,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        match self.is_era_current(protocol, &mut Retry::until(deadline)).await {
            Ok(true) if self.guard.is_uninterrupted(survey) => Ok(Ownership::Owned),
            Ok(true) => Ok(Ownership::Burned),
            Ok(false) | Err(_) => Err(possible_crash(protocol)),
        }
    }

    /// Returns whether no possible loss has occurred since the attempt was admitted.
    async fn is_era_current(&self, protocol: &Protocol, retry: &mut Retry) -> Result<bool, Error> {
        let Some(era) = self.era else { return Ok(true) };
        ask(self.guard, protocol, retry, || self.guard.is_current(era)).await
    }
}

fn possible_crash(protocol: &Protocol) -> Error {
    let reason = "the cluster may have crashed or stalled during the reservation";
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
