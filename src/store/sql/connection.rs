//! One connection to a SQL watermark store.

#[cfg(feature = "mysql")]
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection};
#[cfg(feature = "postgres")]
use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{AssertSqlSafe, ColumnIndex, ConnectOptions as _, Connection as _, Decode, raw_sql};
#[cfg(feature = "postgres")]
use tracing::{Dispatch, instrument::WithSubscriber as _};

use super::dialect::Dialect;
use super::failure;
use super::server_url;
#[cfg(feature = "postgres")]
use super::warning::Warning;
use crate::store::StoreError;

/// The first and the last column of a result: a name, and a watermark or other text.
pub(super) type Row = (Vec<u8>, String);

/// The options for one connection. They are not reused, because they cache certificates.
pub(super) enum Server {
    #[cfg(feature = "postgres")]
    Postgres(PgConnectOptions),
    #[cfg(feature = "mysql")]
    MySql(MySqlConnectOptions),
}

pub(super) enum Connection {
    #[cfg(feature = "postgres")]
    Postgres(PgConnection, Dispatch),
    #[cfg(feature = "mysql")]
    MySql(MySqlConnection),
}

impl Server {
    /// Parses the part of a URL after its scheme.
    pub(super) fn parse(dialect: Dialect, url: &str) -> Result<Self, StoreError> {
        let server = match dialect {
            #[cfg(feature = "postgres")]
            Dialect::Postgres => server_url::postgres(url).map(Self::Postgres),
            #[cfg(feature = "mysql")]
            Dialect::MySql => server_url::mysql(url).map(Self::MySql),
            #[cfg(not(feature = "postgres"))]
            Dialect::Postgres => return Err(failure::no_driver("postgres")),
            #[cfg(not(feature = "mysql"))]
            Dialect::MySql => return Err(failure::no_driver("mysql")),
        };
        match server {
            #[cfg(feature = "mysql")]
            Ok(Self::MySql(server)) if server.get_database().is_none() => {
                Err(failure::invalid_url("the URL has no database name"))
            }
            Err(sqlx::Error::Configuration(why)) => Err(failure::invalid_url(why)),
            server => server.map_err(failure::invalid_url),
        }
    }

    pub(super) async fn connect(self, password: Option<&str>) -> Result<Connection, StoreError> {
        match self {
            #[cfg(feature = "postgres")]
            Self::Postgres(server) => {
                let server = password.into_iter().fold(server, PgConnectOptions::password);
                let server = server.application_name("lseq").disable_statement_logging();
                let connection = server.connect().await.map_err(failure::of_driver)?;
                Ok(Connection::Postgres(connection, Dispatch::new(Warning::default())))
            }
            #[cfg(feature = "mysql")]
            Self::MySql(server) => {
                let server = password.into_iter().fold(server, MySqlConnectOptions::password);
                let connection = server.disable_statement_logging().connect().await;
                let mut connection = Connection::MySql(connection.map_err(failure::of_driver)?);
                let has_one_primary =
                    connection.run(super::dialect::MYSQL_SESSION).await?.is_empty();
                has_one_primary.then_some(connection).ok_or_else(failure::several_primaries)
            }
        }
    }
}

impl Connection {
    pub(super) async fn run(&mut self, sql: &str) -> Result<Vec<Row>, StoreError> {
        let sql = raw_sql(AssertSqlSafe(sql));
        let rows = match self {
            #[cfg(feature = "postgres")]
            Self::Postgres(connection, log) => {
                let rows = sql.fetch_all(connection).with_subscriber(log.clone()).await;
                if let Some(warning) = Warning::of(log) {
                    let why = format!("a commit may not be durable after the warning {warning}");
                    return Err(failure::unavailable(why).with_hint("check that server's log"));
                }
                rows.and_then(decode)
            }
            #[cfg(feature = "mysql")]
            Self::MySql(connection) => sql.fetch_all(connection).await.and_then(decode),
        };
        rows.map_err(failure::of_driver)
    }

    /// Ends the session properly, so that the server does not log an aborted connection.
    pub(super) async fn close(self) -> Result<(), StoreError> {
        let closed = match self {
            #[cfg(feature = "postgres")]
            Self::Postgres(connection, _) => connection.close().await,
            #[cfg(feature = "mysql")]
            Self::MySql(connection) => connection.close().await,
        };
        closed.map_err(failure::of_driver)
    }
}

fn decode<R: sqlx::Row>(rows: Vec<R>) -> Result<Vec<Row>, sqlx::Error>
where
    usize: ColumnIndex<R>,
    for<'r> Option<Vec<u8>>: Decode<'r, R::Database>,
    for<'r> String: Decode<'r, R::Database>,
{
    let decode = |row: R| {
        let name: Option<Vec<u8>> = row.try_get_unchecked(0)?;
        Ok((name.unwrap_or_default(), row.try_get_unchecked(row.len() - 1)?))
    };
    rows.into_iter().map(decode).collect()
}
