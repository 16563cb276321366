//! Calls wait for other connections' locks until their deadline (S13).
//!
//! Tests with short deadlines pause Tokio's clock. Waiting for a lock uses the system clock, so only
//! that wait can run out of time.

use futures::poll;
use lamport_seq::store::StoreErrorKind::NotApplied;
use rusqlite::Connection;

use super::*;

/// A call that ignored its deadline would wait at least this long.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);

/// Closes the connection, and so releases its locks, after 200 ms.
fn unlock_soon(locked: Connection) -> std::thread::JoinHandle<()> {
    std::thread::spawn(move || {
        std::thread::sleep(Duration::from_millis(200));
        drop(locked);
    })
}

#[tokio::test(start_paused = true)]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_a_lock_that_outlasts_the_deadline_changes_nothing() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let locked = execute(store.path(), "BEGIN IMMEDIATE");
    let started = std::time::Instant::now();
    let response = store.swap(&name(), &row, move_to(5), within(300)).await;
    let waited = started.elapsed();
    assert_error(response, NotApplied, "is locked by another process");
    assert!(
        (Duration::from_millis(300)..DEFAULT_TIMEOUT).contains(&waited),
        "it waited {waited:?}"
    );
    assert_eq!(read(&store).await.unwrap(), Some(row), "reading needs no lock");
    drop(locked);
    swap(&store, row, 5).await;
}

#[tokio::test]
async fn write_waits_for_a_short_lock() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let unlocking = unlock_soon(execute(store.path(), "BEGIN IMMEDIATE"));
    swap(&store, row, 5).await;
    unlocking.join().unwrap();
}

#[tokio::test(start_paused = true)]
async fn call_queued_for_the_connection_meets_its_deadline() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let locked = execute(store.path(), "BEGIN IMMEDIATE");
    let name = name();
    let mut slow = store.swap(&name, &row, move_to(5), within(120_000));
    assert!(poll!(&mut slow).is_pending());
    let mut queued = store.read(&name, within(100));
    assert!(poll!(&mut queued).is_pending());
    tokio::time::advance(Duration::from_millis(101)).await;
    assert_error(queued.await, NotApplied, "other calls");
    drop(locked);
    assert_eq!(slow.await.unwrap(), Swapped::Applied);
}

#[tokio::test(start_paused = true)]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_opening_waits_for_a_concurrent_creator() {
    let (_directory, path) = new_path("ids.db");
    let unlocking = unlock_soon(execute(&path, "BEGIN EXCLUSIVE"));
    insert(&SqliteStore::open(&path).await.unwrap()).await;
    unlocking.join().unwrap();

    let (_directory, store) = crate::new_file().await;
    let path = close(store);
    let _locked = execute(&path, "PRAGMA journal_mode = DELETE; BEGIN EXCLUSIVE");
    let started = std::time::Instant::now();
    let opening = SqliteStore::builder(&path).timeout(Duration::from_millis(300)).open().await;
    assert_error(opening, NotApplied, "is locked by another process");
    assert!(started.elapsed() < DEFAULT_TIMEOUT);
}

/// Every opener sees an empty file before any of them can create the tables.
#[tokio::test]
async fn concurrent_openers_create_the_tables_once() {
    let (_directory, path) = new_path("ids.db");
    let _first = execute(&path, "PRAGMA journal_mode = WAL");
    let locked = execute(&path, "BEGIN IMMEDIATE");
    let open = || tokio::spawn(SqliteStore::open(path.clone()));
    let opening = [open(), open(), open()];
    tokio::time::sleep(Duration::from_millis(200)).await;
    drop(locked);
    for opened in opening {
        opened.await.unwrap().unwrap();
    }
}

/// S11: a canceled call's transaction still commits or rolls back completely.
#[tokio::test]
async fn a_dropped_call_leaves_no_transaction_open() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let locked = execute(store.path(), "BEGIN IMMEDIATE");
    for _ in 0..20 {
        let name = name();
        let swapping = store.swap(&name, &row, move_to(5), within(120_000));
        let dropped = tokio::time::timeout(Duration::from_millis(5), swapping).await;
        assert!(dropped.is_err());
    }
    drop(locked);
    let found = read(&store).await.unwrap().unwrap();
    assert!(found == row || found == row.changed(move_to(5)), "{found:?}");
    swap(&store, found, 6).await;
    // This fails if a transaction was left open.
    execute(store.path(), "BEGIN IMMEDIATE; ROLLBACK");
}
