//! The embedded store: one SQLite file, shared safely by all processes of one machine.

mod busy_timeout;
mod database;
mod failure;
mod in_use;
mod introspection;
mod leases;
mod mounts;
mod notices;
mod path;
mod records;
mod tables;
mod watermarks;

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use rusqlite::Connection;
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout_at};
use uuid::Uuid;

use self::busy_timeout::BusyTimeout;
use self::database::Database;
use self::failure::Failure;
pub(super) use self::in_use::InUse;
use self::path::DatabasePath;
use self::tables::Content;
use super::{
    Change, LeaseChange, LeaseRow, Listed, ListedLease, Notices, Records, Row, Store, StoreError,
    StoreErrorKind, StoreFuture, Swapped, WatermarkStore, refused,
};
use crate::runtime::concurrent::spawn_blocking;
use crate::runtime::{Erased, boxed};
use crate::values::SequenceName;

#[cfg(not(unix))]
compile_error!(
    "the `sqlite` feature of lamport-seq requires Unix, which is needed to detect a replaced file"
);

/// How long [`SqliteStore::open`] waits for other processes.
const TIMEOUT: Duration = Duration::from_secs(10);
/// How long a call waits for the disk past its deadline before reporting an unknown outcome.
const GRACE: Duration = Duration::from_millis(500);

/// The statements of one transaction.
type Work = Box<dyn Fn(&Connection) -> Result<Erased, Failure> + Send>;
/// [`Database::read`] or [`Database::write`].
type Transact = fn(&mut Database, BusyTimeout, Work) -> Result<Erased, StoreError>;

/// A [`Store`] in a local SQLite file, shared by any number of processes on one machine.
///
/// Every change is one immediate transaction, synced to disk before it is acknowledged. The
/// write-ahead log files (`-wal`, `-shm`) exist until the last client closes. Copy the database
/// only after that, or use SQLite's backup tools.
///
/// Clones are cheap and share one connection. File I/O runs on the runtime's blocking threads.
/// Dropping the last clone closes the file, which takes a few milliseconds if no other client has
/// it open.
///
/// To take IDs, pass `sqlite:FILE` to [`Client::connect`](crate::Client::connect).
///
/// # File checks
///
/// If the file is removed, replaced or hard-linked, or its log is removed, every call fails with
/// [`StoreErrorKind::Gone`], because other clients may be using a different file.
///
/// Opening rejects another application's database and newer formats. On Linux it also rejects
/// network and FUSE file systems, and files that are bind-mounted individually.
///
/// # Example
///
/// ```
/// use lamport_seq::store::{Store, sqlite::SqliteStore};
///
/// # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
/// # let directory = tempfile::tempdir().unwrap();
/// # let path = directory.path().join("ids.db");
/// let store = SqliteStore::open(&path).await?;
/// assert!(store.location().starts_with("sqlite:/"));
/// # Ok::<(), lamport_seq::store::StoreError>(())
/// # }).unwrap();
/// ```
#[derive(Clone)]
pub struct SqliteStore {
    path: Arc<Path>,
    /// An async mutex, so that waiting for the connection can time out and occupies no thread.
    database: Arc<Mutex<Database>>,
    in_use: InUse,
}

impl fmt::Debug for SqliteStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SqliteStore").field(&self.path).finish()
    }
}

/// Options for opening a [`SqliteStore`].
#[derive(Clone, Debug)]
#[must_use]
pub struct SqliteStoreBuilder {
    path: PathBuf,
    timeout: Duration,
    create: bool,
}

impl SqliteStore {
    /// Opens the database at `path`, creating it if necessary. Its directory must exist.
    ///
    /// Waits up to 10 seconds for other processes that are opening or writing it.
    ///
    /// # Errors
    ///
    /// - [`StoreErrorKind::Refused`], [`StoreErrorKind::Corrupt`]: the file is unusable; see the
    ///   error's hint. Nothing was changed.
    /// - [`StoreErrorKind::NotApplied`]: the file stayed locked, or this process is out of file
    ///   descriptors. Nothing was changed.
    /// - [`StoreErrorKind::Unknown`]: the disk failed while the tables were being created. Opening
    ///   again is safe.
    ///
    /// # Cancel safety
    ///
    /// Dropping the future may leave a new database with empty tables.
    ///
    /// # Panics
    ///
    /// Like all store operations, panics outside a Tokio runtime with the time driver enabled.
    pub async fn open(path: impl Into<PathBuf>) -> Result<Self, StoreError> {
        Self::builder(path).open().await
    }

