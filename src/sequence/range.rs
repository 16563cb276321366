//! Reserves a range of IDs for one caller, bypassing the buffer.
//!
//! With skip-ahead, the *room* is the number of IDs that all clients together can still reserve
//! before they must wait for the cluster's disks. `sequence/mod.rs` defines the other terms.

use std::sync::{Arc, Once};

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::generator::Generator;
use super::in_flight::Share;
use super::timeout::Timeout;
use crate::error::Error;
use crate::protocol::Request;
use crate::protocol::pacing::{Room, warn_that_others_wait};
use crate::runtime::{self, GRACE, boxed};
use crate::store::{RecordKind, Row};
use crate::values::{IdRange, Reservation};

/// A caller's request for a range.
#[derive(Clone, Copy)]
struct RangeRequest {
    count: u64,
    /// The room in the margin without which the caller would rather wait than reserve.
    needed: Option<Room>,
    /// When the call began, for the history.
    began: u64,
}

enum Outcome {
    Issued(IdRange),
    /// Nothing was reserved, because the range would have made other clients wait for the disks.
    NoRoom {
        needed: Room,
    },
}

impl Generator {
    /// Reserves exactly `count` IDs for one caller.
    ///
    /// Where only so many IDs may be reserved beyond what is on the cluster's disks, a large range
    /// first waits for enough [`Room`], so that it does not make all other clients wait.
    pub(crate) async fn reserve(self: &Arc<Self>, count: u64) -> Result<IdRange, Error> {
        let began = self.protocol.recording.now();
        let mut request = RangeRequest { count, needed: Room::for_range(count), began };
        let called = Instant::now();
        let mut timeout = Timeout::new(&self.protocol, called, self.policy.timeout);
        let original_deadline = timeout.deadline;

        loop {
            let needed = match self.try_reserve(request, &mut timeout).await? {
                Outcome::Issued(range) => return Ok(range),
                Outcome::NoRoom { needed } => needed,
            };

            // The wait for room may take `extra_time`, which is added to the caller's deadline, and
            // then half of the timeout. No reservation is in flight meanwhile, so this generator's
            // other callers go on reserving.
            let extra_time = self.policy.room_wait.max(self.protocol.protection().max_wait());
            let end = called + extra_time + (original_deadline - called) / 2;
            let on_wait = || self.log_wait_for_room();
            let protocol = &self.protocol;
            let room =
                protocol.protection().await_room(protocol, needed, timeout.deadline, &on_wait);
            let _ = timeout_at(end, room).await;
            timeout.deadline = original_deadline + called.elapsed().min(extra_time);

            // If the time is up, reserve regardless of the room. Making other clients wait is
            // better than failing.
            if Instant::now() >= end {
                request.needed = None;
            }
        }
    }

    fn log_wait_for_room(&self) {
        tracing::warn!(
            target: "lamport_seq::watermarks", sequence = %self.protocol.name(),
            wait_seconds = self.protocol.protection().sync_time().as_secs(),
            "waiting until earlier reservations are on the cluster's disks, so that this range does \
             not delay other clients"
        );
    }

    /// Runs the reservation in a task of its own, and starts another if that task dies.
    async fn try_reserve(
        self: &Arc<Self>,
        request: RangeRequest,
        timeout: &mut Timeout<'_>,
    ) -> Result<Outcome, Error> {
        loop {
            // S11: use a separate task, so a canceled or unpolled caller cannot block the others.
            let deadline = timeout.deadline;
            let (reply, outcome) = oneshot::channel();
            let generator = self.clone();
            self.policy.spawn(Box::pin(async move {
                generator.reserve_in_turn(request, deadline, reply).await;
            }));

            // S33: a range that has been reserved in time may still wait for the disk.
            let end = deadline + self.protocol.protection().max_wait();
            match timeout_at(end + GRACE, outcome).await {
                Ok(Ok(Ok(outcome))) => return Ok(outcome),
                Ok(Ok(Err(error))) if error.is_transient() && timeout.await_replica() => {
                    timeout.tolerate(error)?;
                }
                Ok(Ok(Err(error))) => return Err(self.classify(timeout.worst(error))),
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
        request: RangeRequest,
        deadline: Instant,
        reply: oneshot::Sender<Result<Outcome, Error>>,
    ) {
        let Some(permit) = self.in_flight.acquire(deadline).await else { return };
        if !reply.is_closed() {
            permit.extend(self.protocol.protection().max_wait());
            let outcome = self.reserve_range(request, deadline).await;
            if let Err(Ok(Outcome::Issued(range))) = reply.send(outcome) {
                // The caller was canceled during the reservation, so the range is burned.
                self.peek().lose(range.len());
            }
        }

        if Instant::now() < deadline && permit.has_demand() {
            self.refill(permit, &*self.policy.blocks, deadline).await;
        } else {
            permit.finish(Ok(Share::default()));
        }
    }

    /// Reserves `count` IDs and issues them as one range. Reserves nothing if the [`Room`], the IDs
    /// that clients can still reserve without waiting for the disks, is less than `needed`.
    async fn reserve_range(
        &self,
        RangeRequest { count, needed, began }: RangeRequest,
        deadline: Instant,
    ) -> Result<Outcome, Error> {
        let protection = self.protocol.protection();
        let name = self.protocol.name();
        let on_disk = self.read_synced_for(count).await;

        // The room is checked again after each conflict, but one warning is enough.
        let warning = Once::new();
        let check_room = |row: &Row| {
            let Some(room) = protection.room(name, row, on_disk) else { return Ok(()) };
            if let Some(needed) = needed
                && room < needed
            {
                return Err(Outcome::NoRoom { needed });
            }
            if room.is_used_up_by(count) {
                warning.call_once(|| warn_that_others_wait(protection, name, count));
            }
            Ok(())
        };

        loop {
            let request = Request {
                wanted: count,
                least: count,
                floor: Some(self.lock()?.last().value),
                max_jump: self.policy.max_jump,
                is_issued: true,
            };
            let reserved = match self.protocol.reserve_if(request, check_room, deadline).await? {
                Ok(reserved) => reserved,
                Err(no_room) => return Ok(no_room),
            };

            // If the generator has meanwhile observed an ID in or beyond the range, the range is
            // burned, and the loop reserves another.
            if let Some(range) = self.hand_over(reserved, began)? {
                return Ok(Outcome::Issued(range));
            }
        }
    }

    /// Issues a reserved range. Burns it and returns `None` if the generator has observed an ID in
    /// or beyond it in the meantime (S14).
    fn hand_over(&self, reserved: Reservation, began: u64) -> Result<Option<IdRange>, Error> {
        let mut buffer = self.lock()?;
        buffer.count(reserved.range.len());

        let is_issued =
            if self.is_strict() { buffer.grant(reserved) } else { buffer.bypass(reserved) };
        if !is_issued {
            buffer.report_unused(RecordKind::Skipped, reserved);
            return Ok(None);
        }

        self.protocol.recording.issued(&reserved.range, began);
        Ok(Some(reserved.range))
    }
}
