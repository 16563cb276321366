//! A watermark store in PostgreSQL, MySQL or MariaDB: the table `lseq_watermarks`.
//!
//! A [`Client`](crate::Client) needs only the URL. Use [`SqlWatermarks`] to configure a
//! [`StoreHandle`](crate::StoreHandle) yourself.

mod batch;
mod connection;
mod dialect;
mod failure;
pub(crate) mod login;
pub(crate) mod pgpass;
mod pool;
pub(crate) mod relay;
pub(crate) mod schemas;
pub(crate) mod server_url;
#[cfg(feature = "postgres")]
mod warning;

use std::fmt;
use std::path::PathBuf;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;

use tokio::time::Instant;

use self::batch::{Answer, Batcher, Operation};
use self::connection::Row;
use self::dialect::{BATCH, Dialect, MYSQL_LOGIN, NO_OPERATION};
use self::pool::Pool;
use self::schemas::SqlWatermarksExt as _;
use self::server_url::ServerUrl;
use crate::store::watermark::{Claim, Claimed, Claims};
use crate::store::{DurableWatermark, StoreError, StoreErrorKind, StoreFuture, WatermarkStore};
use crate::values::SequenceName;

/// Keeps durable watermarks in a SQL database.
///
/// Each call is one round trip, which also checks that the server and the table are durable and
/// current, because a failover or a change of settings can happen at any time. A missing table
/// fails every read and raise.
///
/// It opens up to eight connections, which run on the library's background thread, and closes all
/// but one after a few idle seconds. Concurrent reads share one request, and so do claims. While it
/// is in use, it also connects every few seconds to see whether the URL now leads to another
/// server.
///
/// # Examples
///
/// ```no_run
/// use std::sync::Arc;
/// use lamport_seq::store::{Store, WatermarkOptions, sql::SqlWatermarks};
/// use lamport_seq::{Client, StoreHandle};
///
/// # async fn example(store: impl Store) -> Result<(), Box<dyn std::error::Error>> {
/// let database = SqlWatermarks::new("postgres://lseq@sql1/lseq")?.password_file("password");
/// let options = WatermarkOptions::default().independent(Arc::new(database));
/// let client = Client::from_handle(StoreHandle::new(store).with_watermarks(options)).await?;
/// # Ok(())
/// # }
/// ```
pub struct SqlWatermarks {
    dialect: Dialect,
    pool: Pool,
    reads: Batcher,
    /// A separate queue, so that reads do not wait for commits.
    claims: Batcher,
    /// Whether the table is known to have had rows.
    expects_rows: AtomicBool,
}

/// The response to a request.
struct Response {
    /// The state of the server, which determines whether `rows` can be trusted.
    state: String,
    rows: Vec<Row>,
}

impl SqlWatermarks {
    /// Parses a `postgres://`, `mysql://` or `mariadb://` URL without a password. Connections are
    /// opened on demand.
    ///
    /// # Errors
    ///
    /// Fails if the URL is invalid, or if its Cargo feature, `postgres` or `mysql`, is not enabled.
    pub fn new(url: &str) -> Result<Self, StoreError> {
        let url = ServerUrl::parse(url).map_err(failure::invalid_url)?;
        let has_driver = match url.dialect {
            Dialect::Postgres => cfg!(feature = "postgres"),
            Dialect::MySql => cfg!(feature = "mysql"),
        };
        if !has_driver {
            return Err(failure::no_driver());
        }
        if !url.has_database() {
            return Err(failure::invalid_url("the URL has no database name"));
        }

        Ok(Self {
            dialect: url.dialect,
            pool: Pool::new(url),
            reads: Batcher::default(),
            claims: Batcher::default(),
            expects_rows: AtomicBool::new(false),
        })
    }

    /// Sets the password. By default, PostgreSQL uses `PGPASSWORD` or the password file of libpq.
    #[must_use]
    pub fn password(mut self, password: impl Into<String>) -> Self {
        self.pool.password = Some(password.into());
        self
    }

    /// Reads the password from `file` for every new connection, so that it can be rotated. While
    /// the file is unusable, [`password`](Self::password) applies.
    #[must_use]
    pub fn password_file(mut self, file: impl Into<PathBuf>) -> Self {
        self.pool.password_file = Some(file.into());
        self
    }

