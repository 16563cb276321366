//! Source databases and their common interface.

mod analysis;
mod connection;
mod csv;
mod fence;
mod file;
mod mysql;
mod options;
pub(crate) mod pgpass;
mod postgres;
mod sqlite;
mod survey;
mod url;

use std::fmt;
use std::future::ready;
use std::time::Duration;

use lamport_seq::__private::BoxFuture;

pub(crate) use self::analysis::Opaque;
#[cfg(fuzzing)]
pub(crate) use self::analysis::count_findings;
use self::csv::Csv;
#[cfg(fuzzing)]
pub(crate) use self::csv::problem_of_list;
pub(crate) use self::fence::NO_BOUNDARY;
use self::mysql::MySql;
use self::options::bounded;
pub use self::options::{Progress, SourceOptions};
use self::postgres::Postgres;
use self::sqlite::Sqlite;
pub(crate) use self::survey::{Feed, Found, Reading, Survey};
pub(crate) use self::url::server_url;
use crate::error::Error;
use crate::supply::{ColumnPath, Fence, Supply};

/// A connection to the database being migrated.
///
/// Only [`fence`](crate::fence()), [`cutover`](crate::cutover()) and
/// [`rollback`](crate::rollback()) modify the source, and only with
/// [`Change::execute`](crate::Change::execute). All other access is read-only.
pub struct Source {
    database: Database,
    pub(crate) options: SourceOptions,
}

enum Database {
    Postgres(Postgres),
    MySql(MySql),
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
    fn is_replica(&mut self) -> impl Future<Output = Result<bool, Error>> {
        ready(Ok(false))
    }

    /// Finds all counters and ID columns from the catalog, without scanning tables.
    async fn survey(&mut self) -> Result<Survey, Error>;

    /// Reads the counter and the furthest stored ID of a supply.
    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error>;

    /// Returns whether a column has at least `count` rows between two IDs, inclusive. Only
    /// PostgreSQL implements this, because explicit IDs advance an auto-increment counter.
    fn has_rows(
        &mut self,
        _column: &ColumnPath,
        _ids: [i64; 2],
        _count: i64,
    ) -> impl Future<Output = Result<bool, Error>> {
        ready(Ok(false))
    }

    /// Returns whether a table of the supply generates IDs itself, as with `AUTO_INCREMENT`.
    fn generates_ids(&self, _supply: &Supply) -> bool {
        true
    }

    /// Fails if something can give the supply's columns new IDs despite the fence.
    fn check_fence(
        &mut self,
        _supply: &Supply,
        _fence: Fence,
    ) -> impl Future<Output = Result<(), Error>> {
        ready(Ok(()))
    }

    /// Returns the statements needed to enforce `limit`, without running them.
    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
    ) -> Result<Vec<String>, Error>;

    /// Runs the result of [`statements`](Self::statements). Gives up on a lock after
    /// `lock_timeout`, because application queries queue behind the request.
    async fn run(&mut self, statements: &[String], lock_timeout: Duration) -> Result<(), Error>;

    /// Checks privileges by running the statements and rolling back. Does nothing on databases
    /// without transactional DDL.
    fn rehearse(
        &mut self,
        _statements: &[String],
        _lock_timeout: Duration,
    ) -> impl Future<Output = Result<(), Error>> {
        ready(Ok(()))
    }

    /// Describes how fencing affects the application.
    fn about_limits(&self) -> &'static str;

    /// Formats statements as a script for the database's command-line client.
    fn script(&self, statements: &[String]) -> String {
        format!("{};", statements.join(";\n"))
    }
}

/// Evaluates an expression on the concrete database type.
macro_rules! dispatch {
    ($source:expr, $database:ident => $call:expr) => {
        match &mut $source.database {
            Database::Postgres($database) => $call,
            Database::MySql($database) => $call,
            Database::Sqlite($database) => $call,
            Database::Csv($database) => $call,
        }
    };
}

