//! Fixtures, and wrappers around store calls that panic on failure.

use std::panic::resume_unwind;
use std::sync::Barrier;
use std::thread;
use std::time::Duration;

use tokio::runtime::Handle;
use tokio::time::Instant;
use uuid::Uuid;

use crate::store::{Change, Row, Store, StoreError, StoreErrorKind, StoreFuture, Swapped};
use crate::values::{Definition, DefinitionBuilder, LamportTimestamp, SequenceName};

/// Long enough for a cluster of real servers on a laptop.
const TIMEOUT: Duration = Duration::from_secs(20);

pub(super) fn deadline() -> Instant {
    Instant::now() + TIMEOUT
}

/// Returns an unused name. `label` identifies the case that left the row in the store.
pub(super) fn fresh_name(label: &str) -> SequenceName {
    name(format!("conformance {label} {}", fresh_uuid().simple()))
}

pub(super) fn name(text: impl Into<Box<str>>) -> SequenceName {
    SequenceName::new(text).expect("test name should be valid")
}

pub(super) fn fresh_uuid() -> Uuid {
    let mut bytes = [0; 16];
    getrandom::fill(&mut bytes).expect("failed to generate a UUID");
    uuid::Builder::from_custom_bytes(bytes).into_uuid()
}

/// Returns the row of an unused sequence.
pub(super) fn fresh_row() -> Row {
    Row::unused(Definition::default(), fresh_uuid())
}

/// Returns a timestamp with `value` and a new attempt UUID.
pub(super) fn at(value: i64) -> LamportTimestamp {
    LamportTimestamp::new(value, fresh_uuid())
}

pub(super) fn move_to(value: i64) -> Change {
    Change::Move { to: at(value) }
}

pub(super) fn defined(builder: DefinitionBuilder) -> Definition {
    builder.build().expect("test definition should be valid")
}

/// Inserts `row` under an unused name and returns both.
pub(super) async fn inserted(store: &dyn Store, label: &str, row: Row) -> (SequenceName, Row) {
    let name = fresh_name(label);
    assert_eq!(insert(store, &name, &row).await, Swapped::Applied, "insert under an unused name");
    (name, row)
}

/// Reads a row and discards its write times, which not every store provides.
pub(super) async fn read(store: &dyn Store, name: &SequenceName) -> Option<Row> {
    let row = expect_read(|deadline| store.read(name, deadline), "read").await?;
    Some(Row { written: None, ..row })
}

pub(super) async fn read_birth(store: &dyn Store, name: &SequenceName) -> Option<Uuid> {
    expect_read(|deadline| store.read_birth(name, deadline), "read_birth").await
}

pub(super) async fn confirm_absent(store: &dyn Store, name: &SequenceName) -> bool {
    expect_ok(store.confirm_absent(name, deadline()).await, "confirm_absent")
}

pub(super) async fn write_birth(
    store: &dyn Store,
    name: &SequenceName,
    created: Uuid,
    replaces: Option<Uuid>,
) -> Swapped {
    expect_ok(store.write_birth(name, created, replaces, deadline()).await, "write_birth")
}

pub(super) async fn insert(store: &dyn Store, name: &SequenceName, row: &Row) -> Swapped {
    expect_ok(store.insert(name, row, deadline()).await, "insert")
}

pub(super) async fn swap(
    store: &dyn Store,
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Swapped {
    expect_ok(store.swap(name, expected, change, deadline()).await, "swap")
}

/// Asserts that a swap is applied and visible, and returns the new row.
pub(super) async fn apply(
    store: &dyn Store,
    name: &SequenceName,
    expected: &Row,
    change: Change,
) -> Row {
    assert_eq!(
        swap(store, name, expected, change).await,
        Swapped::Applied,
        "{change:?} of {expected:?}"
    );
    let changed = expected.changed(change);
    assert_eq!(read(store, name).await, Some(changed), "wrong row after applying {change:?}");
    changed
}

/// Asserts that a swap is rejected and that the row still equals `stored`.
pub(super) async fn reject(
    store: &dyn Store,
    name: &SequenceName,
    expected: &Row,
    change: Change,
    stored: &Row,
) {
    assert_not_applied(swap(store, name, expected, change).await, Some(stored.timestamp));
    assert_eq!(read(store, name).await, Some(*stored), "rejected {change:?} changed the row");
}

/// Asserts that a write was not applied, and that its hint, if there is one, is `current`.
pub(super) fn assert_not_applied(result: Swapped, current: Option<LamportTimestamp>) {
    let Swapped::NotApplied { found: hint } = result else {
        panic!("expected the write to be rejected, got {result:?}");
    };
    assert!(
        hint.is_none() || hint == current,
        "hint {hint:?} differs from the current timestamp {current:?}"
    );
}

pub(super) fn expect_ok<T>(result: Result<T, StoreError>, call: &str) -> T {
    result.unwrap_or_else(|error| panic!("{call} failed, {:?}: {error} ({error:?})", error.kind()))
}

/// Repeats a read that times out, until the deadline. With Paxos v1, linearizable reads contend
/// like writes, so a correct store can fail one during a race.
pub(super) async fn expect_read<'a, T>(
    read: impl Fn(Instant) -> StoreFuture<'a, T>,
    call: &str,
) -> T {
    let deadline = deadline();
    loop {
        match read(deadline).await {
            Err(error) if error.kind() == StoreErrorKind::Unknown && Instant::now() < deadline => {
                tokio::time::sleep(Duration::from_millis(10)).await;
            }
            result => return expect_ok(result, call),
        }
    }
}

/// Runs `call` for each index in `0..callers` on separate threads that start together.
pub(super) fn concurrently<T: Send, F: Future<Output = T>>(
    callers: u32,
    call: impl Fn(u32) -> F + Sync,
) -> Vec<T> {
    let runtime = Handle::current();
    let start = Barrier::new(callers as usize);
    let run = |caller| {
        start.wait();
        runtime.block_on(call(caller))
    };
    let run = &run;

    tokio::task::block_in_place(|| {
        thread::scope(|scope| {
            let threads: Vec<_> =
                (0..callers).map(|caller| scope.spawn(move || run(caller))).collect();
            let join = |thread: thread::ScopedJoinHandle<'_, T>| {
                thread.join().unwrap_or_else(|panic| resume_unwind(panic))
            };
            threads.into_iter().map(join).collect()
        })
    })
}
