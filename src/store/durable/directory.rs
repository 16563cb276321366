//! Watermarks on the host: a directory per scope, and a log file per sequence.
//!
//! Readers take no lock, and writers append under a shared one, so a paused reader or writer delays
//! nobody. Only compaction needs the lock exclusively.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::thread;
use std::time::Duration;

use tokio::time::{Instant, timeout_at};

use super::entry::DurableWatermark;
use super::{WatermarkStore, log};
use crate::store::{StoreError, StoreErrorKind, StoreFuture};
use crate::values::SequenceName;

/// A log is compacted whenever it grows past a multiple of this many bytes.
const COMPACTION_INTERVAL: usize = 16 * 1024;
const LOCK_RETRY_DELAY: Duration = Duration::from_millis(1);
/// Ends a compacted log until the next append.
const COMPACTION_MARKER: &str = "# compacted\n";

/// A [`WatermarkStore`] in a directory on a local disk, shared safely by one user's processes.
///
/// Every write is synced to disk before it is acknowledged.
#[derive(Clone, Debug)]
pub struct WatermarkDirectory {
    root: PathBuf,
}

impl WatermarkDirectory {
    /// Uses the directory at `path`, which the first write creates if necessary.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        Self { root: std::path::absolute(&path).unwrap_or(path) }
    }

    fn log_path(&self, scope: &str, name: &SequenceName) -> PathBuf {
        self.root.join(file_name(scope)).join(file_name(name.as_str())).with_extension("wm")
    }
}

impl WatermarkStore for WatermarkDirectory {
    fn watermark_location(&self) -> String {
        self.root.display().to_string()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        let (path, name) = (self.log_path(scope, name), name.clone());
        blocking(path, deadline, move |path| Ok(read(path)?.remove(&name).unwrap_or_default()))
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let record = log::record(name, &watermark);
        let timeout = deadline.saturating_duration_since(Instant::now());
        blocking(self.log_path(scope, name), deadline, move |path| append(path, &record, timeout))
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        blocking(self.root.join(file_name(scope)), deadline, |directory| {
            let mut names = Vec::new();
            for entry in if_exists(fs::read_dir(directory))?.into_iter().flatten() {
                let path = entry?.path();
                if path.extension().is_some_and(|extension| extension == "wm") {
                    names.extend(read(&path)?.into_keys());
                }
            }
            Ok(names)
        })
    }
}

/// Converts arbitrary text to a short, recognizable name that is valid on any file system.
fn file_name(text: &str) -> String {
    let readable = text.chars().take(48).map(|c| if c.is_ascii_alphanumeric() { c } else { '_' });
    format!("{}-{}", readable.collect::<String>(), log::checksum(text))
}

/// Runs `work` on a blocking thread, and stops waiting at `deadline` if the disk hangs (S13).
fn blocking<T: Send + 'static>(
    path: PathBuf,
    deadline: Instant,
    work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
) -> StoreFuture<'static, T> {
    Box::pin(async move {
        let shown = path.display().to_string();
        let error =
            match timeout_at(deadline, tokio::task::spawn_blocking(move || work(&path))).await {
                Ok(Ok(Ok(output))) => return Ok(output),
                Ok(Ok(Err(error))) => error,
                Ok(Err(_)) | Err(_) => ErrorKind::TimedOut.into(),
            };
        let (kind, hint) = match error.kind() {
            ErrorKind::TimedOut => (
                StoreErrorKind::Unknown,
                "check for an overloaded disk, or a paused process that holds the file's lock",
            ),
            ErrorKind::InvalidData => {
                (StoreErrorKind::Corrupt, "use the version that wrote this file")
            }
            _ => (
                StoreErrorKind::Refused,
                "make the directory writable, or choose another with `--watermark-dir`",
            ),
        };
        Err(StoreError::new(kind, format!("{shown}: {error}")).with_hint(hint))
    })
}

fn if_exists<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

fn read(path: &Path) -> io::Result<log::Contents> {
    let bytes = if_exists(fs::read(path))?.unwrap_or_default();
    log::decode(&bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

fn append(path: &Path, record: &str, timeout: Duration) -> io::Result<()> {
    let open = |path: &Path| File::options().read(true).append(true).create(true).open(path);
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    // The lock has its own file, because compaction replaces the log.
    let lock = open(&path.with_extension("lock"))?;
    lock_shared(&lock, timeout)?;
    let mut file = open(path)?;
    let before = fs::read(path)?;
    // The process that created or replaced the log may have died, so the first append makes its
    // name durable.
    if before.is_empty() {
        path.ancestors().skip(1).try_for_each(sync_directory)?;
    } else if before.ends_with(COMPACTION_MARKER.as_bytes()) {
        path.parent().map_or(Ok(()), sync_directory)?;
    }
    // `write_all` could split the record around another process's append.
    if file.write(record.as_bytes())? < record.len() {
        return Err(ErrorKind::StorageFull.into());
    }
    // A compaction that starts now syncs its own copy of the record.
    lock.unlock()?;
    file.sync_data()?;
    let is_due = before.len() % COMPACTION_INTERVAL + record.len() >= COMPACTION_INTERVAL;
    if is_due && lock.try_lock().is_ok() {
        compact(path)?;
    }
    Ok(())
}

fn lock_shared(lock: &File, timeout: Duration) -> io::Result<()> {
    let started = std::time::Instant::now();
    loop {
        match lock.try_lock_shared() {
            Ok(()) => return Ok(()),
            Err(TryLockError::Error(error)) => return Err(error),
            Err(_) if started.elapsed() >= timeout => return Err(ErrorKind::TimedOut.into()),
            Err(_) => thread::sleep(LOCK_RETRY_DELAY),
        }
    }
}

/// Atomically replaces a log with its furthest watermarks. Requires the exclusive lock.
fn compact(path: &Path) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file = File::create(&temporary)?;
    file.write_all((log::encode(&read(path)?) + COMPACTION_MARKER).as_bytes())?;
    file.sync_data()?;
    fs::rename(temporary, path)
}

fn sync_directory(path: &Path) -> io::Result<()> {
    use ErrorKind::{InvalidInput, PermissionDenied, ReadOnlyFilesystem};
    match File::open(path).and_then(|directory| directory.sync_all()) {
        // An ancestor may be unreadable, and some file systems cannot sync directories.
        Err(error)
            if matches!(error.kind(), PermissionDenied | InvalidInput | ReadOnlyFilesystem) =>
        {
            Ok(())
        }
        result => result,
    }
}
