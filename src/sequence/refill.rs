//! The slow path: waiting for IDs, refilling the buffer and reserving dedicated ranges.
//!
//! Callers that find the buffer empty join the prefetch in flight, or start a reservation if there
//! is none. See `protocol/mod.rs` for the algorithm and its rules.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};
use tracing::Instrument as _;

use super::block_size::{self, BlockPolicy, REMAINING_DIVISOR};
use super::buffer::Blocks;
use super::generator::Generator;
use super::in_flight::{Joined, Outcome, Permit, Share};
use super::timeout::Timeout;
use crate::error::Error;
use crate::protocol::Request;
use crate::recording::Recorded;
use crate::runtime::{self, GRACE, boxed};
use crate::store::{RecordKind, Row};
use crate::values::{IdRange, Reservation};

impl Generator {
    /// Returns the next ID from the buffer or, for a strict sequence, from a reservation sent after
    /// this call starts.
    pub(crate) async fn next_id(self: &Arc<Self>) -> Result<i64, Error> {
        if self.is_strict() {
            return self.next_strict_id(Instant::now()).await;
        }
        let began = self.protocol.recording.now();
        if let Some(id) = self.next_recorded(began) {
            return Ok(id);
        }
        self.take(|blocks| blocks.next().ok_or(1)).await
    }

    /// Returns the next ID of a strict sequence. The timeout runs from `called`.
    pub(crate) async fn next_strict_id(self: &Arc<Self>, called: Instant) -> Result<i64, Error> {
        let began = self.protocol.recording.now();
        self.wait_until_served(called, |own| self.grant(own, began)).await
    }

    /// Applies `take` to the buffer, refilling until it succeeds or the deadline passes.
    ///
    /// On failure, `take` returns the number of IDs missing.
    pub(crate) async fn take<T: Recorded>(
        self: &Arc<Self>,
        take: impl Fn(&mut Blocks) -> Result<T, u64>,
    ) -> Result<T, Error> {
        let began = self.protocol.recording.now();
        self.wait_until_served(Instant::now(), |_| self.try_take(&take, began)).await
    }

    /// Calls `serve` until it succeeds, waiting for a reservation between calls.
    ///
    /// `serve` receives the strict ID reserved for this caller, if any. Its inner error is the
    /// number of IDs missing.
    async fn wait_until_served<T>(
        self: &Arc<Self>,
        called: Instant,
        serve: impl Fn(Option<Reservation>) -> Result<Result<T, u64>, Error>,
    ) -> Result<T, Error> {
        let mut timeout = Timeout::new(&self.protocol, called, self.policy.timeout);
        let (mut own, classify) = (None, |error| self.classify(error));
        loop {
            let missing = match serve(own.take()).map_err(classify)? {
                Ok(served) => return Ok(served),
                Err(missing) => missing,
            };
            timeout.check()?;
            let joined = self.join(missing, timeout.deadline);
            own = Self::wait_for_share(joined, missing, &mut timeout).await.map_err(classify)?;
        }
    }

    /// Requests `missing` IDs from the reservation in flight, and starts one if there is none.
    pub(super) fn join(self: &Arc<Self>, missing: u64, deadline: Instant) -> Joined {
        let mut joined = self.in_flight.join(missing, deadline);
        if let Some(permit) = joined.permit.take() {
            self.spawn_refill(permit, deadline);
        }
        joined
    }

    /// Waits for a reservation to end. Returns the strict ID reserved for this caller, if any.
    #[boxed]
    pub(super) async fn wait_for_share(
        joined: Joined,
        missing: u64,
        timeout: &mut Timeout<'_>,
    ) -> Result<Option<Reservation>, Error> {
        match timeout.wait_for(joined.outcome, joined.expires).await? {
            Some(Ok(share)) => return Ok(share.at(joined.index)),
            // Only another caller's request was too large, so retry.
            Some(Err(Error::Exhausted { left, .. })) if missing <= left => {}
            Some(Err(error)) => timeout.tolerate(error)?,
            None => {}
        }
        Ok(None)
    }

