//! Several handles on one store, which take its calls in turn.

use std::sync::atomic::{AtomicUsize, Ordering};

use lamport_seq::SequenceName;
use lamport_seq::store::{LeaseChange, LeaseRow, ListedLease, Store, StoreFuture, Swapped};
use tokio::time::Instant;

/// A store that gives each call to the next of its handles, as clients that know nothing of each other would.
pub(crate) struct Handles<S> {
    handles: Vec<S>,
    calls: AtomicUsize,
}

impl<S> Handles<S> {
    pub(crate) fn new(handles: impl Into<Vec<S>>) -> Self {
        Self { handles: handles.into(), calls: AtomicUsize::new(0) }
    }

    fn next(&self) -> &S {
        let call = self.calls.fetch_add(1, Ordering::Relaxed);
        &self.handles[call % self.handles.len()]
    }
}

impl<S: Store> Store for Handles<S> {
    fn location(&self) -> String {
        self.next().location()
    }

    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        self.next().read_lease(name, deadline)
    }

    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        self.next().swap_lease(name, change, deadline)
    }

    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        self.next().list_leases(after, limit, deadline)
    }

    test_support::sequences_of!(self => self.next());
}
