//! The steps around each write of a reservation. `mod.rs` explains why they prevent a duplicate.

use std::time::Duration;

use futures_util::future::join;
use tokio::time::Instant;

use super::guard::{Guard, KnownCeiling};
use super::suspects::Heard;
use crate::crashes::{Era, Survey};
use crate::error::Error;
use crate::evidence::Urgency;
use crate::protocol::checks::{Checks, EarlyRaise};
use crate::protocol::headroom::Room;
use crate::protocol::protection::{Gate, Ownership, Preparation, Step};
use crate::protocol::{Protocol, Retry, Start};
use crate::store::{Row, StoreError, StoreErrorKind};

/// How long rapid attempts may share a read of the ceiling.
const CEILING_LIFETIME: Duration = Duration::from_millis(200);

/// Keeps one reservation within a single era, which the next possible loss ends.
pub(super) struct EraGate<'g> {
    guard: &'g Guard,
    /// The era in which the latest attempt began. A key has none, because it never skips.
    era: Option<Era>,
    /// The sequence's replicas when that attempt began (S42).
    survey: Survey,
    /// The ceiling that was read for that attempt (S33).
    ceiling: Option<KnownCeiling>,
}

impl Gate for EraGate<'_> {
    /// Waits until the sequence has skipped ahead after any crash, and reads its ceiling.
    fn before_write<'a>(
        &'a mut self,
        checks: &'a mut Checks<'_>,
        start: Start,
        retry: &'a mut Retry,
    ) -> Step<'a, Preparation> {
        Box::pin(async move {
            let protocol = checks.protocol;
            if protocol.locations.needs_conversion() {
                // The guard does not run yet. This waits for the conversion, or reports its lack.
                let journal = protocol.locations.journal(retry.deadline);
                protocol.retry_locations(retry, || journal.confirm_settings()).await?;
            }

            self.era = ask(self.guard, protocol, retry, || self.admit(protocol)).await?;
            let heard = match self.era {
                Some(_) => self.guard.hear(protocol, retry).await?,
                None => Heard::default(),
            };
            self.survey = heard.survey;

            let ceiling = self.read_ceiling(protocol, start.row, retry.deadline);
            let (ceiling, compared) =
                join(ceiling, checks.compare_with_evidence(start, retry)).await;
            let start = match compared? {
                Preparation::Ready(start) => start,
                repeat @ Preparation::Repeat(_) => return Ok(repeat),
            };
            self.ceiling = match ceiling {
                Ok(ceiling) => ceiling,
                Err(error) => {
                    retry_later(protocol, retry, error).await?;
                    return Ok(Preparation::Repeat(start));
                }
            };

            // If Paxos sets the row back behind what a replica had, the write must fail (S42).
            let start = heard.timestamps.into_iter().fold(start, Start::at_least);

            // If the cluster has crashed meanwhile, the range would only be burned (S24).
            if !self.is_era_current(protocol, retry).await? {
                return Ok(Preparation::Repeat(start));
            }
            Ok(Preparation::Ready(start))
        })
    }

    /// A skip after a later crash must pass the range, so that must end within the synced ceiling.
    fn room(&self, row: &Row) -> Room {
        if !self.needs_ceiling() {
            return Room::UNLIMITED;
        }
        let known = self.ceiling.as_ref().filter(|known| known.created == row.created);
        self.guard.room(known.and_then(|known| known.ceiling.as_ref()), row)
    }

    fn early_urgency(&self) -> Option<Urgency> {
        Some(self.urgency())
    }

    /// No crash may have overlapped the write.
    fn after_write<'a>(
        &'a self,
        checks: &'a Checks<'_>,
        _: &'a Row,
        new: &'a Row,
        early: EarlyRaise,
        deadline: Instant,
    ) -> Step<'a, Ownership> {
        Box::pin(async move {
            if checks.finish_raise(new, self.urgency(), early, deadline).await? == Ownership::Burned
            {
                return Ok(Ownership::Burned);
            }

            // Check last, because a crash until now may have let another client take the range
            // (S24).
            self.confirm(checks.protocol, deadline).await
        })
    }
}

impl<'g> EraGate<'g> {
    pub(super) fn new(guard: &'g Guard) -> Self {
        Self { guard, era: None, survey: Survey::default(), ceiling: None }
    }

    /// Asks the guard whether an attempt may begin, and in which era.
    fn admit(&self, protocol: &Protocol) -> Result<Option<Era>, StoreError> {
        protocol.handle.start_background_work(protocol.rng.entropy());
        if protocol.parent.is_some() {
            return self.guard.admit_key().map(|()| None);
        }

        let era = self.guard.admit(Some(protocol.name()))?;
        if era.is_some() && protocol.store.ceilings().is_none() {
            self.guard.check_needs_no_ceilings()?;
        }
        Ok(era)
    }

    fn needs_ceiling(&self) -> bool {
        self.era.is_some() && self.guard.locations.store.ceilings().is_some()
    }

    /// Reads the ceiling of `row`, if the attempt needs one. A client must not keep it for longer,
    /// because a restore can lower it.
    async fn read_ceiling(
        &self,
        protocol: &Protocol,
        row: Row,
        deadline: Instant,
    ) -> Result<Option<KnownCeiling>, StoreError> {
        let Some(era) = self.era.filter(|_| self.needs_ceiling()) else { return Ok(None) };
        let name = protocol.name();

        // This read goes out beside that of the decisions, and so adds no round trip.
        let is_recent = |known: &KnownCeiling| {
            known.era.number == era.number
                && known.read.elapsed() < CEILING_LIFETIME
                && protocol.state.watermarks.recent_decisions().is_some()
        };
        match self.guard.known_ceiling(name, &row).filter(is_recent) {
            Some(known) => Ok(Some(known)),
            None => self.guard.read_ceiling(era, name, &row, deadline).await.map(Some),
        }
    }

    /// Returns whether the store's own watermark may be deferred. After a crash, Paxos can set the
    /// row back on all replicas, and only that watermark then shows it (S42).
    fn urgency(&self) -> Urgency {
        let may_lose = self.era.is_some() && !self.guard.sync_time().is_zero();
        if may_lose { Urgency::Immediate } else { Urgency::Reservation }
    }

    /// Fails after a possible loss, and burns the range if a replica may have restarted during the
    /// attempt.
    async fn confirm(&self, protocol: &Protocol, deadline: Instant) -> Result<Ownership, Error> {
        match self.is_era_current(protocol, &mut Retry::until(deadline)).await {
            Ok(true) if self.guard.is_uninterrupted(&self.survey) => Ok(Ownership::Owned),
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
        match question() {
            Ok(answer) => return Ok(answer),
            Err(error) => retry_later(protocol, retry, error).await?,
        }
    }
}

/// Backs off after `error`, or fails if it is permanent or the deadline has passed.
pub(super) async fn retry_later(
    protocol: &Protocol,
    retry: &mut Retry,
    error: StoreError,
) -> Result<(), Error> {
    retry.read_failed(error.clone(), &protocol.state)?;
    let waited = retry.wait(&protocol.rng, &protocol.state).await;
    waited.inspect_err(|_| protocol.outage.failed(&error, &protocol.state))
}
