//! Redlock-style leases over independent stores: the holder is the client with a majority.
//!
//! The rest of the library sees one store, in which a write is applied once a majority has applied
//! it. A member grants the lease only if it is free or expired there, and leftovers of a failed
//! attempt expire on their own.

mod member;
mod votes;

use std::sync::{Arc, Mutex};

use tokio::time::Instant;
use uuid::Uuid;

use self::member::Member;
use self::votes::{Votes, majority};
use super::{Lease, LeaseBuilder, free};
use crate::protocol::handle::StoreHandle;
use crate::runtime::{self, ClientRng, OsEntropy, TIMEOUT, lock};
use crate::store::{
    Change, LeaseChange, LeaseRow, Listed, Row, Store, StoreError, StoreErrorKind, StoreFuture,
    Swapped,
};
use crate::values::{InvalidName, SequenceName};

impl Lease {
    /// Returns a builder that acquires the lease `name` in a majority of `stores` when awaited.
    ///
    /// Use this only for stores that fail independently; a replicated cluster is already a quorum.
    /// All clients must use the same set of stores. The lease survives while a majority responds.
    /// If a store loses an acknowledged write, two clients may hold the lease for one TTL, with
    /// different tokens.
    pub fn acquire_quorum<N>(stores: &[StoreHandle], name: N) -> LeaseBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let quorum = Quorum { stores: stores.to_vec(), granted: Arc::default() };
        Lease::acquire(&StoreHandle::with_clock_of(stores.first(), quorum), name)
    }
}

/// Presents several stores as one, for a single lease.
struct Quorum {
    stores: Vec<StoreHandle>,
    /// This client's grant, kept so that renewals can acquire it in stores that lack it.
    granted: Arc<Mutex<Option<LeaseRow>>>,
}

impl Quorum {
    /// Sends a request to all stores concurrently.
    fn broadcast<T, F>(&self, request: impl Fn(Member) -> F) -> Votes<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        Votes::of(self.stores.iter().map(|store| request(Member(store.clone()))))
    }

    /// Returns the row of the client that may hold a majority, or else a free row.
    async fn read(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<LeaseRow>, StoreError> {
        let count = self.stores.len();
        let mut votes = self.broadcast(|store| {
            let name = name.clone();
            async move { store.read(&name, deadline).await }
        });
        votes.wait(deadline, |rows, missing| is_decided(rows, missing, count)).await;
        if votes.responses.len() < majority(count) {
            return Err(votes.error(count, StoreErrorKind::NotApplied));
        }

        // A store that has not responded may hold any grant, so it counts for each of them.
        let missing = count - votes.responses.len();
        let rows: Vec<_> = votes.responses.into_iter().flatten().collect();
        let held = rows.iter().filter(|row| supporters(&rows, row) + missing >= majority(count));
        // A renewal UUID starts with its writer's time, so this picks the latest row.
        if let Some(row) = held.max_by_key(|row| row.renewal) {
            return Ok(Some(row.clone()));
        }

        // No client can hold a majority, so report the lease as free, which a TTL of 0 stands for.
        // Keep the highest token, because the next grant must exceed it.
        let highest = rows.into_iter().max_by_key(|row| (row.fencing_token, row.renewal));
        Ok(highest.map(|row| LeaseRow { ttl_ms: 0, ..row }))
    }

    /// Sends `change` to all stores, and reports it as applied if a majority applies it. Fails if
    /// the result depends on stores that have not responded.
    async fn swap(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        let count = self.stores.len();
        // A renewal needs this client's grant, to acquire the lease in the stores that lack it.
        let granted = self.granted();
        let mut votes = self.broadcast(|store| {
            let name = name.clone();
            let change = change.clone();
            let granted = granted.clone();
            async move { store.swap(&name, &change, granted, deadline).await }
        });

        let needed = majority(count);
        let is_decided = |responses: &[Swapped], missing: usize| {
            let applied = count_applied(responses);
            applied >= needed || applied + missing < needed
        };
        votes.wait(deadline, is_decided).await;

        let applied = count_applied(&votes.responses);
        let is_applied = applied >= needed;
        match change {
            LeaseChange::Grant { row, .. } if is_applied => self.remember(Some(row.clone())),
            // A minority may have applied the grant, or may still apply it.
            LeaseChange::Grant { row, .. } => self.roll_back(name, row),
            LeaseChange::Free { .. } => self.remember(None),
            LeaseChange::Renew { .. } => {}
        }

        if is_applied {
            return Ok(Swapped::Applied);
        }
        let missing = count - votes.responses.len();
        if applied + missing < needed {
            return Ok(Swapped::NotApplied { found: None });
        }

        match change {
            // A grant without a majority is freed again, and never used.
            LeaseChange::Grant { .. } => Err(votes.error(count, StoreErrorKind::NotApplied)),
            _ => Err(votes.error(count, StoreErrorKind::Unknown)),
        }
    }

    fn granted(&self) -> Option<LeaseRow> {
        lock(&self.granted).clone()
    }

    fn remember(&self, row: Option<LeaseRow>) {
        *lock(&self.granted) = row;
    }

    /// Frees a grant that missed a majority, in the background.
    fn roll_back(&self, name: &SequenceName, row: &LeaseRow) {
        let deadline = Instant::now() + row.ttl().min(TIMEOUT);
        // If the random source fails, leave the grant to expire.
        let Ok(rng) = ClientRng::draw(Arc::new(OsEntropy)) else { return };

        for store in self.stores.clone() {
            let rng = rng.clone();
            let name = name.clone();
            let row = row.clone();
            runtime::spawn(async move {
                drop(free(&store, &rng, &name, &row, row.renewed(), deadline).await);
            });
        }
    }
}

