//! A lease over independent stores, as Redlock has it: its holder is whoever has it in more than half of them.
//!
//! To the rest of the library they are one store with one row. A write is applied if more than half of them have applied
//! it. Each store's own row is written only if nobody holds it there, so that what a failed attempt leaves behind in a
//! few stores ends by itself.

mod member;
mod votes;

use std::sync::{Arc, Mutex};

use tokio::time::Instant;
use uuid::Uuid;

use self::member::Member;
use self::votes::{Votes, majority};
use super::{Lease, LeaseBuilder, free};
use crate::runtime::{self, ClientRng, OsEntropy, TIMEOUT, lock};
use crate::store::{
    Change, LeaseChange, LeaseRow, Listed, Row, Store, StoreError, StoreErrorKind, StoreFuture,
    StoreHandle, Swapped,
};
use crate::values::{InvalidName, SequenceName};

impl Lease {
    /// Starts acquiring the lease `name` in more than half of `stores`; await the builder.
    ///
    /// Take this only for stores that fail apart, five of them for instance: a cluster with three replicas is a quorum
    /// already. All clients must name the same stores. The lease goes on while more than half of them answer. If a store
    /// forgets what it has acknowledged, two clients may hold the lease for one ttl, with two tokens.
    pub fn acquire_quorum<N>(stores: &[StoreHandle], name: N) -> LeaseBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let quorum = Quorum { stores: stores.to_vec(), granted: Arc::default() };
        Lease::acquire(&StoreHandle::with_clock_of(stores.first(), quorum), name)
    }
}

/// Several stores as one, for one lease.
struct Quorum {
    stores: Vec<StoreHandle>,
    /// What was granted to this client: stores that don't have it are asked for it again.
    granted: Arc<Mutex<Option<LeaseRow>>>,
}

impl Quorum {
    /// Asks all stores at once, until their answers are enough.
    fn ask<T, F>(&self, ask: impl Fn(Member) -> F) -> Votes<T>
    where
        T: Send + 'static,
        F: Future<Output = Result<T, StoreError>> + Send + 'static,
    {
        Votes::of(self.stores.iter().map(|store| ask(Member(store.clone()))))
    }

