//! Leases on a three-node cluster.

mod failures;
mod workers;

use std::time::Duration;

use lamport_seq::{Lease, StoreHandle};

/// Acquires `count` leases, named `shard 0`, `shard 1` and so on.
async fn hold(store: &StoreHandle, count: usize, ttl: Duration) -> Vec<Lease> {
    let mut leases = Vec::new();
    for number in 0..count {
        let acquiring = Lease::acquire(store, format!("shard {number}")).ttl(ttl);
        leases.push(acquiring.no_wait().await.unwrap());
    }
    leases
}
