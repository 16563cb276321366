//! Reads of the row. Each of these builds on the one before it:
//!
//! 1. `read_serially` only reads, and retries.
//! 2. `read_and_complete` may also restore a partial row's other columns, or wait for a skip.
//! 3. `read_or_repair` also compares the row with the last known one. If it has gone back, the
//!    client repairs it where ranges are claimed (S30). Otherwise it asks all replicas (S37), and
//!    stops the sequence if none has the missing writes (S4).

use tokio::time::Instant;

use super::contention::is_congestion;
use super::handle::SequenceState;
use super::partial::{Completion, Reach};
use super::{Protocol, Retry};
use crate::error::Error;
use crate::runtime::boxed;
use crate::store::{Row, StoreErrorKind, StoreFuture};

impl Protocol {
    /// Retries a serial read of the row.
    pub(super) async fn read_serially(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        self.retry_read(retry, |protocol, until| protocol.store.read(protocol.name(), until)).await
    }

    /// Reads the row, and returns it even if it has gone back. Before that, it may write to
    /// [complete](Self::complete) a partial row, or wait for a skip that is due.
    #[boxed]
    pub(crate) async fn read_and_complete(&self, retry: &mut Retry) -> Result<Option<Row>, Error> {
        let mut reach = Reach::Quorum;
        loop {
            let found = self.read_serially(retry).await?;

            if let Some(row) = found
                && row.created.is_none()
                && let Completion::ReadAgain(next) = self.complete(row, reach, retry).await?
            {
                reach = next;
                retry.wait(&self.rng, &self.state).await?;
            } else if !self.await_crash_recovery(found.as_ref(), retry).await? {
                return self.interpret(found);
            }
        }
    }

    /// Returns `true` after a wait for a recovery, if one was due and `found` is behind the last
    /// known position. The recovery may move the row past it, so that is no reason to stop (S25).
    async fn await_crash_recovery(
        &self,
        found: Option<&Row>,
        retry: &mut Retry,
    ) -> Result<bool, Error> {
        let is_behind = SequenceState::shows_loss(self.state.row().as_ref(), found);
        match self.protection().crash_recovery() {
            Some(recovery) if is_behind && self.parent.is_none() => {
                recovery.await_if_due(self, retry).await
            }
            _ => Ok(false),
        }
    }

    /// Reads the row. If it has gone back, repairs it or stops the sequence.
    #[boxed]
    pub(crate) async fn read_or_repair(&self, retry: &mut Retry) -> Result<Row, Error> {
        // Other generators may advance the known row during the read, which is no contradiction.
        let known = self.state.row();
        let found = self.read_and_complete(retry).await?;
        let row = self.check_or_repair(known.as_ref(), found, retry).await?;

        // Only a change shows contention: the writer of the first row read may be long gone.
        if known.is_some_and(|known| known.timestamp != row.timestamp) {
            self.note_write(row.timestamp.node);
        }
        Ok(row)
    }

    /// Like [`read_or_repair`](Self::read_or_repair), but a row that this handle has never seen may
    /// be missing.
    pub(crate) async fn read_optional(&self, deadline: Instant) -> Result<Option<Row>, Error> {
        let known = self.state.row();
        let retry = &mut Retry::until(deadline);
        let found = self.read_and_complete(retry).await?;
        if known.is_none() && found.is_none() {
            return Ok(None);
        }
        self.check_or_repair(known.as_ref(), found, retry).await.map(Some)
    }

    /// Compares the row that a read has `found` with the one that was `known` when it was sent.
    ///
    /// If the row has lost writes, repairs it from a declared watermark store, or else stops the
    /// sequence.
    async fn check_or_repair(
        &self,
        known: Option<&Row>,
        mut found: Option<Row>,
        retry: &mut Retry,
    ) -> Result<Row, Error> {
        if self.may_lag(known, found.as_ref()) {
            found = self.read_after_lag(retry).await?;
        }

        let deadline = retry.deadline;
        if let Some(repaired) = self.repair_if_lost(known, found.as_ref(), deadline).await? {
            return Ok(repaired);
        }

        // The same value with another UUID in `node` normally shows lost writes (S4). But another
        // client's repair of a key also writes a new UUID at the same value. So for a key that was
        // claimed in a watermark store, accept the new UUID and check only the rest of the row.
        if let Some(known) = known
            && let Some(found) = found
            && found.is_key()
            && found.timestamp.value == known.timestamp.value
            && self.state.watermarks.was_claimed()
        {
            let with_new_node = Row { timestamp: found.timestamp, ..*known };
            let row = self.state.check_read(Some(&with_new_node), Some(found))?;
            self.state.continue_from(row);
            return Ok(row);
        }

        Ok(self.state.check_read(known, found)?)
    }

    /// Retries a read until it succeeds or the deadline passes.
    pub(crate) async fn retry_read<'a, T>(
        &'a self,
        retry: &mut Retry,
        read: impl Fn(&'a Self, Instant) -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        loop {
            let sent = Instant::now();
            let error = match read(self, retry.deadline).await {
                Ok(found) => {
                    self.outage.store_responded(&self.state);
                    return Ok(found);
                }
                Err(error) => error,
            };

            // With Paxos v1, the serial reads of clients that start together preempt each other.
            let took = sent.elapsed();
            if error.kind() == StoreErrorKind::Unknown && is_congestion(took) {
                retry.slow_down(took);
            }
            self.outage.failed(&error, &self.state);
            retry.read_failed(error, &self.state)?;
            retry.wait(&self.rng, &self.state).await?;
        }
    }

    /// Retries a request to the watermark locations. Unlike in [`retry_read`](Self::retry_read),
    /// success does not end an outage, because what has failed may not have been contacted.
    pub(crate) async fn retry_locations<'a, T>(
        &self,
        retry: &mut Retry,
        mut request: impl FnMut() -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        loop {
            let error = match request().await {
                Ok(response) => return Ok(response),
                Err(error) => error,
            };
            self.outage.failed(&error, &self.state);
            retry.read_failed(error, &self.state)?;
            retry.wait(&self.rng, &self.state).await?;
        }
    }
}
