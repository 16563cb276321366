//! Sends one conditional write, and decides whether this client has won its range.
//!
//! There are only two proofs (S1): an *applied* response or, after an unknown outcome, a serial
//! read that shows the attempt's UUID and value. Without one, the range is never used.
//!
//! Under contention, clients take turns to write (`turn.rs`). For a key, the client also confirms
//! the parent row, which shows whether the whole sequence is still in service.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::future::{join, select};
use tokio::time::{Instant, sleep};

use super::checks::{EarlyRaise, Move};
use super::contention::is_congestion;
use super::handle::WriteOrder;
use super::pending::Pending;
use super::protection::Ownership;
use super::turn::Turn;
use super::{Protocol, Retry, hinted};
use crate::error::Error;
use crate::runtime::{Tag, boxed};
use crate::store::{Change, Row, StoreError, StoreErrorKind, StoreFuture, Swapped};
use crate::values::LamportTimestamp;

/// The pause between peeks while a write may still be applied. The client must notice that write
/// before the next one replaces it, and other clients may be waiting for its claim.
const DOUBT_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The outcome of one attempt.
pub(super) enum Attempt {
    /// This client has won the range.
    Ours,
    /// The attempt is abandoned. `row` is the latest state from a read or a hint.
    NotOurs { row: Row },
    /// Like `NotOurs`, but the client has already waited for its turn.
    RetryNow { row: Row },
    /// The attempt is abandoned, and the row must be read before the next one.
    ReadAgain,
}

impl Protocol {
    /// Moves the row to `target`, on condition that it is still `old`.
    pub(super) async fn send_write(
        &self,
        old: &Row,
        target: LamportTimestamp,
        pending: &mut Pending<'_>,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        let name = self.name();
        let change = Change::Move { to: target };

        // SQLite can write the reservation record in the same transaction; a cluster cannot.
        if let Some(write) = pending.swap_and_record(&*self.store, name, old, deadline) {
            return write.await;
        }
        // A key has no row until its first reservation inserts one (S21).
        if old.is_absent_key() {
            return self.store.insert(name, &old.changed(change), deadline).await;
        }
        self.store.swap(name, old, change, deadline).await
    }

    /// Decides whether this client has won the range, after the store has reported its write from
    /// `old` to `target` as *applied*. That response suffices unless the row contradicts it.
    pub(super) async fn confirm_applied(
        &self,
        old: &Row,
        target: LamportTimestamp,
        retry: &mut Retry,
    ) -> Result<Attempt, Error> {
        self.outage.store_responded(&self.state);

        let moved = old.changed(Change::Move { to: target });
        if self.repairs() {
            // This client will also claim the range in the watermark store, which keeps the IDs
            // unique even if the row had gone back. So it only updates its last known position.
            self.state.raise(moved);
        } else if self.state.check_write(old, moved)? == WriteOrder::Overtaken {
            // The row may have reached that later value after this write. But it may also have been
            // there before and lost writes, so the range is not used (S4).
            retry.add_doubt(
                "the write was applied, but a later value was observed before its response arrived",
            );
            self.counts.unknown.fetch_add(1, Ordering::Relaxed);
            return Ok(Attempt::ReadAgain);
        }

        // The write also succeeds on a dropped sequence, which this read notices too (S27).
        let parent = self.confirm_parent(retry.deadline);
        let (own, parent) = join(self.confirm_or_repair(target, retry), parent).await;
        let confirmed = own.and_then(|ownership| parent.map(|()| ownership));
        if confirmed.inspect_err(|error| self.count_if_unknown(error))? == Ownership::Burned {
            return Ok(Attempt::ReadAgain);
        }
        Ok(Attempt::Ours)
    }

    /// Abandons a write that was *not applied*. `found` is the winner's write, if the store tells.
    pub(super) fn concede(
        &self,
        old: &Row,
        found: Option<LamportTimestamp>,
        retry: &mut Retry,
    ) -> Attempt {
        self.outage.store_responded(&self.state);
        retry.conflicts = retry.conflicts.saturating_add(1);
        self.counts.conflicts.fetch_add(1, Ordering::Relaxed);

        let Some(found) = found else { return Attempt::ReadAgain };
        self.note_write(found.node);
        match hinted(old, found) {
            Some(row) => Attempt::NotOurs { row },
            None => Attempt::ReadAgain,
        }
    }

