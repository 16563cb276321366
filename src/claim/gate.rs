//! The steps around a write if the store declares a watermark store (S29).
//!
//! # Why a claim prevents a duplicate
//!
//! The watermark store is a second database, which keeps the end of the last claimed range. After
//! its write to the row, a client *claims* the range there: one conditional write moves that
//! watermark to the end of the range, provided that it has not passed the start. The client issues
//! the IDs only after a definite response that this very write was committed.
//!
//! Suppose that the row goes back, and two clients both win 101 to 200 in it. The first claim moves
//! the watermark to 200. The second requires it to be at most 100, and fails. The same holds for
//! any two ranges that overlap, whenever the loss occurs and whether or not anybody notices it. The
//! loser burns its range, moves the row up to the watermark (`repair.rs`) and tries again.
//!
//! If the watermark store loses writes instead, the row still grants each range only once, and the
//! watermarks are raised to the rows again (S31). A duplicate therefore needs both databases to
//! lose the ID.
//!
//! The claim *after* the write is therefore what excludes overlapping ranges. The steps before the
//! write enforce stops, read the *decisions* (journal entries such as a drop), and avoid gaps and
//! futile writes. `evidence/claims.rs` sends the claim, and covers recreated sequences and drops.

use tokio::time::Instant;

use super::request::{CLAIM_WAIT, Ownership};
use crate::error::Error;
use crate::evidence::Urgency;
use crate::protocol::checks::{Preparation, Protection};
use crate::protocol::{Retry, Start};
use crate::runtime::{Backoff, boxed};
use crate::skip::guard::MIN_RESTART;
use crate::store::Row;
use crate::values::LamportTimestamp;

/// What the claims of one reservation need to remember.
pub(crate) struct State {
    /// The last known state of the row before the first attempt.
    initial: Option<LamportTimestamp>,
    /// When the latest attempt was ready to write.
    attempt_began: Instant,
    wait: Option<Wait>,
}

impl State {
    pub(crate) fn new(known: Option<Row>) -> Self {
        Self { initial: known.map(|row| row.timestamp), attempt_began: Instant::now(), wait: None }
    }
}

/// A wait for the claim of another client's write.
struct Wait {
    write: LamportTimestamp,
    end: Instant,
    backoff: Backoff,
}

impl Protection<'_> {
    /// Checks the row against the watermarks and the journal's decisions before a write. Repairs a
    /// row that is behind, and fails if the sequence must stop. The claim after the write relies on
    /// the decisions that are read here.
    ///
    /// Asks the caller to repeat this step if the store's protection has changed, or after a wait
    /// for another client's claim.
    pub(crate) async fn before_claimed_write(
        &mut self,
        start: Start,
        retry: &mut Retry,
    ) -> Result<Preparation, Error> {
        let protocol = self.protocol;

        // If the row is known to be claimed, the watermark store need not be read: the next claim
        // fails if that has moved on. In an outage it is read anyway, because a write that cannot
        // be claimed would leave a gap.
        let is_claimed = protocol.state.watermarks.take_claimed(&start.row)
            && protocol.current_outage().is_none();
        if is_claimed {
            self.refresh_evidence(&start.row, Urgency::Claimed, retry).await?;
        } else {
            self.gather_evidence(&start.row, retry).await?;
        }
        if self.has_new_declaration() {
            return Ok(Preparation::Repeat(start));
        }

        let checked = self.check_or_repair(start, retry).await?;

        // The row's last writer may have yet to claim its range. Claiming the next range first
        // would make that claim fail and leave a gap, so wait for it.
        let may_be_unclaimed = !is_claimed || checked.row.timestamp != start.row.timestamp;
        if may_be_unclaimed && self.yield_to_claim(&checked.row, retry.deadline).await {
            return Ok(Preparation::Repeat(Start::known(checked.row)));
        }

        self.claims.attempt_began = Instant::now();
        Ok(Preparation::Ready(checked))
    }

    /// Claims the IDs after `old` and up to `new` in the watermark store, and raises the other
    /// watermarks. Returns whether this client may issue those IDs.
    #[boxed]
    pub(crate) async fn after_claimed_write(
        &self,
        old: &Row,
        new: &Row,
        deadline: Instant,
    ) -> Result<Ownership, Error> {
        let protocol = self.protocol;
        let retry = &mut Retry::until(deadline);

        if self.send_claim(old, new, retry).await? == Ownership::Burned {
            // Show other clients that they need not wait for this claim.
            protocol.raise_watermarks(new, deadline).await?;
            // Deal with the likely causes before the next attempt: a loss, or a new decision.
            protocol.root().repair(deadline).await?;
            protocol.refresh_decisions(deadline).await?;
            return Ok(Ownership::Burned);
        }

        let may_be_lost = self.may_be_only_claimed(new, retry).await?;

        protocol.raise_at(Urgency::Claimed, new, deadline).await?;
        // If no other client has written the row, note the claim, so that the next reservation need
        // not read the watermark store. With rivals, that read is cheaper than a conflict.
        let had_no_rival = self.claims.initial == Some(old.timestamp);
        if had_no_rival {
            protocol.state.watermarks.set_claimed(new);
        }
        if may_be_lost {
            return Ok(Ownership::Burned);
        }

        // If an operator has meanwhile replaced or removed this watermark store, the new protection
        // may not know of the claim (S34).
        self.refresh_declaration(deadline).await?;
        Ok(if self.has_new_declaration() { Ownership::Burned } else { Ownership::Owned })
    }

    /// Sends the claim until the watermark store responds. If a request without a response has
    /// already stored it, the next one fails its condition, and the range is burned.
    async fn send_claim(
        &self,
        old: &Row,
        new: &Row,
        retry: &mut Retry,
    ) -> Result<Ownership, Error> {
        let protocol = self.protocol;
        let watermarks = &protocol.state.watermarks;
        let decisions = &self.evidence.decisions;
        let deadline = retry.deadline;

        let send = || {
            let parent_row = protocol.state.parent_row();
            protocol.locations.claim(watermarks, old, new, parent_row, decisions, deadline)
        };
        let claimed = protocol.retry_locations(retry, send).await;
        claimed.inspect_err(|_| watermarks.set_unraised(Some(*new)))
    }

    /// Returns whether the store may have lost the write, and compared the databases before the
    /// claim (S31). Only the watermark store would then have the range. An attempt that was faster
    /// than a comparison's delay rules that out, and so does a row that still shows it.
    async fn may_be_only_claimed(&self, new: &Row, retry: &mut Retry) -> Result<bool, Error> {
        if self.claims.attempt_began.elapsed() < MIN_RESTART {
            return Ok(false);
        }
        let found = self.protocol.read_and_complete(retry).await?;
        Ok(found.is_none_or(|row| row.timestamp != new.timestamp))
    }

    /// Pauses and returns `true` if the writer of `row` has yet to claim it, and still has time to.
    /// A claim of the next range would make that one fail, and leave a gap.
    pub(crate) async fn yield_to_claim(&mut self, row: &Row, deadline: Instant) -> bool {
        if !self.protocol.locations.awaits_claim(&self.evidence, row) {
            return false;
        }

        // Keep half of the remaining time for the write.
        let now = Instant::now();
        let end = now + CLAIM_WAIT.min(deadline.saturating_duration_since(now) / 2);

        // A wait for the same write continues, and keeps its end.
        self.claims.wait.take_if(|wait| wait.write != row.timestamp);
        let wait = self.claims.wait.get_or_insert(Wait {
            write: row.timestamp,
            end,
            backoff: Backoff::default(),
        });
        wait.backoff.wait(&self.protocol.rng, wait.end).await
    }
}
