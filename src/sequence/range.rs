//! Reserves a range of IDs for one caller, bypassing the buffer.

use std::sync::Arc;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout_at};

use super::generator::Generator;
use super::in_flight::Share;
use super::timeout::Timeout;
use crate::error::Error;
use crate::protocol::Request;
use crate::protocol::pacing::{NoRoom, RoomWaits};
use crate::runtime::{self, GRACE, boxed};
use crate::store::RecordKind;
use crate::values::{IdRange, Reservation};

/// A caller's request for a range.
#[derive(Clone, Copy)]
struct RangeRequest {
    count: u64,
    /// When the call began, for the history.
    began: u64,
}

type Outcome = Result<IdRange, NoRoom>;

impl Generator {
    /// Reserves exactly `count` IDs for one caller.
    pub(crate) async fn reserve(self: &Arc<Self>, count: u64) -> Result<IdRange, Error> {
        let request = RangeRequest { count, began: self.protocol.recording.now() };
        let mut timeout = Timeout::new(&self.protocol, Instant::now(), self.policy.timeout);
        let mut waits = RoomWaits::default();

        loop {
            let need = match self.try_reserve(request, &mut timeout).await? {
                Ok(range) => return Ok(range),
                Err(NoRoom(need)) => need,
            };
            // No reservation is in flight meanwhile, so this generator's other callers continue.
            let wait = self.protocol.await_room(need, &mut waits, timeout.deadline);
            timeout.deadline = wait.await.map_err(|error| self.classify(error))?;
        }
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

            match timeout_at(deadline + GRACE, outcome).await {
                Ok(Ok(Ok(outcome))) => return Ok(outcome),
                Ok(Ok(Err(error))) if error.is_transient() && timeout.extend() => {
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
            let outcome = self.reserve_range(request, deadline).await;
            if let Err(Ok(Ok(range))) = reply.send(outcome) {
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

    /// Reserves `count` IDs and issues them as one range, if there is room below the ceiling.
    async fn reserve_range(
        &self,
        RangeRequest { count, began }: RangeRequest,
        deadline: Instant,
    ) -> Result<Outcome, Error> {
        loop {
            let request = Request {
                wanted: count,
                least: count,
                floor: Some(self.lock()?.last().value),
                max_jump: self.policy.max_jump,
                is_issued: true,
                per_minute: 0,
            };
            let reserved = match self.protocol.reserve(|_, _| request, deadline).await? {
                Ok(reserved) => reserved,
                Err(no_room) => return Ok(Err(no_room)),
            };
            self.protocol.keep_ceiling_ahead(0, deadline).await;

            // If the generator has meanwhile observed an ID in or beyond the range, the range is
            // burned, and the loop reserves another.
            if let Some(range) = self.hand_over(reserved, began)? {
                return Ok(Ok(range));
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
