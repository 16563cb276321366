//! Opens connections, and converts SQLite's errors.

use std::fmt::Write;
use std::fs;
use std::io::{self, ErrorKind};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::time::Duration;

use rusqlite::{Connection, Error, ErrorCode, FileControl, OpenFlags};

use super::files::Files;
use super::tables;
use crate::store::sqlite::InUse;

/// A connection that takes part in SQLite's locking, and the files that it has open.
pub(super) struct Open {
    pub(super) connection: Connection,
    pub(super) files: Files,
    _in_use: InUse,
}

impl Open {
    /// Opens the database whose three `files` were just found at `path`.
    pub(super) fn new(path: &Path, files: Files, access: OpenFlags) -> io::Result<Self> {
        let in_use = InUse::begin().map_err(io::Error::other)?;
        let opened = connect(path, access, "").and_then(|connection| {
            // The first read opens the write-ahead log.
            tables::check_format(&connection)?;
            Ok(Self { connection, files, _in_use: in_use })
        });

        // If the files have changed meanwhile, the result means nothing, and the caller retries.
        if Files::at(path)? == files { opened } else { Err(ErrorKind::WouldBlock.into()) }
    }
}

/// Opens an existing file with the given URI parameters, without reading it.
pub(super) fn connect(path: &Path, access: OpenFlags, parameters: &str) -> io::Result<Connection> {
    // SQLite would take it for a new database, and delete its write-ahead log.
    if fs::symlink_metadata(path)?.len() <= 1 {
        return Err(io::Error::new(ErrorKind::InvalidData, "the file is empty"));
    }

    let connection = open(path, access, parameters)?;
    // A reader could not create these files again, so they are kept when the last writer closes.
    connection.file_control(None::<&str>, FileControl::PersistWal(&mut 1)).map_err(io_error)?;
    Ok(connection)
}

/// Opens a file unless it is a symbolic link.
pub(super) fn open(path: &Path, access: OpenFlags, parameters: &str) -> io::Result<Connection> {
    let (directory, name) = path.parent().zip(path.file_name()).ok_or(ErrorKind::InvalidInput)?;
    let mut uri = "file:".to_owned();
    // SQLite would also reject a link among the ancestors.
    for byte in fs::canonicalize(directory)?.join(name).as_os_str().as_bytes() {
        _ = write!(uri, "%{byte:02x}");
    }

    let flags = OpenFlags::SQLITE_OPEN_URI
        | OpenFlags::SQLITE_OPEN_NOFOLLOW
        | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(format!("{uri}?{parameters}"), access | flags)
        .map_err(io_error)?;
    // Callers retry, because SQLite skips its busy handler in some cases.
    connection.busy_timeout(Duration::ZERO).map_err(io_error)?;
    Ok(connection)
}

#[expect(clippy::needless_pass_by_value, reason = "used with `map_err`")]
pub(super) fn io_error(error: Error) -> io::Error {
    let code = match &error {
        Error::SqliteFailure(error, _) | Error::SqlInputError { error, .. } => Some(error.code),
        _ => None,
    };

    let kind = match code {
        Some(
            ErrorCode::DatabaseBusy
            | ErrorCode::DatabaseLocked
            | ErrorCode::FileLockingProtocolFailed,
        ) => ErrorKind::WouldBlock,
        Some(ErrorCode::ReadOnly | ErrorCode::PermissionDenied | ErrorCode::CannotOpen) => {
            ErrorKind::PermissionDenied
        }
        // The last two mean that a table is missing, or that a column has an invalid value.
        Some(ErrorCode::NotADatabase | ErrorCode::DatabaseCorrupt | ErrorCode::Unknown) | None => {
            ErrorKind::InvalidData
        }
        Some(ErrorCode::DiskFull) => ErrorKind::StorageFull,
        Some(_) => ErrorKind::Other,
    };
    io::Error::new(kind, error.to_string())
}
