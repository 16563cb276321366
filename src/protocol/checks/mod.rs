//! Protection against lost writes: the steps before and after each write of the row.
//!
//! A store has one protection, and each can be read without the other:
//!
//! - `claim.rs`, if the store declares a watermark store. `repair.rs` then undoes a loss.
//! - `skip.rs`, if it declares skip-ahead or `off`. `room.rs` shortens its waits.
//!
//! This file chooses between them, and has the step that they share: comparing the row with the
//! *evidence*. That consists of the watermarks, which are copies of confirmed rows kept elsewhere
//! (`watermarks.rs`), and the operators' decisions, such as a drop (`decisions.rs`). If the row
//! contradicts it, `position.rs` stops the sequence, `publish.rs` tells the other clients, and
//! `follow/` is how they listen. If the whole store has gone back, `restore.rs` stops the other
//! sequences too.

mod decisions;
mod flush;
mod lost_keys;
mod open;
mod position;
mod publish;
mod restore;
mod watermarks;

use futures_util::future::{join3, try_join};
use tokio::time::Instant;

pub(crate) use self::lost_keys::escalated;
pub(crate) use self::position::Position;
pub(crate) use self::publish::{Followers, publish};
pub(super) use self::watermarks::Opened;
use super::{Protocol, Retry, Start, hinted};
use crate::claim::request::Ownership;
use crate::crashes::Era;
use crate::error::Error;
use crate::evidence::{Declaration, Urgency, Verdict, WatermarkReport};
use crate::runtime::boxed;
use crate::store::Row;

/// Why a row is moved, which decides how it is protected against a loss.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Purpose {
    /// The IDs will be issued, so the row must not be behind a durable watermark (S17).
    Reserve,
    /// No ID is issued, so a rolled-back row may be moved. That is how it is recovered.
    Operator,
}

/// The outcome of a protection's steps before the write.
pub(crate) enum Preparation {
    /// The write may be sent, on condition of this row.
    Ready(Start),
    /// Something has changed meanwhile, so the steps must be repeated from this row.
    Repeat(Start),
}

/// The protection of one move of a row, across all of its attempts.
pub(crate) struct Protection<'a> {
    pub(crate) protocol: &'a Protocol,
    purpose: Purpose,
    pub(crate) evidence: WatermarkReport,
    /// The protection that the latest attempt has obeyed (S32).
    declared: Declaration,
    /// Used by `claim.rs`.
    pub(crate) claims: crate::claim::gate::State,
    /// Used by `skip.rs`: the era in which the latest attempt began, if the nodes are watched.
    pub(crate) era: Option<Era>,
}

impl<'a> Protection<'a> {
    pub(super) fn new(protocol: &'a Protocol, purpose: Purpose) -> Self {
        Self {
            protocol,
            purpose,
            evidence: WatermarkReport::default(),
            declared: Declaration::Off,
            claims: crate::claim::gate::State::new(protocol.state.row()),
            era: None,
        }
    }

    /// Runs the steps before a write, and returns the row that it must be conditional on.
    #[boxed]
    pub(super) async fn before_write(
        &mut self,
        mut start: Start,
        retry: &mut Retry,
    ) -> Result<Start, Error> {
        let protocol = self.protocol;
        if self.purpose == Purpose::Operator {
            protocol.check_new_key(&start.row, retry.deadline).await?;
            return self.check_or_repair(start, retry).await;
        }

        loop {
            self.declared = protocol.locations.declaration();
            let preparation = match self.declared {
                Declaration::Independent => self.before_claimed_write(start, retry).await?,
                Declaration::Skip { .. } | Declaration::Off => {
                    self.before_guarded_write(start, retry).await?
                }
            };
            match preparation {
                Preparation::Ready(ready) => return Ok(ready),
                Preparation::Repeat(latest) => start = latest,
            }
        }
    }

    /// Runs the steps after a confirmed write from `old` to `new`, which decide whether its IDs may
    /// be issued. After an error, they may not.
    #[boxed]
    pub(super) async fn after_write(
        &self,
        old: &Row,
        new: &Row,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        if self.purpose == Purpose::Operator {
            self.protocol.raise_watermarks(new, deadline).await?;
            return Ok(Ownership::Owned);
        }

        match self.declared {
            Declaration::Independent => {
                self.after_claimed_write(old, new, deadline).await.map_err(Error::after_change)
            }
            Declaration::Skip { .. } | Declaration::Off => {
                self.after_guarded_write(new, deadline).await
            }
        }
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
            self.protocol.note_write(ahead.timestamp.node);
            return ahead;
        }
        row
    }

    /// Reads the declaration after a write, unless that was done recently. An operator may have
    /// chosen another protection during a slow attempt (S32).
    pub(crate) async fn refresh_declaration(&self, deadline: Instant) -> Result<(), Error> {
        let journal = self.protocol.locations.journal(deadline);
        let check = || journal.confirm_settings();
        let checked = self.protocol.retry_locations(&mut Retry::until(deadline), check).await;
        checked.map_err(Error::after_change)
    }

    /// Returns whether the store is now known to have another protection than the attempt obeys.
    pub(crate) fn has_new_declaration(&self) -> bool {
        self.protocol.locations.declaration() != self.declared
    }
}

impl Protocol {
    /// Sends the reads that an attempt can share if it follows at once. That attempt still makes
    /// all of its checks, and reports any failure.
    #[boxed]
    pub(super) async fn read_ahead(&self, deadline: Instant) {
        // A read of a declared watermark store is never shared.
        let urgency = if self.locations.claims() { Urgency::Claimed } else { Urgency::Reservation };
        let watermarks = self.locations.read(&self.state.watermarks, urgency, deadline);
        let view = self.handle.guard().await_view(deadline);
        drop(join3(watermarks, self.decisions_for_attempt(deadline), view).await);
    }
}
