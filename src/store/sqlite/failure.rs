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
                let Diagnosis { what, hint, .. } = classify(&error, path);
                let message =
                    format!("{} {what} while a transaction was being committed", path.display());
                StoreError::new(StoreErrorKind::Unknown, message).with_hint(hint).with_source(error)
            }
            Self::BeforeCommit(error) | Self::Commit(error) => {
                let Diagnosis { kind, what, hint } = classify(&error, path);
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

/// The meaning of a SQLite error.
struct Diagnosis {
    /// The outcome, if the error occurred before COMMIT.
    kind: StoreErrorKind,
    /// The message, which follows the file's path.
    what: &'static str,
    hint: &'static str,
}

/// Determines the kind, the description and the hint for an error of the SQLite file at `path`.
fn classify(error: &Error, path: &Path) -> Diagnosis {
    use StoreErrorKind::{Corrupt, Gone, NotApplied, Refused};

    let extended_code = error.sqlite_extended_error_code();
    if extended_code == Some(ffi::SQLITE_READONLY_DBMOVED) {
        return Diagnosis {
            kind: Gone,
            what: "was moved or replaced after it was opened",
            hint: "never move the file while clients run",
        };
    }

    match code(error) {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => Diagnosis {
            kind: NotApplied,
            what: "is locked by another process",
            hint: "find the process with `fuser -v FILE`",
        },
        Some(ErrorCode::DiskFull) => Diagnosis {
            kind: Refused,
            what: "cannot grow",
            hint: "the disk is full or a quota is exhausted; free some space",
        },
        Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied) => {
            Diagnosis { kind: Refused, what: "cannot be written", hint: PERMISSION_HINT }
        }
        // SQLite returns the same code when file descriptors run out, which is transient.
        Some(ErrorCode::CannotOpen)
            if extended_code == Some(ffi::SQLITE_CANTOPEN) && has_permissions(path) =>
        {
            Diagnosis { kind: NotApplied, what: "cannot be opened now", hint: FILE_LIMIT_HINT }
        }
        Some(ErrorCode::CannotOpen) => {
            Diagnosis { kind: Refused, what: "cannot be opened", hint: PERMISSION_HINT }
        }
        Some(ErrorCode::NotADatabase) => Diagnosis {
            kind: Corrupt,
            what: "is not a SQLite database",
            hint: &NOT_A_DATABASE_HINT,
        },
        Some(ErrorCode::DatabaseCorrupt) => {
            Diagnosis { kind: Corrupt, what: "is damaged", hint: &RESTORE_HINT }
        }
        // A known-good statement failed to compile, so its table was dropped or altered.
        Some(ErrorCode::Unknown) => Diagnosis {
            kind: Corrupt,
            what: "no longer has the expected tables",
            hint: &RESTORE_HINT,
        },
        _ => Diagnosis {
            kind: NotApplied,
            what: "cannot be read or written",
            hint: "check the free disk space, and the system log for disk errors",
        },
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
