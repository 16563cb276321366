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
//! 2. **Clients notice when replicas were down together,** under the assumptions below. The *guard*
//!    polls the start times of the nodes, and such a restart ends the current *era*. The start
//!    times that have been dealt with are recorded, so a client that starts later notices too (S24,
//!    `evidence/guard.rs`).
//! 3. **Nobody reserves until the row has skipped.** If those were its own replicas (S24), the
//!    guard admits no attempt until some client has moved the row forward by the margin. By 1, the
//!    row is then past every issued ID. The guard also waits until the skip is on disk, or a second
//!    crash could lose both it and later reservations (S25, `recovery/automatic/`).
//! 4. **A reservation that overlaps a crash is burned,** because it may have started from the row
//!    that was set back. Its last step therefore checks that its era is still current (S24).
//!
//! # Assumptions and limits
//!
//! Step 1 cannot observe the disks. It assumes that a write is on disk once the nodes have kept
//! running for their configured sync period and an allowance for the sync itself.
//!
//! Step 2 assumes that no node crashes and serves again within 3 seconds, for which a poll stays
//! valid, and that the nodes' clocks agree within a few seconds. It also takes the crash of one
//! replica among several to be harmless, which is wrong if another has just missed a write.
//! `docs/guarantee.md` describes the cases that remain, including three crashes in close
//! succession.
//!
//! A sequence with fewer than 10 million IDs left stops instead of skipping, until an operator
//! recovers it. The keys of a per-key sequence cannot skip, because their numbers should be
//! consecutive. They are refused unless every node syncs each write or the operator has allowed
//! unsafe keys. Neither such keys nor a restore, which can lose any number of IDs, are covered: a
//! client only stops if it finds the row behind a watermark.
//!
//! A store whose protection is `off` takes the same steps, but its guard admits every attempt.

use tokio::time::Instant;

use crate::claim::request::Ownership;
use crate::crashes::Era;
use crate::error::Error;
use crate::evidence::Urgency;
use crate::protocol::checks::{Preparation, Protection};
use crate::protocol::handle::SequenceState;
use crate::protocol::{Protocol, Retry, Start};
use crate::store::{Row, StoreError, StoreErrorKind};

impl Protection<'_> {
    /// Waits until the sequence has skipped ahead after any crash, and checks its row against the
    /// watermarks and the journal. Remembers the current *era*, which the next possible loss ends.
    pub(crate) async fn before_guarded_write(
        &mut self,
        start: Start,
        retry: &mut Retry,
    ) -> Result<Preparation, Error> {
        let protocol = self.protocol;
        self.era = protocol.ask_guard(retry, || protocol.admit()).await?;

        // This attempt makes no claim, so a note from the time of a watermark store becomes
        // outdated.
        protocol.state.watermarks.forget_claimed();

        self.gather_evidence(&start.row, retry).await?;
        if self.has_new_declaration() {
            return Ok(Preparation::Repeat(start));
        }

        let start = self.check_or_repair(start, retry).await?;
        // If an operator has declared a watermark store during that check, the row's last writer
        // may be about to claim its range there, and must go first.
        if self.yield_to_claim(&start.row, retry.deadline).await {
            return Ok(Preparation::Repeat(Start::known(start.row)));
        }

        // If the cluster has crashed meanwhile, start over. This write could otherwise replace the
        // UUID by which other clients recognize that the row has skipped, and they would skip again
        // (S24).
        if !self.is_era_current(retry).await? {
            return Ok(Preparation::Repeat(start));
        }
        Ok(Preparation::Ready(start))
    }

    /// Decides whether the range that ends at `new` may be issued, and raises the watermarks to it.
    /// A skip after a later crash must pass the range, and no crash may have overlapped its write.
    pub(crate) async fn after_guarded_write(
        &self,
        new: &Row,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        let protocol = self.protocol;
        self.refresh_declaration(deadline).await?;
        if self.has_new_declaration() {
            return Ok(Ownership::Burned);
        }

        // Wait until the range ends within one skip of a value that is on disk (S33). If the
        // watermarks were raised first, a crash could leave the row too far behind them to skip.
        // The wait does not count toward the timeout.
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
        if self.parent.is_some() {
            guard.admit_key().map(|()| None)
        } else {
            guard.admit(Some(self.name()))
        }
    }

    /// Returns whether `found` is behind the last known position while a skip may be due. That is
    /// no reason to stop yet, because the skip may move the row past that position (S25).
    pub(crate) fn needs_skip(&self, found: Option<&Row>) -> bool {
        let guard = self.handle.guard();
        self.parent.is_none()
            && guard.skips()
            && SequenceState::shows_loss(self.state.row().as_ref(), found)
            && guard.admit(Some(self.name())).is_err_and(|error| error.is_transient())
    }

    /// Waits until no skip of this sequence is due.
    pub(crate) async fn await_skip(&self, retry: &mut Retry) -> Result<(), Error> {
        self.ask_guard(retry, || self.handle.guard().admit(Some(self.name()))).await.map(drop)
    }

    /// Repeats a question until the guard can answer it. Only a failure counts as an outage.
    pub(crate) async fn ask_guard<T>(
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
