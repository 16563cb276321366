//! Reads the database without creating or changing a file that holds data.

use std::io::{self, ErrorKind};
use std::path::PathBuf;
use std::time::Instant;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, OpenFlags};

use super::connection::{Open, connect, io_error};
use super::files::{Files, exclude_opening};
use super::tables;
use crate::store::watermark::directory::call::retry;

pub(super) struct Reader {
    path: PathBuf,
    open: Option<Open>,
}

impl Reader {
    pub(super) fn new(path: PathBuf) -> Self {
        Self { path, open: None }
    }

    pub(super) fn close(&mut self) {
        self.open = None;
    }

    /// Runs `query` on the database that is at the path now. Returns the default if there is none.
    pub(super) fn read<T: Default>(
        &mut self,
        until: Instant,
        query: impl Fn(&Connection) -> rusqlite::Result<T>,
    ) -> io::Result<T> {
        let query = |connection: &Connection| {
            tables::check_format(connection)?;
            query(connection).map_err(io_error)
        };
        retry(until, || self.attempt(query))
    }

    /// Runs `query` once, after opening the database again if its files have changed.
    ///
    /// Returns the default if there is no database.
    fn attempt<T: Default>(
        &mut self,
        query: impl Fn(&Connection) -> io::Result<T>,
    ) -> io::Result<T> {
        if let Some(open) = &self.open
            && open.files.are_at(&self.path)?
        {
            return query(&open.connection);
        }
        self.close();

        // A database that was copied here may lack its `-wal` or `-shm` file, which a reader must
        // not create. `read_copy` then bypasses SQLite's locking, so no other thread may open it
        // meanwhile.
        let opening = exclude_opening();
        let files = Files::at(&self.path)?;
        if files.main.is_none() {
            return Ok(T::default());
        }
        if files.wal.is_none() || files.index.is_none() {
            return self.read_copy(files, query);
        }
        drop(opening);

        let open = Open::new(&self.path, files, OpenFlags::SQLITE_OPEN_READ_ONLY)?;
        let open = self.open.insert(open);
        query(&open.connection)
    }

    /// Reads a database that lacks the files for locking, as a copy may. A writer would create
    /// them first, so the result is valid if they are still missing afterward.
    fn read_copy<T>(
        &self,
        files: Files,
        query: impl Fn(&Connection) -> io::Result<T>,
    ) -> io::Result<T> {
        // Both parameters turn off locking, but `immutable` would also ignore the write-ahead log.
        let parameters = if files.wal.is_some() { "vfs=unix-none" } else { "immutable=1" };
        let connection = connect(&self.path, OpenFlags::SQLITE_OPEN_READ_ONLY, parameters)?;
        connection
            .set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, true)
            .map_err(io_error)?;
        // In this mode, SQLite keeps the index of the write-ahead log in memory.
        connection.pragma_update(None, "locking_mode", "EXCLUSIVE").map_err(io_error)?;

        let result = query(&connection);
        if Files::at(&self.path)? == files { result } else { Err(ErrorKind::WouldBlock.into()) }
    }
}
