//! Opening accepts valid files, and rejects others without modifying them.

use std::fs;
use std::os::unix::fs::symlink;

use lamport_seq::store::StoreErrorKind::{Corrupt, Refused};

use super::*;

#[tokio::test]
async fn writes_survive_reopening() {
    let (directory, path) = new_path("ids.db");
    let store = SqliteStore::open(&path).await.unwrap();
    let row = insert(&store).await;
    let row = swap(&store, row, 100).await;
    drop(store);
    let files: Vec<_> =
        fs::read_dir(directory.path()).unwrap().map(|entry| entry.unwrap().file_name()).collect();
    assert_eq!(files, ["ids.db"], "closing must remove the WAL files");
    let store = SqliteStore::open(&path).await.unwrap();
    store.check(deadline()).await.unwrap();
    assert_eq!(read(&store).await.unwrap(), Some(row));
}

/// Checks the format documented in docs/formats.md.
#[tokio::test]
async fn file_has_the_documented_format() {
    let (_directory, store) = crate::new_file().await;
    insert(&store).await;
    let other = rusqlite::Connection::open(store.path()).unwrap();
    let text = |sql| other.query_row(sql, [], |row| row.get::<_, String>(0)).unwrap();
    let number = |sql| other.query_row(sql, [], |row| row.get::<_, i64>(0)).unwrap();
    assert_eq!(text("PRAGMA journal_mode"), "wal");
    assert_eq!(number("PRAGMA application_id"), i64::from(u32::from_be_bytes(*b"lseq")));
    assert_eq!(number("PRAGMA user_version"), 1);
    assert_eq!(text("SELECT value FROM lseq_meta WHERE key = 'format'"), "1");
    assert_eq!(
        text("SELECT group_concat(name ORDER BY name) FROM sqlite_schema WHERE type = 'table'"),
        "counters,lseq_meta,sequences"
    );
    assert_eq!(text("SELECT created FROM counters"), "00000000-0000-0000-0000-000000000007");
    assert_eq!(text("PRAGMA integrity_check"), "ok");
}

#[tokio::test]
async fn path_is_canonicalized() {
    let directory = tempfile::tempdir().unwrap();
    let real = directory.path().canonicalize().unwrap().join("real.db");
    let link = directory.path().join("link.db");
    let by_name = SqliteStore::open(&real).await.unwrap();
    symlink(&real, &link).unwrap();
    let by_link = SqliteStore::open(&link).await.unwrap();
    assert_eq!(by_link.path(), real);
    assert_eq!(by_link.location(), format!("sqlite:{}", real.display()));
    let row = insert(&by_name).await;
    assert_eq!(read(&by_link).await.unwrap(), Some(row));
}

/// SQLite would otherwise interpret these names as an in-memory database or a URI.
#[tokio::test]
async fn special_sqlite_names_are_plain_files() {
    let directory = tempfile::tempdir().unwrap();
    for file in [":memory:", "file:ids.db?mode=memory", "a b%20c?d#e", "naïve.db"] {
        let path = directory.path().join(file);
        drop(SqliteStore::open(&path).await.unwrap());
        assert!(path.is_file(), "{file}");
    }
}

/// For example, a path from an environment file may end in a carriage return.
#[tokio::test]
async fn lookalike_names_are_rejected_for_new_files() {
    let directory = tempfile::tempdir().unwrap();
    for file in ["ids.db\r", "ids.db ", " ids.db", "ids.db\u{a0}", "ids\u{200b}.db"] {
        let path = directory.path().join(file);
        assert_rejected(&path, Refused, "whitespace or an invisible character").await;
        assert!(!path.exists());
        // Earlier versions created such files, so existing ones must still open.
        fs::write(&path, "").unwrap();
        insert(&SqliteStore::open(&path).await.unwrap()).await;
    }
}

async fn assert_rejected(path: &Path, kind: StoreErrorKind, message: &str) {
    assert_error(SqliteStore::open(path).await, kind, message);
}

#[tokio::test]
async fn paths_that_are_not_regular_files_are_rejected() {
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    assert_rejected(Path::new(""), Refused, "empty").await;
    assert_rejected(directory.path(), Refused, "is a directory").await;
    assert_rejected(Path::new("/"), Refused, "is a directory").await;
    assert_rejected(&path("missing/ids.db"), Refused, "missing does not exist").await;
    assert_rejected(Path::new("/dev/null"), Refused, "is not a file").await;
    symlink("nowhere", path("dangling.db")).unwrap();
    assert_rejected(&path("dangling.db"), Refused, "dangling symbolic link").await;
    fs::write(path("file"), "").unwrap();
    assert_rejected(&path("file/ids.db"), Refused, "cannot be accessed").await;
    let left: Vec<_> = fs::read_dir(directory.path()).unwrap().collect();
    assert_eq!(left.len(), 2, "no file may be created: {left:?}");
}

