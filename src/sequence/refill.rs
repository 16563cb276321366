//! The slow path: waiting for IDs, and refilling the buffer.
//!
//! Callers that find the buffer empty join the prefetch in flight, or start a reservation if there
//! is none. See `protocol/mod.rs` for the algorithm and its rules.
//!
//! A generator runs one reservation at a time. The `Permit` for it also tells how many IDs the
//! callers are waiting for.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::Instant;
use tracing::Instrument as _;

use super::block_size::{self, BlockPolicy};
use super::buffer::Blocks;
use super::generator::{Generator, Shortfall};
use super::in_flight::{Joined, Outcome, Permit, Share};
use super::timeout::Timeout;
use crate::error::Error;
use crate::protocol::Request;
use crate::protocol::headroom::{Need, Room, SHARES};
use crate::protocol::pacing::{NoRoom, RoomWaits};
use crate::recording::Recorded;
use crate::runtime::boxed;
use crate::store::{RecordKind, Row};
use crate::values::Reservation;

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
        self.take(|blocks| blocks.next().ok_or(Shortfall(1))).await
    }

    /// Returns the next ID of a strict sequence. The timeout runs from `called`.
    pub(crate) async fn next_strict_id(self: &Arc<Self>, called: Instant) -> Result<i64, Error> {
        let began = self.protocol.recording.now();
        self.wait_until_served(called, |own| self.grant(own, began)).await
    }

    /// Applies `take` to the buffer, refilling until it succeeds or the deadline passes.
    pub(crate) async fn take<T: Recorded>(
        self: &Arc<Self>,
        take: impl Fn(&mut Blocks) -> Result<T, Shortfall>,
    ) -> Result<T, Error> {
        let began = self.protocol.recording.now();
        self.wait_until_served(Instant::now(), |_| self.try_take(&take, began)).await
    }

    /// Calls `serve` until it succeeds, waiting for a reservation between calls.
    ///
    /// `serve` receives the strict ID reserved for this caller, if any.
    async fn wait_until_served<T>(
        self: &Arc<Self>,
        called: Instant,
        serve: impl Fn(Option<Reservation>) -> Result<Result<T, Shortfall>, Error>,
    ) -> Result<T, Error> {
        let mut timeout = Timeout::new(&self.protocol, called, self.policy.timeout);
        let classify = |error| self.classify(error);
        let mut own = None;
        let mut waits = RoomWaits::default();

        loop {
            let missing = match serve(own.take()).map_err(classify)? {
                Ok(served) => return Ok(served),
                Err(Shortfall(missing)) => missing,
            };

            timeout.check()?;

            // A refill that waits for room holds up all callers of this generator, so a call for
            // many IDs waits by itself.
            let need = Need { ids: missing, ..Need::default() };
            if missing > 1 && missing <= self.remaining() && !self.protocol.had_room(need) {
                let wait = self.protocol.await_room(need, &mut waits, timeout.deadline);
                timeout.deadline = wait.await.map_err(classify)?;
            }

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

    /// Issues the ID of a strict sequence that was reserved for this caller, if any (S15).
    pub(super) fn grant(
        &self,
        own: Option<Reservation>,
        began: u64,
    ) -> Result<Result<i64, Shortfall>, Error> {
        let mut buffer = self.lock()?;
        let Some(own) = own else { return Ok(Err(Shortfall(1))) };
        if !buffer.redeem(own) {
            // The generator observed this ID or a later one while the caller waited (S14).
            return Ok(Err(Shortfall(1)));
        }

        let id = own.range.first();
        self.protocol.recording.issued(&id, began);
        Ok(Ok(id))
    }

    /// Starts a prefetch, unless a reservation is in flight or the sequence is known to be
    /// exhausted.
    pub(crate) fn prefetch(self: &Arc<Self>) {
        let known_row = self.known_row();
        if known_row.definition().remaining(known_row.timestamp.value) == 0 {
            return;
        }
        self.join(0, Instant::now() + self.policy.timeout);
    }

    /// Spawns a refill. S11: canceling a caller must not cancel a conditional write.
    pub(crate) fn spawn_refill(self: &Arc<Self>, permit: Permit, deadline: Instant) {
        // The background task may have ended with the runtime that opened the sequence.
        self.keep_outage_buffer();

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
        let outcome = self.reserve_block(&permit, blocks, deadline).await;

        // Read these before waking the callers: locking the buffer can burn an ID that is being
        // taken concurrently.
        let statistics = self.statistics();
        let remaining = self.remaining();
        permit.finish(outcome);

        self.metrics.took(began.elapsed());
        self.metrics.report(statistics, remaining);
    }

    /// Measures the demand, reserves a block for it, and makes its IDs available.
    async fn reserve_block(
        &self,
        permit: &Permit,
        blocks: &dyn BlockPolicy,
        mut deadline: Instant,
    ) -> Outcome {
        // A strict sequence reserves only for the callers that are waiting when the write is sent,
        // so give concurrent callers a chance to join.
        if self.is_strict() {
            permit.wait_for_joiners().await;
        }
        let began = Instant::now();
        let issued = self.lock()?.issued();
        self.tracker().begin(issued);

        let earlier_conflicts = self.protocol.counts.conflicts.load(Ordering::Relaxed);
        let request = |row: &Row, room| self.block_request(row, room, permit, blocks);
        let mut waits = RoomWaits::default();
        let block = loop {
            match self.protocol.reserve(request, deadline).await? {
                Ok(block) => break block,
                Err(NoRoom(need)) => {
                    permit.extend(self.protocol.max_room_wait());
                    deadline = self.protocol.await_room(need, &mut waits, deadline).await?;
                }
            }
        };
        let conflicts = self.protocol.counts.conflicts.load(Ordering::Relaxed) - earlier_conflicts;
        tracing::debug!(range = %block.range, conflicts, "reserved");

        self.protocol.keep_ceiling_ahead(self.per_minute(block.range.len()), deadline).await;

        // Record the outcome, from which the next block is sized. If callers ran out of IDs during
        // a wait for the disks, that time must not count as low demand.
        let starved_at = self.starved_at(permit, began);
        let buffered = self.peek().len();
        self.tracker().end(block.range.len(), buffered, conflicts, starved_at);
        Ok(self.put(block, permit))
    }

    /// Returns the IDs for which the ceiling must stay ahead, if a block has `size` IDs.
    fn per_minute(&self, size: u64) -> u64 {
        // A block that cannot be cut must fit into one client's share of the room.
        let for_blocks =
            if self.policy.min_block.is_none() { size.saturating_mul(SHARES) } else { 0 };
        self.tracker().per_minute().max(for_blocks)
    }

    /// Returns the total issued, if the IDs have run out in a wait for the disk since `began`.
    fn starved_at(&self, permit: &Permit, began: Instant) -> Option<u64> {
        let last_wait = self.protocol.last_wait()?;
        if last_wait < began {
            return None;
        }

        let is_awaited = permit.has_demand();
        let buffer = self.peek();
        (is_awaited || buffer.len() == 0).then(|| buffer.issued())
    }

    /// Sizes the next block, given the current `row` and the `room` below its ceiling.
    fn block_request(
        &self,
        row: &Row,
        room: Room,
        permit: &Permit,
        blocks: &dyn BlockPolicy,
    ) -> Request {
        let definition = row.definition();
        let value = row.timestamp.value;

        // The block starts beyond both the row and every ID that this generator has issued or
        // observed.
        let floor = self.peek().last().value;
        let left = definition.remaining(definition.furthest(value, floor));

        // The policy chooses a size from the recent usage and the IDs that callers are waiting for.
        let usage = self.tracker().usage(left);
        let demand = permit.demand();
        let awaited = demand.total(left);
        let max_size = definition.max_unconfirmed_jump(value);
        let preferred = block_size::size(blocks, &usage, awaited, max_size);

        // With skip-ahead, take only a share of the room, so that other clients need not wait. If
        // it does not suffice for all waiting callers, serve those who want the fewest IDs.
        let per_minute = self.per_minute(preferred);
        let fits_all = room.holds(row, Need { floor: Some(floor), ids: awaited, per_minute });
        let for_callers = if fits_all { awaited } else { demand.least() };
        let least = self.policy.min_block.map_or(preferred, |ids| ids.max(for_callers));
        let wanted = preferred.min(room.share(per_minute).max(least));
        self.tracker().set_cut(wanted < preferred);

        Request {
            wanted,
            least: demand.least(),
            floor: Some(floor),
            // A very large jump normally needs the caller's confirmation (S12). Here, the size is
            // capped above, and the jump to the floor was checked when the floor was set.
            max_jump: Some(u64::MAX),
            is_issued: self.is_strict(),
            per_minute,
        }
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
}
