//! Tracks a lease's expiry by the holder's clock.

use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

use crate::error::LeaseLoss;
use crate::runtime::{Clock, lock, sleep_interval};

/// The validity period of one grant.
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

/// The reason a grant ended. It never changes once set.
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

    /// Returns the current state and the time left. The clock is read under the lock, so a lease
    /// that was reported as expired can never appear valid again.
    fn now(&self) -> (MutexGuard<'_, State>, Duration) {
        let mut state = lock(&self.state);
        let left = state.ends_at.saturating_sub(self.clock.elapsed());
        if left.is_zero() {
            state.end.get_or_insert(End::Lost(LeaseLoss::Expired));
        }
        let left = if state.end.is_none() { left } else { Duration::ZERO };
        (state, left)
    }

    /// Returns the time left, or zero if the term has ended.
    pub(super) fn remaining(&self) -> Duration {
        self.now().1
    }

    /// Ends the term, unless it has already ended.
    pub(super) fn end(&self, end: End) {
        self.now().0.end.get_or_insert(end);
        self.ended.notify_waiters();
    }

    /// Returns the reason the lease was lost, if it was.
    pub(super) fn loss(&self) -> Option<LeaseLoss> {
        match self.now().0.end {
            Some(End::Lost(loss)) => Some(loss),
            _ => None,
        }
    }

    /// Extends the term to `ends_at`. Returns `false` if it has already ended.
    pub(super) fn extend(&self, ends_at: Duration) -> bool {
        let (mut state, left) = self.now();
        state.ends_at = state.ends_at.max(ends_at);
        !left.is_zero()
    }

    /// Waits until the term ends.
    pub(super) async fn over(&self) {
        while self.lasts_until(Duration::MAX).await {}
    }

    /// Waits until `moment`. Returns `false` if the term ends first.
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
            // Recheck the clock regularly: it advances during system suspend, but timers do not.
            drop(timeout(sleep_interval(&*self.clock, left.min(wait)), ended).await);
        }
    }
}
