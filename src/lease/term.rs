//! Until when a lease is held, by the clock of its holder.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use crate::error::LeaseLoss;
use crate::runtime::{Clock, lock, nap};

/// The time of one grant.
#[derive(Debug)]
pub(super) struct Term {
    clock: Arc<dyn Clock>,
    state: Mutex<State>,
    ended: Notify,
}

#[derive(Debug)]
struct State {
    ends_at: Duration,
    end: Option<End>,
}

/// How a grant has ended. It stays so.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum End {
    Lost(LeaseLoss),
    Released,
}

impl Term {
    pub(super) fn new(clock: Arc<dyn Clock>, ends_at: Duration) -> Self {
        let state = Mutex::new(State { ends_at, end: None });
        Self { clock, state, ended: Notify::new() }
    }

    /// The state as it is now, and how much time is left. The clock is read under the lock, so that nobody is told of an
    /// end and then of more time.
    fn now(&self) -> (MutexGuard<'_, State>, Duration) {
        let mut state = lock(&self.state);
        let left = state.ends_at.saturating_sub(self.clock.elapsed());
        if left.is_zero() {
            state.end.get_or_insert(End::Lost(LeaseLoss::Expired));
        }
        let left = if state.end.is_none() { left } else { Duration::ZERO };
        (state, left)
    }

    /// How much time is left. Zero: it has ended.
    pub(super) fn remaining(&self) -> Duration {
        self.now().1
    }

    /// Ends it now, unless it has ended before.
    pub(super) fn end(&self, end: End) {
        self.now().0.end.get_or_insert(end);
        self.ended.notify_waiters();
    }

    /// How it was lost, if it was.
    pub(super) fn loss(&self) -> Option<LeaseLoss> {
        match self.now().0.end {
            Some(End::Lost(loss)) => Some(loss),
            _ => None,
        }
    }

    /// Lets it end at `ends_at`. `false`: it has ended before.
    pub(super) fn prolong(&self, ends_at: Duration) -> bool {
        let (mut state, left) = self.now();
        state.ends_at = state.ends_at.max(ends_at);
        !left.is_zero()
    }

    /// Ends when the time is over.
    pub(super) async fn over(&self) {
        while self.lasts_until(Duration::MAX).await {}
    }

    /// Waits until `moment`. `false`: the time is over before.
    pub(super) async fn lasts_until(&self, moment: Duration) -> bool {
        loop {
            let ended = self.ended.notified();
            let left = self.remaining();
            if left.is_zero() {
                return false;
            }
            let wait = moment.saturating_sub(self.clock.elapsed());
            if wait.is_zero() {
                return true;
            }
            // The clock is read again soon: it may go on while the timer stands still.
            drop(timeout(nap(&*self.clock, left.min(wait)), ended).await);
        }
    }
}
