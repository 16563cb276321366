//! A SQLite connection and its transactions.

use rusqlite::config::DbConfig;
use rusqlite::{Connection, FileControl, OpenFlags, TransactionBehavior};
use std::thread;
use std::time::{Duration, Instant};

use super::busy_timeout::BusyTimeout;
use super::failure::Failure;
use super::path::{DatabasePath, OpenFiles};
use super::tables::{self, Content};
use crate::error::Suggestion;
use crate::store::{StoreError, StoreErrorKind, refused};

/// How long a write waits for readers of an older snapshot to finish.
const CHECKPOINT_TIMEOUT: Duration = Duration::from_millis(100);
const CHECKPOINT_RETRY_DELAY: Duration = Duration::from_micros(100);

/// A WAL-mode connection and the identities of the files it has open.
#[derive(Debug)]
pub(super) struct Database {
    connection: Connection,
    location: DatabasePath,
    files: OpenFiles,
    checkpoint_timeout: Duration,
}

/// How much of the WAL a checkpoint has copied into the main file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Checkpoint {
    Complete,
    Incomplete,
}

impl Database {
    /// Opens the database, creating the file and its tables if `create` is set.
    ///
    /// Another process opening the same file may hold a lock at any step, in which case all steps
    /// are retried.
    pub(super) fn open(
        location: &DatabasePath,
        create: bool,
        busy_timeout: BusyTimeout,
    ) -> Result<Self, StoreError> {
        if !location.exists && !create {
            let message = format!("{} does not exist", location.path.display());
            return Err(refused(message).with_hint(format!(
                "check the path; {} or creating a sequence creates the file. If it was lost, \
                 follow docs/guides/recovery.md instead",
                Suggestion::Init
            )));
        }

        location.check_orphaned_wal()?;
        if !location.exists {
            location.check_new()?;
        }

        let opened = busy_timeout.retry(|| Self::try_open(location, create));
        opened.map_err(|failure| failure.into_store_error(&location.path))
    }

    fn try_open(location: &DatabasePath, create: bool) -> Result<Self, Failure> {
        let connection = connect(location, create)?;
        let files = OpenFiles::capture(location)?;

        // Later checks rely on the recorded files being the ones that SQLite opened (S16).
        let mut moved = 0;
        connection.file_control(None::<&str>, FileControl::HasMoved(&mut moved))?;
        if moved != 0 {
            let message =
                format!("{} was replaced while it was being opened", location.path.display());
            return Err(StoreError::new(StoreErrorKind::Gone, message).into());
        }

        let location = location.clone();
        Ok(Self { connection, location, files, checkpoint_timeout: CHECKPOINT_TIMEOUT })
    }

    /// Runs `work` in a read transaction.
    pub(super) fn read<T>(
        &mut self,
        busy_timeout: BusyTimeout,
        work: impl Fn(&Connection) -> Result<T, Failure>,
    ) -> Result<T, StoreError> {
        self.transact(TransactionBehavior::Deferred, busy_timeout, work)
    }

    /// Runs `work` in a write transaction, which excludes other writers.
    pub(super) fn write<T>(
        &mut self,
        busy_timeout: BusyTimeout,
        work: impl Fn(&Connection) -> Result<T, Failure>,
    ) -> Result<T, StoreError> {
        // S16: an immediate transaction keeps the row from changing between the read and the write.
        let result = self.transact(TransactionBehavior::Immediate, busy_timeout, work)?;
        self.checkpoint_with_retry();
        Ok(result)
    }

    /// Copies a commit from the WAL into the main file before it is acknowledged (S16). Otherwise,
    /// moving or copying the file without its WAL after a crash would reissue IDs.
    ///
    /// A reader of an older snapshot blocks the checkpoint. After the timeout, the commit remains
    /// only in the WAL until the next write.
    fn checkpoint_with_retry(&self) {
        let until = Instant::now() + self.checkpoint_timeout;
        // An error ends the attempts without failing the write, which is already committed.
        while matches!(self.checkpoint(), Ok(Checkpoint::Incomplete)) && Instant::now() < until {
            thread::sleep(CHECKPOINT_RETRY_DELAY);
        }
    }

