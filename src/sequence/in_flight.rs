//! At most one reservation in flight per generator (S11), shared by all callers that wait when it is sent.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, MutexGuard};

use tokio::sync::{broadcast, oneshot};
use tokio::time::{Instant, timeout_at};

use crate::error::Error;
use crate::runtime::{GRACE, lock};
use crate::values::Reservation;

/// How many times to yield to callers that may still join.
const MOST_YIELDS: u32 = 20;

/// What the callers that wait for a reservation learn at its end.
pub(crate) type Outcome = Result<Share, Error>;

/// What a reservation has brought for its callers alone: an id for each (S15). Nothing, where it has filled the buffer.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Share(pub(crate) Option<Reservation>);

impl Share {
    /// The id at this index. `None` for a caller that joined after the reservation was sent.
    pub(crate) fn at(&self, index: u64) -> Option<Reservation> {
        let ids = self.0?;
        let from_here = if index == 0 { Some(ids.range) } else { ids.range.split(index).1 };
        from_here.map(|range| Reservation { range: range.split(1).0, ..ids })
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
    /// In a box: an idle generator has none.
    current: Option<Box<Current>>,
    /// Callers that want a reservation of their own, and their deadlines.
    queue: VecDeque<(oneshot::Sender<Permit>, Instant)>,
}

#[derive(Debug)]
struct Current {
    number: u64,
    /// When it is given up.
    expires: Instant,
    /// Wakes the callers in the order in which they joined.
    outcome: broadcast::Receiver<Outcome>,
    demand: Demand,
}

/// How many callers wait for how many ids.
#[derive(Clone, Debug, Default)]
pub(crate) struct Demand(BTreeMap<u64, u64>);

impl Demand {
    /// Total demand of the callers that `left` ids can serve; a caller that wants more than `left` isn't counted.
    pub(crate) fn total(&self, left: u64) -> u64 {
        let wanted = self.0.range(..=left).map(|(ids, callers)| ids.saturating_mul(*callers));
        wanted.fold(0, u64::saturating_add)
    }

    /// The fewest ids that serve at least one caller.
    pub(crate) fn least(&self) -> u64 {
        self.0.keys().next().copied().unwrap_or(1)
    }
}

/// The right to have a reservation in flight. Dropping it lets the next one start, however its holder ends: by return,
/// by panic or with its runtime (S11).
#[derive(Debug)]
pub(crate) struct Permit {
    in_flight: Arc<InFlight>,
    number: u64,
    outcome: broadcast::Sender<Outcome>,
}

/// A caller's part in a reservation.
#[derive(Debug)]
pub(crate) struct Joined {
    /// The permit, if this caller has to start the reservation. `None`: another caller has started it.
    pub(crate) permit: Option<Permit>,
    /// Tells how the reservation ends.
    pub(crate) outcome: broadcast::Receiver<Outcome>,
    /// When the reservation is given up.
    pub(crate) expires: Instant,
    /// How many ids the callers before this one wait for.
    pub(crate) index: u64,
}

impl State {
    /// Whether no reservation is in flight. One that has expired is given up, because its runtime has stalled; ids that
    /// it still brings are burned.
    fn is_free(&self) -> bool {
        self.current.as_ref().is_none_or(|current| current.expires <= Instant::now())
    }

    fn start(&mut self, in_flight: &Arc<InFlight>, deadline: Instant) -> Permit {
        self.started += 1;
        let expires = deadline + GRACE;
        let (sender, outcome) = broadcast::channel(1);
        let (number, demand) = (self.started, Demand::default());
        self.current = Some(Box::new(Current { number, expires, outcome, demand }));
        Permit { in_flight: in_flight.clone(), number, outcome: sender }
    }