    /// Returns a builder for opening the database at `path`.
    pub fn builder(path: impl Into<PathBuf>) -> SqliteStoreBuilder {
        SqliteStoreBuilder { path: path.into(), timeout: TIMEOUT, create: true }
    }

    /// Returns the canonical path of the database file.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Returns the ID that this file shares with its backups, but not with a new file at its path.
    pub(crate) async fn file_id(&self, deadline: Instant) -> Result<Uuid, StoreError> {
        if let Some(id) = self.read_transaction(deadline, tables::read_file_id).await? {
            return Ok(id);
        }
        let assign = |db: &Connection| {
            tables::assign_file_id(db)?;
            tables::read_file_id(db)
        };
        let id = self.write_transaction(deadline, assign).await?;
        id.ok_or_else(|| refused("`file_id` in the table lseq_meta is not a UUID"))
    }

    /// Runs `work` on a blocking thread.
    ///
    /// If the caller is canceled, the transaction still commits or rolls back (S11).
    #[boxed]
    async fn call(
        &self,
        deadline: Instant,
        transact: Transact,
        work: Work,
    ) -> Result<Erased, StoreError> {
        self.in_use.check()?;

        let late = |what: &str| {
            let message = format!("{} {what}", self.path.display());
            let hint = "increase the timeout or the block size";
            StoreError::new(StoreErrorKind::NotApplied, message).with_hint(hint)
        };
        if Instant::now() >= deadline {
            return Err(late("was not accessed: the deadline has passed"));
        }

        let guard = timeout_at(deadline, self.database.clone().lock_owned()).await;
        let mut database = guard.map_err(|_| late("is busy with other calls from this process"))?;

        let busy_timeout = BusyTimeout::until(deadline);
        blocking(deadline, &self.path, move || transact(&mut database, busy_timeout, work)).await
    }

    fn read_transaction<T: Send + 'static>(
        &self,
        deadline: Instant,
        work: impl Fn(&Connection) -> Result<T, Failure> + Send + 'static,
    ) -> StoreFuture<'_, T> {
        let work: Work = Box::new(move |db| work(db).map(Erased::new));
        restore(self.call(deadline, Database::read, work))
    }

    fn write_transaction<T: Send + 'static>(
        &self,
        deadline: Instant,
        work: impl Fn(&Connection) -> Result<T, Failure> + Send + 'static,
    ) -> StoreFuture<'_, T> {
        let work: Work = Box::new(move |db| work(db).map(Erased::new));
        restore(self.call(deadline, Database::write, work))
    }
}

/// Restores the type of a transaction's result, which is erased so that `call` is compiled once.
fn restore<T: 'static>(output: StoreFuture<'_, Erased>) -> StoreFuture<'_, T> {
    Box::pin(async { output.await.map(Erased::restore) })
}

impl SqliteStoreBuilder {
    /// Sets how long to wait for locks held by other processes. The default is 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Sets whether a missing file is created. The default is `true`.
    pub fn create(mut self, create: bool) -> Self {
        self.create = create;
        self
    }

    /// Opens the file; see [`SqliteStore::open`].
    pub async fn open(self) -> Result<SqliteStore, StoreError> {
        let Self { path, timeout, create } = self;
        let now = Instant::now();
        let Some(deadline) = now.checked_add(timeout) else {
            return Err(refused("the timeout is too long")
                .with_hint("use a shorter timeout, such as one minute"));
        };

        let busy_timeout = BusyTimeout::until(deadline);
        let requested = path.clone();
        let in_use = InUse::begin()?;
        blocking(deadline, &requested, move || {
            let location = DatabasePath::resolve(&path)?;
            let database = Database::open(&location, create, busy_timeout)?;
            let database = Arc::new(Mutex::new(database));
            Ok(SqliteStore { path: location.path.into(), database, in_use })
        })
        .await
    }
}

/// Returns whether SQLite's locking is safe in `directory` (S16).
pub(super) fn is_on_local_disk(directory: &Path) -> bool {
    mounts::refuse_network(directory).is_ok()
}

/// Runs `work` on a blocking thread, and stops waiting shortly after `deadline` if the disk hangs.
async fn blocking<T: Send + 'static>(
    deadline: Instant,
    path: &Path,
    work: impl FnOnce() -> Result<T, StoreError> + Send + 'static,
) -> Result<T, StoreError> {
    let unknown =
        |what: &str| StoreError::new(StoreErrorKind::Unknown, format!("{} {what}", path.display()));
    let give_up_at = deadline.checked_add(GRACE).unwrap_or(deadline);

    match timeout_at(give_up_at, spawn_blocking(work)).await {
        Ok(Ok(result)) => result,
        // S3: the transaction may still reach the disk.
        Ok(Err(error)) => {
            Err(unknown("did not respond: its worker thread exited").with_source(error))
        }
        Err(_) => Err(unknown("did not respond in time")
            .with_hint("check whether the disk is failing or overloaded")),
    }
}

