//! The three files of a database, and how to notice that they were removed or replaced.
//!
//! Closing any descriptor of a file releases the process's POSIX locks on it, including SQLite's,
//! so the files are identified without opening them.

use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard};

use crate::runtime::lock;
use crate::store::watermark::directory::call::if_exists;

/// Returns the paths of the write-ahead log and its index.
pub(super) fn wal_paths(path: &Path) -> [PathBuf; 2] {
    ["db-wal", "db-shm"].map(|extension| path.with_extension(extension))
}

/// Keeps this process from opening a database while one of its files is open outside SQLite's
/// locking.
pub(super) fn exclude_opening() -> MutexGuard<'static, ()> {
    static OPENING: Mutex<()> = Mutex::new(());
    lock(&OPENING)
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct FileId {
    device: u64,
    inode: u64,
}

/// The identity of each file that exists.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Files {
    pub(super) main: Option<FileId>,
    pub(super) wal: Option<FileId>,
    pub(super) index: Option<FileId>,
}

impl Files {
    pub(super) fn at(path: &Path) -> io::Result<Self> {
        let identify = |path: &Path| -> io::Result<_> {
            let metadata = if_exists(fs::symlink_metadata(path))?;
            Ok(metadata.map(|found| FileId { device: found.dev(), inode: found.ino() }))
        };

        let [wal, index] = wal_paths(path);
        Ok(Self { main: identify(path)?, wal: identify(&wal)?, index: identify(&index)? })
    }

    /// Returns whether `path` still refers to these open files. If it does not, the database was
    /// removed or replaced as a whole, and can be opened again.
    ///
    /// Fails if only some files have changed, because SQLite would combine two databases.
    pub(super) fn are_at(&self, path: &Path) -> io::Result<bool> {
        let found = Self::at(path)?;
        if found == *self {
            return Ok(true);
        }

        let is_removed = found.main.is_none();
        let is_replaced =
            found.main != self.main && found.wal != self.wal && found.index != self.index;
        if is_removed || is_replaced {
            return Ok(false);
        }

        let message = "the database or its -wal or -shm file was removed or replaced while in use";
        Err(io::Error::new(ErrorKind::StaleNetworkFileHandle, message))
    }
}
