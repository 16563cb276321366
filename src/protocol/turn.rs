//! Delays a write while other clients are writing the same row.
//!
//! Paxos v1 does not queue transactions. Those that overlap preempt each other, and a dozen of them
//! can all time out. Clients that contend for a row therefore wait in line (`place.rs`). Without a
//! waiting list, they back off for a random time. Uniqueness depends on neither.

use std::time::Duration;

use tokio::time::{Instant, sleep, sleep_until};

use super::kept_turn::KeptTurn;
use super::place::{ListClock, Place};
use super::{Protocol, Retry, hinted};
use crate::error::Error;
use crate::runtime::boxed;
use crate::store::{Row, StoreError, WaitingList};

/// The most that earlier failures add to the backoff. With more, other clients can starve this one.
const MAX_GROWTH: Duration = Duration::from_millis(500);

/// Decides when the attempts of one call may write.
pub(super) struct Turn<'a> {
    protocol: &'a Protocol,
    /// `None` if there is no list, or it has failed during this call.
    list: Option<&'a dyn WaitingList>,
    place: Option<Place<'a>>,
    /// The turn that the client keeps for its next reservation, if this one succeeds.
    kept: Option<KeptTurn>,
    /// The longest random delay. It follows the duration of failed writes, which grows with the
    /// number of clients that wrote at once.
    backoff: Duration,
}

impl<'a> Turn<'a> {
    pub(super) fn new(protocol: &'a Protocol, list: Option<&'a dyn WaitingList>) -> Self {
        protocol.contention.begin();
        let place = list.and_then(|list| Place::resume(protocol, list));
        Self { protocol, list, place, kept: None, backoff: Duration::ZERO }
    }

    /// Returns whether the client must join the line before it writes.
    pub(super) fn needs_place(&self) -> bool {
        let contention = &self.protocol.contention;
        let may_have_rivals = contention.is_starting() || contention.is_expected();
        self.list.is_some() && self.place.is_none() && may_have_rivals
    }

    /// Records a write that `took` this long to conflict or time out.
    pub(super) fn failed(&mut self, took: Duration) {
        // A long delay at the front of the line would hold up everybody behind.
        let is_in_line = self.list.is_some() && self.place.is_some();
        let growth = if is_in_line { Duration::ZERO } else { (self.backoff * 2).min(MAX_GROWTH) };
        self.backoff = took + growth;
        self.protocol.contention.note_conflict();
    }

    /// Waits until the client may write, and returns a later state of `row` if it finds one.
    #[boxed]
    pub(super) async fn wait(&mut self, row: Row, retry: &mut Retry) -> Result<Row, Error> {
        let protocol = self.protocol;
        if !protocol.contention.is_expected() && !self.needs_place() {
            return Ok(row);
        }

        let may_write = self.wait_in_line(retry.deadline).await.unwrap_or_else(|error| {
            tracing::debug!(sequence = %protocol.name(), %error, "cannot use the waiting list");
            self.list = None;
            true
        });
        // A starting client that has found the line empty is alone.
        if may_write && !protocol.contention.is_expected() {
            return Ok(row);
        }
        if !self.backoff.is_zero() {
            sleep(self.backoff.min(retry.remaining() / 2).mul_f64(protocol.rng.fraction())).await;
        }

        // A line that has let nobody write is no reason to fail.
        let latest = protocol.peek(row, retry).await?;
        if !may_write && latest != row {
            self.leave().await;
            sleep_until(retry.deadline).await;
            retry.check(&protocol.state)?;
        }
        Ok(latest)
    }

    /// Returns `false` if other clients were ahead until it was too late to write.
    async fn wait_in_line(&mut self, deadline: Instant) -> Result<bool, StoreError> {
        self.kept = None;

        // After a conflict, the client at the front keeps its turn until its ticket expires.
        let has_turn = self.place.as_ref().is_some_and(Place::is_held);
        let Some(list) = self.list.filter(|_| !has_turn) else { return Ok(true) };

        let clock = match self.protocol.contention.take_first_clock() {
            Some(clock) => clock,
            None => ListClock::read(list, self.protocol.name(), deadline).await?,
        };
        let place = self.place.insert(Place::last(self.protocol, list, clock));
        let is_at_front = place.reach_front(deadline).await?;
        self.backoff = Duration::ZERO;
        Ok(is_at_front)
    }

    /// Gives up the client's place after a write, unless it will probably write again at once.
    pub(super) async fn leave_or_keep(&mut self) {
        if let Some(place) = self.place.as_mut().filter(|_| self.kept.is_none()) {
            self.kept = place.keep().await;
        }
        if self.kept.is_none() {
            self.leave().await;
        }
    }

    /// Ends the call.
    pub(super) async fn finish(mut self, has_succeeded: bool) {
        let contention = &self.protocol.contention;
        contention.end(has_succeeded);
        match self.kept.filter(|_| has_succeeded) {
            Some(kept) => contention.turn.hold(self.protocol, kept),
            None => self.leave().await,
        }
    }

    /// Gives up the client's place, if it has one.
    async fn leave(&mut self) {
        if let Some(place) = self.place.take() {
            place.leave().await;
        }
    }
}

impl Protocol {
    /// Refreshes `row` with the store's cheapest read. The result is only a hint (S4).
    pub(super) async fn peek(&self, row: Row, retry: &mut Retry) -> Result<Row, Error> {
        let Some(peek) = self.store.peek(self.name(), retry.deadline) else {
            return self.read_or_repair(retry).await;
        };
        // If the peek fails, the write will report any real problem.
        let Ok(Some(found)) = peek.await else { return Ok(row) };
        Ok(hinted(&row, found).inspect(|_| self.note_write(found.node)).unwrap_or(row))
    }
}
