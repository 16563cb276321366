//! A small pool of connections.
//!
//! The driver's pool tests each connection with an extra round trip, hides the cause of a failure
//! to connect, and keeps a connection whose request was abandoned.
//!
//! Closing a connection does not end a session that waits for a standby, a lock or a disk. To leave
//! the server's connections to its applications, an abandoned request keeps its place in the pool
//! until the server lists it as stalled, and no connection is added while many requests are.

use std::path::PathBuf;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::connection::{Connection, Row};
use super::dialect::{Dialect, NO_OPERATION};
use super::failure;
use super::server_url::ServerUrl;
use crate::runtime::concurrent::{spawn, spawn_blocking};
use crate::runtime::{self, boxed, lock};
use crate::store::watermark::crc;
use crate::store::{StoreError, StoreErrorKind};
use crate::text;

const MAX_CONNECTIONS: usize = 8;
/// Older connections are not reused, because a firewall may have dropped them silently.
const MAX_IDLE: Duration = Duration::from_secs(60);
/// All connections but one are closed once they have been unused for this long.
const SURPLUS_AFTER: Duration = Duration::from_secs(2);
/// How long the pool stays smaller after it has failed to add a connection.
const SHRINK_FOR: Duration = Duration::from_secs(2);
/// How often a new connection shows where the URL leads. An old primary may keep the others open.
const RESOLVE_INTERVAL: Duration = Duration::from_secs(5);
const MAX_PASSWORD_FILE: u64 = 64 * 1024;
/// The time after which [`Dialect::stalled_requests`] is sure to list a request.
const STALLED_AFTER: Duration = Duration::from_millis(2500);

/// Clones share their connections.
#[derive(Clone)]
pub(super) struct Pool {
    pub(super) dialect: Dialect,
    pub(super) url: Arc<ServerUrl>,
    pub(super) password: Option<String>,
    pub(super) password_file: Option<PathBuf>,
    permits: Arc<Semaphore>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// Unused connections. The one that was used last is at the end.
    idle: Vec<Idle>,
    /// Changes when the pool discards its connections. A connection is not reused if this has
    /// changed during its request.
    generation: u64,
    /// The server that has responded last.
    server: Option<u64>,
    /// Counts the changes of server and the failed connections, which tell clients that writes may
    /// have been lost.
    epoch: u64,
    /// When the pool last began to check where the URL leads.
    resolved: Option<Instant>,
    /// Whether a task is closing the surplus connections.
    is_trimming: bool,
    /// Has one more reference for each request that is opening or using a connection.
    active: Arc<()>,
}

struct Idle {
    connection: Connection,
    since: Instant,
}

/// A request's permit to use one connection.
struct Place {
    permit: OwnedSemaphorePermit,
    /// Counts the request in [`State::active`].
    _active: Arc<()>,
}

impl State {
    fn reconnect(&mut self) {
        self.idle.clear();
        self.generation += 1;
    }

    /// Notes which server has sent `rows`, and keeps no connection to another (S35).
    fn observe(&mut self, rows: &[Row]) {
        let Some(Row { label: identity, .. }) = rows.first() else { return };
        // A server reports no identity while its table is missing.
        if identity.is_empty() {
            return;
        }

        let server = crc(&identity.escape_ascii().to_string());
        let previous = self.server.replace(server);
        if previous.is_some_and(|previous| previous != server) {
            self.epoch += 1;
            self.reconnect();
        }
    }
}

impl Pool {
    /// Creates an empty pool.
    pub(super) fn new(url: ServerUrl) -> Self {
        Self {
            dialect: url.dialect,
            url: Arc::new(url),
            password: None,
            password_file: None,
            permits: Arc::new(Semaphore::new(MAX_CONNECTIONS)),
            state: Arc::default(),
        }
    }

    /// Runs [checked](Dialect::checked) SQL that is safe to repeat.
    /// A connection is closed if its request fails.
    #[boxed]
    pub(super) async fn run(&self, sql: &str, deadline: Instant) -> Result<Vec<Row>, StoreError> {
        let request = self.run_on_any(sql, deadline);
        // A connection must not depend on the runtime of the caller that happened to open it.
        let result = timeout_at(deadline, runtime::in_background(Box::pin(request))).await;
        let result = result.unwrap_or_else(|_| Err(failure::timed_out()));

        // After a timeout, the other connections may lead to a dead server too.
        if result.is_err() && Instant::now() >= deadline {
            self.reconnect();
        }
        result
    }

    /// Runs `sql` on an idle connection. If there is none, or it has failed, opens a new one.
    async fn run_on_any(&self, sql: &str, deadline: Instant) -> Result<Vec<Row>, StoreError> {
        loop {
            let place = self.wait_for_place().await?;

            if let Some(connection) = self.take_idle() {
                self.resolve_if_due();
                match self.run_on(connection, Arc::clone(&place), sql, deadline).await {
                    // The server may have restarted since the connection was last used, so try a
                    // new one below. Unless the request has just run out of time, a new epoch tells
                    // the client that the server may have lost writes.
                    Err(error) if error.kind() == StoreErrorKind::Unknown => {
                        if Instant::now() < deadline {
                            lock(&self.state).epoch += 1;
                        }
                    }
                    result => return result,
                }
            }

            match self.open(deadline).await {
                Ok(connection) => {
                    // This fails if the server already has too many stalled requests.
                    let connection = self.admit(connection).await?;
                    return self.run_on(connection, place, sql, deadline).await;
                }
                // If the pool has another connection, try again with that one.
                Err(error) => self.shrink(place, error)?,
            }
        }
    }

