//! The databases that people come from, behind one small trait.

mod connection;
mod csv;
mod fence;
mod file;
mod mysql;
mod options;
mod pgpass;
mod postgres;
mod sqlite;
mod survey;
mod triggers;
mod url;
mod written;

use std::fmt;
use std::future::ready;
use std::time::Duration;

use lamport_seq::BoxFuture;

use self::csv::Csv;
#[cfg(fuzzing)]
pub(crate) use self::csv::problem_of_list;
pub(crate) use self::fence::NO_BOUNDARY;
use self::mysql::MySql;
use self::options::bounded;
pub use self::options::{Progress, SourceOptions};
use self::postgres::Postgres;
use self::sqlite::Sqlite;
pub(crate) use self::survey::{Found, Reading, Survey};
#[cfg(fuzzing)]
pub(crate) use self::written::statements_in;
use crate::error::Error;
use crate::supply::{Fence, Supply};

/// A database whose columns take their ids from counters of its own.
///
/// It is read in transactions that are read only. Only [`fence`](crate::fence()), [`cutover`](crate::cutover()) and
/// [`rollback`](crate::rollback()) change it, and only when they are told to.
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

/// What a source has to know and to do.
///
/// Names are as the database keeps them, without quotes. Numbers that are no bigint are refused, never cut off.
trait Catalog {
    /// What tells this database from any other. Cheap: it also shows that the source is still there.
    async fn identity(&mut self) -> Result<Identity, Error>;

    /// Whether it follows another server, and so may be behind it and takes no changes.
    fn is_replica(&mut self) -> impl Future<Output = Result<bool, Error>> {
        ready(Ok(false))
    }

    /// Everything that gives ids, by the catalogue alone: no table is read.
    async fn survey(&mut self) -> Result<Survey, Error>;

    /// How far one supply has come, by its counter and by the ids in its columns.
    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error>;

    /// The statements that would bring about `limit`; none if it holds already. Changes nothing.
    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
    ) -> Result<Vec<String>, Error>;

    /// Runs what [`statements`](Self::statements) has given. It waits no longer than `lock_timeout` for a lock, since
    /// the application waits behind it, and has changed nothing then.
    async fn run(&mut self, statements: &[String], lock_timeout: Duration) -> Result<(), Error>;

    /// Runs the same and takes it back, where that can be: it finds out whether the user may. Where not, it does nothing.
    fn rehearse(
        &mut self,
        _statements: &[String],
        _lock_timeout: Duration,
    ) -> impl Future<Output = Result<(), Error>> {
        ready(Ok(()))
    }

    /// What the application gets to see of a limit, and what setting one costs it.
    fn about_limits(&self) -> &'static str;

    /// The same statements for the database's own client.
    fn script(&self, statements: &[String]) -> String {
        format!("{};", statements.join(";\n"))
    }
}

/// Asks whichever database it is.
macro_rules! ask {
    ($source:expr, $database:ident => $answer:expr) => {
        match &mut $source.database {
            Database::Postgres($database) => $answer,
            Database::MySql($database) => $answer,
            Database::Sqlite($database) => $answer,
            Database::Csv($database) => $answer,
        }
    };
}

// The futures that ask a database are compiled here, with the three clients that they call.
impl Source {
    pub(crate) fn identity(&mut self) -> BoxFuture<'_, Result<Identity, Error>> {
        Box::pin(async { ask!(self, database => database.identity().await) })
    }

    /// Every step begins with it.
    pub(crate) fn survey(&mut self) -> BoxFuture<'_, Result<Survey, Error>> {
        Box::pin(async {
            if !self.options.replica && ask!(self, database => database.is_replica().await)? {
                let message =
                    "the source is a replica, and may be behind the server that gives the ids";
                return Err(Error::refused(message).with_hint(
                    "nothing was changed: name that server as the source, or say with --replica that a replica is wanted",
                ));
            }
            ask!(self, database => database.survey().await)
        })
    }

    pub(crate) fn read<'a>(
        &'a mut self,
        supply: &'a Supply,
    ) -> BoxFuture<'a, Result<Reading, Error>> {
        Box::pin(async { ask!(self, database => database.read(supply).await) })
    }

    pub(crate) fn statements<'a>(
        &'a mut self,
        supply: &'a Supply,
        fence: Fence,
        limit: Limit,
    ) -> BoxFuture<'a, Result<Vec<String>, Error>> {
        Box::pin(
            async move { ask!(self, database => database.statements(supply, fence, limit).await) },
        )
    }

    /// Whether `limit` holds already. One that can't be set does not.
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
            ask!(self, database => database.run(statements, bounded(lock_timeout)).await)
        })
    }

    /// Whether a fence that lets in rows which bring their id is one around a sequence object, and not around the table.
    pub(crate) fn limits_counters(&self) -> bool {
        matches!(self.database, Database::Postgres(_))
    }

    pub(crate) fn rehearse<'a>(
        &'a mut self,
        statements: &'a [String],
        lock_timeout: Duration,
    ) -> BoxFuture<'a, Result<(), Error>> {
        Box::pin(async move {
            ask!(self, database => database.rehearse(statements, bounded(lock_timeout)).await)
        })
    }

    /// Whether its counters can be read, limited and moved from here. Of those in a list, somebody tells.
    pub fn has_counters(&self) -> bool {
        !matches!(self.database, Database::Csv(_))
    }

    /// What the application gets to see of a limit, and what setting one costs it.
    pub fn about_limits(&mut self) -> &'static str {
        ask!(self, database => database.about_limits())
    }

    /// What the database's own client does the same with as [`Change::execute`](crate::Change). Empty if there are no statements.
    pub fn script(&mut self, statements: &[String]) -> String {
        if statements.is_empty() {
            return String::new();
        }
        ask!(self, database => database.script(statements))
    }

    /// How it is treated.
    pub fn options(&self) -> &SourceOptions {
        &self.options
    }

    pub(crate) fn progress(&self, unit: &'static str, done: u64, total: u64) {
        (self.options.progress)(Progress { unit, done, total });
    }
}

impl fmt::Debug for Source {
    /// Without the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Source").finish_non_exhaustive()
    }
}

/// Up to where a supply may give ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Limit {
    /// It gives no id beyond this one.
    Fence(i64),
    /// The same, and it gives none before it either.
    Close(i64),
    /// It goes on beyond `last`, and a fence at or before `line` is no longer in its way.
    Reopen { last: i64, line: i64 },
}

/// Which database a plan is for.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// As in `postgresql`.
    pub kind: String,
    /// What this database has and no other.
    pub identity: String,
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.kind, self.identity)
    }
}

/// A name as it stands in standard SQL, and in CQL.
pub(crate) fn quoted(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// What fits into a whole number of this type; `None`: it is another type.
fn bounds_of(kind: &str) -> Option<(i64, i64)> {
    match kind {
        "smallint" => Some((i16::MIN.into(), i16::MAX.into())),
        "int" | "integer" => Some((i32::MIN.into(), i32::MAX.into())),
        "bigint" => Some((i64::MIN, i64::MAX)),
        _ => None,
    }
}

/// A number that a database gave as text, if a bigint can hold it.
fn bigint(text: &str) -> Result<i64, Error> {
    text.parse().map_err(|_| {
        Error::refused(format!("{text} is no bigint: neither Cassandra nor this can hold it"))
            .with_hint("such a column can't be moved as it is: give its rows smaller ids first")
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
