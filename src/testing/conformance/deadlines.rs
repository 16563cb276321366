//! Conformance cases for deadlines (S13) and cancellation (S11).
//!
//! `write_birth` writes a sequence's creation record. Passing `None` means that it replaces no
//! earlier record.

use std::future::poll_fn;
use std::task::Poll;
use std::time::Duration;

use tokio::time::Instant;

use super::support::{
    assert_not_applied, at, deadline, fresh_name, fresh_row, fresh_uuid, inserted, read,
    read_birth, swap,
};
use crate::store::{Change, Row, Store, StoreError, StoreErrorKind, Swapped};
use crate::values::SequenceName;

/// How long a call may overrun its deadline.
const GRACE_PERIOD: Duration = Duration::from_secs(2);

fn expired() -> Instant {
    let now = Instant::now();
    now.checked_sub(Duration::from_millis(10)).unwrap_or(now)
}

/// Awaits a call whose deadline has expired, and panics if it exceeds the grace period.
async fn within_grace<T>(call: &str, future: impl Future<Output = T>) -> T {
    let Ok(result) = tokio::time::timeout(GRACE_PERIOD, future).await else {
        panic!("{call} was still running {GRACE_PERIOD:?} after its deadline");
    };
    result
}

/// Returns whether a write was applied. An unknown outcome fails the case, because a store need not
/// start a write whose deadline has expired.
fn applied(call: &str, result: Result<Swapped, StoreError>) -> bool {
    match result {
        Ok(result) => result == Swapped::Applied,
        Err(error) if error.kind() == StoreErrorKind::NotApplied => false,
        Err(error) => panic!("{call} after its deadline is {:?}: {error}", error.kind()),
    }
}

/// Checks that a write with an expired deadline only takes effect if it reports `Applied`.
pub async fn a_passed_deadline_changes_nothing_unsaid(store: &dyn Store) {
    let name = fresh_name("late insertion");
    let row = fresh_row();
    let result = within_grace("insert", store.insert(&name, &row, expired())).await;
    let expected = applied("insert", result).then_some(row);
    assert_eq!(
        read(store, &name).await,
        expected,
        "row contradicts the result of an expired insert"
    );

    let name = fresh_name("late creation record");
    let created = fresh_uuid();
    let result =
        within_grace("write_birth", store.write_birth(&name, created, None, expired())).await;
    let expected = applied("write_birth", result).then_some(created);
    assert_eq!(read_birth(store, &name).await, expected, "creation record contradicts the result");

    let (name, _) = inserted(store, "late swaps", row).await;
    let mut stored = row;
    for change in
        [Change::Move { to: at(10) }, Change::Retire, Change::Revive { to: at(20), created }]
    {
        let result = within_grace("swap", store.swap(&name, &stored, change, expired())).await;
        if applied("swap", result) {
            stored = stored.changed(change);
        }
        assert_eq!(
            read(store, &name).await,
            Some(stored),
            "row contradicts the result of an expired {change:?}"
        );
    }
}

/// Checks that a read with an expired deadline promptly returns a result or a transient error.
pub async fn a_read_ends_by_its_deadline(store: &dyn Store) {
    fn allowed<T>(call: &str, result: Result<T, StoreError>) {
        if let Err(error) = result {
            let kind = error.kind();
            assert!(error.is_transient(), "{call} after its deadline is {kind:?}: {error}");
        }
    }

    let (name, _) = inserted(store, "late reads", fresh_row()).await;
    allowed("read", within_grace("read", store.read(&name, expired())).await);
    allowed("read_birth", within_grace("read_birth", store.read_birth(&name, expired())).await);
    allowed("list", within_grace("list", store.list(None, 10, expired())).await);
    allowed("check", within_grace("check", store.check(expired())).await);

    match within_grace("confirm_absent", store.confirm_absent(&name, expired())).await {
        Ok(absent) => assert!(!absent, "reported absent despite a row"),
        error => allowed("confirm_absent", error),
    }
}

/// Checks that a canceled swap is atomic and leaves the store usable.
pub async fn a_dropped_swap_happens_or_does_not(store: &dyn Store) {
    let (name, mut row) = inserted(store, "dropped", fresh_row()).await;
    for round in 1..=10 {
        let to = at(round * 10);
        let mut swapping = store.swap(&name, &row, Change::Move { to }, deadline());
        if round % 3 != 0 {
            poll_fn(|context| Poll::Ready(swapping.as_mut().poll(context).is_ready())).await;
        }
        drop(swapping);
        row = settled(store, &name, row, row.changed(Change::Move { to })).await;
    }
}

/// Asserts that the row is `old` or `new`, then advances it so the canceled swap cannot apply.
async fn settled(store: &dyn Store, name: &SequenceName, old: Row, new: Row) -> Row {
    for _ in 0..100 {
        let found = read(store, name).await;
        let Some(found) = found.filter(|found| *found == old || *found == new) else {
            panic!("row is {found:?} after a canceled swap, expected {old:?} or {new:?}");
        };

        let change = Change::Move { to: at(new.timestamp.value + 1) };
        match swap(store, name, &found, change).await {
            Swapped::Applied => return found.changed(change),
            // The canceled swap was applied after the read.
            result @ Swapped::NotApplied { .. } => {
                assert_not_applied(result, Some(new.timestamp));
            }
        }
    }
    panic!("row cannot be advanced after a canceled swap");
}
