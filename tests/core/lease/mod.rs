//! Leases in virtual time: the rules L1 to L10, and what users of other locks have reported.

mod quorum;
mod reports;
mod rules;
mod waiting;
mod wire;
mod worker;
mod worlds;

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::store::{LeaseRow, Store};
use lamport_seq::testing::{MemoryStore, SimulatedClock};
use lamport_seq::{Lease, LeaseBuilder, SequenceName, StoreHandle};
use test_support::Intercepted;
use tokio::time::Instant;

use self::wire::Wire;

const TTL: Duration = Duration::from_secs(30);

/// One machine: its clock, its connection and its handle.
struct Machine {
    clock: Arc<SimulatedClock>,
    wire: Wire,
    store: StoreHandle,
}

impl Machine {
    fn new(memory: &MemoryStore) -> Self {
        let (clock, wire) = (Arc::new(SimulatedClock::new()), Wire::to(memory));
        let store = StoreHandle::with_clock(Intercepted(wire.clone()), clock.clone());
        Self { clock, wire, store }
    }

    /// Two machines that share a store.
    fn two() -> (MemoryStore, Self, Self) {
        let memory = MemoryStore::new();
        let (a, b) = (Self::new(&memory), Self::new(&memory));
        (memory, a, b)
    }

    /// Wants the lease that all tests are about, for 30 s at a time.
    fn acquire(&self) -> LeaseBuilder {
        Lease::acquire(&self.store, job())
    }

    /// Gets the lease, which is free.
    async fn hold(&self) -> Lease {
        self.acquire().no_wait().await.unwrap()
    }
}

fn job() -> SequenceName {
    SequenceName::new("job").unwrap()
}

fn seconds(seconds: u64) -> Duration {
    Duration::from_secs(seconds)
}

async fn row(memory: &MemoryStore) -> Option<LeaseRow> {
    memory.read_lease(&job(), Instant::now()).await.unwrap()
}

/// Within a twentieth of a second of what is expected.
fn is_about(time: Duration, expected: Duration) -> bool {
    time.abs_diff(expected) < Duration::from_millis(50)
}
