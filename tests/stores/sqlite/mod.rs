//! SQLite behavior beyond the conformance suite (S16).

mod corruption;
mod locks;
mod opening;
mod processes;
mod replaced_files;

use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq::store::sqlite::SqliteStore;
use lamport_seq::store::{Change, Row, Store, StoreError, StoreErrorKind, Swapped};
use lamport_seq::{Definition, LamportTimestamp, SequenceName};
use tempfile::TempDir;
use tokio::time::Instant;
use uuid::Uuid;

/// Returns an unused path in a new temporary directory.
fn new_path(file: &str) -> (TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join(file);
    (directory, path)
}

/// Closes the store and returns its path.
#[expect(clippy::needless_pass_by_value, reason = "dropping the store closes it")]
fn close(store: SqliteStore) -> PathBuf {
    store.path().to_owned()
}

/// Runs `sql` on a separate connection, which keeps any open transaction until it is dropped.
fn execute(path: &Path, sql: &str) -> rusqlite::Connection {
    let connection = rusqlite::Connection::open(path).unwrap();
    connection.execute_batch(sql).unwrap();
    connection
}

async fn open_and_read(path: &Path) -> Result<Option<Row>, StoreError> {
    read(&SqliteStore::open(path).await?).await
}

fn name() -> SequenceName {
    "orders".parse().unwrap()
}

fn within(millis: u64) -> Instant {
    Instant::now() + Duration::from_millis(millis)
}

fn deadline() -> Instant {
    within(60_000)
}

fn fresh() -> Row {
    Row::unused(Definition::default(), Uuid::from_u128(7))
}

fn move_to(value: i64) -> Change {
    let node = Uuid::from_u128(value.unsigned_abs().into());
    Change::Move { to: LamportTimestamp::new(value, node) }
}

/// Inserts and returns the row for [`name`].
async fn insert(store: &SqliteStore) -> Row {
    let response = store.insert(&name(), &fresh(), deadline()).await;
    assert_eq!(response.unwrap(), Swapped::Applied);
    fresh()
}

/// Moves the row to `value`, asserts success and returns the new row.
async fn swap(store: &SqliteStore, row: Row, value: i64) -> Row {
    let response = store.swap(&name(), &row, move_to(value), deadline()).await;
    assert_eq!(response.unwrap(), Swapped::Applied);
    row.changed(move_to(value))
}

async fn read(store: &SqliteStore) -> Result<Option<Row>, StoreError> {
    store.read(&name(), deadline()).await
}

#[track_caller]
fn assert_error<T>(result: Result<T, StoreError>, kind: StoreErrorKind, message: &str) {
    let Err(error) = result else {
        panic!("this must fail with {kind:?}, `{message}`");
    };
    assert_eq!(error.kind(), kind, "{error} ({error:?})");
    let text = error.to_string();
    assert!(text.contains(message), "`{text}` does not contain `{message}`");
    assert!(error.hint().is_some(), "`{text}` has no hint");
}
