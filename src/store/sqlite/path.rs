//! Resolves the database path and detects when its files are replaced (S16).
//!
//! This module uses only `stat`, never `open`: closing any descriptor of a file releases all of the
//! process's POSIX locks on it, including SQLite's. Comparing inode numbers is enough, because the
//! connection's descriptor keeps its inode from being reused.

use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::mounts;
use crate::store::{StoreError, StoreErrorKind, refused};
use crate::text;

/// A validated path for an existing or new database.
#[derive(Clone, Debug)]
pub(super) struct DatabasePath {
    /// The caller's path, made absolute. It may contain symbolic links.
    requested: PathBuf,
    /// The canonical path.
    pub(super) path: PathBuf,
    pub(super) exists: bool,
}

impl DatabasePath {
    /// Canonicalizes `path` and rejects unsafe locations, without modifying anything.
    pub(super) fn resolve(path: &Path) -> Result<Self, StoreError> {
        let requested = std::path::absolute(path).map_err(|error| {
            refused("the store path is empty or invalid")
                .with_hint("name a file, as in `sqlite:/var/lib/shop/ids.db`")
                .with_source(error)
        })?;

        let location = match fs::canonicalize(&requested) {
            Ok(path) => Self { requested, path, exists: true },
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let path = resolve_new_file(&requested)?;
                Self { requested, path, exists: false }
            }
            Err(error) => return Err(inaccessible(&requested, error)),
        };

        if location.exists {
            location.check_existing()?;
            mounts::refuse_network(&location.path)?;
        } else {
            mounts::refuse_network(location.directory())?;
        }
        Ok(location)
    }

    fn directory(&self) -> &Path {
        self.path.parent().unwrap_or(&self.path)
    }

    /// Fails if a WAL exists but the database is missing or empty, which indicates a lost store
    /// rather than a new one.
    pub(super) fn check_orphaned_wal(&self) -> Result<(), StoreError> {
        let log = with_suffix(&self.path, "-wal");
        // Check the WAL first: a concurrent creator writes the database before the WAL.
        if !log.exists() || fs::metadata(&self.path).is_ok_and(|found| found.len() > 0) {
            return Ok(());
        }

        let path = self.path.display();
        let log = log.display();
        let what = if self.path.exists() { "empty" } else { "missing" };
        let message = format!("{path} is {what}, but {log} still exists; nothing was changed");
        let hint = format!(
            "put the file back; if it is lost or only an older copy exists, remove {log} too and \
             advance every sequence past the IDs already issued"
        );
        Err(refused(message).with_hint(hint))
    }

    /// Rejects a new file name that looks like another name, which may be the intended store.
    pub(super) fn check_new(&self) -> Result<(), StoreError> {
        let name = self.path.file_name().unwrap_or_default().to_string_lossy();
        if !text::is_deceptive(&name) {
            return Ok(());
        }

        let message = format!(
            "cannot create `{}`: the name has leading or trailing whitespace or an invisible \
             character",
            text::visible_name(&name)
        );
        Err(refused(message).with_hint("remove that character from the configured path"))
    }

    /// Fails unless the path is the only name of a regular file that SQLite can open safely.
    fn check_existing(&self) -> Result<(), StoreError> {
        let found = fs::metadata(&self.path).map_err(|error| inaccessible(&self.path, error))?;
        let path = self.path.display();

        if found.is_dir() {
            let hint =
                format!("name a file in it, as in `sqlite:{}`", self.path.join("ids.db").display());
            return Err(refused(format!("{path} is a directory")).with_hint(hint));
        }
        if !found.is_file() {
            return Err(refused(format!("{path} is not a file"))
                .with_hint("specify a regular file or a path that does not exist yet"));
        }

        // SQLite treats a one-byte file as empty and would overwrite it.
        if found.len() == 1 {
            return Err(
                refused(format!("{path} is not a SQLite database")).with_hint("check the path")
            );
        }

        // Each hard link would get its own write-ahead log, so clients could miss each other's
        // writes.
        if found.nlink() != 1 {
            return Err(refused(hard_link_message(&self.path, &found)).with_hint(HARD_LINK_HINT));
        }
        mounts::refuse_mounted_file(&self.path, self.directory())?;
        Ok(())
    }
}

/// Resolves a nonexistent file by canonicalizing its directory.
fn resolve_new_file(requested: &Path) -> Result<PathBuf, StoreError> {
    let path = requested.display();
    // Only a link is rejected, because another process may have created the file meanwhile.
    if requested.is_symlink() {
        return Err(refused(format!("{path} is a dangling symbolic link"))
            .with_hint("fix or remove the link"));
    }
    let Some((directory, file)) = requested.parent().zip(requested.file_name()) else {
        return Err(refused(format!("{path} is not a file path")).with_hint("name a file"));
    };

    match fs::canonicalize(directory) {
        Ok(directory) => Ok(directory.join(file)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let directory = directory.display().to_string();
            let hint = format!("create it with `mkdir -p {}`", text::shell_word(&directory));
            Err(refused(format!("the directory {directory} does not exist")).with_hint(hint))
        }
        Err(error) => Err(inaccessible(directory, error)),
    }
}

