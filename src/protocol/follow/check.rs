//! Checks one sequence against the store, and then discards its buffered IDs, stops or resumes it.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::error::{Error, StopCause};
use crate::evidence::{Kind, Urgency, Verdict, WatermarkReport};
use crate::protocol::checks::publish_keys;
use crate::protocol::handle::StoreHandle;
use crate::protocol::{Protocol, Retry};
use crate::runtime::{ClientRng, Entropy, boxed};
use crate::store::{DurableWatermark, Row};
use crate::values::SequenceName;

pub(super) const CHECK_TIMEOUT: Duration = Duration::from_secs(4);

/// Why a sequence is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// A possibly stale read showed a loss. Stops the sequence if that is confirmed.
    Suspicion,
    /// A recovery has asked for evidence. Keeps the buffered IDs, unless the check finds a loss.
    Request,
    /// A loss was reported. Discards buffered IDs, which another client may have reserved
    /// again.
    Loss,
    /// An operator advanced the sequence. Discards the buffered IDs up to its floor.
    Advance,
    /// An operator or a skip changed the sequence in another way. Discards all buffered IDs.
    Change,
}

impl Reason {
    /// Returns a reason with the effects of both.
    pub(super) fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Suspicion, reason) | (reason, Self::Suspicion) => reason,
            (Self::Request, _) => other,
            _ if self == other || other == Self::Request => self,
            _ => Self::Change,
        }
    }

    /// Returns whether an operator may have recovered the sequence.
    pub(super) fn is_from_operator(self) -> bool {
        matches!(self, Self::Advance | Self::Change)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Done,
    /// The sequence is stopped because of a loss.
    Lost,
    /// The check could not be completed.
    Retry,
}

/// Brings the generators of one sequence into line with the store, and publishes any loss.
///
/// Depending on `reason`, that discards buffered IDs, stops the sequence, or resumes one that an
/// operator has recovered.
#[boxed]
pub(super) async fn check(
    store: &StoreHandle,
    name: &SequenceName,
    reason: Reason,
    entropy: Arc<dyn Entropy>,
) -> Outcome {
    // If this handle has not opened the sequence, it has no buffered IDs that could be outdated.
    if store.tracked(name).is_none() {
        return Outcome::Done;
    }
    let Ok(rng) = ClientRng::draw(entropy) else { return Outcome::Retry };
    let mut protocol = Protocol::new(store, name, rng);
    let deadline = Instant::now() + CHECK_TIMEOUT;

    let mut result = protocol.refresh(reason, deadline).await;
    if reason.is_from_operator() && matches!(result, Err(Error::Stopped(_))) {
        result = protocol.resume(store, deadline).await;
        // The recovery may have missed keys that only this host has watermarks for, so check them
        // (S20). Resuming has replaced the sequence's state, which takes a new `Protocol`.
        if result.is_ok() && protocol.state.row().is_some_and(|row| row.is_per_key()) {
            protocol = Protocol::new(store, name, protocol.rng.clone());
            result = protocol.check_recent_keys(deadline).await;
        }
    }

    // S19: publish even an old stop, because a restore may have erased its evidence.
    let result = protocol.publish_if_lost(result, deadline).await;

    // The store may also have lost a drop that only this host remembers. Refreshing the decisions
    // copies that back to the store (S27).
    if matches!(reason, Reason::Loss | Reason::Request)
        && matches!(result, Err(Error::Stopped(_)))
        && protocol.refresh_decisions(deadline).await.is_err_and(|error| error.is_retryable())
    {
        return Outcome::Retry;
    }

    match result {
        Err(Error::Stopped(stop)) if stop.cause.is_loss() => {
            publish_keys(store, &protocol.state);
            Outcome::Lost
        }
        Ok(()) | Err(Error::Stopped(_) | Error::NotAdopted { .. } | Error::IsKey { .. }) => {
            Outcome::Done
        }
        Err(_) => Outcome::Retry,
    }
}

impl Protocol {
    /// Checks the row of a running sequence. After a notice, also discards its buffered IDs.
    async fn refresh(&self, reason: Reason, deadline: Instant) -> Result<(), Error> {
        self.state.check()?;

        let mut floor = None;
        if reason == Reason::Advance {
            let journal = self.locations.journal(deadline);
            floor = journal.read(Kind::Floor, self.name()).await.ok().flatten();
        }
        let checked = self.find_unpublished(deadline).await;

        // If the read failed, the remembered row still covers every buffered ID.
        if let Some(row) = self.state.row()
            && !matches!(reason, Reason::Suspicion | Reason::Request)
        {
            self.discard(&row, floor.map(|entry| entry.to_floor(&row)));
        }

        // A concurrent reservation may have stopped the sequence.
        self.state.check()?;
        checked.map(drop)
    }

