//! A connection to a server.

use std::time::Duration;

use sqlx::mysql::MySqlDatabaseError;
use sqlx::{
    AssertSqlSafe, ColumnIndex, ConnectOptions, Database, Decode, Executor, Row, Type, raw_sql,
};
use tokio::time::timeout;

use crate::error::Error;

/// How much longer than the server we wait: it ends a statement by itself, and says so.
const GRACE: Duration = Duration::from_secs(5);

pub(super) struct Connection<D: Database> {
    connection: D::Connection,
    timeout: Duration,
}

impl<D: Database> Connection<D>
where
    for<'c> &'c mut D::Connection: Executor<'c, Database = D>,
{
    pub(super) async fn connect(
        options: &<D::Connection as sqlx::Connection>::Options,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let connection = wait(timeout, options.connect()).await?;
        Ok(Self { connection, timeout })
    }

    /// Runs statements of ours, in which only names are filled in, quoted.
    pub(super) async fn run(&mut self, sql: String) -> Result<(), Error> {
        let work = raw_sql(AssertSqlSafe(sql)).execute(&mut self.connection);
        wait(self.timeout + GRACE, work).await.map(drop)
    }

    /// The same for a statement that may wait for a lock for as long as `timeout`.
    pub(super) async fn change(&mut self, sql: String, timeout: Duration) -> Result<(), Error> {
        let work = raw_sql(AssertSqlSafe(sql)).execute(&mut self.connection);
        wait(self.timeout.max(timeout) + GRACE, work).await.map(drop)
    }

    /// The same for a query.
    pub(super) async fn rows(&mut self, sql: String) -> Result<Vec<D::Row>, Error> {
        let work = raw_sql(AssertSqlSafe(sql)).fetch_all(&mut self.connection);
        wait(self.timeout + GRACE, work).await
    }

    /// The same for a query of one row.
    pub(super) async fn row(&mut self, sql: String) -> Result<D::Row, Error> {
        first(self.rows(sql).await?)
    }

    /// The SQLSTATE with which the server refuses a query; `None` if it answers.
    pub(super) async fn refusal(&mut self, sql: String) -> Result<Option<String>, Error> {
        let work = async {
            match raw_sql(AssertSqlSafe(sql)).fetch_all(&mut self.connection).await {
                Err(sqlx::Error::Database(error)) => Ok(error.code().map(String::from)),
                answer => answer.map(|_| None),
            }
        };
        wait(self.timeout + GRACE, work).await
    }
}

/// The row of a query that answers with one, as long as what it is about is there.
pub(super) fn first<R>(rows: Vec<R>) -> Result<R, Error> {
    let lost = || Error::refused("the source has lost what the plan names");
    rows.into_iter().next().ok_or_else(lost)
}

/// A value of a row.
pub(super) fn get<'r, R, T>(row: &'r R, column: impl ColumnIndex<R>) -> Result<T, Error>
where
    R: Row,
    T: Decode<'r, R::Database> + Type<R::Database>,
{
    row.try_get(column).map_err(failure)
}

async fn wait<T>(
    limit: Duration,
    work: impl Future<Output = Result<T, sqlx::Error>>,
) -> Result<T, Error> {
    match timeout(limit, work).await {
        Ok(answer) => answer.map_err(failure),
        Err(_) => Err(gone(format!("the source has not answered for {limit:?}"))),
    }
}

/// What PostgreSQL says to a wrong password, and to none.
pub(super) const WRONG_PASSWORD: &str = "the source refuses the password";

/// MySQL and MariaDB, with a binary log.
const NO_TRIGGERS: &str = "the source writes a binary log, and lets nobody set triggers then but a user with the right SUPER: take one, or \
     SET GLOBAL log_bin_trust_function_creators = 1 for as long as this takes";

const LATE: &str = "the source has not answered in time: an open transaction may hold what this waits for. End that, or wait longer with \
     --lock-timeout or --timeout";

/// What the client says, in our classes.
pub(super) fn failure(error: sqlx::Error) -> Error {
    match error {
        sqlx::Error::Database(error) if error.code().as_deref() == Some("28P01") => {
            Error::refused(WRONG_PASSWORD)
                .with_source(error.message().to_owned())
                .with_hint("blanks and quotation marks around a password are a part of it")
        }
        sqlx::Error::Database(error) => {
            let number =
                error.try_downcast_ref::<MySqlDatabaseError>().map(MySqlDatabaseError::number);
            let what = match number {
                // As PostgreSQL ends a statement that has waited too long.
                None if matches!(error.code().as_deref(), Some("57014" | "55P03")) => LATE,
                Some(1419) => NO_TRIGGERS,
                Some(1045) => WRONG_PASSWORD,
                Some(1044 | 1142 | 1227) => {
                    "the source's user has not the right (docs/migration.md has those that each step needs)"
                }
                _ => "the source refuses",
            };
            Error::refused(what).with_source(error.message().to_owned())
        }
        sqlx::Error::Configuration(error) => {
            Error::invalid("the source's URL can't be used").with_source(error)
        }
        sqlx::Error::Io(_) | sqlx::Error::Tls(_) | sqlx::Error::Protocol(_) => {
            gone("the source can't be reached, or has gone").with_source(error)
        }
        error => Error::refused("the source answers as it should not").with_source(error),
    }
}

fn gone(message: impl Into<String>) -> Error {
    Error::unavailable(message).with_hint(
        "nothing was changed: is it up, and is its address right? --timeout waits longer",
    )
}
