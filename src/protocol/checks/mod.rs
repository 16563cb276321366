//! Compares a row with its evidence, and stops the sequence if they contradict each other.
//!
//! The checks read the watermarks (`watermarks.rs`) and the operators' decisions, such as a drop
//! (`decisions.rs`). If the row contradicts them, `position.rs` stops the sequence, and
//! `publish.rs` tells the other clients. If the whole store has gone back, `restore.rs` stops the
//! other sequences too.
//!
//! This file has the checks of one reservation. The [`Gate`] of the store's protection decides in
//! which order they run, and adds its own.

mod decisions;
mod flush;
mod known_keys;
mod lost_keys;
mod lost_writes;
mod open;
mod position;
mod publish;
mod restore;
mod watermarks;

use futures_util::future::try_join;
use tokio::time::Instant;

pub(super) use self::known_keys::publish_keys;
pub(crate) use self::lost_keys::escalated;
pub(crate) use self::position::Position;
pub(crate) use self::publish::{Followers, publish};
pub(crate) use self::restore::Loss;
pub(super) use self::watermarks::Opened;
use super::headroom::Room;
use super::protection::{Gate, Ownership, Preparation, Unprotected};
use super::{Protocol, Retry, Start, hinted};
use crate::error::Error;
use crate::evidence::{Declaration, Urgency, Verdict, WatermarkReport};
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::LamportTimestamp;

/// Why a row is moved, which decides how it is protected against a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The IDs will be issued, so the row must not be behind a durable watermark (S17).
    Reserve,
    /// No ID is issued, so a rolled-back row may be moved. That is how it is recovered.
    Advance,
}

/// The result of raising the watermarks beside the read that confirms a write.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum EarlyRaise {
    NotSent,
    Failed,
    Done,
}

/// One move of a row, with the gate of the protection that its latest attempt has obeyed (S32).
pub(super) struct Move<'a> {
    purpose: Purpose,
    checks: Checks<'a>,
    gate: Box<dyn Gate + 'a>,
}

impl<'a> Move<'a> {
    pub(super) fn new(protocol: &'a Protocol, purpose: Purpose) -> Self {
        let checks = Checks {
            protocol,
            evidence: WatermarkReport::default(),
            initial: protocol.state.row().map(|row| row.timestamp),
            declared: Declaration::Off,
        };
        Self { purpose, checks, gate: Box::new(Unprotected) }
    }

    /// Runs the steps before a write, and returns the row that it must be conditional on.
    #[boxed]
    pub(super) async fn before_write(
        &mut self,
        mut start: Start,
        retry: &mut Retry,
    ) -> Result<Start, Error> {
        let protocol = self.checks.protocol;
        if self.purpose == Purpose::Advance {
            protocol.check_new_key(&start.row, retry.deadline).await?;
            return self.checks.check_or_repair(start, retry).await;
        }

        loop {
            let declared = protocol.locations.declaration();
            if declared != self.checks.declared {
                self.checks.declared = declared;
                self.gate = protocol.handle.protection_for(declared).gate();
            }
            match self.gate.before_write(&mut self.checks, start, retry).await? {
                Preparation::Ready(ready) => return Ok(ready),
                Preparation::Repeat(latest) => start = latest,
            }
        }
    }

    /// Returns how far the next write may move `row`.
    pub(super) fn room(&self, row: &Row) -> Room {
        self.gate.room(row)
    }

    /// Tries once to raise the watermarks to the applied write of `new`, beside the read that
    /// confirms it. The row has had that state, whatever the read shows (S18).
    #[boxed]
    pub(super) async fn raise_early(&self, new: Row, deadline: Instant) -> EarlyRaise {
        let protocol = self.checks.protocol;
        // A key's insert also succeeds in recreated tables, which only its parent row shows (S22).
        let is_allowed = self.purpose == Purpose::Reserve && protocol.parent.is_none();

        if let Some(urgency) = self.gate.early_urgency().filter(|_| is_allowed)
            && self.checks.confirm_declaration(deadline).await.unwrap_or(false)
        {
            let raised = protocol.send_raise(&new, urgency, deadline).await;
            return if raised.is_ok() { EarlyRaise::Done } else { EarlyRaise::Failed };
        }
        EarlyRaise::NotSent
    }

    /// Runs the steps after a confirmed write from `old` to `new`, which decide whether its IDs may
    /// be issued. After an error, they may not.
    #[boxed]
    pub(super) async fn after_write(
        &self,
        old: &Row,
        new: &Row,
        early: EarlyRaise,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        if self.purpose == Purpose::Advance {
            self.checks.protocol.raise_watermarks(new, deadline).await?;
            return Ok(Ownership::Owned);
        }
        self.gate.after_write(&self.checks, old, new, early, deadline).await
    }
}

/// What one move of a row has learned, across all of its attempts.
pub(crate) struct Checks<'a> {
    pub(crate) protocol: &'a Protocol,
    pub(crate) evidence: WatermarkReport,
    /// The last known state of the row before the first attempt.
    pub(crate) initial: Option<LamportTimestamp>,
    /// The protection that the latest attempt has obeyed (S32).
    declared: Declaration,
}

