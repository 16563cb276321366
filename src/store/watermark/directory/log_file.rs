//! The log file of one name.
//!
//! Readers take no lock, and writers append under a shared one, so a paused reader or writer delays
//! nobody. Only compaction needs the lock exclusively.

use std::fs;
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::time::Instant;

use super::call::{if_exists, retry};
use super::create::{self, sync_directory};
use crate::store::watermark::log;
use crate::values::SequenceName;

/// A log is compacted whenever it grows past a multiple of this many bytes.
const COMPACTION_INTERVAL: usize = 16 * 1024;
/// Ends a compacted log until the next append.
const COMPACTION_MARKER: &str = "# compacted\n";
const EXTENSION: &str = "wm";
/// How many characters of a name or scope appear in the name of its file.
const READABLE_LENGTH: usize = 48;

/// Converts arbitrary text to a short, recognizable name that is valid on any file system.
pub(super) fn file_name(text: &str) -> String {
    let readable =
        text.chars().take(READABLE_LENGTH).map(|c| if c.is_ascii_alphanumeric() { c } else { '_' });
    format!("{}-{}", readable.collect::<String>(), log::checksum(text))
}

pub(super) fn path(directory: &Path, name: &SequenceName) -> PathBuf {
    directory.join(file_name(name.as_str())).with_extension(EXTENSION)
}

/// Returns the checksum of the name that the log at `path` belongs to.
pub(super) fn checksum(path: &Path) -> Option<u64> {
    let stem = path.file_stem()?.to_str()?;
    let (_readable, digits) = stem.rsplit_once('-')?;
    u64::from_str_radix(digits, 16).ok()
}

/// Lists the logs in a directory, which need not exist.
pub(super) fn list(directory: &Path) -> io::Result<impl Iterator<Item = io::Result<PathBuf>>> {
    let entries = if_exists(fs::read_dir(directory))?.into_iter().flatten();
    let paths = entries.map(|entry| entry.map(|entry| entry.path()));
    Ok(paths.filter(|path| match path {
        Ok(path) => path.extension().is_some_and(|extension| extension == EXTENSION),
        // The caller must learn that the listing is incomplete.
        Err(_) => true,
    }))
}

pub(super) fn read(path: &Path) -> io::Result<log::Contents> {
    let bytes = if_exists(fs::read(path))?.unwrap_or_default();
    log::decode(&bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

/// Appends a record durably, and compacts the log if that is due.
pub(super) fn append(path: &Path, line: &str, until: Instant) -> io::Result<()> {
    if let Some(directory) = path.parent() {
        create::directories(directory)?;
    }

    // Appends share the lock, and a compaction needs it exclusively. The lock has its own file,
    // because a compaction replaces the log.
    let lock = create::open(&path.with_extension("lock"))?;
    retry(until, || Ok(lock.try_lock_shared()?))?;

    let mut file = create::open(path)?;
    let before = fs::read(path)?;
    sync_name_if_new(path, &before)?;

    // `write_all` could split the record around another process's append.
    if file.write(line.as_bytes())? < line.len() {
        return Err(ErrorKind::StorageFull.into());
    }
    // The slow sync needs no lock: a compaction that starts now syncs its own copy of the record.
    lock.unlock()?;
    file.sync_data()?;

    // Compact whenever the log's size crosses a multiple of the interval, unless it is in use.
    let is_due = before.len() % COMPACTION_INTERVAL + line.len() >= COMPACTION_INTERVAL;
    if is_due && lock.try_lock().is_ok() {
        compact(path)?;
    }
    Ok(())
}

/// Makes the name of a log durable if its `contents` show no append since it was created or
/// compacted. The process that did so may have died without syncing the directory.
fn sync_name_if_new(path: &Path, contents: &[u8]) -> io::Result<()> {
    if contents.is_empty() {
        // Its directories may be new too.
        return path.ancestors().skip(1).try_for_each(sync_directory);
    }

    let was_compacted = contents.ends_with(COMPACTION_MARKER.as_bytes());
    match path.parent() {
        Some(directory) if was_compacted => sync_directory(directory),
        _ => Ok(()),
    }
}

/// Atomically replaces a log with its furthest watermarks. Requires the exclusive lock.
fn compact(path: &Path) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file = create::replace(&temporary)?;
    let text = log::encode(&read(path)?) + COMPACTION_MARKER;
    file.write_all(text.as_bytes())?;
    file.sync_data()?;
    fs::rename(temporary, path)
}