    /// S15: issues the ID reserved for this caller, if any.
    pub(super) fn grant(
        &self,
        own: Option<Reservation>,
        began: u64,
    ) -> Result<Result<i64, u64>, Error> {
        let mut buffer = self.lock()?;
        // S14: a floor observed while the caller waited still applies.
        let Some(own) = own.filter(|own| buffer.redeem(*own)) else { return Ok(Err(1)) };
        let id = own.range.first();
        self.protocol.recording.issued(&id, began);
        Ok(Ok(id))
    }

    /// Starts a prefetch, unless a reservation is in flight or the sequence is known to be
    /// exhausted.
    pub(crate) fn refill_ahead(self: &Arc<Self>) {
        let known_row = self.known_row();
        if known_row.definition().remaining(known_row.timestamp.value) == 0 {
            return;
        }
        self.join(0, Instant::now() + self.policy.timeout);
    }

    /// Spawns a refill. S11: canceling a caller must not cancel a conditional write.
    pub(crate) fn spawn_refill(self: &Arc<Self>, permit: Permit, deadline: Instant) {
        // Its task may have ended with the runtime that opened the sequence.
        self.keep_reserve();
        let generator = self.clone();
        let span = tracing::debug_span!("refill", sequence = %self.protocol.name());
        let refill =
            async move { generator.refill(permit, &*generator.policy.blocks, deadline).await };
        self.policy.spawn(Box::pin(refill.instrument(span)));
    }

    /// Reserves a block and notifies the waiting callers.
    #[boxed]
    pub(super) async fn refill(&self, permit: Permit, blocks: &dyn BlockPolicy, deadline: Instant) {
        let began = Instant::now();
        permit.extend(self.protocol.handle.guard().max_wait());
        let outcome = self.reserve_block(&permit, blocks, deadline).await;
        // Read these before waking the callers: locking the buffer can burn an ID that is being
        // taken concurrently.
        let (statistics, remaining) = (self.statistics(), self.remaining());
        permit.finish(outcome);
        self.metrics.took(began.elapsed());
        self.metrics.report(statistics, remaining);
    }

    async fn reserve_block(
        &self,
        permit: &Permit,
        blocks: &dyn BlockPolicy,
        deadline: Instant,
    ) -> Outcome {
        if self.is_strict() {
            permit.wait_for_joiners().await;
        }
        let (began, issued) = (Instant::now(), self.lock()?.issued());
        self.tracker().begin(issued);
        let conflicts = self.protocol.counts.conflicts.load(Ordering::Relaxed);
        let request = |row: &Row| self.block_request(row, permit, blocks);
        let block = self.protocol.reserve(request, deadline).await?;
        let conflicts = self.protocol.counts.conflicts.load(Ordering::Relaxed) - conflicts;
        tracing::debug!(range = %block.range, conflicts, "reserved");
        let starved_at = self.starved_at(permit, began);
        self.tracker().end(block.range.len(), conflicts, starved_at);
        Ok(self.put(block, permit))
    }

    /// Returns the total issued, if the IDs have run out in a wait for the disk since `began`.
    fn starved_at(&self, permit: &Permit, began: Instant) -> Option<u64> {
        self.protocol.handle.guard().last_wait(self.protocol.name()).filter(|at| *at >= began)?;
        let is_awaited = permit.demand().total(u64::MAX) > 0;
        let buffer = self.peek();
        (is_awaited || buffer.len() == 0).then(|| buffer.issued())
    }

    /// Sizes the next block, given the current `row`.
    fn block_request(&self, row: &Row, permit: &Permit, blocks: &dyn BlockPolicy) -> Request {
        let (definition, value) = (row.definition(), row.timestamp.value);
        let floor = self.peek().last().value;
        let left = definition.remaining(definition.furthest(value, floor));
        let usage = self.tracker().usage(left);
        let demand = permit.demand();
        let limit = definition.max_unconfirmed_jump(value);
        let wanted = block_size::size(blocks, &usage, demand.total(left), limit);
        let wanted = wanted.max(self.size_for_wait(row, wanted, left)).min(limit);
        // S12: `wanted` needs no confirmation, and the jump to the floor was checked when it was
        // set.
        let (least, max_jump) = (demand.least(), Some(u64::MAX));
        Request { wanted, least, floor: Some(floor), max_jump, is_issued: self.is_strict() }
    }