    async fn wait_for_place(&self) -> Result<Arc<Place>, StoreError> {
        let permit =
            Arc::clone(&self.permits).acquire_owned().await.map_err(failure::unavailable)?;
        let active = Arc::clone(&lock(&self.state).active);
        Ok(Arc::new(Place { permit, _active: active }))
    }

    /// Handles a failure to connect, as at the server's connection limit. If the pool has another
    /// connection, takes `place` out of use for a while, so that requests wait for that one.
    fn shrink(&self, place: Arc<Place>, error: StoreError) -> Result<(), StoreError> {
        // Keep only the permit, so that this request no longer counts as active.
        let permit = Arc::into_inner(place).map(|place| place.permit);

        let state = lock(&self.state);
        let has_another = !state.idle.is_empty() || Arc::strong_count(&state.active) > 1;
        if !has_another || !error.is_transient() {
            return Err(error);
        }

        runtime::spawn(async move {
            sleep(SHRINK_FOR).await;
            drop(permit);
        });
        Ok(())
    }

    /// Stops using the open connections, so that the next request resolves the server's name again.
    pub(super) fn reconnect(&self) {
        lock(&self.state).reconnect();
    }

    pub(super) fn server(&self) -> Option<u64> {
        lock(&self.state).server
    }

    pub(super) fn epoch(&self) -> u64 {
        lock(&self.state).epoch
    }

    /// Checks where the URL leads, in a task for which no request waits.
    fn resolve_if_due(&self) {
        let mut state = lock(&self.state);
        let now = Instant::now();
        let last_resolved = *state.resolved.get_or_insert(now);
        if now < last_resolved + RESOLVE_INTERVAL {
            return;
        }
        state.resolved = Some(now);

        let pool = self.clone();
        let deadline = now + RESOLVE_INTERVAL;
        // A failure, as at the server's connection limit, says nothing about the open connections.
        runtime::spawn(async move { drop(timeout_at(deadline, pool.resolve(deadline)).await) });
    }

    async fn resolve(&self, deadline: Instant) -> Result<(), StoreError> {
        let mut connection = self.admit(self.open(deadline).await?).await?;
        let rows = connection.run(&self.dialect.checked(NO_OPERATION, RESOLVE_INTERVAL)).await?;
        lock(&self.state).observe(&rows);
        connection.close().await
    }

    fn take_idle(&self) -> Option<Connection> {
        let mut state = lock(&self.state);
        state.idle.retain(|idle| idle.since.elapsed() < MAX_IDLE);
        state.idle.pop().map(|idle| idle.connection)
    }

    /// Runs `sql`, and returns the connection to the pool if it succeeds. The request runs in a
    /// task, which keeps its `place` in the pool even if the caller gives up.
    async fn run_on(
        &self,
        mut connection: Connection,
        place: Arc<Place>,
        sql: &str,
        deadline: Instant,
    ) -> Result<Vec<Row>, StoreError> {
        let sql = sql.to_owned();
        let shared = Arc::clone(&self.state);
        let generation = lock(&shared).generation;

        let task = spawn(async move {
            // An abandoned request still occupies a session on the server. Hold its place until it
            // ends or the server lists it as stalled, after which `admit` limits new connections.
            let _place = place;
            let end = deadline.max(Instant::now() + STALLED_AFTER);
            let rows = timeout_at(end, connection.run(&sql)).await;
            let rows = rows.map_err(|_| failure::timed_out())??;

            let mut state = lock(&shared);
            state.observe(&rows);
            // If the pool has reconnected meanwhile, this connection may lead to an old primary.
            if state.generation == generation {
                state.idle.push(Idle { connection, since: Instant::now() });
            }
            // Start a task that closes the surplus idle connections, unless one is running.
            if state.idle.len() > 1 && !state.is_trimming {
                state.is_trimming = true;
                runtime::spawn(trim(Arc::downgrade(&shared)));
            }
            Ok(rows)
        });
        task.await.map_err(failure::unavailable)?
    }

    #[boxed]
    async fn open(&self, deadline: Instant) -> Result<Connection, StoreError> {
        let password = self.read_password(deadline).await.or_else(|| self.password.clone());
        Connection::open(&self.url, password.as_deref()).await
    }

    /// Returns a new connection, unless the server has too many stalled requests.
    #[boxed]
    async fn admit(&self, mut connection: Connection) -> Result<Connection, StoreError> {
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

        // A pipe that has already supplied the password would block a thread forever.
        let may_be_pipe = self.password.is_none();
        let read = move || {
            if !may_be_pipe && !file.is_file() {
                return None;
            }
            text::read(&file, MAX_PASSWORD_FILE, timeout).ok()
        };

        let Ok(Some(contents)) = spawn_blocking(read).await else { return None };
        text::password(&contents).ok().map(str::to_owned)
    }
}

/// Closes unused connections until at most one is idle, or the pool is dropped.
async fn trim(pool: Weak<Mutex<State>>) {
    loop {
        sleep(SURPLUS_AFTER / 2).await;
        let Some(pool) = pool.upgrade() else { return };
        let mut state = lock(&pool);

        while state.idle.len() > 1 && state.idle[0].since.elapsed() >= SURPLUS_AFTER {
            let connection = state.idle.remove(0).connection;
            runtime::spawn(async move { drop(timeout(SURPLUS_AFTER, connection.close()).await) });
        }

        if state.idle.len() <= 1 {
            state.is_trimming = false;
            return;
        }
    }
}