fn inaccessible(path: &Path, error: io::Error) -> StoreError {
    let hint = "check that every parent in the path is a directory that this user can access";
    refused(format!("{} cannot be accessed", path.display())).with_hint(hint).with_source(error)
}

const HARD_LINK_HINT: &str = "each link would get its own write-ahead log; remove the other links, \
    and make backups by copying";

fn hard_link_message(path: &Path, found: &Metadata) -> String {
    format!("{} has {} hard links", path.display(), found.nlink())
}

/// Returns the path of the `-wal` or `-shm` file.
pub(super) fn with_suffix(path: &Path, suffix: &str) -> PathBuf {
    let mut path = path.as_os_str().to_owned();
    path.push(suffix);
    path.into()
}

/// The identities of a connection's files at the time it opened them.
#[derive(Debug)]
pub(super) struct OpenFiles {
    location: DatabasePath,
    main: FileId,
    /// The WAL and its index. SQLite removes them only when the last connection closes. Removing
    /// them earlier splits the clients into two groups, like replacing the database.
    wal_files: [(PathBuf, FileId); 2],
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct FileId {
    device: u64,
    inode: u64,
}

impl FileId {
    fn of(found: &Metadata) -> Self {
        Self { device: found.dev(), inode: found.ino() }
    }
}

impl OpenFiles {
    /// Records the files' identities. The caller must have them open in WAL mode.
    pub(super) fn capture(location: &DatabasePath) -> Result<Self, StoreError> {
        let identify = |suffix| {
            let path = with_suffix(&location.path, suffix);
            let id = FileId::of(&stat(&path)?);
            Ok::<_, StoreError>((path, id))
        };

        let main = FileId::of(&stat(&location.path)?);
        let wal_files = [identify("-wal")?, identify("-shm")?];
        Ok(Self { location: location.clone(), main, wal_files })
    }

    /// Checks that the paths still refer to the open files, and that the database has no other hard
    /// link (S16).
    pub(super) fn check(&self) -> Result<(), StoreError> {
        let found = stat(&self.location.path)?;
        check_same_file(&self.location.path, self.main, &found)?;
        if found.nlink() != 1 {
            return Err(
                gone(hard_link_message(&self.location.path, &found)).with_hint(HARD_LINK_HINT)
            );
        }

        for (path, id) in &self.wal_files {
            check_same_file(path, *id, &stat(path)?)?;
        }

        // A symbolic link in the caller's path may now lead new clients to another file.
        if self.location.requested != self.location.path {
            let path = &self.location.requested;
            let found = fs::metadata(path).map_err(|error| stat_error(path, error))?;
            check_same_file(path, self.main, &found)?;
        }
        Ok(())
    }
}

fn stat(path: &Path) -> Result<Metadata, StoreError> {
    fs::symlink_metadata(path).map_err(|error| stat_error(path, error))
}

fn check_same_file(path: &Path, id: FileId, found: &Metadata) -> Result<(), StoreError> {
    if FileId::of(found) == id {
        return Ok(());
    }
    Err(gone(format!("{} was replaced after it was opened", path.display()))
        .with_hint(REPLACED_HINT))
}

fn stat_error(path: &Path, error: io::Error) -> StoreError {
    let path = path.display();
    let failure = match error.kind() {
        io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => {
            gone(format!("{path} no longer exists")).with_hint(REPLACED_HINT)
        }
        // The file may still exist, so fail this operation without stopping the sequence.
        _ => StoreError::new(StoreErrorKind::NotApplied, format!("{path} cannot be accessed"))
            .with_hint("check that this user can access every directory in the path"),
    };
    failure.with_source(error)
}

const REPLACED_HINT: &str =
    "never move, remove or replace the file or its -wal and -shm files while clients run";

fn gone(message: impl Into<String>) -> StoreError {
    StoreError::new(StoreErrorKind::Gone, message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_that_another_process_has_just_created_is_accepted() {
        let file = tempfile::NamedTempFile::new().unwrap();
        assert_eq!(resolve_new_file(file.path()).unwrap(), file.path().canonicalize().unwrap());
    }

    #[test]
    fn inaccessible_file_is_not_reported_as_gone() {
        let kind = |error: io::ErrorKind| stat_error(Path::new("/ids.db"), error.into()).kind();
        assert_eq!(kind(io::ErrorKind::NotFound), StoreErrorKind::Gone);
        assert_eq!(kind(io::ErrorKind::PermissionDenied), StoreErrorKind::NotApplied);
    }
}
