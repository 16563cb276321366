//! Finds or creates the table of a watermark store in PostgreSQL, MySQL or MariaDB.
//!
//! In PostgreSQL, the operator's role may have another search path than that of the clients, and
//! other stores may have tables in other schemas.

use std::sync::Arc;

use lamport_seq::__private::recovery::holds_evidence;
use lamport_seq::__private::settings::Independent;
use lamport_seq::__private::sql::OtherSchemas;
use lamport_seq::__private::sql::SqlWatermarksExt as _;
use lamport_seq::__private::{StoreHandleExt as _, admin, text};
use lamport_seq::Error;
use lamport_seq::recovery::Declaration;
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
    /// The table's schema, if the role's search path does not lead to it.
    schema: Option<String>,
    others: OtherSchemas,
    runner: Runner,
}

impl Table {
    pub(super) fn inspect(database: Arc<SqlWatermarks>, runner: Runner) -> Result<Self, Failure> {
        let deadline = Instant::now() + runner.timeout;
        let location = database.watermark_location();
        let failed = |error| {
            failure(format!("cannot use {location}; nothing was changed"), Exit::Unavailable, error)
        };

        let exists = runner.wait(database.has_table(deadline)).map_err(failed)?;
        let others = runner.wait(database.other_schemas(deadline)).map_err(failed)?;
        Ok(Self { exists, database, schema: None, others, runner })
    }

    /// Selects the table that has the store's evidence. Fails if it is unclear which one that is.
    pub(super) fn find_for_store(&mut self, connection: &Connection) -> anyhow::Result<()> {
        let catalog = connection.client().catalog();
        let holds_evidence =
            |table: Arc<SqlWatermarks>| connection.wait(holds_evidence(&catalog, table));
        if self.others.names.is_empty() || (self.exists && holds_evidence(self.database.clone())?) {
            return Ok(());
        }

        let mut holders = Vec::new();
        for schema in &self.others.names {
            match holds_evidence(Arc::new(self.database.in_schema(schema))) {
                Ok(true) => holders.push(schema.clone()),
                // A role is usually denied access to the table of another store.
                Ok(false) | Err(Error::Refused { .. }) => {}
                Err(error) => {
                    tracing::debug!(schema, %error, "cannot read a watermark table");
                    return Ok(self.check_no_other_schema()?);
                }
            }
        }

        let protection = connection.wait(admin::read_protection(&catalog))?;
        match holders.as_slice() {
            [schema] => self.select(schema.clone())?,
            [] if protection != Some(Declaration::Independent) => self.find_for_role()?,
            _ => self.check_no_other_schema()?,
        }
        Ok(())
    }

    /// Selects the database's only table, unless the role has a table or a schema of its own.
    pub(super) fn find_for_role(&mut self) -> Result<(), Failure> {
        match self.others.names.as_slice() {
            _ if self.exists || self.others.role_has_own => Ok(()),
            [schema] => self.select(schema.clone()),
            _ => self.check_no_other_schema(),
        }
    }

    fn select(&mut self, schema: String) -> Result<(), Failure> {
        let database = self.database.in_schema(&schema);
        // The role may lack privileges, and a pooler may reject or ignore the search path.
        let read = database.list_watermarks("", Instant::now() + self.runner.timeout);
        if self.runner.wait(read).is_err() {
            return self.check_no_other_schema();
        }

        self.exists = true;
        self.database = Arc::new(database);
        self.schema = Some(schema);
        Ok(())
    }

    fn check_no_other_schema(&self) -> Result<(), Failure> {
        self.others.check_none().map_err(|error| {
            let location = self.database.watermark_location();
            let hint = error.hint().unwrap_or_default().to_owned();
            Failure::refused(format!("cannot use {location}; that database was not changed"))
                .source(error)
                .hint(hint)
        })
    }

    pub(super) fn into_watermark_store(self) -> Independent {
        Independent::Sql(self.database)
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
        if let Some(schema) = &self.schema {
            printer.note(&format!(
                "using {table}, in the schema {}; for other commands, connect with a role whose \
                 search path leads to that schema",
                text::visible(schema)
            ));
        } else if self.exists {
            printer.note(&format!("{table} already exists"));
        } else if dry_run {
            let statement = self.database.create_statement();
            printer.note(&format!("{table} would be created with: {statement};"));
        } else {
            let create = self.database.create_table(Instant::now() + self.runner.timeout);
            let message = format!("the store is initialized, but creating {table} failed");
            self.runner.wait(create).map_err(|error| failure(message, Exit::Unknown, error))?;
            printer.note(&format!("created {table}"));
            if !self.others.names.is_empty() {
                printer.warning(&format!(
                    "the new table is in this role's own schema, so the store's clients must not \
                     use the tables in these schemas: {}",
                    text::visible(&self.others.names.join(", "))
                ));
            }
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
