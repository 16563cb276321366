//! The steps around each write of a reservation. `mod.rs` explains why they prevent a duplicate.
//!
//! The claim after the write is what excludes overlapping ranges. The steps before the write
//! enforce stops, read the journal, and avoid gaps and futile writes.

use tokio::time::Instant;

use super::request;
use super::request::CLAIM_WAIT;
use crate::crashes::MIN_RESTART;
use crate::error::Error;
use crate::evidence::Urgency;
use crate::protocol::checks::{Checks, EarlyRaise};
use crate::protocol::headroom::Room;
use crate::protocol::protection::{Gate, Ownership, Preparation, Step};
use crate::protocol::{Protocol, Retry, Start};
use crate::runtime::Backoff;
use crate::store::Row;
use crate::values::LamportTimestamp;

/// Claims the range of one reservation.
pub(super) struct ClaimGate {
    /// When the latest attempt was ready to write.
    attempt_began: Instant,
    wait: Option<Wait>,
}

/// A wait for the claim of another client's write.
struct Wait {
    write: LamportTimestamp,
    end: Instant,
    backoff: Backoff,
}

impl Gate for ClaimGate {
    fn before_write<'a>(
        &'a mut self,
        checks: &'a mut Checks<'_>,
        start: Start,
        retry: &'a mut Retry,
    ) -> Step<'a, Preparation> {
        Box::pin(self.prepare(checks, start, retry))
    }

    fn room(&self, _: &Row) -> Room {
        Room::UNLIMITED
    }

    /// A watermark that precedes a failed claim could look like a loss in both databases (S30).
    fn early_urgency(&self) -> Option<Urgency> {
        None
    }

    fn after_write<'a>(
        &'a self,
        checks: &'a Checks<'_>,
        old: &'a Row,
        new: &'a Row,
        _: EarlyRaise,
        deadline: Instant,
    ) -> Step<'a, Ownership> {
        Box::pin(async move {
            self.claim(checks, old, new, deadline).await.map_err(Error::after_change)
        })
    }
}

impl ClaimGate {
    pub(super) fn new() -> Self {
        Self { attempt_began: Instant::now(), wait: None }
    }

    /// Checks the row against the watermarks and the journal's decisions before a write. Repairs a
    /// row that is behind, and fails if the sequence must stop. The claim after the write relies on
    /// the decisions that are read here.
    ///
    /// Asks the caller to repeat this step if the store's protection has changed, or after a wait
    /// for another client's claim.
    async fn prepare(
        &mut self,
        checks: &mut Checks<'_>,
        start: Start,
        retry: &mut Retry,
    ) -> Result<Preparation, Error> {
        let protocol = checks.protocol;

        // If the row is known to be claimed, the watermark store need not be read: the next claim
        // fails if that has moved on. In an outage it is read anyway, because a write that cannot
        // be claimed would leave a gap.
        let is_claimed = protocol.state.watermarks.take_claimed(&start.row)
            && protocol.current_outage().is_none();
        if is_claimed {
            checks.refresh_evidence(&start.row, Urgency::Claimed, retry).await?;
        } else {
            checks.gather_evidence(&start.row, retry).await?;
        }
        if checks.has_new_declaration() {
            return Ok(Preparation::Repeat(start));
        }

        let checked = checks.check_or_repair(start, retry).await?;

        // The row's last writer may have yet to claim its range. Claiming the next range first
        // would make that claim fail and leave a gap, so wait for it.
        let may_be_unclaimed = !is_claimed || checked.row.timestamp != start.row.timestamp;
        if may_be_unclaimed && self.yield_to_claim(checks, &checked.row, retry.deadline).await {
            return Ok(Preparation::Repeat(Start::known(checked.row)));
        }

        self.attempt_began = Instant::now();
        Ok(Preparation::Ready(checked))
    }

    /// Claims the IDs after `old` and up to `new` in the watermark store, and raises the other
    /// watermarks. Returns whether this client may issue those IDs.
    async fn claim(
        &self,
        checks: &Checks<'_>,
        old: &Row,
        new: &Row,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        let protocol = checks.protocol;
        let retry = &mut Retry::until(deadline);

        if send_claim(checks, old, new, retry).await? == Ownership::Burned {
            // Show other clients that they need not wait for this claim.
            protocol.raise_watermarks(new, deadline).await?;
            // Deal with the likely causes before the next attempt: a loss, or a new decision.
            protocol.root().repair(deadline).await?;
            protocol.refresh_decisions(deadline).await?;
            return Ok(Ownership::Burned);
        }

        let may_be_lost = self.may_be_only_claimed(protocol, new, retry).await?;

        protocol.raise_at(Urgency::Claimed, new, deadline).await?;
        // If no other client has written the row, remember the claim, so that the next reservation
        // need not read the watermark store. With rivals, that read is cheaper than a conflict.
        let had_no_rival = checks.initial == Some(old.timestamp);
        if had_no_rival {
            protocol.state.watermarks.set_claimed(new);
        }
        if may_be_lost {
            return Ok(Ownership::Burned);
        }

        // If an operator has meanwhile replaced or removed this watermark store, the new protection
        // may not know of the claim (S34).
        let is_declared = checks.confirm_declaration(deadline).await?;
        Ok(if is_declared { Ownership::Owned } else { Ownership::Burned })
    }

    /// Returns whether the store may have lost the write, and reconciled the databases before the
    /// claim (S31). Only the watermark store would then have the range. An attempt that was faster
    /// than a reconciliation's delay rules that out, and so does a row that still shows it.
    async fn may_be_only_claimed(
        &self,
        protocol: &Protocol,
        new: &Row,
        retry: &mut Retry,
    ) -> Result<bool, Error> {
        if self.attempt_began.elapsed() < MIN_RESTART {
            return Ok(false);
        }
        let found = protocol.read_and_complete(retry).await?;
        Ok(found.is_none_or(|row| row.timestamp != new.timestamp))
    }

    /// Pauses and returns `true` if the writer of `row` has yet to claim it, and still has time to.
    /// A claim of the next range would make that one fail, and leave a gap.
    async fn yield_to_claim(&mut self, checks: &Checks<'_>, row: &Row, deadline: Instant) -> bool {
        if !checks.protocol.locations.awaits_claim(&checks.evidence, row) {
            return false;
        }

        // Keep half of the remaining time for the write.
        let now = Instant::now();
        let end = now + CLAIM_WAIT.min(deadline.saturating_duration_since(now) / 2);

        // A wait for the same write continues, and keeps its end.
        self.wait.take_if(|wait| wait.write != row.timestamp);
        let wait = self.wait.get_or_insert(Wait {
            write: row.timestamp,
            end,
            backoff: Backoff::default(),
        });
        wait.backoff.wait(&checks.protocol.rng, wait.end).await
    }
}

/// Sends the claim until the watermark store responds. If a request without a response has
/// already stored it, the next one fails its condition, and the range is burned.
async fn send_claim(
    checks: &Checks<'_>,
    old: &Row,
    new: &Row,
    retry: &mut Retry,
) -> Result<Ownership, Error> {
    let protocol = checks.protocol;
    let watermarks = &protocol.state.watermarks;
    let decisions = &checks.evidence.decisions;
    let deadline = retry.deadline;

    let send = || {
        let parent_row = protocol.state.parent_row();
        request::claim(&protocol.locations, watermarks, old, new, parent_row, decisions, deadline)
    };
    let claimed = protocol.retry_locations(retry, send).await;
    claimed.inspect_err(|_| watermarks.set_unraised(Some(*new)))
}
