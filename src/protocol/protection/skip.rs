//! The steps around a write if the store declares skip-ahead, or no protection.
//!
//! # Why a skip prevents a duplicate
//!
//! A node acknowledges a write before it is on disk, so a crash can set the row back, and no
//! surviving client may know how far. Skip-ahead limits that distance, and then jumps over it:
//!
//! 1. **A crash loses at most a million issued IDs, the *margin*.** A range is issued only if it
//!    ends within the margin of a value that is on disk, and otherwise waits until it does. No
//!    crash sets the row behind that value (S33, `evidence/checkpoint.rs`).
//! 2. **Every crash is noticed.** The *guard* polls the start times of the nodes. A restart that
//!    may have lost writes ends the current *era*. The start times that have been dealt with are
//!    recorded, so a client that starts later notices too (S24, `evidence/guard.rs`).
//! 3. **Nobody reserves until the row has skipped.** In a new era, the guard admits no attempt
//!    until some client has moved the row forward by the margin. By 1, the row is then past every
//!    issued ID. The skip must be on disk first, or a second crash could lose both it and later
//!    reservations (S25, `recovery/automatic/`).
//! 4. **A reservation that overlaps a crash is burned,** because it may have started from the row
//!    that was set back. Its last step therefore checks that its era is still current (S24).
//!
//! This does not cover a restore, which can lose any number of IDs, or keys, which cannot skip.
//! There, a client stops if it finds the row behind a watermark.
//!
//! A store without a declaration takes the same steps, but no range waits for the disk, and the
//! guard admits every attempt unless the client has enabled automatic recovery.

use tokio::time::Instant;

use super::{Preparation, Protection};
use crate::error::Error;
use crate::evidence::{Era, Ownership, Urgency};
use crate::handle::SequenceState;
use crate::protocol::{Protocol, Retry, Start};
use crate::store::{Row, StoreError, StoreErrorKind};

impl Protection<'_> {
    /// Waits until no skip is due, and checks the row against the evidence.
    pub(super) async fn before_guarded_write(
        &mut self,
        start: Start,
        retry: &mut Retry,
    ) -> Result<Preparation, Error> {
        let protocol = self.protocol;
        self.era = protocol.ask_guard(retry, || protocol.admit()).await?;
        protocol.state.watermarks.forget_claimed();

        self.gather_evidence(&start.row, retry).await?;
        if self.has_new_declaration() {
            return Ok(Preparation::Repeat(start));
        }

        let start = self.check_or_repair(start, retry).await?;
        // This applies only if an operator has declared a watermark store during that check.
        if self.yield_to_claim(&start.row, retry.deadline).await {
            return Ok(Preparation::Repeat(Start::known(start.row)));
        }

        // After a crash, this write could replace the UUID by which other clients recognize the
        // skip, and they would skip again (S24).
        if !self.is_era_current(retry).await? {
            return Ok(Preparation::Repeat(start));
        }
        Ok(Preparation::Ready(start))
    }

    /// Ensures that a later skip would pass the range up to `new`, and that no crash overlapped it.
    pub(super) async fn after_guarded_write(
        &self,
        new: &Row,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        let protocol = self.protocol;
        self.refresh_declaration(deadline).await?;
        if self.has_new_declaration() {
            return Ok(Ownership::Burned);
        }

        // Wait until the range is within the margin of the disk (S33). This comes first, because a
        // row that is further than that behind a watermark is not allowed to skip.
        let wait_began = Instant::now();
        if let Some(era) = self.era
            && protocol.handle.guard().cover(era, protocol.name(), new).await.is_err()
        {
            return Err(self.possible_crash());
        }
        let deadline = deadline + wait_began.elapsed();

        // No ID may be in use without evidence of it, so a failure burns the range (S18).
        protocol.raise_at(Urgency::Reservation, new, deadline).await?;

        // Check last, because a crash until now may have let another client take the range (S24).
        match self.is_era_current(&mut Retry::until(deadline)).await {
            Ok(true) => Ok(Ownership::Owned),
            Ok(false) | Err(_) => Err(self.possible_crash()),
        }
    }

    /// Returns whether no possible loss has occurred since the attempt was admitted.
    async fn is_era_current(&self, retry: &mut Retry) -> Result<bool, Error> {
        let Some(era) = self.era else { return Ok(true) };
        self.protocol.ask_guard(retry, || self.protocol.handle.guard().is_current(era)).await
    }

    fn possible_crash(&self) -> Error {
        let reason = "the cluster may have crashed during the reservation, so its IDs were burned";
        let source = StoreError::new(StoreErrorKind::Unknown, reason);
        Error::Unknown { location: self.protocol.state.location.clone(), source }
    }
}

impl Protocol {
    /// Asks the guard whether an attempt may begin, and in which era.
    fn admit(&self) -> Result<Option<Era>, StoreError> {
        let guard = self.handle.active_guard(self.rng.entropy());
        if self.parent.is_some() { guard.admit_key() } else { guard.admit(Some(self.name())) }
    }

    /// Returns whether `found` is behind the last known position while a skip may be due. That is
    /// no reason to stop yet, because the skip may move the row past that position (S25).
    pub(in crate::protocol) fn needs_skip(&self, found: Option<&Row>) -> bool {
        let guard = self.handle.guard();
        self.parent.is_none()
            && guard.is_declared()
            && SequenceState::shows_loss(self.state.row().as_ref(), found)
            && guard.admit(Some(self.name())).is_err_and(|error| error.is_transient())
    }

    /// Waits until no skip of this sequence is due.
    pub(in crate::protocol) async fn await_skip(&self, retry: &mut Retry) -> Result<(), Error> {
        self.ask_guard(retry, || self.handle.guard().admit(Some(self.name()))).await.map(drop)
    }

    /// Repeats a question until the guard can answer it. Only a failure counts as an outage.
    pub(super) async fn ask_guard<T>(
        &self,
        retry: &mut Retry,
        ask: impl Fn() -> Result<T, StoreError>,
    ) -> Result<T, Error> {
        if let Ok(answer) = ask() {
            return Ok(answer);
        }
        // After an idle time, the guard only needs to poll the nodes, which is no reason to back
        // off.
        self.handle.guard().await_view(retry.deadline).await;

        loop {
            let error = match ask() {
                Ok(answer) => return Ok(answer),
                Err(error) => error,
            };
            retry.read_failed(error.clone(), &self.state)?;
            let waited = retry.wait(&self.rng, &self.state).await;
            waited.inspect_err(|_| self.outage.failed(&error, &self.state))?;
        }
    }
}
