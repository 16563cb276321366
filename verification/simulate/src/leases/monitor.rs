//! Checks the invariants of the lease and the resource that it protects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use lamport_seq::__private::lock;
use lamport_seq::{Fence, Lease};
use tokio::time::{Instant, sleep};

/// A global observer of every client's lease.
#[derive(Debug, Default)]
pub(super) struct Monitor {
    /// The resource that the lease protects: a counter.
    pub(super) counter: Fence<u64>,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    /// Each client's current lease.
    held: BTreeMap<u64, Arc<Lease>>,
    tokens: BTreeSet<i64>,
    /// Overlapping holders are tolerated until this instant.
    overlap_until: Option<Instant>,
    last_grant: Option<Instant>,
    violations: Vec<String>,
    happened: BTreeMap<&'static str, u64>,
}

impl Monitor {
    fn state(&self) -> MutexGuard<'_, State> {
        lock(&self.state)
    }

    pub(super) fn violation(&self, message: String) {
        self.state().violations.push(message);
    }

    pub(super) fn violations(&self) -> Vec<String> {
        self.state().violations.clone()
    }

    pub(super) fn happened(&self) -> BTreeMap<&'static str, u64> {
        self.state().happened.clone()
    }

    pub(super) fn count(&self, event: &'static str) {
        *self.state().happened.entry(event).or_default() += 1;
    }

    /// Tolerates overlapping holders for the next `time`.
    pub(super) fn allow_overlap(&self, time: Duration) {
        self.state().overlap_until = Some(Instant::now() + time);
    }

    /// Returns the time since the last grant.
    pub(super) fn last_grant(&self) -> Option<Duration> {
        self.state().last_grant.map(|at| at.elapsed())
    }

    /// Records an acquisition and checks that its token is unique.
    pub(super) fn granted(&self, client: u64, lease: &Arc<Lease>) {
        self.count("grant");
        let mut state = self.state();
        state.last_grant = Some(Instant::now());
        if !state.tokens.insert(lease.fencing_token()) {
            let message = format!("token {} was issued twice", lease.fencing_token());
            state.violations.push(message);
        }
        state.held.insert(client, lease.clone());
        drop(state);
        self.check();
    }

    /// Records that a client has finished with its lease or crashed.
    pub(super) fn released(&self, client: u64) {
        // Dropping a lease may release it, so do that outside the lock.
        let lease = self.state().held.remove(&client);
        drop(lease);
    }

    /// Checks that at most one client has an unexpired lease.
    fn check(&self) {
        let mut state = self.state();
        let holds = |(_, lease): &(&u64, &Arc<Lease>)| !lease.remaining().is_zero();
        let holders: Vec<_> = state.held.iter().filter(holds).collect();
        if holders.len() > 1 && state.overlap_until.is_none_or(|until| until <= Instant::now()) {
            let message = format!("two clients hold the lease: {holders:?}");
            state.violations.push(message);
        }
    }

    /// Writes `read + 1` and checks for a lost update. Returns whether the fence accepted the
    /// write.
    pub(super) fn write(&self, fencing_token: i64, read: u64) -> bool {
        let Ok(mut counter) = self.counter.enter(fencing_token) else {
            self.count("write refused");
            return false;
        };
        let found = std::mem::replace(&mut *counter, read + 1);
        drop(counter);
        self.count("write accepted");

        if found != read {
            let message =
                format!("lost update: token {fencing_token} read {read} but overwrote {found}");
            self.violation(message);
        }
        true
    }

    /// Checks mutual exclusion periodically until `end`.
    pub(super) async fn watch(&self, end: Instant) {
        while Instant::now() < end {
            self.check();
            sleep(Duration::from_millis(97)).await;
        }
    }
}
