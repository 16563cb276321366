//! Conformance cases for concurrent calls: at most one competing write reports `Applied` (S1).
//!
//! Under contention a store may report an unknown outcome (S3). Any resulting change must then come
//! from a write that was reported as applied or unknown.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use tokio::time::Instant;

use super::support::{
    at, concurrently, deadline, fresh_name, fresh_row, fresh_uuid, inserted, move_to, read,
    read_birth,
};
use crate::store::{Change, Row, Store, StoreError, StoreErrorKind, Swapped};

const CALLERS: u32 = 8;
const ROUNDS: i64 = 10;

/// The writes of a race that may have taken effect.
#[derive(Debug, Default)]
struct Outcome<T> {
    applied: Vec<T>,
    unknown: Vec<T>,
}

impl<T: PartialEq + std::fmt::Debug + Copy> Outcome<T> {
    fn of(results: Vec<(T, Result<Swapped, StoreError>)>) -> Self {
        let mut applied = Vec::new();
        let mut unknown = Vec::new();
        for (wrote, result) in results {
            match result {
                Ok(Swapped::Applied) => applied.push(wrote),
                Ok(Swapped::NotApplied { .. }) => {}
                Err(error) => match error.kind() {
                    StoreErrorKind::NotApplied => {}
                    StoreErrorKind::Unknown => unknown.push(wrote),
                    kind => panic!("a write in a race failed, {kind:?}: {error}"),
                },
            }
        }
        Self { applied, unknown }
    }

    /// Asserts that `found` is the winner's write. Without a winner, it must be a write with an
    /// unknown outcome, or `before` if there was such a write.
    fn check(&self, found: T, before: T) {
        match self.applied.as_slice() {
            [one] => assert_eq!(found, *one, "the applied write is not visible"),
            [] => assert!(
                self.unknown.contains(&found) || found == before && !self.unknown.is_empty(),
                "found {found:?}, but no write was applied (unknown outcomes: {:?})",
                self.unknown
            ),
            several => panic!("{} writes of one race were applied: {several:?}", several.len()),
        }
    }
}

/// Checks that only one of several concurrent swaps from the same row is applied.
pub async fn of_racing_swaps_one_is_applied(store: &dyn Store) {
    let (ref name, mut row) = inserted(store, "racing swaps", fresh_row()).await;
    let mut certain = 0;
    for round in 1..=ROUNDS {
        let expected = row;
        let outcome = Outcome::of(concurrently(CALLERS, async |caller| {
            let to = at(round * 100 + i64::from(caller));
            let change = Change::Move { to };
            (to, store.swap(name, &expected, change, deadline()).await)
        }));
        row = held(read(store, name).await);
        outcome.check(row.timestamp, expected.timestamp);
        certain += outcome.applied.len();
    }
    assert!(certain > 0, "none of {ROUNDS} races had a confirmed winner");
}

/// Checks that only one of several concurrent creation records is written.
pub async fn of_racing_births_one_is_applied(store: &dyn Store) {
    for _ in 0..ROUNDS {
        let name = &fresh_name("racing creation records");
        let outcome = Outcome::of(concurrently(CALLERS, async |_| {
            let created = fresh_uuid();
            (Some(created), store.write_birth(name, created, None, deadline()).await)
        }));
        outcome.check(read_birth(store, name).await, None);
    }
}

/// Checks that only one of several concurrent inserts is applied.
pub async fn of_racing_insertions_one_is_applied(store: &dyn Store) {
    for _ in 0..ROUNDS {
        let name = &fresh_name("racing insertions");
        let outcome = Outcome::of(concurrently(CALLERS, async |_| {
            let row = fresh_row();
            (Some(row), store.insert(name, &row, deadline()).await)
        }));
        outcome.check(read(store, name).await, None);
    }
}

/// Checks that concurrent increments that report `Applied` are neither lost nor duplicated.
pub async fn no_applied_swap_is_lost(store: &dyn Store) {
    const SWAPS_PER_CALLER: usize = 8;
    let (name, _) = &inserted(store, "counting", fresh_row()).await;

    let taken = concurrently(4, async |_| {
        let mut applied = Vec::new();
        let mut unknown = 0;
        let give_up_at = deadline();
        while applied.len() < SWAPS_PER_CALLER {
            assert!(
                Instant::now() < give_up_at,
                "only {} swaps were applied in time",
                applied.len()
            );
            let row = held(read(store, name).await);
            let to = at(row.timestamp.value + 1);
            match store.swap(name, &row, Change::Move { to }, deadline()).await {
                Ok(Swapped::Applied) => applied.push(to.value),
                Ok(Swapped::NotApplied { .. }) => {}
                Err(error) if error.kind() == StoreErrorKind::NotApplied => {}
                Err(error) if error.kind() == StoreErrorKind::Unknown => unknown += 1,
                Err(error) => panic!("a swap failed, {:?}: {error}", error.kind()),
            }
        }
        (applied, unknown)
    });

    let unknown: usize = taken.iter().map(|(_, unknown)| unknown).sum();
    let values: Vec<_> = taken.into_iter().flat_map(|(applied, _)| applied).collect();
    let distinct: BTreeSet<_> = values.iter().collect();
    assert_eq!(distinct.len(), values.len(), "a value was reserved twice: {values:?}");

    let reached = usize::try_from(held(read(store, name).await).timestamp.value).unwrap_or(0);
    assert!(
        (values.len()..=values.len() + unknown).contains(&reached),
        "the row reached {reached} after {} applied and {unknown} unknown swaps",
        values.len()
    );
}

/// Checks that a read that starts after an applied swap returns that swap or a later one.
pub async fn an_applied_swap_is_seen_at_once(store: &dyn Store) {
    let (ref name, first) = inserted(store, "seen at once", fresh_row()).await;
    let acknowledged = AtomicI64::new(first.timestamp.value);
    let writing = AtomicBool::new(true);

    let read_fresh = async |known: Row| {
        let before = acknowledged.load(Ordering::SeqCst).max(known.timestamp.value);
        let row = held(read(store, name).await);
        let seen = row.timestamp.value;
        assert!(seen >= before, "stale read: got {seen} after {before} was applied or read");
        row
    };

    // Caller 0 writes, and the others keep reading until it is done.
    concurrently(4, async |caller| {
        let mut row = first;
        if caller == 0 {
            let _guard = ClearOnDrop(&writing);
            for value in 1..=20 {
                let change = move_to(value);
                if let Ok(Swapped::Applied) = store.swap(name, &row, change, deadline()).await {
                    acknowledged.store(value, Ordering::SeqCst);
                }
                row = read_fresh(row).await;
            }
        }
        while writing.load(Ordering::SeqCst) {
            row = read_fresh(row).await;
        }
    });
}

/// Clears the flag on drop, so that readers stop even if the writer panics.
struct ClearOnDrop<'a>(&'a AtomicBool);

impl Drop for ClearOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(false, Ordering::SeqCst);
    }
}

fn held(row: Option<Row>) -> Row {
    row.expect("the row disappeared")
}
