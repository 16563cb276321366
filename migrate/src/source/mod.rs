//! Source databases and their common interface.

mod analysis;
mod batch;
mod connection;
mod counter_table;
mod csv;
mod fence;
mod file;
mod lock;
mod mysql;
mod new_counter;
mod options;
mod postgres;
mod query;
mod seal;
#[cfg(feature = "sqlite")]
mod sqlite;
mod survey;
mod url;

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use lamport_seq::__private::boxed;

pub(crate) use self::analysis::Opaque;
#[cfg(fuzzing)]
pub(crate) use self::analysis::count_findings;
pub(crate) use self::batch::{Batch, RunMode, flatten};
pub(crate) use self::counter_table::CounterTable;
use self::csv::Csv;
#[cfg(fuzzing)]
pub(crate) use self::csv::problem_of_list;
pub(crate) use self::fence::NO_BOUNDARY;
pub(crate) use self::lock::Lock;
use self::lock::LockState;
use self::mysql::MySql;
pub use self::options::{Progress, SourceOptions};
use self::postgres::Postgres;
use self::query::Condition;
use self::seal::Seal;
#[cfg(feature = "sqlite")]
use self::sqlite::Sqlite;
pub(crate) use self::survey::{Feed, Found, Reading, Survey};
pub use self::url::connect_shards;
use crate::error::Error;
use crate::supply::{ColumnPath, CounterPath, Fence, Supply};

/// A connection to the database being migrated, or to each of its shards if it has several.
///
/// Only [`fence`](crate::fence()), [`cutover`](crate::cutover()) and
/// [`rollback`](crate::rollback()) modify the source, and only with
/// [`Change::execute`](crate::Change::execute). All other access is read-only.
pub struct Source {
    /// At least one, and all of the same kind.
    pub(crate) databases: Vec<Database>,
}

/// A connection to one database of a source.
pub(crate) struct Database {
    driver: Driver,
    url: String,
    pub(crate) options: SourceOptions,
    /// The URL without its scheme, user and parameters.
    pub(crate) address: String,
    /// The counters that are tables. This and `gaps` come from the plan, at the start of each step.
    pub(crate) counter_tables: BTreeMap<CounterPath, CounterTable>,
    /// The target's IDs before the boundary, which the fence of each column also rejects.
    pub(crate) gaps: BTreeMap<ColumnPath, Vec<Gap>>,
}

enum Driver {
    Postgres(Postgres),
    MySql(MySql),
    #[cfg(feature = "sqlite")]
    Sqlite(Sqlite),
    Csv(Csv),
}

/// The operations that each kind of source implements.
///
/// Names are unquoted, as the catalog stores them. Numbers outside the bigint range are errors and
/// are never truncated.
trait Catalog {
    /// Identifies the database. Cheap enough to serve as a connectivity check.
    async fn identity(&mut self) -> Result<Identity, Error>;

    /// Returns whether the server is a replica, which may lag and cannot be modified.
    async fn is_replica(&mut self) -> Result<bool, Error> {
        Ok(false)
    }

    /// Finds all counters and ID columns from the catalog, without scanning tables.
    async fn survey(&mut self) -> Result<Survey, Error>;

    /// Reads the furthest stored ID of a supply, and then its counter. In the other order, new rows
    /// would seem to be ahead of the counter.
    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error>;

    /// Returns whether a table of the supply generates IDs itself, as with `AUTO_INCREMENT`.
    fn generates_ids(&self, _supply: &Supply) -> bool {
        true
    }

    /// Fails if something can give the supply's columns new IDs despite the fence.
    async fn check_fence(&mut self, _supply: &Supply, _fence: Fence) -> Result<(), Error> {
        Ok(())
    }

