//! The database of keys in a host directory, and the logs that stand in for it.

use std::collections::BTreeMap;
use std::fs;
use std::path::PathBuf;
use std::process::Command;

use futures::future::join_all;
use tempfile::TempDir;
use test_support::assert_contains;

use super::*;

pub(super) fn scope() -> String {
    key_scope("test", "tickets")
}

pub(super) async fn raise(
    location: &WatermarkDirectory,
    name: impl std::fmt::Display,
    value: i64,
) -> Result<(), StoreError> {
    location.raise_watermark(&scope(), &key(name), key_watermark(value), deadline()).await
}

pub(super) async fn read(
    location: &WatermarkDirectory,
    name: impl std::fmt::Display,
) -> Result<Option<i64>, StoreError> {
    let found = location.read_watermarks(&scope(), &key(name), deadline()).await?;
    assert!(found.len() <= 1, "{found:?}");
    Ok(found.first().map(|found| found.row.timestamp.value))
}

/// Returns everything under `root`, in order.
pub(super) fn tree(root: &Path) -> Vec<PathBuf> {
    let children = root.read_dir().into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut all: Vec<_> = children.flat_map(|path| [tree(&path), vec![path]].concat()).collect();
    all.sort();
    all
}

pub(super) fn database(root: &Path) -> PathBuf {
    tree(root).into_iter().find(|path| path.ends_with("keys.db")).unwrap()
}

/// Copies in a subprocess, since closing a file here would release this process's locks.
pub(super) fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-R").args([from, to]).status().unwrap().success());
}

/// Returns a location in use, whose key `a` is at 5, and its root.
async fn in_use() -> (TempDir, PathBuf, WatermarkDirectory) {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().join("watermarks");
    let location = WatermarkDirectory::new(&root);
    raise(&location, "a", 5).await.unwrap();
    assert_eq!(read(&location, "a").await.unwrap(), Some(5));
    (directory, root, location)
}

/// Takes the write lock, like a process that is paused in a transaction.
fn pause_a_writer(root: &Path) -> rusqlite::Connection {
    let paused = rusqlite::Connection::open(database(root)).unwrap();
    paused.execute_batch("BEGIN IMMEDIATE").unwrap();
    paused
}

#[tokio::test]
async fn keys_share_one_database_in_the_documented_place() {
    let (_directory, root, location) = in_use().await;
    join_all((0..100).map(async |name| raise(&location, name, 1).await.unwrap())).await;
    super::raise(&root, 1, TIMEOUT).await.unwrap();
    let found = tree(&root);
    let names: Vec<_> = found.iter().map(|path| path.file_name().unwrap()).collect();
    assert_eq!(
        names[..5],
        ["test-fa15fda7c10c75a5", "keys.db", "keys.db-shm", "keys.db-wal", "keys.lock"]
    );
    assert_eq!(names.len(), 7, "{names:?}");
}

#[tokio::test]
async fn reading_creates_nothing_and_sees_a_later_database() {
    let directory = tempfile::tempdir().unwrap();
    let reader = WatermarkDirectory::new(directory.path().join("new"));
    assert_eq!(read(&reader, "a").await.unwrap(), None);
    assert_eq!(scan(&reader, &scope()).await, BTreeMap::new());
    assert_eq!(reader.recent_watermarks(&scope(), deadline()).await.unwrap(), []);
    assert_eq!(tree(directory.path()), [""; 0].map(PathBuf::from));
    raise(&WatermarkDirectory::new(directory.path().join("new")), "a", 1).await.unwrap();
    assert_eq!(read(&reader, "a").await.unwrap(), Some(1));
}

#[tokio::test]
async fn a_copy_without_some_files_is_read_unchanged_and_can_be_written() {
    let (directory, root, _location) = in_use().await;
    for missing in [&["db-shm"][..], &["db-shm", "db-wal"]] {
        let copied = directory.path().join(missing.len().to_string());
        copy(&root, &copied);
        for extension in missing {
            fs::remove_file(database(&copied).with_extension(extension)).unwrap();
        }
        let (before, location) = (tree(&copied), WatermarkDirectory::new(&copied));
        assert_eq!(read(&location, "a").await.unwrap(), Some(5));
        assert_eq!(tree(&copied), before);
        raise(&location, "a", 6).await.unwrap();
        assert_eq!(read(&location, "a").await.unwrap(), Some(6));
        // Only the first copy needs the write-ahead log.
        let source = rusqlite::Connection::open(database(&root)).unwrap();
        source.execute_batch("PRAGMA wal_checkpoint").unwrap();
    }
}

