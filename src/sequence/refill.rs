//! The slow path: waiting for IDs, and refilling the buffer.
//!
//! Callers that find the buffer empty join the prefetch in flight, or start a reservation if there
//! is none. See `protocol/mod.rs` for the algorithm and its rules.
//!
//! A generator runs one reservation at a time. Its *permit* is the right to do so, and also tells
//! how many IDs the callers are waiting for. The *tracker* measures how fast they take IDs.
//! `sequence/mod.rs` defines the other terms.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use tokio::time::Instant;
use tracing::Instrument as _;

use super::block_size::{self, BlockPolicy, REMAINING_DIVISOR};
use super::buffer::Blocks;
use super::demand::Limits;
use super::generator::{Generator, Shortfall};
use super::in_flight::{Joined, Outcome, Permit, Share};
use super::timeout::Timeout;
use crate::error::Error;
use crate::protocol::Request;
use crate::protocol::pacing::Room;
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

        loop {
            let missing = match serve(own.take()).map_err(classify)? {
                Ok(served) => return Ok(served),
                Err(Shortfall(missing)) => missing,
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
        permit.extend(self.protocol.protection().max_wait());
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
        deadline: Instant,
    ) -> Outcome {
        // A strict sequence reserves only for the callers that are waiting when the write is sent,
        // so give concurrent callers a chance to join.
        if self.is_strict() {
            permit.wait_for_joiners().await;
        }
        let began = Instant::now();
        let issued = self.lock()?.issued();
        self.tracker().begin(issued);

        // With skip-ahead, a reservation that gets too far beyond the value on the cluster's disks
        // must wait for them, and `block_request` then enlarges the block. This client's copy of
        // that value may be outdated, so read it again unless even the enlarged block would be
        // small.
        let wait = self.protocol.protection().max_wait();
        let size_if_waiting = self.tracker().waiting_block(wait);
        let on_disk = self.read_synced_for(size_if_waiting).await;

        let earlier_conflicts = self.protocol.counts.conflicts.load(Ordering::Relaxed);
        let request = |row: &Row| self.block_request(row, permit, blocks, on_disk);
        let block = self.protocol.reserve(request, deadline).await?;
        let conflicts = self.protocol.counts.conflicts.load(Ordering::Relaxed) - earlier_conflicts;
        tracing::debug!(range = %block.range, conflicts, "reserved");

        // Record the outcome, from which the next block is sized. If callers ran out of IDs during
        // a wait for the disks, that time must not count as low demand.
        let starved_at = self.starved_at(permit, began);
        let buffered = self.peek().len();
        self.tracker().end(block.range.len(), buffered, conflicts, starved_at);
        Ok(self.put(block, permit))
    }

    /// Reads the value that is on disk, if the room in the margin matters to a reservation of
    /// `ids`.
    pub(super) async fn read_synced_for(&self, ids: u64) -> Option<i64> {
        if ids <= Room::SMALL_REQUEST {
            return None;
        }
        self.protocol.protection().read_synced(self.protocol.name(), &self.known_row()).await
    }

    /// Returns the total issued, if the IDs have run out in a wait for the disk since `began`.
    fn starved_at(&self, permit: &Permit, began: Instant) -> Option<u64> {
        let last_wait = self.protocol.protection().last_wait(self.protocol.name())?;
        if last_wait < began {
            return None;
        }

        let is_awaited = permit.has_demand();
        let buffer = self.peek();
        (is_awaited || buffer.len() == 0).then(|| buffer.issued())
    }

    /// Sizes the next block, given the current `row` and the value that is `on_disk`.
    fn block_request(
        &self,
        row: &Row,
        permit: &Permit,
        blocks: &dyn BlockPolicy,
        on_disk: Option<i64>,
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

        // With skip-ahead, adjust that size to the IDs that can be reserved without waiting for the
        // disks.
        let room = self.protocol.protection().room(self.protocol.name(), row, on_disk);
        let limits = room.and_then(|room| self.block_limits(room, preferred, awaited, left));
        let wanted = self.tracker().fit(preferred, self.policy.ahead, limits);

        Request {
            wanted: wanted.min(max_size),
            least: demand.least(),
            floor: Some(floor),
            // A very large jump normally needs the caller's confirmation (S12). Here, the size is
            // capped above, and the jump to the floor was checked when the floor was set.
            max_jump: Some(u64::MAX),
            is_issued: self.is_strict(),
        }
    }

    /// Returns how far a block may differ from its `preferred` size to suit the `room`, or `None`
    /// if its size is not adjustable. Callers are waiting for `awaited` of the IDs that are `left`.
    fn block_limits(&self, room: Room, preferred: u64, awaited: u64, left: u64) -> Option<Limits> {
        let sizes = self.policy.sizes.as_ref()?;
        let must_not_cut =
            self.outage_buffer.as_ref().is_some_and(|outage| outage.needs_waiting_blocks());
        let least = if must_not_cut { preferred } else { awaited.max(*sizes.start()) };

        Some(Limits {
            room,
            wait: self.protocol.protection().max_wait(),
            least: least.min(preferred),
            most: (*sizes.end()).min(left / REMAINING_DIVISOR),
        })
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