    /// Copies as much of the WAL into the main file as other connections allow.
    ///
    /// The WAL is then truncated unless it is in use, because its content would be replayed into
    /// any file that replaced the database.
    fn checkpoint(&self) -> rusqlite::Result<Checkpoint> {
        let mut statement = self.connection.prepare_cached("PRAGMA wal_checkpoint(TRUNCATE)")?;
        statement.query_row([], |row| {
            let logged: i64 = row.get("log")?;
            let copied: i64 = row.get("checkpointed")?;
            // Both are -1 while another connection runs a checkpoint.
            let is_complete = logged >= 0 && copied >= logged;
            Ok(if is_complete { Checkpoint::Complete } else { Checkpoint::Incomplete })
        })
    }

    fn transact<T>(
        &mut self,
        behavior: TransactionBehavior,
        busy_timeout: BusyTimeout,
        work: impl Fn(&Connection) -> Result<T, Failure>,
    ) -> Result<T, StoreError> {
        let failure = match busy_timeout.retry(|| self.attempt(behavior, &work)) {
            Ok(output) => return Ok(output),
            Err(failure) => failure,
        };

        // A removed or replaced file causes assorted SQLite errors. Report the root cause.
        if matches!(failure, Failure::BeforeCommit(_)) && !failure.is_busy() {
            self.files.check()?;
        }
        Err(failure.into_store_error(&self.location.path))
    }

    fn attempt<T>(
        &mut self,
        behavior: TransactionBehavior,
        work: impl Fn(&Connection) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        if !self.connection.is_autocommit() {
            // An earlier transaction failed, and so did its ROLLBACK.
            self.connection.execute_batch("ROLLBACK")?;
        }

        let transaction = self.connection.transaction_with_behavior(behavior)?;
        self.files.check()?;
        let result = work(&transaction)?;
        transaction.commit().map_err(Failure::Commit)?;
        Ok(result)
    }
}

/// Opens and validates the database, and makes its commits durable (S16).
fn connect(location: &DatabasePath, create: bool) -> Result<Connection, Failure> {
    let mut flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    // The path was canonical, so a symbolic link now means that the file is being replaced.
    flags |= OpenFlags::SQLITE_OPEN_NOFOLLOW;
    flags.set(OpenFlags::SQLITE_OPEN_CREATE, create);
    let mut connection = Connection::open_with_flags(&location.path, flags)?;
    connection.busy_timeout(Duration::ZERO)?;

    // Closing may run a checkpoint, which must not modify another application's database. It is
    // allowed again once the file is known to be ours.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)?;
    let content = check_usable(&mut connection, location, create)?;
    configure_durability(&connection, location)?;
    create_missing_tables(&mut connection, content)?;
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, false)?;

    Ok(connection)
}

/// Fails unless the database is writable, and either holds sequences or may get new tables.
fn check_usable(
    connection: &mut Connection,
    location: &DatabasePath,
    create: bool,
) -> Result<Content, Failure> {
    if connection.is_readonly("main")? {
        let message = format!("{} cannot be written", location.path.display());
        return Err(refused(message)
            .with_hint("this user needs write permission on the file and its directory")
            .into());
    }

    let content = {
        let transaction = connection.transaction()?;
        tables::inspect(&transaction)?
    };
    if content == Content::Empty && !create {
        let message = format!("{} is empty", location.path.display());
        return Err(refused(message)
            .with_hint(format!(
                "check the path; {} or creating a sequence creates the tables",
                Suggestion::Init
            ))
            .into());
    }
    Ok(content)
}

