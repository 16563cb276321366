//! Limits a generator to one reservation in flight (S11), shared by all waiting callers.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{broadcast, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::error::Error;
use crate::runtime::{GRACE, lock};
use crate::values::Reservation;

/// How many times to yield to callers that may still join.
const MAX_YIELDS: u32 = 20;

/// The result broadcast to the callers waiting for a reservation.
pub(crate) type Outcome = Result<Share, Error>;

/// The IDs of a strict reservation, one per waiting caller (S15). Empty if the IDs were buffered.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Share(pub(crate) Option<Reservation>);

impl Share {
    /// Returns the ID at `index`, or `None` if the caller joined after the write was sent.
    pub(crate) fn at(&self, index: u64) -> Option<Reservation> {
        let ids = self.0?;
        let from_index = if index == 0 { ids.range } else { ids.range.split(index).1? };
        let (range, _) = from_index.split(1);
        Some(Reservation { range, ..ids })
    }
}

/// The one reservation that a generator may have in flight, and the callers that wait for it.
#[derive(Debug, Default)]
pub(crate) struct InFlight {
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    started: u64,
    /// Boxed to keep idle generators small.
    current: Option<Box<Current>>,
    queue: VecDeque<QueuedCaller>,
}

/// A caller that waits for a reservation of its own.
#[derive(Debug)]
struct QueuedCaller {
    sender: oneshot::Sender<Permit>,
    deadline: Instant,
}

impl QueuedCaller {
    fn is_gone(&self) -> bool {
        // A caller past its deadline has timed out, or its runtime has stalled.
        self.sender.is_closed() || self.deadline <= Instant::now()
    }
}

#[derive(Debug)]
struct Current {
    number: u64,
    /// When the reservation is abandoned.
    expires: Instant,
    /// Wakes the callers in the order in which they joined.
    outcome: broadcast::Receiver<Outcome>,
    demand: Demand,
}

/// The number of waiting callers, by request size.
#[derive(Clone, Debug, Default)]
pub(crate) struct Demand(BTreeMap<u64, u64>);

impl Demand {
    /// Returns the total IDs requested, ignoring requests for more than `left`.
    pub(crate) fn total(&self, left: u64) -> u64 {
        let wanted = self.0.range(..=left).map(|(ids, callers)| ids.saturating_mul(*callers));
        wanted.fold(0, u64::saturating_add)
    }

    /// Returns the size of the smallest request.
    pub(crate) fn least(&self) -> u64 {
        self.0.keys().next().copied().unwrap_or(1)
    }
}

/// Permission to run a reservation. It is released on drop, so a panic or runtime shutdown cannot
/// block the next reservation (S11).
#[derive(Debug)]
pub(crate) struct Permit {
    in_flight: Arc<InFlight>,
    number: u64,
    outcome: broadcast::Sender<Outcome>,
}

/// A caller's subscription to a reservation.
#[derive(Debug)]
pub(crate) struct Joined {
    /// Present if this caller must start the reservation.
    pub(crate) permit: Option<Permit>,
    pub(crate) outcome: broadcast::Receiver<Outcome>,
    /// When the reservation is abandoned.
    pub(crate) expires: Instant,
    /// The number of IDs requested by callers that joined earlier.
    pub(crate) index: u64,
}

impl State {
    /// Returns whether a reservation may start. An expired one, whose runtime has stalled, is
    /// abandoned, and any IDs it later reserves are burned.
    fn is_free(&self) -> bool {
        self.current.as_ref().is_none_or(|current| current.expires <= Instant::now())
    }

    fn start(&mut self, in_flight: &Arc<InFlight>, deadline: Instant) -> Permit {
        self.started += 1;
        let expires = deadline + GRACE;
        let (sender, outcome) = broadcast::channel(1);
        let number = self.started;
        let demand = Demand::default();
        self.current = Some(Box::new(Current { number, expires, outcome, demand }));
        Permit { in_flight: in_flight.clone(), number, outcome: sender }
    }

    /// Sends a permit to the first queued caller, unless a reservation is in flight. Returns the
    /// permit if that caller was just canceled; drop it outside the lock, which its destructor
    /// takes.
    fn start_next(&mut self, in_flight: &Arc<InFlight>) -> Option<Permit> {
        while self.queue.front().is_some_and(QueuedCaller::is_gone) {
            self.queue.pop_front();
        }
        if !self.is_free() {
            return None;
        }

        let caller = self.queue.pop_front()?;
        let permit = self.start(in_flight, caller.deadline);
        caller.sender.send(permit).err()
    }
}