    /// Returns the size to which a block of `wanted` IDs is raised if it waits for the disk (S33).
    fn size_for_wait(&self, row: &Row, wanted: u64, left: u64) -> u64 {
        let guard = self.protocol.handle.guard();
        let unsynced = guard.unsynced(self.protocol.name(), row).saturating_add(wanted);
        // S25: a skip is refused if ten such blocks exceed 1% of the IDs that remain by then.
        let max = self.policy.max_waiting_block.min(left / (2 * REMAINING_DIVISOR));
        let wait = guard.max_wait();
        self.tracker().prepare_for_wait(wait, unsynced, max)
    }

    /// Buffers a block or, for a strict sequence, returns it for the waiting callers.
    fn put(&self, block: Reservation, permit: &Permit) -> Share {
        let mut buffer = self.peek();
        if !permit.is_current() || self.is_closed() {
            buffer.count(block.range.len());
            let why = if self.is_closed() { RecordKind::Closed } else { RecordKind::Skipped };
            buffer.report_unused(why, block);
            return Share::default();
        }
        if self.is_strict() {
            buffer.promise(block.range.len());
            return Share(Some(block));
        }
        buffer.put(block);
        Share::default()
    }

    /// Reserves exactly `count` IDs for one caller, bypassing the buffer.
    pub(crate) async fn reserve(self: &Arc<Self>, count: u64) -> Result<IdRange, Error> {
        let began = self.protocol.recording.now();
        let mut timeout = Timeout::new(&self.protocol, Instant::now(), self.policy.timeout);
        loop {
            let deadline = timeout.deadline;
            let (reply, reserved) = oneshot::channel();
            let generator = self.clone();
            // S11: use a separate task, so a canceled or unpolled caller cannot block the others.
            self.policy.spawn(Box::pin(async move {
                generator.reserve_in_turn(count, deadline, began, reply).await;
            }));
            // S33: a range that has been reserved in time may still wait for the disk.
            let end = deadline + self.protocol.handle.guard().max_wait();
            match timeout_at(end + GRACE, reserved).await {
                Ok(Ok(reserved)) => return reserved.map_err(|error| self.classify(error)),
                // The task panicked, which is safe to retry, or timed out waiting for a permit.
                Ok(Err(_)) => timeout.pause().await?,
                Err(_) => return Err(runtime::abandoned(&self.protocol.state.location)),
            }
        }
    }

    /// Waits for a permit and reserves the range. Then refills the buffer for any callers that
    /// joined, so that back-to-back range requests cannot starve them.
    #[boxed]
    async fn reserve_in_turn(
        &self,
        count: u64,
        deadline: Instant,
        began: u64,
        reply: oneshot::Sender<Result<IdRange, Error>>,
    ) {
        let Some(permit) = self.in_flight.acquire(deadline).await else { return };
        if !reply.is_closed() {
            permit.extend(self.protocol.handle.guard().max_wait());
            let reserved = self.reserve_range(count, deadline, began).await;
            if let Err(Ok(range)) = reply.send(reserved) {
                self.peek().lose(range.len());
            }
        }
        if Instant::now() < deadline && permit.demand().total(u64::MAX) > 0 {
            self.refill(permit, &*self.policy.blocks, deadline).await;
        } else {
            permit.finish(Ok(Share::default()));
        }
    }

    async fn reserve_range(
        &self,
        count: u64,
        deadline: Instant,
        began: u64,
    ) -> Result<IdRange, Error> {
        loop {
            let (floor, max_jump) = (Some(self.lock()?.last().value), self.policy.max_jump);
            let (wanted, least, is_issued) = (count, count, true);
            let request = Request { wanted, least, floor, max_jump, is_issued };
            let reserved = self.protocol.reserve(|_| request, deadline).await?;
            if self.hand_over(reserved, began)? {
                return Ok(reserved.range);
            }
        }
    }

    /// Issues a reserved range. Returns `false` if a floor observed in the meantime invalidates it
    /// (S14).
    fn hand_over(&self, reserved: Reservation, began: u64) -> Result<bool, Error> {
        let mut buffer = self.lock()?;
        buffer.count(reserved.range.len());
        let is_issued =
            if self.is_strict() { buffer.grant(reserved) } else { buffer.bypass(reserved) };
        if is_issued {
            self.protocol.recording.issued(&reserved.range, began);
        } else {
            buffer.report_unused(RecordKind::Skipped, reserved);
        }
        Ok(is_issued)
    }
}