    /// The row as more than half of the stores have it.
    async fn read(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Option<LeaseRow>, StoreError> {
        let count = self.stores.len();
        let mut votes = self.ask(|store| {
            let name = name.clone();
            async move { store.read(&name, deadline).await }
        });
        votes.wait(deadline, |rows, missing| is_decided(rows, missing, count)).await;
        if votes.answers.len() < majority(count) {
            return Err(votes.trouble(count, StoreErrorKind::NotApplied));
        }
        let missing = count - votes.answers.len();
        let rows: Vec<_> = votes.answers.into_iter().flatten().collect();
        let held = rows.iter().filter(|row| supporters(&rows, row) + missing >= majority(count));
        if let Some(row) = held.max_by_key(|row| row.renewal) {
            return Ok(Some(row.clone()));
        }
        // Nobody has it in enough stores.
        let highest = rows.into_iter().max_by_key(|row| (row.fencing_token, row.renewal));
        Ok(highest.map(|row| LeaseRow { ttl_ms: 0, ..row }))
    }

    async fn swap(
        &self,
        name: &SequenceName,
        change: &LeaseChange,
        deadline: Instant,
    ) -> Result<Swapped, StoreError> {
        let (count, granted) = (self.stores.len(), self.granted());
        let mut votes = self.ask(|store| {
            let (name, change, granted) = (name.clone(), change.clone(), granted.clone());
            async move { store.swap(&name, &change, granted, deadline).await }
        });
        let applied = |answers: &[bool]| answers.iter().filter(|applied| **applied).count();
        let is_decided = |answers: &[bool], missing: usize| {
            let applied = applied(answers);
            applied >= majority(count) || applied + missing < majority(count)
        };
        votes.wait(deadline, is_decided).await;
        let is_applied = applied(&votes.answers) >= majority(count);
        match change {
            LeaseChange::Grant { row, .. } if is_applied => self.remember(Some(row.clone())),
            // It may have been applied in a few stores, or may be yet.
            LeaseChange::Grant { row, .. } => self.give_back(name, row),
            LeaseChange::Free { .. } => self.remember(None),
            LeaseChange::Renew { .. } => {}
        }
        let is_refused = applied(&votes.answers) + count - votes.answers.len() < majority(count);
        match (is_applied, is_refused, change) {
            (true, ..) => Ok(Swapped::Applied),
            // A grant that has too few stores is given back: it is never claimed.
            (_, true, _) => Ok(Swapped::NotApplied { found: None }),
            (_, _, LeaseChange::Grant { .. }) => {
                Err(votes.trouble(count, StoreErrorKind::NotApplied))
            }
            _ => Err(votes.trouble(count, StoreErrorKind::Unknown)),
        }
    }

    fn granted(&self) -> Option<LeaseRow> {
        lock(&self.granted).clone()
    }

    fn remember(&self, row: Option<LeaseRow>) {
        *lock(&self.granted) = row;
    }

    /// Frees what an attempt has got that did not get enough, in the background.
    fn give_back(&self, name: &SequenceName, row: &LeaseRow) {
        let deadline = Instant::now() + row.ttl().min(TIMEOUT);
        // Without entropy it ends by itself.
        let Ok(rng) = ClientRng::draw(Arc::new(OsEntropy)) else { return };
        for store in self.stores.clone() {
            let (rng, name, row) = (rng.clone(), name.clone(), row.clone());
            runtime::spawn(async move {
                drop(free(&store, &rng, &name, &row, row.renewed(), deadline).await);
            });
        }
    }
}

/// How many stores show the same grant as `row`, and that it is held.
fn supporters(rows: &[LeaseRow], row: &LeaseRow) -> usize {
    let is_held = |other: &&LeaseRow| !other.is_free() && other.is_same_grant(row);
    if row.is_free() { 0 } else { rows.iter().filter(is_held).count() }
}

/// Whether the stores that have not answered can't change who holds the lease.
fn is_decided(answers: &[Option<LeaseRow>], missing: usize, count: usize) -> bool {
    let rows: Vec<_> = answers.iter().flatten().cloned().collect();
    let most = rows.iter().map(|row| supporters(&rows, row)).max().unwrap_or(0);
    most >= majority(count) || answers.len() >= majority(count) && most + missing < majority(count)
}

/// What a quorum answers to questions about sequences.
fn no_sequences<'a, T: Send + 'a>() -> StoreFuture<'a, T> {
    let refused = "a quorum of stores supports only leases, not sequences";
    Box::pin(std::future::ready(Err(StoreError::new(StoreErrorKind::Refused, refused))))
}

impl Store for Quorum {
    fn location(&self) -> String {
        let locations: Vec<_> = self.stores.iter().map(StoreHandle::location).collect();
        format!("most of {}", locations.join(", "))
    }

    /// More than half of them must be there and sound.
    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        Box::pin(async move {
            let count = self.stores.len();
            let same = |at: usize, store: &StoreHandle| {
                self.stores[..at].iter().any(|other| Arc::ptr_eq(other.store(), store.store()))
            };
            if count == 0 || self.stores.iter().enumerate().any(|(at, store)| same(at, store)) {
                let what = "a quorum lease requires a non-empty list of distinct stores";
                return Err(StoreError::new(StoreErrorKind::Refused, what));
            }
            let mut votes = self.ask(|store| async move { store.check(deadline).await });
            votes.wait(deadline, |sound, _| sound.len() >= majority(count)).await;
            if votes.answers.len() < majority(count) {
                Err(votes.trouble(count, StoreErrorKind::NotApplied))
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
