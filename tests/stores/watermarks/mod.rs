//! The watermark locations that need no server (S18).

mod key_database;
mod processes;

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use lamport_seq::store::{
    Change, Row, Store, StoreError, StoreErrorKind, Swapped, WatermarkDirectory, WatermarkStore,
};
use lamport_seq::testing::MemoryStore;
use test_support::faulty::orders;
use test_support::watermarks::{
    assert_forward_only, assert_keeps_keys, assert_knows_recent_keys, key, key_scope,
    key_watermark, scan, watermark,
};
use tokio::time::Instant;
use uuid::Uuid;

const TIMEOUT: Duration = Duration::from_secs(60);

fn deadline() -> Instant {
    Instant::now() + TIMEOUT
}

async fn raise(root: &Path, value: i64, timeout: Duration) -> Result<(), StoreError> {
    let (location, deadline) = (WatermarkDirectory::new(root), Instant::now() + timeout);
    location.raise_watermark("test", &orders(), watermark(value, 1), deadline).await
}

async fn value(root: &Path) -> i64 {
    let (location, deadline) = (WatermarkDirectory::new(root), Instant::now() + TIMEOUT);
    location.read_watermarks("test", &orders(), deadline).await.unwrap()[0].row.timestamp.value
}

/// Opens the log or the lock of the only sequence under `root`.
fn open(root: &Path, extension: &str) -> File {
    let child = |path: &Path| path.read_dir().unwrap().next().unwrap().unwrap().path();
    File::open(child(&child(root)).with_extension(extension)).unwrap()
}

#[tokio::test]
async fn s18_watermarks_only_move_forward() {
    let (directory, sqlite) = crate::new_file().await;
    assert_forward_only(&MemoryStore::new()).await;
    assert_forward_only(&sqlite).await;
    assert_forward_only(&WatermarkDirectory::new(directory.path().join("new/watermarks"))).await;
}

#[tokio::test]
async fn s18_every_location_keeps_the_watermarks_of_keys() {
    let (directory, sqlite) = crate::new_file().await;
    assert_keeps_keys(&MemoryStore::new(), 2001).await;
    assert_keeps_keys(&sqlite, 1001).await;
    assert_keeps_keys(&WatermarkDirectory::new(directory.path().join("a?b/%c#")), 2001).await;
}

#[tokio::test]
async fn host_locations_know_their_recent_keys() {
    let directory = tempfile::tempdir().unwrap();
    assert_knows_recent_keys(&MemoryStore::new()).await;
    assert_knows_recent_keys(&WatermarkDirectory::new(directory.path())).await;
}

#[tokio::test]
async fn s18_sqlite_raises_a_key_with_its_row_but_never_a_parent() {
    let (_directory, store) = crate::new_file().await;
    let (scope, first) = (key_scope("", "tickets"), key_watermark(1).row);
    let move_row = async |name, row: Row, to| {
        store.swap(&name, &row, Change::Move { to }, deadline()).await.unwrap()
    };
    store.insert(&key("a"), &first, deadline()).await.unwrap();
    store.insert(&key("a"), &key_watermark(9).row, deadline()).await.unwrap();
    assert_eq!(scan(&store, &scope).await, [(key("a"), 1)].into());
    assert_eq!(move_row(key("a"), first, 2.into()).await, Swapped::Applied);
    assert_ne!(move_row(key("a"), first, 9.into()).await, Swapped::Applied);
    assert_eq!(scan(&store, &scope).await, [(key("a"), 2)].into());

    let parent = Row { created: Some(Uuid::from_bytes(*b"perkey0123456789")), ..first };
    store.insert(&orders(), &parent, deadline()).await.unwrap();
    let mark = lamport_seq::LamportTimestamp::new(1, Uuid::max());
    assert_eq!(move_row(orders(), parent, mark).await, Swapped::Applied);
    assert_eq!(store.list_watermarks("", deadline()).await.unwrap(), []);
}

#[tokio::test]
async fn a_directory_exists_after_its_first_write() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().join("new");
    let location = WatermarkDirectory::new(&root);
    assert!(!location.exists(deadline()).await.unwrap());
    std::fs::write(&root, "").unwrap();
    assert_eq!(location.exists(deadline()).await.unwrap_err().kind(), StoreErrorKind::Refused);
    std::fs::remove_file(&root).unwrap();
    raise(&root, 1, TIMEOUT).await.unwrap();
    assert!(location.exists(deadline()).await.unwrap());
}

#[tokio::test]
async fn s18_compaction_loses_no_concurrent_append() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    let writer = async |offset| {
        for raised in (offset..400).step_by(4) {
            raise(root, raised, TIMEOUT).await.unwrap();
            assert!(value(root).await >= raised);
        }
    };
    futures::future::join_all((0..4).map(writer)).await;
    // Concurrent writers may postpone compaction, but a single writer cannot.
    writer(0).await;
    assert_eq!(value(root).await, 399);
    assert!(open(root, "wm").metadata().unwrap().len() < 16 * 1024);
}

#[tokio::test]
#[ignore = "real-time: depends on a short timeout"]
async fn real_time_s13_a_paused_lock_holder_does_not_hang_other_processes() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path();
    raise(root, 1, TIMEOUT).await.unwrap();
    let paused = open(root, "lock");
    paused.lock_shared().unwrap();
    raise(root, 2, TIMEOUT).await.unwrap();
    paused.unlock().unwrap();
    paused.lock().unwrap();
    let error = raise(root, 3, Duration::from_millis(50)).await.unwrap_err();
    assert_eq!(error.kind(), StoreErrorKind::Unknown);
    assert_eq!(value(root).await, 2);
}