/// Creates the tables if the database is still empty. `content` is what an earlier read found.
fn create_missing_tables(connection: &mut Connection, content: Content) -> Result<(), Failure> {
    let behavior = match content {
        Content::Empty => TransactionBehavior::Immediate,
        Content::Sequences => TransactionBehavior::Deferred,
    };
    let transaction = connection.transaction_with_behavior(behavior)?;

    // Inspect again, since another process may have created the tables meanwhile. The read also
    // opens the WAL, which changing the journal mode does not.
    if tables::inspect(&transaction)? == Content::Empty {
        tables::create(&transaction)?;
    }
    transaction.commit().map_err(Failure::Commit)
}

/// Syncs the WAL before each commit is acknowledged (S16).
fn configure_durability(connection: &Connection, location: &DatabasePath) -> Result<(), Failure> {
    connection.pragma_update(None, "synchronous", "FULL")?;
    // On macOS, a plain fsync leaves data in the disk's cache.
    connection.pragma_update(None, "fullfsync", true)?;
    connection.pragma_update(None, "checkpoint_fullfsync", true)?;

    let mode: String =
        connection.pragma_update_and_check(None, "journal_mode", "WAL", |row| row.get(0))?;
    if mode != "wal" {
        let message = format!(
            "{} cannot use a write-ahead log: its journal mode is still `{mode}`",
            location.path.display()
        );
        return Err(refused(message)
            .with_hint("put the file on a local disk with shared memory")
            .into());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::store::Row;
    use std::process::Command;
    use std::sync::atomic::{AtomicBool, Ordering};
    use std::sync::mpsc::{TryRecvError, channel};
    use uuid::Uuid;

    fn open() -> (tempfile::TempDir, Database) {
        let directory = tempfile::tempdir().unwrap();
        let location = DatabasePath::resolve(&directory.path().join("ids.db")).unwrap();
        let database = Database::open(&location, true, busy_timeout()).unwrap();
        (directory, database)
    }

    fn busy_timeout() -> BusyTimeout {
        BusyTimeout::until(tokio::time::Instant::now() + Duration::from_mins(2))
    }

    #[test]
    fn s16_every_commit_is_synced() {
        let (_directory, database) = open();
        let number = |pragma| {
            database
                .connection
                .pragma_query_value(None, pragma, |row| row.get::<_, i64>(0))
                .unwrap()
        };
        assert_eq!(number("synchronous"), 2, "FULL");
        assert_eq!((number("fullfsync"), number("checkpoint_fullfsync")), (1, 1));
    }

    /// A non-empty WAL would be replayed into a restored copy of the database.
    #[test]
    fn s16_wal_is_empty_between_writes() {
        let (directory, mut database) = open();
        let row = Row::unused(crate::values::Definition::default(), Uuid::nil());
        database
            .write(busy_timeout(), |db| tables::write(db, &"orders".parse().unwrap(), &row))
            .unwrap();
        assert_eq!(directory.path().join("ids.db-wal").metadata().unwrap().len(), 0);
    }

    /// A backup, a status page or another client may read at any moment.
    #[test]
    #[ignore = "real-time: races between threads"]
    fn real_time_s16_commits_reach_the_main_file_despite_concurrent_readers() {
        let (directory, mut database) = open();
        // On a busy machine, the reader can be suspended in the middle of a transaction.
        database.checkpoint_timeout = Duration::from_mins(2);
        let file = directory.path().join("ids.db");
        let name = "orders".parse().unwrap();
        let mut row = Row::unused(crate::values::Definition::default(), Uuid::nil());
        let (stop, stopped) = channel::<()>();
        let path = file.clone();
        let reader = thread::spawn(move || {
            let reader = Connection::open(path).unwrap();
            while stopped.try_recv() == Err(TryRecvError::Empty) {
                reader
                    .execute_batch("BEGIN; SELECT * FROM counters; SELECT * FROM sequences; COMMIT")
                    .unwrap();
            }
        });
        for value in 1..=200 {
            row.timestamp.value = value;
            database.write(busy_timeout(), |db| tables::write(db, &name, &row)).unwrap();
            let copy = directory.path().join("alone.db");
            // Copy in a subprocess, since closing the file here would release this process's locks.
            assert!(Command::new("cp").args([&file, &copy]).status().unwrap().success());
            let found = tables::read(&Connection::open(&copy).unwrap(), &name).unwrap().unwrap();
            assert_eq!(found.timestamp.value, value);
        }
        drop(stop);
        reader.join().unwrap();
    }

    /// The other checkpoint may have started before the commit and so omit it.
    #[test]
    fn s16_concurrent_checkpoint_does_not_count_as_complete() {
        static IS_WAITING: AtomicBool = AtomicBool::new(false);
        let (directory, mut database) = open();
        let connect = || Connection::open(directory.path().join("ids.db")).unwrap();
        let reader = connect();
        reader.execute_batch("BEGIN; SELECT * FROM counters").unwrap();
        let row = Row::unused(crate::values::Definition::default(), Uuid::nil());
        database
            .write(busy_timeout(), |db| tables::write(db, &"orders".parse().unwrap(), &row))
            .unwrap();
        let mut client = connect();
        let copies = thread::spawn(move || {
            // SQLite calls this while it holds the checkpoint lock and waits for the reader.
            let wait = |_| {
                IS_WAITING.store(true, Ordering::SeqCst);
                thread::sleep(CHECKPOINT_RETRY_DELAY);
                true
            };
            client.busy_handler(Some(wait)).unwrap();
            client.query_row("PRAGMA wal_checkpoint(FULL)", [], |row| row.get::<_, i64>(0)).unwrap()
        });
        while !IS_WAITING.load(Ordering::SeqCst) {
            assert!(!copies.is_finished(), "the checkpoint did not wait for the reader");
            thread::sleep(CHECKPOINT_RETRY_DELAY);
        }
        assert_eq!(database.checkpoint().unwrap(), Checkpoint::Incomplete);
        reader.execute_batch("COMMIT").unwrap();
        assert_eq!(copies.join().unwrap(), 0);
        assert_eq!(database.checkpoint().unwrap(), Checkpoint::Complete);
    }

    #[test]
    fn a_transaction_that_fails_before_its_commit_changes_nothing() {
        let (_directory, mut database) = open();
        let limit = |database: &Database, pages: i64| {
            database.connection.pragma_update(None, "max_page_count", pages).unwrap();
        };
        let name = |number: i32| format!("sequence {number}").parse().unwrap();
        let row = Row::unused(crate::values::Definition::default(), Uuid::nil());
        limit(&database, 5);
        let failed = database.write(busy_timeout(), |db| {
            (0..500).try_for_each(|number| tables::write(db, &name(number), &row))
        });
        let error = failed.unwrap_err();
        assert_eq!(error.kind(), StoreErrorKind::Refused, "{error}");
        assert!(error.to_string().contains("cannot grow"), "{error}");
        limit(&database, 5000);
        let listed = database.read(busy_timeout(), |db| tables::list(db, None, 10));
        assert_eq!(listed.unwrap(), []);
        database.write(busy_timeout(), |db| tables::write(db, &name(1), &row)).unwrap();
    }

    #[test]
    fn a_panic_in_a_transaction_leaves_none_open() {
        let (_directory, mut database) = open();
        let panic = std::panic::catch_unwind(std::panic::AssertUnwindSafe(|| {
            database.write(busy_timeout(), |_| -> Result<(), Failure> { panic!("half way") })
        }));
        assert!(panic.is_err());
        let row = Row::unused(crate::values::Definition::default(), Uuid::nil());
        database
            .write(busy_timeout(), |db| tables::write(db, &"a".parse().unwrap(), &row))
            .unwrap();
    }
}
