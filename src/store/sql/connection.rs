//! One connection to a SQL watermark store.

#[cfg(feature = "mysql")]
use sqlx::mysql::MySqlConnection;
#[cfg(feature = "postgres")]
use sqlx::postgres::PgConnection;
use sqlx::{AssertSqlSafe, ColumnIndex, ConnectOptions as _, Connection as _, Decode, raw_sql};
#[cfg(feature = "postgres")]
use tracing::{Dispatch, instrument::WithSubscriber as _};

use super::dialect::Dialect;
use super::failure;
use super::server_url::ServerUrl;
#[cfg(feature = "postgres")]
use super::warning::Warning;
use crate::store::StoreError;

/// The first and the last column of a result.
#[derive(Clone)]
pub(super) struct Row {
    /// A sequence's name, the label of a read, or the identity of the server. Empty for null.
    pub(super) label: Vec<u8>,
    /// A watermark, the state of the server, or other text.
    pub(super) text: String,
}

pub(super) enum Connection {
    #[cfg(feature = "postgres")]
    Postgres(PgConnection, Dispatch),
    #[cfg(feature = "mysql")]
    MySql(MySqlConnection),
}

impl Connection {
    /// Connects with `password`, or else with the one that the driver finds.
    pub(super) async fn open(url: &ServerUrl, password: Option<&str>) -> Result<Self, StoreError> {
        let failed = |error| match url.socket() {
            Some(socket) => failure::on_socket(error, &socket),
            None => failure::of_driver(error),
        };

        match url.dialect {
            #[cfg(feature = "postgres")]
            Dialect::Postgres => {
                let mut server = url.postgres(password).map_err(failure::unusable_url)?;
                server.options =
                    server.options.application_name("lseq").disable_statement_logging();

                let connection = server.connect().await.map_err(failed)?;

                // The driver reports a server's warnings only as log events, so a subscriber
                // catches them.
                Ok(Self::Postgres(connection, Dispatch::new(Warning::default())))
            }
            #[cfg(feature = "mysql")]
            Dialect::MySql => {
                let mut server = url.mysql(password).map_err(failure::unusable_url)?;
                server.options = server.options.disable_statement_logging();

                let mut connection = Self::MySql(server.connect().await.map_err(failed)?);

                // This sets up the session, and returns a row if other servers accept writes too.
                let multi_primary_settings = connection.run(super::dialect::MYSQL_SESSION).await?;
                if !multi_primary_settings.is_empty() {
                    return Err(failure::several_primaries());
                }
                Ok(connection)
            }
            #[cfg(not(feature = "postgres"))]
            Dialect::Postgres => Err(failure::no_driver()),
            #[cfg(not(feature = "mysql"))]
            Dialect::MySql => Err(failure::no_driver()),
        }
    }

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
        let label: Option<Vec<u8>> = row.try_get_unchecked(0)?;
        let text = row.try_get_unchecked(row.len() - 1)?;
        Ok(Row { label: label.unwrap_or_default(), text })
    };
    rows.into_iter().map(decode).collect()
}
