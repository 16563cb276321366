//! Claims a confirmed range in the watermark store, which alone then makes it unique (S29).

use tokio::time::Instant;

use super::Protection;
use crate::error::Error;
use crate::evidence::{CLAIM_WAIT, MIN_RESTART, Urgency};
use crate::protocol::Retry;
use crate::runtime::{Backoff, boxed};
use crate::store::Row;
use crate::values::LamportTimestamp;

/// A wait for the claim of another client's write.
pub(super) struct Wait {
    write: LamportTimestamp,
    end: Instant,
    backoff: Backoff,
    /// See [`Protection::take_yielded`].
    has_yielded: bool,
}

impl Protection<'_> {
    /// Pauses and returns `true` if the writer of `row` has yet to claim it. A claim of the next
    /// range would make that one fail, and leave a gap.
    pub(super) async fn yields_to_claim(&mut self, row: &Row, deadline: Instant) -> bool {
        if !self.protocol.locations.awaits_claim(&self.evidence, row) {
            return false;
        }
        // S13: keep half of the remaining time for the write.
        let now = Instant::now();
        let end = now + CLAIM_WAIT.min(deadline.saturating_duration_since(now) / 2);
        self.wait.take_if(|wait| wait.write != row.timestamp);
        let wait = self.wait.get_or_insert(Wait {
            write: row.timestamp,
            end,
            backoff: Backoff::default(),
            has_yielded: true,
        });
        wait.backoff.wait(&self.protocol.rng, wait.end).await
    }

    /// Returns whether the client has waited for another client's claim. Each wait is reported once.
    pub(in crate::protocol) fn take_yielded(&mut self) -> bool {
        self.wait.as_mut().is_some_and(|wait| std::mem::take(&mut wait.has_yielded))
    }

    /// Claims the IDs from `old` to `new`, and returns whether this client owns them.
    #[boxed]
    pub(super) async fn claim(
        &self,
        old: &Row,
        new: &Row,
        deadline: Instant,
    ) -> Result<bool, Error> {
        let (protocol, retry) = (self.protocol, &mut Retry::until(deadline));
        let (state, decisions) = (&protocol.state, &self.evidence.decisions);
        let send = || {
            protocol.locations.claim(
                &state.watermarks,
                (old, new),
                state.parent_row(),
                decisions,
                deadline,
            )
        };
        let claimed = protocol.retry_locations::<bool>(retry, send).await;
        if !claimed.inspect_err(|_| state.watermarks.set_unraised(Some(*new)))? {
            // Other clients need not wait for this claim, and this one's view may be outdated.
            protocol.raise_watermarks(new, deadline).await?;
            protocol.root().repair(deadline).await?;
            protocol.refresh_decisions(deadline).await?;
            return Ok(false);
        }
        // A client of release 0.1.4 does not claim, so a crash may have let it take the range.
        let is_owned = self.began.elapsed() < MIN_RESTART
            || protocol
                .read_and_complete(retry)
                .await?
                .is_some_and(|row| row.timestamp == new.timestamp);
        protocol.raise_at(Urgency::Claimed, new, deadline).await?;
        // A client with rivals reads their watermarks first, which is cheaper than a conflict.
        if self.known == Some(old.timestamp) {
            state.watermarks.set_claimed(new);
        }
        // S34: an operator who replaces the watermark store does not see a late claim.
        Ok(is_owned && !self.has_new_declaration(deadline).await?)
    }
}
