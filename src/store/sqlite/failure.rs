//! Classifies SQLite errors by whether a write may have been applied (S3).

use std::path::Path;
use std::sync::LazyLock;

use rusqlite::{Error, ErrorCode, ffi};
use rustix::fs::{Access, access};
use rustix::io::Errno;

use super::path::with_suffix;
use crate::error::Suggestion;
use crate::store::{StoreError, StoreErrorKind};

/// A failed transaction.
#[derive(Debug, thiserror::Error)]
#[error(transparent)]
pub(super) enum Failure {
    /// The transaction is rolled back, either now or when the file is next opened.
    BeforeCommit(#[from] Error),
    /// COMMIT failed, so the transaction may have been applied.
    Commit(Error),
    /// An already classified error. Nothing was changed.
    Store(#[from] StoreError),
}

impl Failure {
    /// Returns whether another connection holds a lock. Nothing was changed, and a retry may
    /// succeed.
    pub(super) fn is_busy(&self) -> bool {
        match self {
            Self::BeforeCommit(error) | Self::Commit(error) => {
                matches!(code(error), Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked))
            }
            Self::Store(_) => false,
        }
    }

    pub(super) fn into_store_error(self, path: &Path) -> StoreError {
        let busy = self.is_busy();
        match self {
            Self::Store(error) => error,
            Self::Commit(error) if !busy => {
                // S3: the WAL may contain the whole transaction, which the next process would
                // recover.
                let (_, what, hint) = classify(&error, path);
                let message =
                    format!("{} {what} while a transaction was being committed", path.display());
                StoreError::new(StoreErrorKind::Unknown, message).with_hint(hint).with_source(error)
            }
            Self::BeforeCommit(error) | Self::Commit(error) => {
                let (kind, what, hint) = classify(&error, path);
                StoreError::new(kind, format!("{} {what}", path.display()))
                    .with_hint(hint)
                    .with_source(error)
            }
        }
    }
}

fn code(error: &Error) -> Option<ErrorCode> {
    match error {
        Error::SqliteFailure(error, _) | Error::SqlInputError { error, .. } => Some(error.code),
        _ => None,
    }
}

/// Returns the kind, message and hint for an error before COMMIT. The message follows the file's
/// path.
fn classify(error: &Error, path: &Path) -> (StoreErrorKind, &'static str, &'static str) {
    use StoreErrorKind::{Corrupt, Gone, NotApplied, Refused};
    if error.sqlite_extended_error_code() == Some(ffi::SQLITE_READONLY_DBMOVED) {
        return (
            Gone,
            "was moved or replaced after it was opened",
            "never move the file while clients run",
        );
    }
    match code(error) {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            (NotApplied, "is locked by another process", "find the process with `fuser -v FILE`")
        }
        Some(ErrorCode::DiskFull) => {
            (Refused, "cannot grow", "the disk is full or a quota is exhausted; free some space")
        }
        Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied) => {
            (Refused, "cannot be written", PERMISSION_HINT)
        }
        // SQLite returns the same code when file descriptors run out, which is transient.
        Some(ErrorCode::CannotOpen)
            if error.sqlite_extended_error_code() == Some(ffi::SQLITE_CANTOPEN)
                && has_permissions(path) =>
        {
            (NotApplied, "cannot be opened now", FILE_LIMIT_HINT)
        }
        Some(ErrorCode::CannotOpen) => (Refused, "cannot be opened", PERMISSION_HINT),
        Some(ErrorCode::NotADatabase) => {
            (Corrupt, "is not a SQLite database", &NOT_A_DATABASE_HINT)
        }
        Some(ErrorCode::DatabaseCorrupt) => (Corrupt, "is damaged", &RESTORE_HINT),
        // A known-good statement failed to compile, so its table was dropped or altered.
        Some(ErrorCode::Unknown) => (Corrupt, "no longer has the expected tables", &RESTORE_HINT),
        _ => (
            NotApplied,
            "cannot be read or written",
            "check the free disk space, and the system log for disk errors",
        ),
    }
}

/// Returns whether this user may write the database, its WAL files and their directory. Does not
/// open them, since closing any descriptor would release SQLite's locks.
fn has_permissions(path: &Path) -> bool {
    let may_write = |suffix: &str| {
        let allowed = access(with_suffix(path, suffix), Access::READ_OK | Access::WRITE_OK);
        matches!(allowed, Ok(()) | Err(Errno::NOENT))
    };
    let directory = path.parent().unwrap_or(path);
    ["", "-wal", "-shm"].into_iter().all(may_write)
        && access(directory, Access::WRITE_OK | Access::EXEC_OK).is_ok()
}

const FILE_LIMIT_HINT: &str =
    "the process or system may have too many open files; check `ulimit -n`";
const PERMISSION_HINT: &str =
    "this user needs write permission on the file, its -wal and -shm files, and their directory";
static RESTORE_HINT: LazyLock<String> = LazyLock::new(|| {
    format!(
        "stop all clients, restore the file from a backup, then advance every sequence and key \
         past all IDs ever issued with {}; for a sequence missing from the backup, add \
         `--recreate` and its original definition options",
        Suggestion::Advance("NAME")
    )
});
static NOT_A_DATABASE_HINT: LazyLock<String> =
    LazyLock::new(|| format!("check the path; if this file held sequences, {}", *RESTORE_HINT));

#[cfg(test)]
mod tests {
    use super::*;
    use StoreErrorKind::{Corrupt, Gone, NotApplied, Refused, Unknown};

    fn kinds(code: i32) -> (StoreErrorKind, StoreErrorKind) {
        let error = || Error::SqliteFailure(ffi::Error::new(code), None);
        let kind_of = |failure: Failure| {
            let error = failure.into_store_error(Path::new("/ids.db"));
            assert!(error.to_string().starts_with("/ids.db ") && error.hint().is_some(), "{error}");
            error.kind()
        };
        (kind_of(Failure::BeforeCommit(error())), kind_of(Failure::Commit(error())))
    }

    /// At COMMIT, only a lock conflict proves that nothing was applied.
    #[test]
    fn s3_classifies_errors_before_and_at_commit() {
        for (code, before) in [
            (ffi::SQLITE_FULL, Refused),
            (ffi::SQLITE_READONLY, Refused),
            (ffi::SQLITE_READONLY_DIRECTORY, Refused),
            (ffi::SQLITE_READONLY_DBMOVED, Gone),
            (ffi::SQLITE_PERM, Refused),
            (ffi::SQLITE_CANTOPEN_ISDIR, Refused),
            (ffi::SQLITE_NOTADB, Corrupt),
            (ffi::SQLITE_CORRUPT, Corrupt),
            (ffi::SQLITE_ERROR, Corrupt),
            (ffi::SQLITE_IOERR, NotApplied),
            (ffi::SQLITE_IOERR_FSYNC, NotApplied),
            (ffi::SQLITE_NOMEM, NotApplied),
        ] {
            assert_eq!(kinds(code), (before, Unknown), "{code}");
        }
        for code in [
            ffi::SQLITE_BUSY,
            ffi::SQLITE_BUSY_SNAPSHOT,
            ffi::SQLITE_BUSY_RECOVERY,
            ffi::SQLITE_LOCKED,
        ] {
            assert_eq!(kinds(code), (NotApplied, NotApplied), "{code}");
        }
    }
}