    /// Burns every ID reserved up to `row`, or only up to `floor`, including those of a reservation
    /// in flight (S14).
    fn discard(&self, row: &Row, floor: Option<i64>) {
        let value = row.timestamp.value;
        let floor = match floor {
            Some(floor) if row.definition().is_beyond(value, floor) => floor,
            _ => value,
        };

        // S15: a strict sequence has no buffer, so a floor could only cause a needless gap.
        if !row.definition().is_strict() {
            self.state.raise_floor(floor, row);
            let sequence = self.name();
            tracing::info!(%sequence, through = floor, "discarded buffered IDs after a notice");
        }
    }

    /// Lets a stopped sequence be reopened on `store` if it is recovered. Otherwise returns the
    /// stop.
    async fn resume(&self, store: &StoreHandle, deadline: Instant) -> Result<(), Error> {
        let Err(stop) = self.state.check() else { return Ok(()) };
        let mut retry = Retry::until(deadline);

        // Read the watermarks first, or a concurrent reservation would look like a loss (S17).
        let mut evidence = self.read_evidence(Urgency::Immediate, &mut retry).await?;
        evidence.decisions = self.refresh_decisions(deadline).await?;
        let found = self.read_and_complete(&mut retry).await?;

        // A row that is only behind its watermarks passes here, so that `is_recovered` rejects it
        // below and the operator gets a warning.
        let is_usable = |row: &Row| {
            let verdict = evidence.verdict(Some(row));
            matches!(verdict, Verdict::Continue | Verdict::Behind(_)) && row.validate().is_ok()
        };
        let Some(row) = found.filter(is_usable) else {
            return Err(stop.into());
        };
        let sequence = self.name();
        let value = row.timestamp.value;

        // If a key has caused the stop, that very key must be back at the value that was seen. The
        // operator may have recovered only other keys (S20).
        if let StopCause::KeyRolledBack { name, seen, .. } = &stop.cause {
            let key = self.retry_read(&mut retry, |p, until| p.store.read(name, until)).await?;
            if key.is_none_or(|key| row.definition().is_beyond(*seen, key.timestamp.value)) {
                tracing::warn!(%sequence, "the sequence stays stopped until `{name}` is at {seen}");
                return Err(stop.into());
            }
        }

        if !self.is_recovered(&row, &stop.cause, &evidence) {
            tracing::warn!(
                %sequence,
                value,
                hint = stop.hint(),
                "the sequence stays stopped, because continuing from its row could reissue IDs"
            );
            return Err(stop.into());
        }

        store.resume(&self.state, row);
        tracing::info!(%sequence, value, "the sequence has resumed");
        Ok(())
    }

    /// Returns whether the `cause` of a stop is resolved, and `row` has reached every position that
    /// this client knows of (S20). Besides the stored `evidence`, that includes the positions in
    /// its memory, because it may have failed to publish them.
    pub(super) fn is_recovered(
        &self,
        row: &Row,
        cause: &StopCause,
        evidence: &WatermarkReport,
    ) -> bool {
        let remembered = self.state.row();
        let is_resolved = match cause {
            // Only an operator's revival or recovery ends these stops, and both give the row a new
            // identity. A row with the old identity may just have been restored from a backup.
            StopCause::Retired | StopCause::KeyRolledBack { .. } => {
                remembered.is_none_or(|old| old.created != row.created)
            }
            StopCause::RolledBack { seen, .. } => {
                !row.definition().is_beyond(seen.value, row.timestamp.value)
            }
            // S16: this process still has the old file open.
            StopCause::Gone(_) => false,
            _ => true,
        };

        let mut known = self.state.watermarks.evidence();
        known.extend(remembered.map(|old| DurableWatermark::new(old, evidence.instance)));
        // A sequence that now runs in the other direction would return to its old IDs.
        let direction = |row: &Row| row.definition().increment_by().signum();
        let is_passed = |old: &DurableWatermark| {
            direction(&old.row) == direction(row) && !old.contradicts(Some(row))
        };

        is_resolved
            && known.iter().all(is_passed)
            && evidence.verdict(Some(row)) == Verdict::Continue
    }
}