impl InFlight {
    pub(crate) fn is_busy(&self) -> bool {
        lock(&self.state).current.is_some()
    }

    /// Joins the reservation in flight with a request for `ids` IDs. If there is none, the caller
    /// gets a permit to start one with `deadline`.
    pub(crate) fn join(self: &Arc<Self>, ids: u64, deadline: Instant) -> Joined {
        let mut state = lock(&self.state);
        let permit = state.is_free().then(|| state.start(self, deadline));
        let Some(current) = &mut state.current else { unreachable!("a reservation is in flight") };

        let index = current.demand.total(u64::MAX);
        if ids > 0 {
            *current.demand.0.entry(ids).or_default() += 1;
        }
        Joined { permit, outcome: current.outcome.resubscribe(), expires: current.expires, index }
    }

    /// Waits in FIFO order for a dedicated permit. Returns `None` at the deadline.
    ///
    /// Call this only from a spawned task: a permit sent to an unpolled future would block all
    /// other callers.
    pub(crate) async fn acquire(self: &Arc<Self>, deadline: Instant) -> Option<Permit> {
        let (sender, mut permit) = oneshot::channel();
        lock(&self.state).queue.push_back(QueuedCaller { sender, deadline });

        while Instant::now() < deadline {
            // A permit takes the lock when it is dropped, so it must outlive this statement.
            let undelivered = lock(&self.state).start_next(self);
            drop(undelivered);

            // A stalled reservation never passes its permit on, so look again when it expires.
            let expires =
                lock(&self.state).current.as_ref().map_or(deadline, |current| current.expires);
            if let Ok(permit) = timeout_at(expires.min(deadline), &mut permit).await {
                return permit.ok();
            }
        }
        None
    }

    /// Ends a reservation, and lets the first caller in the queue start.
    fn end(self: &Arc<Self>, number: u64) -> Option<Permit> {
        let mut state = lock(&self.state);
        state.current.take_if(|current| current.number == number)?;
        state.start_next(self)
    }
}

impl Permit {
    /// Returns `false` if this reservation has been abandoned.
    pub(crate) fn is_current(&self) -> bool {
        let state = lock(&self.in_flight.state);
        state.current.as_ref().is_some_and(|current| current.number == self.number)
    }

    /// Gives the reservation more time before it is abandoned.
    pub(crate) fn extend(&self, time: Duration) {
        let mut state = lock(&self.in_flight.state);
        if let Some(own) = state.current.as_mut().filter(|current| current.number == self.number) {
            own.expires += time;
        }
    }

    /// Yields until no more callers join, at most [`MAX_YIELDS`] times, so that those just served
    /// can share this reservation too.
    pub(crate) async fn wait_for_joiners(&self) {
        let mut joined = 0;
        for _ in 0..MAX_YIELDS {
            tokio::task::yield_now().await;
            let now = self.demand().total(u64::MAX);
            if now == joined {
                return;
            }
            joined = now;
        }
    }

    /// Returns the demand of the callers that have joined so far.
    pub(crate) fn demand(&self) -> Demand {
        let state = lock(&self.in_flight.state);
        let own = state.current.as_ref().filter(|current| current.number == self.number);
        own.map_or_default(|current| current.demand.clone())
    }

    /// Returns whether any caller has requested IDs from this reservation.
    pub(crate) fn has_demand(&self) -> bool {
        self.demand().total(u64::MAX) > 0
    }

    /// Ends the reservation and notifies its waiting callers.
    pub(crate) fn finish(self, outcome: Outcome) {
        // Release first, so that a woken caller can start the next reservation.
        self.release();
        // Sending fails harmlessly if no caller is still waiting.
        drop(self.outcome.send(outcome));
    }

    fn release(&self) {
        // An undeliverable permit is dropped here, outside the lock.
        drop(self.in_flight.end(self.number));
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        // S11: release on every exit path. Dropping the sender wakes the waiting callers.
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn s13_timed_out_callers_leave_the_queue_while_a_reservation_hangs() {
        let in_flight = Arc::new(InFlight::default());
        let after = |seconds| Instant::now() + Duration::from_secs(seconds);
        let never_ends = in_flight.join(1, after(3600));
        for _ in 0..100 {
            assert!(in_flight.acquire(after(1)).await.is_none());
        }
        assert_eq!(lock(&in_flight.state).queue.len(), 1, "only the most recent caller remains");
        drop(never_ends);
    }
}
