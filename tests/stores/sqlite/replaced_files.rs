//! A client stops if its path no longer refers to the open file (S16).

use std::fs;
use std::os::unix::fs::symlink;

use lamport_seq::__private::open_sequence;
use lamport_seq::StoreHandle;
use lamport_seq::store::StoreErrorKind::Gone;

use super::*;

/// Tampers with an open store's file and asserts that every call then fails with `Gone`.
async fn assert_gone_after(message: &str, tamper: impl FnOnce(&Path)) {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let row = swap(&store, row, 10).await;
    tamper(store.path());
    assert_gone(&store, row, message).await;
}

async fn assert_gone(store: &SqliteStore, row: Row, message: &str) {
    let (name, uuid) = (name(), Uuid::from_u128(1));
    assert_error(store.swap(&name, &row, move_to(20), deadline()).await, Gone, message);
    assert_error(store.read(&name, deadline()).await, Gone, message);
    assert_error(store.insert(&name, &row, deadline()).await, Gone, message);
    assert_error(store.read_birth(&name, deadline()).await, Gone, message);
    assert_error(store.confirm_absent(&name, deadline()).await, Gone, message);
    assert_error(store.write_birth(&name, uuid, None, deadline()).await, Gone, message);
    assert_error(store.list(None, 10, deadline()).await, Gone, message);
    assert_error(store.check(deadline()).await, Gone, message);
}

fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    format!("{}{suffix}", path.display()).into()
}

#[tokio::test]
async fn s16_a_removed_file_is_gone() {
    assert_gone_after("no longer exists", |path| fs::remove_file(path).unwrap()).await;
}

#[tokio::test]
async fn s16_a_replaced_file_is_gone() {
    assert_gone_after("was replaced", |path| {
        let copy = path.with_extension("copy");
        fs::copy(path, &copy).unwrap();
        fs::rename(copy, path).unwrap();
    })
    .await;
}

#[tokio::test]
async fn s16_a_recreated_file_is_gone() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    fs::remove_file(store.path()).unwrap();
    for suffix in ["-wal", "-shm"] {
        fs::remove_file(with_suffix(store.path(), suffix)).unwrap();
    }
    let recreated = SqliteStore::open(store.path()).await.unwrap();
    assert_gone(&store, row, "was replaced").await;
    assert_eq!(read(&recreated).await.unwrap(), None);
}

#[tokio::test]
async fn s16_a_file_that_was_moved_away_and_linked_to_is_gone() {
    assert_gone_after("was replaced", |path| {
        let moved = path.with_extension("moved");
        fs::rename(path, &moved).unwrap();
        symlink(&moved, path).unwrap();
    })
    .await;
}

#[tokio::test]
async fn s16_a_hard_linked_file_is_gone() {
    assert_gone_after("2 hard links", |path| {
        fs::hard_link(path, path.with_extension("second")).unwrap();
    })
    .await;
}

/// A client that opened the file after its WAL was removed would miss the commits in that WAL.
#[tokio::test]
async fn s16_a_removed_log_is_gone() {
    for suffix in ["-wal", "-shm"] {
        let remove = |path: &Path| fs::remove_file(with_suffix(path, suffix)).unwrap();
        assert_gone_after(&format!("{suffix} no longer exists"), remove).await;
    }
}

#[tokio::test]
async fn s16_a_retargeted_symlink_is_gone() {
    let (directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    let link = directory.path().join("current.db");
    symlink(store.path(), &link).unwrap();
    let by_link = SqliteStore::open(&link).await.unwrap();
    assert_eq!(read(&by_link).await.unwrap(), Some(row));
    let other = SqliteStore::open(directory.path().join("other.db")).await.unwrap();
    fs::remove_file(&link).unwrap();
    symlink(other.path(), &link).unwrap();
    assert_gone(&by_link, row, "current.db was replaced").await;
    assert_eq!(
        read(&store).await.unwrap(),
        Some(row),
        "a store opened by its real path is unaffected"
    );
}

/// Closing any descriptor of a file releases all of the process's POSIX locks on it, so the S16
/// checks must not open the file. Without the lock, other processes would assume exclusive access,
/// with results that depend on their SQLite version.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn s16_file_checks_preserve_posix_locks() {
    let (_directory, store) = crate::new_file().await;
    let row = insert(&store).await;
    assert!(is_locked(store.path()), "an open file is locked");
    let another = SqliteStore::open(store.path()).await.unwrap();
    another.check(deadline()).await.unwrap();
    drop(another);
    swap(&store, row, 10).await;
    assert!(is_locked(store.path()), "the lock was dropped");
}

/// Returns whether this process holds a lock on `path`. Reads `/proc/locks` repeatedly, because it
/// is not an atomic snapshot and can omit entries while other tests run.
#[cfg(target_os = "linux")]
fn is_locked(path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    let process = format!(" {} ", std::process::id());
    let inode = format!(":{} ", fs::metadata(path).unwrap().ino());
    (0..100).any(|_| {
        let locks = fs::read_to_string("/proc/locks").unwrap();
        locks.lines().any(|lock| lock.contains(&process) && lock.contains(&inode))
    })
}

#[tokio::test]
async fn stop_hints_explain_how_to_fix_the_file() {
    let stop_after = async |tamper: fn(&Path)| {
        let (_directory, store) = crate::new_file().await;
        let path = store.path().to_owned();
        let store = StoreHandle::new(store);
        let sequence =
            open_sequence(&store, "orders").create_if_missing(Definition::default()).await.unwrap();
        tamper(&path);
        let error = sequence.next_id().await.unwrap_err();
        assert!(error.stop().is_some(), "{error:?}");
        error.hint().unwrap()
    };
    let hint = stop_after(|path| fs::hard_link(path, path.with_extension("second")).unwrap()).await;
    assert!(hint.contains("remove the other links"), "{hint}");
    let hint = stop_after(|path| fs::remove_file(path).unwrap()).await;
    assert!(hint.contains("never move") && hint.contains("--recreate orders"), "{hint}");
    let hint = stop_after(|path| drop(execute(path, "DROP TABLE counters"))).await;
    assert!(
        hint.starts_with("stop all clients") && hint.ends_with("restart the clients"),
        "{hint}"
    );
}