    /// Returns the statement that creates the table.
    pub fn create_statement(&self) -> &'static str {
        self.dialect.create_table()
    }

    /// Returns whether the table exists.
    ///
    /// # Errors
    ///
    /// Fails if the server is unavailable, if it or the table could lose a watermark, or if the
    /// user could not log in after a restart of the server.
    pub async fn has_table(&self, deadline: Instant) -> Result<bool, StoreError> {
        let response = self.request(NO_OPERATION, deadline).await?;
        if self.dialect == Dialect::MySql && self.login_relies_on_cache(deadline).await {
            return Err(failure::unsupported(login::SOCKET_NEEDS_TLS));
        }

        match response.state.as_str() {
            "missing" => Ok(false),
            state => failure::check_state(state).map(|()| true),
        }
    }

    /// Returns whether this user can log in to MySQL only while the server has the password cached.
    async fn login_relies_on_cache(&self, deadline: Instant) -> bool {
        let Ok(login) = self.request(MYSQL_LOGIN, deadline).await else { return false };
        let [cipher, client, user] = &login.rows[..] else { return false };

        let is_unencrypted_socket = cipher.text.is_empty() && client.text == "localhost";
        is_unencrypted_socket && user.text.contains("'caching_sha2_password' AS")
    }

    /// Creates the table unless it exists.
    ///
    /// # Errors
    ///
    /// Fails like [`has_table`](Self::has_table), or if the user may not create the table. In
    /// PostgreSQL, it also fails if another schema has the table, unless the URL sets the search
    /// path or the role has a schema of its own.
    pub async fn create_table(&self, deadline: Instant) -> Result<(), StoreError> {
        self.expects_rows.store(false, Relaxed);
        // `IF NOT EXISTS` looks only at the first schema of the search path.
        if self.has_table(deadline).await? {
            return Ok(());
        }
        let others = self.other_schemas(deadline).await?;
        if !others.role_has_own {
            others.check_none()?;
        }

        let created = self.request(self.create_statement(), deadline).await;

        // In PostgreSQL, one of two concurrent statements fails despite `IF NOT EXISTS`.
        if self.has_table(deadline).await? {
            return Ok(());
        }
        created?;
        Err(failure::missing())
    }

    /// Runs a statement, and returns the state of the server and the statement's rows.
    async fn request(&self, sql: &str, deadline: Instant) -> Result<Response, StoreError> {
        let timeout = deadline.saturating_duration_since(Instant::now());
        let response = self.pool.run(&self.dialect.checked(sql, timeout), deadline).await?;

        let mut rows = response.into_iter();
        let state = rows.next().map_or_default(|row| row.text);
        self.leave_replica(&state);
        Ok(Response { state, rows: rows.collect() })
    }

    /// Runs a statement, and fails unless its result can be trusted.
    async fn run(&self, sql: &str, deadline: Instant) -> Result<Vec<Row>, StoreError> {
        let Response { state, rows } = self.request(sql, deadline).await?;
        self.expects_rows.fetch_or(!rows.is_empty(), Relaxed);
        failure::check_state(&state)?;
        Ok(rows)
    }

    /// Like [`run`](Self::run), for an operation that shares its request with others.
    async fn run_shared(
        &self,
        operation: Operation,
        deadline: Instant,
    ) -> Result<Answer, StoreError> {
        let batcher = if operation.claim.is_some() { &self.claims } else { &self.reads };
        let answer = batcher.run(&self.pool, operation, deadline).await?;
        self.leave_replica(&answer.state);
        self.expects_rows.fetch_or(answer.found.iter().any(|rows| !rows.is_empty()), Relaxed);
        failure::check_state(&answer.state)?;
        Ok(answer)
    }

    /// Reconnects if `state` is that of a replica. After a failover, a new connection may reach
    /// the new primary.
    fn leave_replica(&self, state: &str) {
        if failure::is_replica(state) {
            self.pool.reconnect();
        }
    }
}

impl WatermarkStore for SqlWatermarks {
    fn watermark_location(&self) -> String {
        self.pool.url.location.clone()
    }