#[tokio::test]
async fn s18_a_removed_or_restored_database_is_opened_again() {
    let (directory, root, location) = in_use().await;
    let backup = directory.path().join("backup");
    copy(&root, &backup);
    for (removed, restored) in [("all", None), ("database", None), ("all", Some(5))] {
        match removed {
            "all" => fs::remove_dir_all(&root).unwrap(),
            _ => fs::remove_file(database(&root)).unwrap(),
        }
        if restored.is_some() {
            copy(&backup, &root);
        }
        raise(&location, "b", 7).await.unwrap();
        for reader in [&location, &WatermarkDirectory::new(&root)] {
            assert_eq!(read(reader, "a").await.unwrap(), restored);
            assert_eq!(read(reader, "b").await.unwrap(), Some(7));
        }
        raise(&location, "b", 8).await.unwrap();
    }
}

#[tokio::test]
async fn s18_a_database_that_lost_one_of_its_files_is_refused() {
    for extension in ["db", "db-wal", "db-shm"] {
        let (directory, root, location) = in_use().await;
        let (file, other) = (database(&root).with_extension(extension), directory.path().join("x"));
        copy(&file, &other);
        fs::rename(other, file).unwrap();
        for error in [raise(&location, "a", 6).await.err(), read(&location, "a").await.err()] {
            let error = error.unwrap();
            assert_eq!(error.kind(), StoreErrorKind::Refused);
            assert_contains!(error, "was removed or replaced while in use");
        }
    }
}

#[tokio::test]
async fn a_damaged_or_newer_database_is_an_error() {
    type Damage<'a> = &'a dyn Fn(&Path);
    let execute = |sql: &'static str| {
        move |path: &Path| rusqlite::Connection::open(path).unwrap().execute_batch(sql).unwrap()
    };
    let cases: [(Damage<'_>, &str); 5] = [
        (&|path| fs::write(path, "").unwrap(), "the file is empty"),
        (&|path| fs::write(path, [b'x'; 8192]).unwrap(), "not a database"),
        (&execute("PRAGMA user_version = 2"), "has format 2"),
        (&execute("PRAGMA application_id = 7"), "not a database of watermarks"),
        (&execute("DROP TABLE watermarks"), "no such table"),
    ];
    for (damage, message) in cases {
        let (directory, root, _location) = in_use().await;
        execute("PRAGMA wal_checkpoint(TRUNCATE)")(&database(&root));
        let copied = directory.path().join("damaged");
        copy(&root, &copied);
        damage(&database(&copied));
        let location = WatermarkDirectory::new(copied);
        let scanned = location.scan_watermarks(&scope(), None, deadline()).await.err();
        for error in
            [scanned, read(&location, "a").await.err(), raise(&location, "a", 6).await.err()]
        {
            let error = error.unwrap();
            assert_eq!(error.kind(), StoreErrorKind::Corrupt, "{error}");
            assert_contains!(error, message);
            assert_contains!(error.hint().unwrap(), "if a newer version wrote this file");
        }
    }
}

#[tokio::test]
#[ignore = "real-time: waits for a timer of the product"]
async fn real_time_s13_keys_use_logs_while_a_paused_process_locks_the_database() {
    let (_directory, root, location) = in_use().await;
    let paused = pause_a_writer(&root);
    assert_eq!(read(&location, "a").await.unwrap(), Some(5));
    raise(&location, "a", 6).await.unwrap();
    assert_eq!(read(&location, "a").await.unwrap(), Some(6));
    assert_eq!(location.recent_watermarks(&scope(), deadline()).await.unwrap(), [key("a")]);
    assert_knows_recent_keys_in_logs(&location).await;
    join_all((0..30).map(async |name| raise(&location, name, 2).await.unwrap())).await;
    drop(paused);

    let value = |name: i64| 1 + name % 2 * 2;
    join_all((20..1100).map(async |name| raise(&location, name, value(name)).await.unwrap())).await;
    let found = scan(&location, &scope()).await;
    for name in 0..1100 {
        let expected = match name {
            ..20 => 2,
            20..30 => value(name).max(2),
            _ => value(name),
        };
        assert_eq!(found[&key(name)], expected, "{name}");
    }
    for name in [0, 20, 21, 30] {
        assert_eq!(read(&location, name).await.unwrap(), Some(found[&key(name)]), "{name}");
    }
}

async fn assert_knows_recent_keys_in_logs(location: &WatermarkDirectory) {
    for name in ["b", "c", "d", "e", "f", "b"] {
        raise(location, name, 1).await.unwrap();
    }
    let recent = location.recent_watermarks(&scope(), deadline()).await.unwrap();
    assert_eq!(recent, ["a", "f", "e", "d", "c"].map(key));
}