impl Checks<'_> {
    /// Checks the row against the watermarks and the journal, for an attempt that makes no claim.
    pub(crate) async fn compare_with_evidence(
        &mut self,
        start: Start,
        retry: &mut Retry,
    ) -> Result<Preparation, Error> {
        // A claim that is remembered from the time of a watermark store is now outdated.
        self.protocol.state.watermarks.forget_claimed();

        self.gather_evidence(&start.row, retry).await?;
        if self.has_new_declaration() {
            return Ok(Preparation::Repeat(start));
        }

        let start = self.check_or_repair(start, retry).await?;
        // If an operator has declared a watermark store during that check, the row's last writer
        // may be about to claim its range there, and must go first.
        if self.has_new_declaration() {
            return Ok(Preparation::Repeat(Start::known(start.row)));
        }
        Ok(Preparation::Ready(start))
    }

    /// Reads the evidence for one attempt. An earlier attempt's does not suffice, because the
    /// retries can span a crash (S17).
    pub(crate) async fn gather_evidence(
        &mut self,
        row: &Row,
        retry: &mut Retry,
    ) -> Result<(), Error> {
        let protocol = self.protocol;
        let new_key = protocol.check_new_key(row, retry.deadline);
        let evidence = self.refresh_evidence(row, Urgency::Reservation, retry);
        try_join(evidence, new_key).await?;
        Ok(())
    }

    /// Reads the watermarks, the decisions and, if that is due, the declaration.
    pub(crate) async fn refresh_evidence(
        &mut self,
        row: &Row,
        urgency: Urgency,
        retry: &mut Retry,
    ) -> Result<(), Error> {
        // Keep a watermark that contradicts the row, because its location may lose writes too.
        let unresolved = self.evidence.contradiction(Some(row)).cloned();

        let decisions = self.protocol.decisions_for_attempt(retry.deadline);
        let watermarks = self.protocol.read_evidence(urgency, retry);
        let (watermarks, decisions) = try_join(watermarks, decisions).await?;

        self.evidence = watermarks;
        self.evidence.decisions = decisions;
        self.evidence.found.extend(unresolved);
        self.protocol.state.watermarks.remember(&self.evidence, Some(row));
        Ok(())
    }

    /// Returns a row to write from that agrees with the evidence. If the stored row does not,
    /// repairs it or stops the sequence.
    pub(crate) async fn check_or_repair(
        &mut self,
        start: Start,
        retry: &mut Retry,
    ) -> Result<Start, Error> {
        let protocol = self.protocol;
        protocol.check_stop()?;

        let latest = protocol.state.latest(start.row);
        let row = if start.is_fresh { latest } else { self.catch_up(latest) };
        if self.evidence.verdict(Some(&row)) == Verdict::Continue {
            return Ok(Start { row, ..start });
        }

        // That row may just be outdated. Only one that is read after the evidence can show a loss.
        let row = protocol.read_or_repair(retry).await?;
        if matches!(self.evidence.verdict(Some(&row)), Verdict::DropLost | Verdict::InDoubt) {
            // A revival or a recovery may have closed the journal's entry since it was read (S27).
            self.evidence.decisions = protocol.refresh_decisions(retry.deadline).await?;
        }
        Ok(Start::fresh(protocol.repair_or_stop(&self.evidence, row, retry.deadline).await?))
    }

    /// Moves `row` up to a watermark that another client has raised, which saves a conflict or a
    /// serial read. If the stored row is behind that watermark, the conditional write fails.
    fn catch_up(&self, row: Row) -> Row {
        if let Some(found) = self.evidence.contradiction(Some(&row))
            && found.watermark.row.created == row.created
            && let Some(ahead) = hinted(&row, found.watermark.row.timestamp)
        {
            // After a long pause, that write may be just as old.
            if !self.protocol.contention.has_paused() {
                self.protocol.note_write(ahead.timestamp.node);
            }
            return ahead;
        }
        row
    }

    /// Raises the watermarks to the confirmed row `new`, unless that was done `early`. No ID may be
    /// in use without evidence of it, so a failure burns the range (S18).
    pub(crate) async fn finish_raise(
        &self,
        new: &Row,
        urgency: Urgency,
        early: EarlyRaise,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        if !self.confirm_declaration(deadline).await? {
            return Ok(Ownership::Burned);
        }
        match early {
            EarlyRaise::NotSent => self.protocol.raise_at(urgency, new, deadline).await?,
            // This raise must not be deferred on account of the one that has just failed.
            EarlyRaise::Failed => self.protocol.raise_at(Urgency::Immediate, new, deadline).await?,
            EarlyRaise::Done => {}
        }
        Ok(Ownership::Owned)
    }

    /// Returns whether the store still has the protection that the attempt has obeyed. An operator
    /// may have chosen another one during a slow write, so this reads the declaration unless that
    /// was done recently (S32).
    pub(crate) async fn confirm_declaration(&self, deadline: Instant) -> Result<bool, Error> {
        let journal = self.protocol.locations.journal(deadline);
        let check = || journal.confirm_settings();
        let checked = self.protocol.retry_locations(&mut Retry::until(deadline), check).await;
        checked.map_err(Error::after_change)?;
        Ok(!self.has_new_declaration())
    }

    /// Returns whether the store is now known to have another protection than the attempt obeys.
    pub(crate) fn has_new_declaration(&self) -> bool {
        self.protocol.locations.declaration() != self.declared
    }
}