impl Store for SqliteStore {
    fn location(&self) -> String {
        format!("sqlite:{}", self.path.display())
    }

    fn check(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        let path = self.path.clone();
        self.read_transaction(deadline, move |db| match tables::inspect(db)? {
            Content::Sequences => Ok(()),
            Content::Empty => {
                let message = format!("{} has lost its tables", path.display());
                Err(StoreError::new(StoreErrorKind::Corrupt, message).into())
            }
        })
    }

    fn read<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Row>> {
        let name = name.clone();
        self.read_transaction(deadline, move |db| tables::read(db, &name))
    }

    fn read_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Uuid>> {
        let name = name.clone();
        self.read_transaction(deadline, move |db| tables::read_creation(db, &name))
    }

    fn confirm_absent<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, bool> {
        let name = name.clone();
        self.read_transaction(deadline, move |db| {
            Ok(tables::read(db, &name)?.is_none() && tables::read_creation(db, &name)?.is_none())
        })
    }

    fn write_birth<'a>(
        &'a self,
        name: &'a SequenceName,
        created: Uuid,
        replaces: Option<Uuid>,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let name = name.clone();
        self.write_transaction(deadline, move |db| {
            if tables::read_creation(db, &name)? != replaces {
                return Ok(Swapped::NotApplied { found: None });
            }
            tables::write_creation(db, &name, created)?;
            Ok(Swapped::Applied)
        })
    }

    fn insert<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let name = name.clone();
        let row = *row;
        self.write_transaction(deadline, move |db| {
            if let Some(existing) = tables::read(db, &name)? {
                return Ok(Swapped::NotApplied { found: Some(existing.timestamp) });
            }

            tables::write(db, &name, &row)?;
            watermarks::raise_key(db, &name, &row)?;
            Ok(Swapped::Applied)
        })
    }

    fn create_at_once<'a>(
        &'a self,
        name: &'a SequenceName,
        row: &'a Row,
        deadline: Instant,
    ) -> Option<StoreFuture<'a, Swapped>> {
        let name = name.clone();
        let row = *row;
        let created = row.created?;

        Some(self.write_transaction(deadline, move |db| {
            let existing = tables::read(db, &name)?;
            if existing.is_some() || tables::read_creation(db, &name)?.is_some() {
                let found = existing.map(|existing| existing.timestamp);
                return Ok(Swapped::NotApplied { found });
            }

            tables::write_creation(db, &name, created)?;
            tables::write(db, &name, &row)?;
            Ok(Swapped::Applied)
        }))
    }

    fn swap<'a>(
        &'a self,
        name: &'a SequenceName,
        expected: &'a Row,
        change: Change,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let name = name.clone();
        let expected = *expected;
        self.write_transaction(deadline, move |db| {
            watermarks::swap_and_raise(db, &name, &expected, change)
        })
    }

    fn list<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        let after = after.cloned();
        self.read_transaction(deadline, move |db| tables::list(db, after.as_ref(), limit))
    }

    fn list_without_keys<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Listed>> {
        let after = after.cloned();
        self.read_transaction(deadline, move |db| tables::list_created(db, after.as_ref(), limit))
    }

    fn list_creations<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        let after = after.cloned();
        self.read_transaction(deadline, move |db| {
            tables::list_table(db, "sequences", "created", after.as_ref(), limit, |name, _| name)
        })
    }

    fn watermarks(&self) -> Option<Arc<dyn WatermarkStore>> {
        Some(Arc::new(self.clone()))
    }

    fn notices(&self) -> Option<&dyn Notices> {
        Some(self)
    }

    fn records(&self) -> Option<&dyn Records> {
        Some(self)
    }

    fn read_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<LeaseRow>> {
        let name = name.clone();
        self.read_transaction(deadline, move |db| leases::read(db, &name))
    }

    fn swap_lease<'a>(
        &'a self,
        name: &'a SequenceName,
        change: &'a LeaseChange,
        deadline: Instant,
    ) -> StoreFuture<'a, Swapped> {
        let name = name.clone();
        let change = change.clone();
        self.write_transaction(deadline, move |db| leases::swap(db, &name, &change))
    }

    fn list_leases<'a>(
        &'a self,
        after: Option<&'a SequenceName>,
        limit: u32,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<ListedLease>> {
        let after = after.cloned();
        self.read_transaction(deadline, move |db| leases::list(db, after.as_ref(), limit))
    }
}