// Boxing the futures keeps the three database clients from being compiled into each calling crate.
impl Source {
    pub(crate) fn identity(&mut self) -> BoxFuture<'_, Result<Identity, Error>> {
        Box::pin(async { dispatch!(self, database => database.identity().await) })
    }

    /// Scans the schema. Every step calls this first, since other methods use the cached results.
    pub(crate) fn survey(&mut self) -> BoxFuture<'_, Result<Survey, Error>> {
        Box::pin(async {
            if !self.options.replica && dispatch!(self, database => database.is_replica().await)? {
                let message = "the source is a replica and may lag behind the primary";
                return Err(Error::refused(message)
                    .with_hint("nothing was changed: connect to the primary, or pass --replica"));
            }
            dispatch!(self, database => database.survey().await).map(Survey::linked)
        })
    }

    pub(crate) fn read<'a>(
        &'a mut self,
        supply: &'a Supply,
    ) -> BoxFuture<'a, Result<Reading, Error>> {
        Box::pin(async { dispatch!(self, database => database.read(supply).await) })
    }

    pub(crate) fn has_rows<'a>(
        &'a mut self,
        column: &'a ColumnPath,
        ids: [i64; 2],
        count: i64,
    ) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(
            async move { dispatch!(self, database => database.has_rows(column, ids, count).await) },
        )
    }

    pub(crate) fn generates_ids(&mut self, supply: &Supply) -> bool {
        dispatch!(self, database => database.generates_ids(supply))
    }

    pub(crate) fn check_fence<'a>(
        &'a mut self,
        supply: &'a Supply,
        fence: Fence,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(
            async move { dispatch!(self, database => database.check_fence(supply, fence).await) },
        )
    }

    pub(crate) fn statements<'a>(
        &'a mut self,
        supply: &'a Supply,
        fence: Fence,
        limit: Limit,
    ) -> BoxFuture<'a, Result<Vec<String>, Error>> {
        Box::pin(async move {
            dispatch!(self, database => database.statements(supply, fence, limit).await)
        })
    }

    /// Returns whether `limit` is already enforced. An error counts as not enforced.
    pub(crate) async fn holds(&mut self, supply: &Supply, fence: Fence, limit: Limit) -> bool {
        let statements = self.statements(supply, fence, limit).await;
        statements.is_ok_and(|statements| statements.is_empty())
    }

    pub(crate) fn run<'a>(
        &'a mut self,
        statements: &'a [String],
        lock_timeout: Duration,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            dispatch!(self, database => database.run(statements, bounded(lock_timeout)).await)
        })
    }

    /// Returns whether the source is PostgreSQL, whose fences use no triggers.
    pub(crate) fn is_postgres(&self) -> bool {
        matches!(self.database, Database::Postgres(_))
    }

    pub(crate) fn rehearse<'a>(
        &'a mut self,
        statements: &'a [String],
        lock_timeout: Duration,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            dispatch!(self, database => database.rehearse(statements, bounded(lock_timeout)).await)
        })
    }

    /// Returns whether the counters can be read and modified directly. False for a CSV source.
    pub fn has_counters(&self) -> bool {
        !matches!(self.database, Database::Csv(_))
    }

    /// Describes how fencing affects the application: the locks taken and the errors it will see.
    pub fn about_limits(&mut self) -> &'static str {
        dispatch!(self, database => database.about_limits())
    }

    /// Formats statements as a script for the database's command-line client, as an alternative to
    /// [`Change::execute`](crate::Change). Returns an empty string if there are none.
    pub fn script(&mut self, statements: &[String]) -> String {
        if statements.is_empty() {
            return String::new();
        }
        dispatch!(self, database => database.script(statements))
    }

    /// Returns the options that the source was opened with.
    pub fn options(&self) -> &SourceOptions {
        &self.options
    }

    pub(crate) fn progress(&self, unit: &'static str, done: u64, total: u64) {
        (self.options.progress)(Progress { unit, done, total });
    }
}

impl fmt::Debug for Source {
    /// Omits the connection details, which include the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").finish_non_exhaustive()
    }
}

/// A restriction on the IDs that the source may issue.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    /// Issue no ID beyond this boundary.
    Fence(i64),
    /// Keep this boundary, and stop issuing IDs altogether.
    Close(i64),
    /// Resume after `last`, removing any fence at or before the boundary `boundary`.
    Reopen { last: i64, boundary: i64 },
}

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

/// Quotes an identifier for standard SQL or CQL.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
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