    /// Determines the outcome of a write from `old` to `target`, which `took` this long to fail.
    pub(super) async fn read_back(
        &self,
        error: StoreError,
        took: Duration,
        old: &Row,
        target: LamportTimestamp,
        turn: &mut Turn<'_>,
        retry: &mut Retry,
    ) -> Result<Attempt, Error> {
        self.outage.failed(&error, &self.state);
        let is_unknown = error.kind() == StoreErrorKind::Unknown;
        retry.write_failed(error, &self.state)?;

        // Any other kind of error means that the write was not applied.
        if !is_unknown {
            return Ok(Attempt::ReadAgain);
        }
        self.counts.unknown.fetch_add(1, Ordering::Relaxed);

        // With Paxos v1, a serial read preempts other clients as a write does. If every client that
        // has timed out read the row at once, they would all time out again.
        let is_alone =
            Tag::of(old.timestamp.node) == self.rng.tag() && !self.contention.is_expected();
        let can_peek = self.store.peek(self.name(), retry.deadline).is_some();
        let awaits_turn = is_congestion(took) && !is_alone && can_peek;
        if awaits_turn {
            turn.failed(took);
            let applied = self.until_applied(*old, target, retry.deadline);
            let row = select(turn.wait(*old, retry), applied).await.factor_first().0?;
            if row.timestamp != old.timestamp && row.timestamp != target {
                // Another client has written since, so no read could prove ownership.
                return Ok(Attempt::RetryNow { row });
            }
        }

        // The write may have been applied (S3). Only its own UUID in the row proves that, because a
        // later value could have followed another client's write instead.
        let found = self.read_or_repair(retry).await?;
        if found.timestamp == target {
            // S1: the second proof of ownership, a serial read of this attempt's UUID and value.
            self.check_write_times(&found)?;
            self.confirm_parent(retry.deadline).await?;
            return Ok(Attempt::Ours);
        }

        // The write may still be applied later, so this attempt is never used (S3). A client that
        // has waited for its turn retries at once, unless another client has written.
        if awaits_turn && found.timestamp == old.timestamp {
            return Ok(Attempt::RetryNow { row: found });
        }
        Ok(Attempt::NotOurs { row: found })
    }

    /// Completes only if a peek shows that the write from `old` to `target` has been applied.
    #[boxed]
    async fn until_applied(
        &self,
        old: Row,
        target: LamportTimestamp,
        deadline: Instant,
    ) -> Result<Row, Error> {
        loop {
            match self.peek(old, &mut Retry::until(deadline)).await? {
                row if row.timestamp == target => return Ok(row),
                row if row == old => sleep(DOUBT_POLL_INTERVAL).await,
                _ => return std::future::pending().await,
            }
        }
    }

    /// Runs the protection's steps after a confirmed write. They may burn the range.
    pub(super) async fn protect(
        &self,
        steps: &Move<'_>,
        old: &Row,
        target: LamportTimestamp,
        early: EarlyRaise,
        retry: &mut Retry,
    ) -> Result<Attempt, Error> {
        let confirmed = Row { timestamp: target, ..*old };
        let ownership = steps.after_write(old, &confirmed, early, retry.deadline).await;

        match ownership.inspect_err(|error| self.count_if_unknown(error))? {
            Ownership::Owned => Ok(Attempt::Ours),
            Ownership::Burned => {
                retry.add_doubt("the write was applied, but the protection has burned its range");
                Ok(Attempt::ReadAgain)
            }
        }
    }

    fn count_if_unknown(&self, error: &Error) {
        if error.is_unknown() {
            self.counts.unknown.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Retries an idempotent write until the store responds or the deadline passes. Returns the
    /// outcome of the last attempt.
    ///
    /// S3: even after *not applied*, an earlier attempt may have been applied, possibly late.
    pub(crate) async fn write<'a>(
        &'a self,
        retry: &mut Retry,
        write: impl Fn(&'a Self, Instant) -> StoreFuture<'a, Swapped>,
    ) -> Result<Swapped, Error> {
        loop {
            match write(self, retry.deadline).await {
                Ok(swapped) => return Ok(swapped),
                Err(error) => retry.write_failed(error, &self.state)?,
            }
            retry.wait(&self.rng, &self.state).await?;
        }
    }
}