    /// Gives a permit to the first caller in the queue, unless a reservation is in flight. The permit comes back if that
    /// caller has just gone; drop it outside of the lock, because dropping it takes the lock.
    fn start_next(&mut self, in_flight: &Arc<InFlight>) -> Option<Permit> {
        // After its deadline a caller has gone, or its runtime has stalled.
        let is_gone = |(caller, deadline): &(oneshot::Sender<Permit>, Instant)| {
            caller.is_closed() || *deadline <= Instant::now()
        };
        while self.queue.front().is_some_and(is_gone) {
            self.queue.pop_front();
        }
        if !self.is_free() {
            return None;
        }
        let (caller, deadline) = self.queue.pop_front()?;
        caller.send(self.start(in_flight, deadline)).err()
    }
}

impl InFlight {
    fn lock(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.lock().current.is_some()
    }

    /// Joins the reservation in flight, for `ids` ids. If there is none, the caller gets a permit to start one that
    /// ends by `deadline`.
    pub(crate) fn join(self: &Arc<Self>, ids: u64, deadline: Instant) -> Joined {
        let mut state = self.lock();
        let permit = state.is_free().then(|| state.start(self, deadline));
        let Some(current) = &mut state.current else { unreachable!("it has just been started") };
        let index = current.demand.total(u64::MAX);
        if ids > 0 {
            *current.demand.0.entry(ids).or_default() += 1;
        }
        let (outcome, expires) = (current.outcome.resubscribe(), current.expires);
        Joined { permit, outcome, expires, index }
    }

    /// Waits for a permit of the caller's own, first come, first served. `None`: the deadline has passed.
    ///
    /// For tasks only. A permit that goes to a future which nobody polls would keep all other callers waiting.
    pub(crate) async fn acquire(self: &Arc<Self>, deadline: Instant) -> Option<Permit> {
        let (sender, mut permit) = oneshot::channel();
        self.lock().queue.push_back((sender, deadline));
        while Instant::now() < deadline {
            let returned = self.lock().start_next(self);
            drop(returned);
            let expires = self.lock().current.as_ref().map_or(deadline, |current| current.expires);
            if let Ok(permit) = timeout_at(expires.min(deadline), &mut permit).await {
                return permit.ok();
            }
        }
        None
    }

    /// Ends a reservation, and lets the first caller in the queue start.
    fn end(self: &Arc<Self>, number: u64) -> Option<Permit> {
        let mut state = self.lock();
        state.current.take_if(|current| current.number == number)?;
        state.start_next(self)
    }
}

impl Permit {
    /// Whether this reservation has not been given up.
    pub(crate) fn is_current(&self) -> bool {
        let state = self.in_flight.lock();
        state.current.as_ref().is_some_and(|current| current.number == self.number)
    }

    /// Yields until no more callers join, at most [`MOST_YIELDS`] times, so that those just served can share this
    /// reservation too.
    pub(crate) async fn wait_for_joiners(&self) {
        let mut joined = 0;
        for _ in 0..MOST_YIELDS {
            tokio::task::yield_now().await;
            let now = self.demand().total(u64::MAX);
            if now == joined {
                return;
            }
            joined = now;
        }
    }

    /// What the callers that have joined until now wait for.
    pub(crate) fn demand(&self) -> Demand {
        let state = self.in_flight.lock();
        let own = state.current.as_ref().filter(|current| current.number == self.number);
        own.map(|current| current.demand.clone()).unwrap_or_default()
    }

    /// Ends the reservation and tells all callers that wait for it.
    pub(crate) fn finish(self, outcome: Outcome) {
        // First, so that a caller that hears of the end can start the next one.
        self.release();
        // Perhaps no caller waits any more.
        drop(self.outcome.send(outcome));
    }

    fn release(&self) {
        // A permit that came back is dropped here, outside of the lock.
        drop(self.in_flight.end(self.number));
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        // S11: the guard. Dropping the sender wakes the callers that wait.
        self.release();
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn s13_callers_that_have_gone_leave_the_queue_though_no_reservation_ends() {
        let in_flight = Arc::new(InFlight::default());
        let after = |seconds| Instant::now() + Duration::from_secs(seconds);
        let never_ends = in_flight.join(1, after(3600));
        for _ in 0..100 {
            assert!(in_flight.acquire(after(1)).await.is_none());
        }
        assert_eq!(in_flight.lock().queue.len(), 1, "the last one, until the next comes");
        drop(never_ends);
    }
}