    /// Returns the statements needed to enforce `limit`, without running them.
    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
        gaps: &[Gap],
    ) -> Result<Vec<Batch>, Error>;

    /// Runs a batch. Fails with [`Error::busy`] if it gets no lock within `wait`, because
    /// application queries queue behind the request.
    async fn run(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error>;

    /// Returns the statements that seal a column, unless it is sealed.
    async fn seal(
        &mut self,
        _column: &ColumnPath,
        _seal: Seal,
        _boundary: i64,
    ) -> Result<Vec<String>, Error> {
        Ok(Vec::new())
    }

    /// Runs a query that returns one bigint in each row.
    async fn integers(&mut self, _sql: &str) -> Result<Vec<i64>, Error> {
        Ok(Vec::new())
    }

    /// Returns the partition bounds and constraints that may limit a column, other than fences.
    async fn conditions(&mut self, _column: &ColumnPath) -> Result<Vec<Condition>, Error> {
        Ok(Vec::new())
    }

    /// Takes the [`Lock`] for as long as this connection lasts, unless another connection has it.
    async fn try_lock(&mut self) -> Result<LockState, Error> {
        Ok(LockState::Held)
    }

    /// Checks privileges without changing anything. Databases with transactional DDL run the
    /// statements and roll back.
    async fn rehearse(&mut self, _batch: &Batch, _wait: Duration) -> Result<(), Error> {
        Ok(())
    }

    /// Describes the errors that a fence gives the application.
    fn about_limits(&self) -> &'static str;

    /// Describes the locks that `statements` take, and whether reads wait for them.
    fn locks(&self, statements: &[String]) -> &'static str;

    /// Formats statements as a script for the database's command-line client.
    fn script(&self, statements: &[String]) -> String {
        format!("{};", statements.join(";\n"))
    }
}

/// Evaluates an expression on the concrete database type.
macro_rules! dispatch {
    ($source:expr, $database:ident => $call:expr) => {
        match &mut $source.driver {
            Driver::Postgres($database) => $call,
            Driver::MySql($database) => $call,
            #[cfg(feature = "sqlite")]
            Driver::Sqlite($database) => $call,
            Driver::Csv($database) => $call,
        }
    };
}
use dispatch;

impl Database {
    #[boxed]
    pub(crate) async fn identity(&mut self) -> Result<Identity, Error> {
        dispatch!(self, database => database.identity().await)
    }

    /// Scans the schema. Every step calls this first, since other methods use the cached results.
    #[boxed]
    pub(crate) async fn survey(&mut self) -> Result<Survey, Error> {
        if !self.options.replica && dispatch!(self, database => database.is_replica().await)? {
            let message = "the source is a replica and may lag behind the primary";
            return Err(Error::refused(message)
                .with_hint("nothing was changed: connect to the primary, or pass --replica"));
        }
        dispatch!(self, database => database.survey().await).map(Survey::linked)
    }

    #[boxed]
    pub(crate) async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        match self.counter_table(supply) {
            Some((column, _)) => self.read_counter_table(&column, &supply.columns).await,
            None => dispatch!(self, database => database.read(supply).await),
        }
    }

    pub(crate) fn generates_ids(&mut self, supply: &Supply) -> bool {
        dispatch!(self, database => database.generates_ids(supply))
    }

    #[boxed]
    pub(crate) async fn check_fence(&mut self, supply: &Supply, fence: Fence) -> Result<(), Error> {
        dispatch!(self, database => database.check_fence(supply, fence).await)
    }

    /// Returns the statements that enforce `limit`, those for the counter first.
    #[boxed]
    pub(crate) async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
    ) -> Result<Vec<Batch>, Error> {
        let gaps = supply.columns.first().and_then(|column| self.gaps.get(column));
        let gaps = gaps.cloned().unwrap_or_default();

        let (mut batches, rest) = match self.counter_table(supply) {
            Some((column, pool)) => {
                (self.limit_counter_table(column, pool, limit).await?, supply.without_counter())
            }
            None => (Vec::new(), supply.clone()),
        };
        batches.extend(
            dispatch!(self, database => database.statements(&rest, fence, limit, &gaps).await)?,
        );

        batches.retain(|batch| !batch.statements.is_empty());
        Ok(batches)
    }

    /// Returns whether `limit` is already enforced, so that no statement is needed to reach it. An
    /// error counts as not enforced.
    pub(crate) async fn holds(&mut self, supply: &Supply, fence: Fence, limit: Limit) -> bool {
        let statements = self.statements(supply, fence, limit).await;
        statements.is_ok_and(|statements| statements.is_empty())
    }

    /// Returns whether the source is PostgreSQL, whose fences use no triggers.
    pub(crate) fn is_postgres(&self) -> bool {
        matches!(self.driver, Driver::Postgres(_))
    }

    /// Returns whether the source is MySQL or MariaDB.
    pub(crate) fn is_mysql(&self) -> bool {
        matches!(self.driver, Driver::MySql(_))
    }

    /// Returns whether the counters can be read and modified directly. False for a CSV source.
    pub(crate) fn has_counters(&self) -> bool {
        !matches!(self.driver, Driver::Csv(_))
    }

    /// Describes the copies of a table fence at any of `boundaries` that no step can remove.
    pub(crate) async fn other_copies(
        &mut self,
        column: &ColumnPath,
        boundaries: &[i64],
        is_planned: impl Fn(&ColumnPath) -> bool,
    ) -> Result<Vec<String>, Error> {
        let Driver::Postgres(postgres) = &mut self.driver else { return Ok(Vec::new()) };
        postgres.other_copies(column, boundaries, is_planned).await
    }

    pub(crate) fn progress(&self, unit: &'static str, done: u64, total: u64) {
        (self.options.progress)(Progress { unit, done, total });
    }
}

