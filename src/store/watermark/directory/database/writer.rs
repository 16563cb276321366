//! Creates the database, and commits batches of raises.
//!
//! The database is the SQLite file that holds the watermarks of keys.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use rusqlite::{Connection, OpenFlags, Transaction, TransactionBehavior};

use super::RaiseOutcome;
use super::connection::{self, Open, io_error};
use super::files::{Files, exclude_opening, wal_paths};
use super::tables::{self, Raise};
use crate::store::sqlite::is_on_local_disk;
use crate::store::watermark::directory::call::{if_exists, retry};
use crate::store::watermark::directory::create::{self, sync_directory};

/// How long a batch waits for another process, which may be paused (S13).
const LOCK_TIMEOUT: Duration = Duration::from_secs(2);
/// How long it waits if the previous batch gave up.
const REPEATED_LOCK_TIMEOUT: Duration = Duration::from_millis(20);

const SETTINGS: &str = "
    PRAGMA synchronous = FULL;
    -- On macOS, a plain fsync leaves data in the disk's cache.
    PRAGMA fullfsync = true;
    PRAGMA checkpoint_fullfsync = true;
    PRAGMA journal_size_limit = 8388608;
    -- Otherwise the log would grow forever if every process exited without closing it.
    PRAGMA wal_checkpoint(PASSIVE);
";

pub(super) struct Writer {
    path: PathBuf,
    /// The connection, and the file that a process locks while it waits for SQLite's write lock.
    open: Option<(Open, File)>,
    has_timed_out: bool,
}

impl Writer {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, open: None, has_timed_out: false }
    }

    /// Commits `raises` with one sync.
    pub(super) fn write(&mut self, raises: &[Raise], until: Instant) -> io::Result<RaiseOutcome> {
        let now = Instant::now();
        let timeout = if self.has_timed_out { REPEATED_LOCK_TIMEOUT } else { LOCK_TIMEOUT };
        // Leave time for the callers to use the logs.
        let until = now + timeout.min(until.saturating_duration_since(now) / 2);

        let result = retry(until, || self.attempt(raises, until));
        self.has_timed_out =
            result.as_ref().is_err_and(|error| error.kind() == ErrorKind::TimedOut);
        if self.has_timed_out { Ok(RaiseOutcome::NeedsLog) } else { result }
    }

    /// Opens the database, unless the files that are open are still those at the path.
    fn reopen_if_needed(&mut self) -> io::Result<()> {
        if let Some((open, _)) = &self.open
            && !open.files.are_at(&self.path)?
        {
            let path = self.path.display();
            tracing::warn!(
                target: "lamport_seq::watermarks",
                "{path} was removed or replaced, so lost writes of keys may go undetected"
            );
            self.open = None;
        }

        if self.open.is_none() {
            self.open = open(&self.path)?;
        }
        Ok(())
    }

    /// Tries to commit once. [`ErrorKind::WouldBlock`] asks for another attempt.
    fn attempt(&mut self, raises: &[Raise], until: Instant) -> io::Result<RaiseOutcome> {
        self.reopen_if_needed()?;
        let Some((open, turn)) = &self.open else { return Ok(RaiseOutcome::NeedsLog) };

        let result = commit(&open.connection, turn, raises, until);
        // A commit to files that are no longer at the path protects nothing.
        if !open.files.are_at(&self.path)? {
            return Err(ErrorKind::WouldBlock.into());
        }

        if result.as_ref().is_err_and(|error| error.kind() == ErrorKind::PermissionDenied) {
            // SQLite keeps a file read-only once it has opened it that way.
            self.open = None;
        }
        result.map(|()| RaiseOutcome::Committed)
    }
}

fn commit(db: &Connection, turn: &File, raises: &[Raise], until: Instant) -> io::Result<()> {
    // Without turns, a busy process would take the write lock again before another could.
    retry(until, || Ok(turn.try_lock()?))?;
    let begin = || Transaction::new_unchecked(db, TransactionBehavior::Immediate).map_err(io_error);
    let transaction = retry(until, begin);
    turn.unlock()?;
    let transaction = transaction?;

    tables::check_format(db)?;
    tables::raise(db, raises).map_err(io_error)?;
    transaction.commit().map_err(io_error)
}

/// Opens the database and its lock file, creating them if necessary. Returns `None` on a file
/// system where SQLite's locking is unsafe.
fn open(path: &Path) -> io::Result<Option<(Open, File)>> {
    let directory = path.parent().ok_or(ErrorKind::InvalidInput)?;
    create::directories(directory)?;
    if !is_on_local_disk(directory) {
        return Ok(None);
    }

    let lock = create::open(&path.with_extension("lock"))?;
    if Files::at(path)?.main.is_none() {
        lock.try_lock()?;
        // Another process may have created the database before this one got the lock.
        if Files::at(path)?.main.is_none() {
            create_database(path)?;
        }
        lock.unlock()?;
    }

    // Create the `-wal` and `-shm` files here, because SQLite would not give them the group of a
    // shared directory. No thread may open the database while they are open outside SQLite.
    let opening = exclude_opening();
    wal_paths(path).iter().try_for_each(|path| create::if_missing(path))?;
    drop(opening);
    // The process that created the files may have died before it made their names durable.
    sync_directory(directory)?;

    let open = Open::new(path, Files::at(path)?, OpenFlags::SQLITE_OPEN_READ_WRITE)?;
    open.connection.execute_batch(SETTINGS).map_err(io_error)?;
    Ok(Some((open, lock)))
}

/// Creates the database under another name and renames it, so that an incomplete file is always a
/// damaged one. Requires the lock.
fn create_database(path: &Path) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let file = create::replace(&temporary)?;
    let connection = connection::open(&temporary, OpenFlags::SQLITE_OPEN_READ_WRITE, "")?;
    tables::create(&connection).map_err(io_error)?;
    connection.close().map_err(|(_, error)| io_error(error))?;
    file.sync_all()?;
    drop(file);

    // SQLite would apply the log of a removed database to the new one.
    for stale in wal_paths(path) {
        if_exists(fs::remove_file(stale))?;
    }
    path.ancestors().skip(1).try_for_each(sync_directory)?;
    fs::rename(temporary, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn s18_every_commit_is_synced() {
        let directory = tempfile::tempdir().unwrap();
        let (open, _) = open(&directory.path().join("keys.db")).unwrap().unwrap();
        let sql = "SELECT * FROM pragma_journal_mode, pragma_synchronous";
        let found = open.connection.query_row(sql, [], |row| <(String, i64)>::try_from(row));
        assert_eq!(found.unwrap(), ("wal".to_owned(), 2), "2 is FULL");
    }
}
