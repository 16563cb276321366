//! A small pool of connections.
//!
//! The driver's pool tests each connection with an extra round trip, hides the cause of a failure to
//! connect, and keeps a connection whose request was abandoned.

use std::path::PathBuf;
use std::str::FromStr as _;
use std::sync::Mutex;
use std::time::Duration;

use lamport_seq::__private::{lock, text};
use lamport_seq::store::{StoreError, StoreErrorKind};
use sqlx::mysql::{MySqlConnectOptions, MySqlConnection};
use sqlx::postgres::{PgConnectOptions, PgConnection};
use sqlx::{AssertSqlSafe, ColumnIndex, ConnectOptions as _, Decode, raw_sql};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::dialect::Dialect;
use super::failure;
use crate::source::server_url;

const MAX_CONNECTIONS: usize = 8;
/// Older connections are not reused, because a firewall may have dropped them silently.
const MAX_IDLE: Duration = Duration::from_mins(1);
const MAX_PASSWORD_FILE: u64 = 64 * 1024;

/// The two columns that every query returns: a name, and a watermark or other text.
pub(super) type Row = (Vec<u8>, String);

pub(super) struct Pool {
    server: Server,
    password: Option<String>,
    password_file: Option<PathBuf>,
    permits: Semaphore,
    /// Unused connections, and when each was last used.
    idle: Mutex<Vec<(Connection, Instant)>>,
}

enum Server {
    Postgres(PgConnectOptions),
    MySql(MySqlConnectOptions),
}

enum Connection {
    Postgres(PgConnection),
    MySql(MySqlConnection),
}

impl Pool {
    /// Creates an empty pool. `url` is the part of the URL after its scheme.
    pub(super) fn new(
        dialect: Dialect,
        url: &str,
        password: Option<String>,
        password_file: Option<PathBuf>,
    ) -> Result<Self, StoreError> {
        let server = match dialect {
            Dialect::Postgres => PgConnectOptions::from_str(&server_url("postgres", url))
                // PgBouncer rejects the `extra_float_digits` startup parameter.
                .map(|server| server.application_name("lseq").extra_float_digits(None))
                .map(|server| Server::Postgres(server.disable_statement_logging())),
            Dialect::MySql => MySqlConnectOptions::from_str(&server_url("mysql", url))
                .map(|server| Server::MySql(server.disable_statement_logging())),
        };
        let server = server.map_err(failure::invalid_url)?;
        if matches!(&server, Server::MySql(server) if server.get_database().is_none()) {
            return Err(failure::invalid_url("the URL has no database name"));
        }
        let permits = Semaphore::new(MAX_CONNECTIONS);
        Ok(Self { server, password, password_file, permits, idle: Mutex::default() })
    }

    /// Runs SQL that is safe to repeat. A connection is closed if its request fails or is abandoned.
    pub(super) async fn run(&self, sql: &str, deadline: Instant) -> Result<Vec<Row>, StoreError> {
        let request = async {
            let _permit = self.permits.acquire().await;
            if let Some(connection) = self.take_idle() {
                match self.run_on(connection, sql).await {
                    // The server may have restarted since the connection was last used.
                    Err(error) if error.kind() == StoreErrorKind::Unknown => {}
                    result => return result,
                }
            }
            self.run_on(self.connect(deadline).await.map_err(failure::of_driver)?, sql).await
        };
        timeout_at(deadline, Box::pin(request)).await.unwrap_or_else(|_| {
            self.close_idle();
            Err(failure::unavailable("it did not respond in time"))
        })
    }

    /// Closes the unused connections, so that the next request resolves the server's name again.
    pub(super) fn close_idle(&self) {
        lock(&self.idle).clear();
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut idle = lock(&self.idle);
        idle.retain(|(_, since)| since.elapsed() < MAX_IDLE);
        idle.pop().map(|(connection, _)| connection)
    }

    async fn run_on(&self, mut connection: Connection, sql: &str) -> Result<Vec<Row>, StoreError> {
        let sql = raw_sql(AssertSqlSafe(sql));
        let rows = match &mut connection {
            Connection::Postgres(connection) => sql.fetch_all(connection).await.and_then(decode),
            Connection::MySql(connection) => sql.fetch_all(connection).await.and_then(decode),
        };
        let rows = rows.map_err(failure::of_driver)?;
        lock(&self.idle).push((connection, Instant::now()));
        Ok(rows)
    }

    async fn connect(&self, deadline: Instant) -> Result<Connection, sqlx::Error> {
        let password = self.read_password(deadline).await.or_else(|| self.password.clone());
        match &self.server {
            Server::Postgres(server) => {
                let server = password.iter().fold(server.clone(), |to, text| to.password(text));
                server.connect().await.map(Connection::Postgres)
            }
            Server::MySql(server) => {
                let server = password.iter().fold(server.clone(), |to, text| to.password(text));
                server.connect().await.map(Connection::MySql)
            }
        }
    }

    /// Reads the password file, which may have been rotated. Returns `None` if it is unusable.
    async fn read_password(&self, deadline: Instant) -> Option<String> {
        let file = self.password_file.clone()?;
        let timeout = deadline.saturating_duration_since(Instant::now()) / 2;
        let read = move || text::read(&file, MAX_PASSWORD_FILE, timeout);
        let contents = tokio::task::spawn_blocking(read).await.ok()?.ok()?;
        text::password(&contents).ok().map(str::to_owned)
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
        Ok((name.unwrap_or_default(), row.try_get_unchecked(1)?))
    };
    rows.into_iter().map(decode).collect()
}