impl Source {
    /// Returns whether the counters can be read and modified directly. False for a CSV source.
    pub fn has_counters(&self) -> bool {
        self.databases[0].has_counters()
    }

    /// Describes how fencing affects the application: the errors that it will see.
    pub fn about_limits(&mut self) -> &'static str {
        dispatch!(self.databases[0], database => database.about_limits())
    }

    /// Formats statements as a script for the database's command-line client, as an alternative to
    /// [`Change::execute`](crate::Change). Returns an empty string if there are none.
    ///
    /// The statements of several shards become comments, because no single database may run them.
    pub fn script(&mut self, statements: &[String]) -> String {
        if statements.is_empty() {
            return String::new();
        }
        if self.databases.len() > 1 {
            return format!("--   {}", statements.join("\n").replace(['\n', '\r'], "\n--   "));
        }
        dispatch!(self.databases[0], database => database.script(statements))
    }

    /// Returns the options that the source was opened with.
    pub fn options(&self) -> &SourceOptions {
        &self.databases[0].options
    }
}

/// Describes the locks that `statements` take, and whether reads wait for them.
pub fn locks(source: &mut Source, statements: &[String]) -> &'static str {
    dispatch!(source.databases[0], database => database.locks(statements))
}

impl fmt::Debug for Source {
    /// Omits the connection details, which include the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").finish_non_exhaustive()
    }
}

/// The state that a step asks the source to enforce: fenced, closed, reopened or extended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    /// Issue no ID beyond this boundary.
    Fence(i64),
    /// Keep this boundary, and stop issuing IDs altogether.
    Close(i64),
    /// Resume after `last`, removing any fence at or before the boundary `boundary`.
    Reopen { last: i64, boundary: i64 },
    /// Resume after `last`, and move the fence out to `boundary`.
    Extend { last: i64, boundary: i64 },
}

/// The lowest and highest ID that the target keeps between two ranges of the source.
pub(crate) type Gap = [i64; 2];

/// Identifies the database that a plan belongs to.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// The kind of database, such as `postgresql`.
    pub kind: String,
    /// A unique identifier, such as a server ID with a database name, or a file path.
    pub identity: String,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.identity)
    }
}

impl Identity {
    /// Adds the server of `address`, to tell apart shards that were cloned from one another.
    pub(crate) fn at(&self, address: &str) -> Self {
        let server = address.split('/').next().unwrap_or_default();
        Self { kind: self.kind.clone(), identity: format!("{server}@{}", self.identity) }
    }

    /// Returns the name of the database, if the paths of its tables start with it.
    pub(crate) fn schema(&self) -> Option<&str> {
        Some(self.identity.split_once('/').filter(|_| self.kind == "mysql")?.1)
    }
}

/// Quotes an identifier for standard SQL or CQL.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes a string for standard SQL.
fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

/// Returns the range of a standard integer type, or `None` for any other type.
fn bounds_of(kind: &str) -> Option<(i64, i64)> {
    match kind {
        "smallint" => Some((i16::MIN.into(), i16::MAX.into())),
        "int" | "integer" => Some((i32::MIN.into(), i32::MAX.into())),
        "bigint" => Some((i64::MIN, i64::MAX)),
        _ => None,
    }
}

/// Parses a number that the source returned as text.
fn bigint(text: &str) -> Result<i64, Error> {
    text.parse().map_err(|_| {
        Error::refused(format!("{text} is not a valid bigint"))
            .with_hint("IDs must fit in a signed 64-bit integer: renumber the rows first")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_quoted() {
        assert_eq!(quoted("a\"b"), "\"a\"\"b\"");
    }
}
