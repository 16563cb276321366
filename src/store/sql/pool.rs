//! A small pool of connections.
//!
//! The driver's pool tests each connection with an extra round trip, hides the cause of a failure to
//! connect, and keeps a connection whose request was abandoned.
//!
//! Closing a connection does not end a session that waits for a standby, a lock or a disk. To leave
//! the server's connections to its applications, an abandoned request keeps its place in the pool
//! until the server lists it as stalled, and no connection is added while many requests are.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, timeout_at};

use super::connection::{Connection, Row, Server};
use super::dialect::Dialect;
use super::failure;
use crate::runtime::concurrent::{spawn, spawn_blocking};
use crate::runtime::{self, boxed, lock};
use crate::store::{StoreError, StoreErrorKind};
use crate::text;

const MAX_CONNECTIONS: usize = 8;
/// Older connections are not reused, because a firewall may have dropped them silently.
const MAX_IDLE: Duration = Duration::from_secs(60);
const MAX_PASSWORD_FILE: u64 = 64 * 1024;
/// The time after which [`Dialect::stalled_requests`] is sure to list a request.
const STALLED_AFTER: Duration = Duration::from_millis(2500);

pub(super) struct Pool {
    dialect: Dialect,
    url: String,
    pub(super) password: Option<String>,
    pub(super) password_file: Option<PathBuf>,
    permits: Arc<Semaphore>,
    /// Unused connections, and when each was last used.
    idle: Arc<Mutex<Vec<(Connection, Instant)>>>,
}

impl Pool {
    /// Creates an empty pool. `url` is the part of the URL after its scheme.
    pub(super) fn new(dialect: Dialect, url: &str) -> Self {
        let (url, permits) = (url.to_owned(), Arc::new(Semaphore::new(MAX_CONNECTIONS)));
        Self { dialect, url, password: None, password_file: None, permits, idle: Arc::default() }
    }

    /// Runs SQL that is safe to repeat. A connection is closed if its request fails.
    #[boxed]
    pub(super) async fn run(&self, sql: &str, deadline: Instant) -> Result<Vec<Row>, StoreError> {
        let request = async {
            let permit = Arc::clone(&self.permits).acquire_owned().await;
            let permit = Arc::new(permit.map_err(failure::unavailable)?);
            if let Some(connection) = self.take_idle() {
                match self.run_on(connection, Arc::clone(&permit), sql, deadline).await {
                    // The server may have restarted since the connection was last used.
                    Err(error) if error.kind() == StoreErrorKind::Unknown => {}
                    result => return result,
                }
            }
            self.run_on(self.connect(deadline).await?, permit, sql, deadline).await
        };
        // A connection must not depend on the runtime of the caller that happened to open it.
        let result = timeout_at(deadline, runtime::in_background(Box::pin(request))).await;
        let result = result.unwrap_or_else(|_| Err(failure::timed_out()));
        if result.is_err() && Instant::now() >= deadline {
            self.close_idle();
        }
        result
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

    /// Runs `sql` in a task, which keeps `permit` even if the caller gives up.
    async fn run_on(
        &self,
        mut connection: Connection,
        permit: Arc<OwnedSemaphorePermit>,
        sql: &str,
        deadline: Instant,
    ) -> Result<Vec<Row>, StoreError> {
        let (sql, idle) = (sql.to_owned(), Arc::clone(&self.idle));
        let task = spawn(async move {
            let _permit = permit;
            let end = deadline.max(Instant::now() + STALLED_AFTER);
            let rows = timeout_at(end, connection.run(&sql)).await;
            let rows = rows.map_err(|_| failure::timed_out())??;
            lock(&idle).push((connection, Instant::now()));
            Ok(rows)
        });
        task.await.map_err(failure::unavailable)?
    }

    #[boxed]
    async fn connect(&self, deadline: Instant) -> Result<Connection, StoreError> {
        let password = self.read_password(deadline).await.or_else(|| self.password.clone());
        let server = Server::parse(self.dialect, &self.url)?;
        let mut connection = server.connect(password.as_deref()).await?;
        match connection.run(self.dialect.stalled_requests()).await {
            Ok(stalled) if stalled.len() >= MAX_CONNECTIONS => Err(failure::stalled()),
            Err(error) if error.kind() == StoreErrorKind::Unknown => Err(error),
            // The user may not be allowed to list sessions.
            _ => Ok(connection),
        }
    }

    /// Reads the password file, which may have been rotated. Returns `None` if it is unusable.
    async fn read_password(&self, deadline: Instant) -> Option<String> {
        let file = self.password_file.clone()?;
        let timeout = deadline.saturating_duration_since(Instant::now()) / 2;
        let read = move || text::read(&file, MAX_PASSWORD_FILE, timeout);
        let contents = spawn_blocking(read).await.ok()?.ok()?;
        text::password(&contents).ok().map(str::to_owned)
    }
}