    fn watermark_address(&self) -> Option<&str> {
        Some(&self.pool.url.address)
    }

    fn other_spellings(&self) -> &[String] {
        &self.pool.url.other_spellings
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        Box::pin(async move {
            let read = Operation { claim: None, reads: vec![(scope.to_owned(), name.clone())] };
            let answer = self.run_shared(read, deadline).await?;
            answer.found.iter().flatten().map(|text| text.parse()).collect()
        })
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let sql =
            self.dialect.raise(scope, name.as_str(), &watermark, self.expects_rows.load(Relaxed));
        Box::pin(async move { self.run(&sql, deadline).await.map(drop) })
    }

    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        Box::pin(async move {
            let mut names = Vec::new();
            loop {
                let sql = self.dialect.page(scope, names.last());
                let page = self.run(&sql, deadline).await?;
                if page.is_empty() {
                    // A name has one row for each lineage.
                    names.dedup();
                    return Ok(names);
                }

                for row in page {
                    names.push(stored_name(&row.label)?);
                }
            }
        })
    }

    fn read_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        names: &'a [&'a SequenceName],
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            let page = self.run(&self.dialect.select_many(scope, names), deadline).await?;
            page.iter().map(named_watermark).collect()
        })
    }

    fn raise_many_watermarks<'a>(
        &'a self,
        scope: &'a str,
        watermarks: &'a [(&'a SequenceName, DurableWatermark)],
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let sql = self.dialect.raise_many(scope, watermarks, self.expects_rows.load(Relaxed));
        Box::pin(async move {
            let Some(sql) = sql else { return Ok(()) };
            self.run(&sql, deadline).await.map(drop)
        })
    }

    fn batch_size(&self) -> usize {
        BATCH
    }

    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            let page = self.run(&self.dialect.page(scope, after), deadline).await?;
            page.iter().map(named_watermark).collect()
        })
    }

    fn check_only_table(&self, deadline: Instant) -> StoreFuture<'_, ()> {
        Box::pin(async move { self.other_schemas(deadline).await?.check_none() })
    }

    fn claims(&self) -> Option<&dyn Claims> {
        Some(self)
    }

    fn server(&self) -> Option<u64> {
        self.pool.server()
    }

    fn epoch(&self, _: Instant) -> StoreFuture<'_, u64> {
        Box::pin(std::future::ready(Ok(self.pool.epoch())))
    }
}

impl Claims for SqlWatermarks {
    fn claim<'a>(&'a self, claim: &'a Claim<'a>, deadline: Instant) -> StoreFuture<'a, Claimed> {
        Box::pin(async move {
            let reads = claim.reads.iter().map(|(scope, name)| (scope.clone(), (*name).clone()));
            let write = self.dialect.claim(claim, self.expects_rows.load(Relaxed));
            let operation = Operation { claim: Some(write), reads: reads.collect() };
            let answer = self.run_shared(operation, deadline).await?;

            // If the pool repeats a claim that was stored, the repetition stores nothing. The
            // caller then does not use the range, which is safe.
            let parse = |texts: &Vec<String>| texts.iter().map(|text| text.parse()).collect();
            answer.is_stored.then(|| answer.found.iter().map(parse).collect()).transpose()
        })
    }
}

impl fmt::Debug for SqlWatermarks {
    /// Omits the connection details, which include the password.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("SqlWatermarks")
            .field("location", &self.pool.url.location)
            .finish_non_exhaustive()
    }
}

fn named_watermark(row: &Row) -> Result<(SequenceName, DurableWatermark), StoreError> {
    Ok((stored_name(&row.label)?, row.text.parse()?))
}

/// Validates a name in the table. A scan must not skip its watermark.
fn stored_name(bytes: &[u8]) -> Result<SequenceName, StoreError> {
    str::from_utf8(bytes).ok().and_then(|name| SequenceName::new(name).ok()).ok_or_else(|| {
        let message = format!("`{}` is not a valid sequence name", bytes.escape_ascii());
        StoreError::new(StoreErrorKind::Corrupt, message)
            .with_hint("no client wrote this row; delete it from the `lseq_watermarks` table")
    })
}
