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

/// Converts arbitrary text to a short, recognizable name that is valid on any file system.
pub(super) fn file_name(text: &str) -> String {
    let readable = text.chars().take(48).map(|c| if c.is_ascii_alphanumeric() { c } else { '_' });
    format!("{}-{}", readable.collect::<String>(), log::checksum(text))
}

pub(super) fn path(directory: &Path, name: &SequenceName) -> PathBuf {
    directory.join(file_name(name.as_str())).with_extension(EXTENSION)
}

/// Returns the checksum of the name that the log at `path` belongs to.
pub(super) fn checksum(path: &Path) -> Option<u64> {
    u64::from_str_radix(path.file_stem()?.to_str()?.rsplit_once('-')?.1, 16).ok()
}

/// Lists the logs in a directory, which need not exist.
pub(super) fn list(directory: &Path) -> io::Result<impl Iterator<Item = io::Result<PathBuf>>> {
    let entries = if_exists(fs::read_dir(directory))?.into_iter().flatten();
    let is_other = |path: &PathBuf| path.extension().is_none_or(|found| found != EXTENSION);
    Ok(entries
        .map(|entry| Ok(entry?.path()))
        .filter(move |path| !path.as_ref().is_ok_and(is_other)))
}

pub(super) fn read(path: &Path) -> io::Result<log::Contents> {
    let bytes = if_exists(fs::read(path))?.unwrap_or_default();
    log::decode(&bytes).map_err(|error| io::Error::new(ErrorKind::InvalidData, error))
}

pub(super) fn append(path: &Path, line: &str, until: Instant) -> io::Result<()> {
    path.parent().map_or(Ok(()), create::directories)?;
    // The lock has its own file, because compaction replaces the log.
    let lock = create::open(&path.with_extension("lock"))?;
    retry(until, || Ok(lock.try_lock_shared()?))?;
    let mut file = create::open(path)?;
    let before = fs::read(path)?;
    // The process that created or replaced the log may have died, so the first append makes its
    // name durable.
    if before.is_empty() {
        path.ancestors().skip(1).try_for_each(sync_directory)?;
    } else if before.ends_with(COMPACTION_MARKER.as_bytes()) {
        path.parent().map_or(Ok(()), sync_directory)?;
    }
    // `write_all` could split the record around another process's append.
    if file.write(line.as_bytes())? < line.len() {
        return Err(ErrorKind::StorageFull.into());
    }
    // A compaction that starts now syncs its own copy of the record.
    lock.unlock()?;
    file.sync_data()?;
    let is_due = before.len() % COMPACTION_INTERVAL + line.len() >= COMPACTION_INTERVAL;
    if is_due && lock.try_lock().is_ok() {
        compact(path)?;
    }
    Ok(())
}

/// Atomically replaces a log with its furthest watermarks. Requires the exclusive lock.
fn compact(path: &Path) -> io::Result<()> {
    let temporary = path.with_extension("tmp");
    let mut file = create::replace(&temporary)?;
    file.write_all((log::encode(&read(path)?) + COMPACTION_MARKER).as_bytes())?;
    file.sync_data()?;
    fs::rename(temporary, path)
}
