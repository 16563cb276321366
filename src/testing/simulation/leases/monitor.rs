//! What must be true of a lease, and of what it protects.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::World;
use crate::lease::{Fence, Lease};

/// Sees all leases at once, which no client can.
#[derive(Debug, Default)]
pub(super) struct Judge {
    /// The resource that the lease protects: a counter.
    pub(super) counter: Fence<u64>,
    notes: Mutex<Notes>,
}

#[derive(Debug, Default)]
struct Notes {
    /// The leases that clients have, by client.
    held: BTreeMap<u64, Arc<Lease>>,
    tokens: BTreeSet<i64>,
    /// Until when two clients may hold the lease.
    excused_until: Option<Instant>,
    last_grant: Option<Instant>,
    violations: Vec<String>,
    happened: BTreeMap<&'static str, u64>,
}

impl Judge {
    fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn violation(&self, what: String) {
        self.notes().violations.push(what);
    }

    pub(super) fn violations(&self) -> Vec<String> {
        self.notes().violations.clone()
    }

    pub(super) fn happened(&self) -> BTreeMap<&'static str, u64> {
        self.notes().happened.clone()
    }

    pub(super) fn count(&self, what: &'static str) {
        *self.notes().happened.entry(what).or_default() += 1;
    }

    /// From now on, two clients may hold the lease for some time.
    pub(super) fn excuse(&self, time: Duration) {
        self.notes().excused_until = Some(Instant::now() + time);
    }

    /// How long ago the lease was last granted.
    pub(super) fn last_grant(&self) -> Option<Duration> {
        self.notes().last_grant.map(|at| at.elapsed())
    }

    /// A client has got the lease.
    pub(super) fn granted(&self, client: u64, lease: &Arc<Lease>) {
        self.count("grant");
        let mut notes = self.notes();
        notes.last_grant = Some(Instant::now());
        if !notes.tokens.insert(lease.fencing_token()) {
            let what = format!("token {} is given twice", lease.fencing_token());
            notes.violations.push(what);
        }
        notes.held.insert(client, lease.clone());
        drop(notes);
        self.check();
    }

    /// A client gives the lease back, or is killed.
    pub(super) fn gone(&self, client: u64) {
        // Dropped outside of the lock: that may release it.
        let lease = self.notes().held.remove(&client);
        drop(lease);
    }

    /// No two clients count on the lease at one time.
    fn check(&self) {
        let mut notes = self.notes();
        let holds = |(_, lease): &(&u64, &Arc<Lease>)| !lease.remaining().is_zero();
        let holders: Vec<_> = notes.held.iter().filter(holds).collect();
        if holders.len() > 1 && notes.excused_until.is_none_or(|until| until <= Instant::now()) {
            let what = format!("two clients hold the lease: {holders:?}");
            notes.violations.push(what);
        }
    }

    /// A write of what a client has read before: one more than that.
    pub(super) fn write(&self, fencing_token: i64, read: u64) -> bool {
        let Ok(mut counter) = self.counter.enter(fencing_token) else {
            self.count("write refused");
            return false;
        };
        let found = std::mem::replace(&mut *counter, read + 1);
        drop(counter);
        self.count("write accepted");
        if found != read {
            let what =
                format!("a write is lost: token {fencing_token} has read {read}, not {found}");
            self.violation(what);
        }
        true
    }
}

/// Looks again and again, until the world has healed.
pub(super) async fn watch(world: Arc<World>) {
    while !world.is_healed() {
        world.judge.check();
        sleep(Duration::from_millis(97)).await;
    }
}
