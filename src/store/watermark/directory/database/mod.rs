//! The SQLite database that holds the watermarks of all keys of one store on this host.
//!
//! Reads and raises have separate connections and threads, so a read never waits for a sync. Raises
//! that arrive during a sync share the next transaction.

mod connection;
mod files;
mod queue;
mod reader;
mod tables;
mod writer;

use std::collections::HashMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::{fmt, io};

use rusqlite::Connection;
use tokio::sync::oneshot;
use tokio::time::Instant;

use self::queue::Queue;
use self::reader::Reader;
use self::tables::Raise;
use self::writer::Writer;
use super::call::{response, system_deadline};
use super::page::Page;
use crate::runtime::lock;
use crate::store::{DurableWatermark, StoreError};
use crate::values::SequenceName;

/// The databases that a watermark directory has used, by the directory that contains them.
#[derive(Clone, Default)]
pub(super) struct Databases(Arc<Mutex<HashMap<PathBuf, Arc<KeyDatabase>>>>);

impl Databases {
    pub(super) fn get(&self, directory: PathBuf) -> Arc<KeyDatabase> {
        let new =
            |directory: &PathBuf| Arc::new(KeyDatabase::new(directory.join(super::KEY_DATABASE)));
        lock(&self.0).entry(directory).or_insert_with_key(new).clone()
    }
}

impl fmt::Debug for Databases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Databases").finish_non_exhaustive()
    }
}

/// What a read has found out about one key.
pub(super) struct StoredKey {
    pub(super) watermark: Option<DurableWatermark>,
    pub(super) may_have_log: bool,
}

/// The outcome of a raise that did not fail.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RaiseOutcome {
    Committed,
    /// The database stayed locked, or would be on a file system where SQLite's locking is unsafe.
    /// The caller must use the key's log instead.
    NeedsLog,
}

type Read = Box<dyn FnOnce(&mut Reader) + Send>;
type RaiseReply = oneshot::Sender<io::Result<RaiseOutcome>>;

pub(super) struct KeyDatabase {
    path: PathBuf,
    reads: Arc<Queue<Read>>,
    raises: Arc<Queue<(Raise, RaiseReply)>>,
    // The reader closes first, because only the last connection empties the write-ahead log.
    reader: Mutex<Reader>,
    writer: Mutex<Writer>,
}

impl KeyDatabase {
    fn new(path: PathBuf) -> Self {
        Self {
            reads: Arc::default(),
            raises: Arc::default(),
            reader: Mutex::new(Reader::new(path.clone())),
            writer: Mutex::new(Writer::new(path.clone())),
            path,
        }
    }

    /// Returns the watermark of a key, and whether its `log` may exist. Looking for the log here
    /// saves a second call to a blocking thread.
    pub(super) async fn read(
        self: &Arc<Self>,
        scope: &str,
        name: &SequenceName,
        log: PathBuf,
        deadline: Instant,
    ) -> Result<StoredKey, StoreError> {
        let scope = scope.to_owned();
        let name = name.clone();
        let until = system_deadline(deadline);

        let read = self.with_reader(deadline, move |reader| {
            let watermark = reader.read(until, |db| tables::read(db, &scope, &name))?;
            Ok(StoredKey { watermark, may_have_log: log.try_exists().unwrap_or(true) })
        });
        read.await
    }

    pub(super) async fn scan(
        self: &Arc<Self>,
        scope: &str,
        after: Option<&SequenceName>,
        deadline: Instant,
    ) -> Result<Page, StoreError> {
        let scope = scope.to_owned();
        let after = after.cloned();
        self.query(deadline, move |db| tables::scan(db, &scope, after.as_ref())).await
    }

    pub(super) async fn recent(
        self: &Arc<Self>,
        scope: &str,
        deadline: Instant,
    ) -> Result<Vec<SequenceName>, StoreError> {
        let scope = scope.to_owned();
        self.query(deadline, move |db| tables::recent(db, &scope)).await
    }

    /// Raises the watermark of a key, in one transaction with the other raises that are waiting.
    pub(super) async fn raise(
        self: &Arc<Self>,
        scope: &str,
        name: &SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> Result<RaiseOutcome, StoreError> {
        let raise = Raise { scope: scope.to_owned(), name: name.clone(), watermark };
        let (sender, receiver) = oneshot::channel();

        let database = self.clone();
        self.raises.push((raise, sender), system_deadline(deadline), move |batch, until| {
            database.write_batch(batch, until);
        });
        response(&self.path, deadline, receiver).await
    }

    /// Commits a batch of raises, and sends the result to each caller.
    fn write_batch(&self, batch: Vec<(Raise, RaiseReply)>, until: std::time::Instant) {
        let (raises, replies): (Vec<_>, Vec<_>) = batch.into_iter().unzip();
        let result = lock(&self.writer).write(&raises, until);

        if result.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::PermissionDenied) {
            // The connections of a process share their access to the WAL index. A reader that
            // could not write it would keep the writer from doing so after a `chmod`.
            lock(&self.reader).close();
        }

        for reply in replies {
            let copy = match &result {
                Ok(outcome) => Ok(*outcome),
                Err(error) => Err(io::Error::new(error.kind(), error.to_string())),
            };
            // The caller may have given up.
            drop(reply.send(copy));
        }
    }

    async fn query<T: Default + Send + 'static>(
        self: &Arc<Self>,
        deadline: Instant,
        query: impl Fn(&Connection) -> rusqlite::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let until = system_deadline(deadline);
        self.with_reader(deadline, move |reader| reader.read(until, query)).await
    }

    async fn with_reader<T: Send + 'static>(
        self: &Arc<Self>,
        deadline: Instant,
        work: impl FnOnce(&mut Reader) -> io::Result<T> + Send + 'static,
    ) -> Result<T, StoreError> {
        let (sender, receiver) = oneshot::channel();
        let read: Read = Box::new(move |reader| drop(sender.send(work(reader))));

        let database = self.clone();
        self.reads.push(read, system_deadline(deadline), move |batch, _| {
            let mut reader = lock(&database.reader);
            for read in batch {
                read(&mut reader);
            }
        });
        response(&self.path, deadline, receiver).await
    }
}
