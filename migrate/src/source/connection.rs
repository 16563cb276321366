//! A PostgreSQL or MySQL connection with timeouts and error classification.

use std::time::Duration;

use lamport_seq::__private::sql;
use sqlx::error::DatabaseError;
use sqlx::mysql::MySqlDatabaseError;
use sqlx::{AssertSqlSafe, ColumnIndex, Database, Decode, Executor, Row, Type, raw_sql};
use tokio::time::timeout;

use super::query::UNKNOWN_COLUMN;
use crate::error::Error;

/// Added to client timeouts so that the server's own, more specific timeout error arrives first.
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
        server: sql::Connector<<D::Connection as sqlx::Connection>::Options>,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let connection = with_timeout(timeout, server.connect()).await?;
        Ok(Self { connection, timeout })
    }

    /// Executes raw SQL. Callers must quote every interpolated name and literal.
    pub(super) async fn run(&mut self, sql: String) -> Result<(), Error> {
        self.change(sql, self.timeout).await
    }

    /// Executes raw SQL that may wait up to `timeout` for a lock.
    pub(super) async fn change(&mut self, sql: String, timeout: Duration) -> Result<(), Error> {
        let request = raw_sql(AssertSqlSafe(sql)).execute(&mut self.connection);
        with_timeout(self.timeout.max(timeout) + GRACE, request).await.map(drop)
    }

    /// Runs a query and returns all rows.
    pub(super) async fn rows(&mut self, sql: String) -> Result<Vec<D::Row>, Error> {
        let request = raw_sql(AssertSqlSafe(sql)).fetch_all(&mut self.connection);
        with_timeout(self.timeout + GRACE, request).await
    }

    /// Runs a query and returns its first row.
    pub(super) async fn row(&mut self, sql: String) -> Result<D::Row, Error> {
        first(self.rows(sql).await?)
    }

    /// Runs a query and returns the SQLSTATE of its error, or `None` if it succeeds.
    pub(super) async fn refusal(&mut self, sql: String) -> Result<Option<String>, Error> {
        let request = async {
            match raw_sql(AssertSqlSafe(sql)).fetch_all(&mut self.connection).await {
                Err(sqlx::Error::Database(error)) => Ok(error.code().map(String::from)),
                result => result.map(|_| None),
            }
        };
        with_timeout(self.timeout + GRACE, request).await
    }
}

/// Returns the first row of a catalog query. No rows means that the object no longer exists.
pub(super) fn first<R>(rows: Vec<R>) -> Result<R, Error> {
    let lost = || Error::refused("an object named in the plan no longer exists in the source");
    rows.into_iter().next().ok_or_else(lost)
}

/// Decodes one column of a row.
pub(super) fn get<'r, R, T>(row: &'r R, column: impl ColumnIndex<R>) -> Result<T, Error>
where
    R: Row,
    T: Decode<'r, R::Database> + Type<R::Database>,
{
    row.try_get(column).map_err(failure)
}

async fn with_timeout<T>(
    limit: Duration,
    request: impl Future<Output = Result<T, sqlx::Error>>,
) -> Result<T, Error> {
    match timeout(limit, request).await {
        Ok(result) => result.map_err(failure),
        Err(_) => Err(unavailable(format!("the source did not respond within {limit:?}"))),
    }
}

/// The error message for a wrong or missing password.
pub(super) const WRONG_PASSWORD: &str = "the source rejected the password";

/// Explains MySQL and MariaDB error 1419.
const SUPER_REQUIRED: &str = "creating triggers requires the SUPER privilege while binary \
     logging is enabled: use such a user, or temporarily SET GLOBAL \
     log_bin_trust_function_creators = 1";

/// Converts a driver error into a migration error.
pub(super) fn failure(error: sqlx::Error) -> Error {
    if let Some(why) = sql::unsupported(&error) {
        return Error::refused("cannot connect to the source").with_hint(why);
    }

    match error {
        sqlx::Error::Database(error) if sql::is_wrong_password(&*error) => {
            Error::refused(WRONG_PASSWORD)
                .with_source(error.message().to_owned())
                .with_hint("whitespace and quotation marks around a password count as part of it")
        }
        sqlx::Error::Database(error) => rejection(&*error),
        sqlx::Error::Configuration(error) => {
            Error::invalid("invalid source URL").with_source(error)
        }
        error if sql::is_tls_failure(&error) => {
            Error::refused("cannot connect to the source with TLS")
                .with_source(error)
                .with_hint(format!("nothing was changed: {}", sql::TLS_HINT))
        }
        sqlx::Error::Io(_) | sqlx::Error::Protocol(_) => {
            unavailable("the connection to the source failed").with_source(error)
        }
        error => Error::refused("unexpected response from the source").with_source(error),
    }
}

/// Converts an error with which the server has answered a statement.
fn rejection(error: &(dyn DatabaseError + 'static)) -> Error {
    let number = error.try_downcast_ref::<MySqlDatabaseError>().map(MySqlDatabaseError::number);
    // A timeout or a deadlock, in the codes of PostgreSQL and in those of MySQL.
    if matches!(error.code().as_deref(), Some("57014" | "55P03" | "40P01"))
        || matches!(number, Some(1205 | 1213))
    {
        return Error::busy().with_source(error.message().to_owned());
    }

    let message = match number {
        Some(1419) => SUPER_REQUIRED,
        Some(1045) => WRONG_PASSWORD,
        Some(1054) => UNKNOWN_COLUMN,
        Some(1044 | 1142 | 1227) => {
            "the source user lacks a required privilege (see \
             docs/reference/migration-reference.md)"
        }
        _ => "the source rejected the statement",
    };
    Error::refused(message).with_source(error.message().to_owned())
}

fn unavailable(message: impl Into<String>) -> Error {
    Error::unavailable(message).with_hint(
        "nothing was changed: check the URL and that the server is running, or increase --timeout",
    )
}
