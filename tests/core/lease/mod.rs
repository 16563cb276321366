//! Lease tests in virtual time: rules L1 to L10, and bugs reported against other lock services.
//! `replicas/ring/leases.rs` has those of L11 and L12.

mod connection;
mod known_issues;
mod quorum;
mod rules;
mod simulation;
mod waiting;
mod worker;

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::store::{LeaseRow, Store};
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Lease, LeaseBuilder, SequenceName, StoreHandle};
use lamport_seq_simulate::SimulatedClock;
use test_support::Intercepted;
use tokio::time::Instant;

use self::connection::Connection;

const TTL: Duration = Duration::from_secs(30);

/// A simulated machine with its own clock, connection and store handle.
struct Machine {
    clock: Arc<SimulatedClock>,
    connection: Connection,
    store: StoreHandle,
}

impl Machine {
    fn new(memory: &MemoryStore) -> Self {
        let (clock, connection) = (Arc::new(SimulatedClock::new()), Connection::to(memory));
        let store = StoreHandle::with_clock(Intercepted(connection.clone()), clock.clone());
        Self { clock, connection, store }
    }

    /// Returns a store and two machines connected to it.
    fn two() -> (MemoryStore, Self, Self) {
        let memory = MemoryStore::new();
        let (a, b) = (Self::new(&memory), Self::new(&memory));
        (memory, a, b)
    }

    /// Returns a builder for the `job` lease with the default TTL.
    fn acquire(&self) -> LeaseBuilder {
        Lease::acquire(&self.store, job())
    }

    /// Acquires the lease, which must be free.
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

fn is_about(time: Duration, expected: Duration) -> bool {
    time.abs_diff(expected) < Duration::from_millis(50)
}
