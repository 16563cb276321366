//! Distributes store calls over several connections, like independent clients.

use std::sync::atomic::{AtomicUsize, Ordering};

use lamport_seq::store::Store;
use test_support::{Intercepted, Interceptor};

struct RoundRobin<S> {
    stores: Vec<S>,
    calls: AtomicUsize,
}

pub(crate) fn round_robin<S: Store>(stores: Vec<S>) -> impl Store {
    Intercepted(RoundRobin { stores, calls: AtomicUsize::new(0) })
}

impl<S: Store> Interceptor for RoundRobin<S> {
    fn inner(&self) -> &dyn Store {
        &self.stores[self.calls.fetch_add(1, Ordering::Relaxed) % self.stores.len()]
    }
}