fn count_applied(responses: &[Swapped]) -> usize {
    responses.iter().filter(|response| **response == Swapped::Applied).count()
}

/// Counts the stores in which the grant of `row` is held.
fn supporters(rows: &[LeaseRow], row: &LeaseRow) -> usize {
    let is_held = |other: &&LeaseRow| !other.is_free() && other.is_same_grant(row);
    if row.is_free() { 0 } else { rows.iter().filter(is_held).count() }
}

/// Returns whether the outstanding responses can no longer change who holds the lease.
fn is_decided(responses: &[Option<LeaseRow>], missing: usize, count: usize) -> bool {
    let rows: Vec<_> = responses.iter().flatten().cloned().collect();
    let most = rows.iter().map(|row| supporters(&rows, row)).max().unwrap_or(0);

    let is_held = most >= majority(count);
    let is_free = responses.len() >= majority(count) && most + missing < majority(count);
    is_held || is_free
}

fn no_sequences<'a, T: Send + 'a>() -> StoreFuture<'a, T> {
    let refused = "a quorum of stores supports only leases, not sequences";
    Box::pin(std::future::ready(Err(StoreError::new(StoreErrorKind::Refused, refused))))
}

impl Store for Quorum {
    fn location(&self) -> String {
        let locations: Vec<_> = self.stores.iter().map(StoreHandle::location).collect();
        format!("a majority of {}", locations.join(", "))
    }

    /// Succeeds if the stores are distinct and a majority pass their own check.
    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            let count = self.stores.len();
            let is_repeated = |at: usize, store: &StoreHandle| {
                self.stores[..at].iter().any(|other| Arc::ptr_eq(other.store(), store.store()))
            };
            if count == 0
                || self.stores.iter().enumerate().any(|(at, store)| is_repeated(at, store))
            {
                let message = "a quorum lease requires a non-empty list of distinct stores";
                return Err(StoreError::new(StoreErrorKind::Refused, message));
            }

            let mut votes = self.broadcast(|store| async move { store.check(deadline).await });
            votes.wait(deadline, |healthy, _| healthy.len() >= majority(count)).await;
            if votes.responses.len() < majority(count) {
                Err(votes.error(count, StoreErrorKind::NotApplied))
            } else {
                Ok(())
            }
        })
    }

    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        Box::pin(self.read(name, deadline))
    }

    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        Box::pin(self.swap(name, change, deadline))
    }

    fn read<'a>(&'a self, _: &'a SequenceName, _: Instant) -> StoreFuture<'a, Option<Row>> {
        no_sequences()
    }

    fn read_birth<'a>(&'a self, _: &'a SequenceName, _: Instant) -> StoreFuture<'a, Option<Uuid>> {
        no_sequences()
    }

    fn confirm_absent<'a>(&'a self, _: &'a SequenceName, _: Instant) -> StoreFuture<'a, bool> {
        no_sequences()
    }

    fn write_birth<'a>(
        &'a self,
        _: &'a SequenceName,
        _: Uuid,
        _: Option<Uuid>,
        _: Instant,
    ) -> StoreFuture<'a, Swapped> {
        no_sequences()
    }

    fn insert<'a>(
        &'a self,
        _: &'a SequenceName,
        _: &'a Row,
        _: Instant,
    ) -> StoreFuture<'a, Swapped> {
        no_sequences()
    }

    fn swap<'a>(
        &'a self,
        _: &'a SequenceName,
        _: &'a Row,
        _: Change,
        _: Instant,
    ) -> StoreFuture<'a, Swapped> {
        no_sequences()
    }

    fn list<'a>(
        &'a self,
        _: Option<&'a SequenceName>,
        _: u32,
        _: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        no_sequences()
    }
}
