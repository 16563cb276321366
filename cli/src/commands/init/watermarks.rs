//! Creates the table of a watermark store in PostgreSQL, MySQL or MariaDB.

use std::sync::Arc;

use lamport_seq::store::sql::SqlWatermarks;
use lamport_seq::store::{StoreError, StoreErrorKind, WatermarkStore as _};
use tokio::time::Instant;

use crate::connection::Connection;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::runner::Runner;

/// The table `lseq_watermarks` in a database that is suitable for it.
pub(super) struct Table {
    exists: bool,
    database: Arc<SqlWatermarks>,
    runner: Runner,
}

impl Table {
    pub(super) fn inspect(database: Arc<SqlWatermarks>, runner: Runner) -> Result<Self, Failure> {
        let exists = runner.wait(database.has_table(Instant::now() + runner.timeout));
        let location = database.watermark_location();
        let message = format!("cannot use {location}; nothing was changed");
        let exists = exists.map_err(|error| failure(message, Exit::Unavailable, error))?;
        Ok(Self { exists, database, runner })
    }

    /// Fails if the table is missing because the store's clients use another database.
    pub(super) fn check_allowed(&self, connection: &Connection) -> Result<(), Failure> {
        let url = self.database.watermark_location();
        let deadline = Instant::now() + self.runner.timeout;

        match connection.wait(connection.store.check_independent_store(deadline)) {
            Err(error) if !self.exists && !connection.store.is_declared_at(&url) => {
                Err(failure(format!("cannot use {url}"), Exit::Unavailable, error))
            }
            _ => Ok(()),
        }
    }

    /// Creates the table if it is missing. Standard output is reserved for the store itself.
    pub(super) fn create(&self, printer: Printer, dry_run: bool) -> Result<(), Failure> {
        let table = format!("the table lseq_watermarks in {}", self.database.watermark_location());
        if self.exists {
            printer.note(&format!("{table} already exists"));
        } else if dry_run {
            let statement = self.database.create_statement();
            printer.note(&format!("{table} would be created with: {statement};"));
        } else {
            let create = self.database.create_table(Instant::now() + self.runner.timeout);
            let message = format!("the store is initialized, but creating {table} failed");
            self.runner.wait(create).map_err(|error| failure(message, Exit::Unknown, error))?;
            printer.note(&format!("created {table}"));
        }
        Ok(())
    }
}

/// Converts `error`, using the exit code `transient` if a retry may succeed.
fn failure(message: String, transient: Exit, error: StoreError) -> Failure {
    let exit = if error.kind() == StoreErrorKind::Unknown { transient } else { Exit::Refused };
    let retry = "run the same command again";
    let hint =
        error.hint().map_or_else(|| retry.to_owned(), |first| format!("{first}; then {retry}"));
    Failure::new(exit, message).source(error).hint(hint)
}
