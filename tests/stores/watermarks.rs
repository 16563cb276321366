//! The watermark locations that need no server (S18).

use std::fs::File;
use std::path::Path;
use std::time::Duration;

use lamport_seq::store::{StoreError, StoreErrorKind, WatermarkDirectory, WatermarkStore};
use lamport_seq::testing::MemoryStore;
use test_support::faulty::orders;
use test_support::watermarks::{assert_forward_only, watermark};
use tokio::time::Instant;

const TIMEOUT: Duration = Duration::from_secs(60);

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
async fn s13_a_paused_lock_holder_does_not_hang_other_processes() {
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
