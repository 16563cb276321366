//! A counter as an application would write it: a serial read, then a conditional write.

use std::sync::Arc;
use std::time::Duration;

use lamport_seq::__private::boxed;
use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::errors::ExecutionError;
use lamport_seq::store::cql::scylla::statement::prepared::PreparedStatement;
use lamport_seq::store::cql::scylla::statement::{Consistency, SerialConsistency};
use lamport_seq::store::cql::scylla::value::{CqlValue, Row};
use tokio::time::{Instant, sleep};

use crate::error::Error;

/// The range of the exponential backoff. Without one, the callers of a hot key starve each other.
const MIN_BACKOFF_MS: u64 = 8;
const MAX_BACKOFF_MS: u64 = 1024;

type DriverError = Box<dyn std::error::Error + Send + Sync>;

pub(super) struct Baseline {
    session: Arc<Session>,
    read: PreparedStatement,
    insert: PreparedStatement,
    update: PreparedStatement,
    timeout: Duration,
}

impl Baseline {
    /// Creates `table` in the store's keyspace and prepares the statements.
    #[boxed]
    pub(super) async fn create(
        store: &CqlStore,
        table: &str,
        timeout: Duration,
    ) -> Result<Self, Error> {
        let session = store.session();
        let table = store.table(table);
        let create = format!("CREATE TABLE {table} (name text PRIMARY KEY, value bigint)");
        session.query_unpaged(create, ()).await.map_err(|error| Error::Baseline(error.into()))?;

        let read = format!("SELECT value FROM {table} WHERE name = ?");
        let insert = format!("INSERT INTO {table} (name, value) VALUES (?, 1) IF NOT EXISTS");
        let update = format!("UPDATE {table} SET value = ? WHERE name = ? IF value = ?");
        Ok(Self {
            session: session.clone(),
            read: prepare(store, read, Consistency::Serial).await?,
            insert: prepare(store, insert, Consistency::Quorum).await?,
            update: prepare(store, update, Consistency::Quorum).await?,
            timeout,
        })
    }

    #[boxed]
    pub(super) async fn drop_table(store: &CqlStore, table: &str) -> Result<(), ExecutionError> {
        let statement = format!("DROP TABLE IF EXISTS {}", store.table(table));
        store.session().query_unpaged(statement, ()).await.map(drop)
    }

    /// Increments the counter, retrying until the timeout. An unknown outcome leaves a gap.
    #[boxed]
    pub(super) async fn next_id(&self, key: &str) -> Result<i64, Error> {
        let deadline = Instant::now() + self.timeout;
        let mut backoff = MIN_BACKOFF_MS;
        loop {
            match self.attempt(key).await {
                Ok(id) => return Ok(id),
                Err(error) if Instant::now() >= deadline => return Err(Error::Baseline(error)),
                Err(_) => sleep(Duration::from_millis(fastrand::u64(..backoff))).await,
            }
            backoff = MAX_BACKOFF_MS.min(backoff * 2);
        }
    }

    async fn attempt(&self, key: &str) -> Result<i64, DriverError> {
        let Self { session, read, insert, update, .. } = self;
        let rows = session.execute_unpaged(read, (key,)).await?.into_rows_result()?;
        let (id, response) = match rows.maybe_first_row::<(i64,)>()? {
            Some((last,)) => {
                (last + 1, session.execute_unpaged(update, (last + 1, key, last)).await?)
            }
            None => (1, session.execute_unpaged(insert, (key,)).await?),
        };
        match response.into_rows_result()?.first_row::<Row>()?.columns.first() {
            Some(Some(CqlValue::Boolean(true))) => Ok(id),
            _ => Err("another caller changed the row".into()),
        }
    }
}

async fn prepare(
    store: &CqlStore,
    cql: String,
    consistency: Consistency,
) -> Result<PreparedStatement, Error> {
    let prepared = store.session().prepare(cql).await;
    let mut statement = prepared.map_err(|error| Error::Baseline(error.into()))?;
    statement.set_consistency(consistency);
    statement.set_serial_consistency(Some(SerialConsistency::Serial));
    statement.set_request_timeout(Some(store.request_timeout()));
    Ok(statement)
}