#[tokio::test]
async fn file_is_created_only_on_request() {
    let (_directory, path) = new_path("ids.db");
    let existing = || SqliteStore::builder(&path).create(false).open();
    assert_error(existing().await, Refused, "does not exist");
    assert!(!path.exists());
    fs::write(&path, "").unwrap();
    assert_error(existing().await, Refused, "is empty");
    assert_eq!(fs::read(&path).unwrap(), b"");
    SqliteStore::open(&path).await.unwrap();
    existing().await.unwrap();
}

/// S16: each hard link would have its own WAL.
#[tokio::test]
async fn hard_linked_file_is_rejected() {
    let (directory, store) = crate::new_file().await;
    let path = close(store);
    let second = directory.path().join("second.db");
    fs::hard_link(&path, &second).unwrap();
    assert_rejected(&path, Refused, "2 hard links").await;
    fs::remove_file(second).unwrap();
    SqliteStore::open(path).await.unwrap();
}

/// S16: each side of the mount would have its own WAL.
#[cfg(target_os = "linux")]
#[tokio::test]
#[ignore = "needs the privilege to mount"]
async fn privileged_bind_mounted_file_is_rejected() {
    let (directory, store) = crate::new_file().await;
    let mounted = directory.path().join("mounted.db");
    fs::write(&mounted, "").unwrap();
    let mount =
        std::process::Command::new("mount").arg("--bind").args([store.path(), &mounted]).output();
    assert!(mount.as_ref().unwrap().status.success(), "{mount:?}");
    let opened = SqliteStore::open(&mounted).await;
    std::process::Command::new("umount").arg(&mounted).status().unwrap();
    assert_error(opened, Refused, "is mounted as a single file");
    store.check(deadline()).await.unwrap();
}

#[tokio::test]
async fn opening_restores_wal_mode() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let path = close(store);
    execute(&path, "PRAGMA journal_mode = DELETE");
    let store = SqliteStore::open(&path).await.unwrap();
    assert_eq!(read(&store).await.unwrap(), Some(row));
    let other = rusqlite::Connection::open(&path).unwrap();
    let mode: String = other.query_row("PRAGMA journal_mode", [], |row| row.get(0)).unwrap();
    assert_eq!(mode, "wal");
}

#[tokio::test]
async fn non_database_file_is_rejected_and_unchanged() {
    let (directory, path) = new_path("notes.txt");
    for content in ["xy", "not a database", &"0123456789".repeat(1000)] {
        fs::write(&path, content).unwrap();
        assert_rejected(&path, Corrupt, "is not a SQLite database").await;
        assert_eq!(fs::read_to_string(&path).unwrap(), content);
    }
    // SQLite itself treats a one-byte file as empty.
    fs::write(&path, "x").unwrap();
    assert_rejected(&path, Refused, "is not a SQLite database").await;
    assert_eq!(fs::read_to_string(&path).unwrap(), "x");
    let left: Vec<_> = fs::read_dir(directory.path()).unwrap().collect();
    assert_eq!(left.len(), 1, "no file may be created: {left:?}");
}

#[tokio::test]
async fn foreign_database_is_rejected_and_unchanged() {
    for (journal, setup) in [
        ("DELETE", "CREATE TABLE counters (name TEXT PRIMARY KEY, node TEXT, value INTEGER)"),
        ("WAL", "CREATE TABLE cookies (id INTEGER)"),
        ("DELETE", "PRAGMA application_id = 1"),
        ("WAL", "PRAGMA user_version = 3"),
    ] {
        let (_directory, path) = new_path("other.db");
        let other = execute(&path, &format!("PRAGMA journal_mode = {journal}; {setup}"));
        let before = fs::read(&path).unwrap();
        assert_rejected(&path, Refused, "is another application's SQLite database").await;
        assert!(fs::read(&path).unwrap() == before, "the file was changed: {setup}");
        let mode: String = other.query_row("PRAGMA journal_mode", [], |row| row.get(0)).unwrap();
        assert_eq!(mode, journal.to_lowercase());
    }
}

/// Only the owning application may recover the WAL that its crash left behind.
#[tokio::test]
async fn foreign_wal_is_not_checkpointed() {
    let (origin, directory) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let setup = "PRAGMA journal_mode = WAL;
        CREATE TABLE cookies (id INTEGER); INSERT INTO cookies VALUES (1)";
    let _other = execute(&origin.path().join("other.db"), setup);
    for file in ["other.db", "other.db-wal"] {
        fs::copy(origin.path().join(file), directory.path().join(file)).unwrap();
    }
    let files =
        || ["other.db", "other.db-wal"].map(|file| fs::read(directory.path().join(file)).unwrap());
    let before = files();
    assert_rejected(&directory.path().join("other.db"), Refused, "another application").await;
    assert!(files() == before, "the WAL was checkpointed");
}

#[tokio::test]
async fn newer_format_is_rejected_with_both_versions() {
    let (_directory, store) = crate::new_file().await;
    let path = close(store);
    execute(&path, "PRAGMA user_version = 2");
    let before = fs::read(&path).unwrap();
    assert_rejected(
        &path,
        Refused,
        "tables of format 2, but this version of lamport-seq supports only format 1",
    )
    .await;
    assert!(fs::read(&path).unwrap() == before);
}
