//! A correct but naive baseline: compare-and-set with default routing and no backoff.

use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use lamport_seq::__private::cql::CqlStoreExt as _;
use lamport_seq::__private::{boxed, lock};
use lamport_seq::Error;
use lamport_seq::store::cql::CqlStore;
use lamport_seq::store::cql::scylla::client::session::Session;
use lamport_seq::store::cql::scylla::response::query_result::QueryResult;
use lamport_seq::store::cql::scylla::statement::prepared::PreparedStatement;
use lamport_seq::store::cql::scylla::statement::{Consistency, SerialConsistency};
use lamport_seq::store::cql::scylla::value::{CqlValue, Row};
use lamport_seq::store::{Store as _, StoreError, StoreErrorKind};
use uuid::Uuid;

use super::{Reservations, Trial};

/// A client of a sequence with an increment of 1.
#[derive(Clone)]
pub(crate) struct Naive {
    shared: Arc<Shared>,
    reservations: Arc<Mutex<Reservations>>,
    seen: LastRow,
}

/// The row as it was last read.
#[derive(Clone, Copy, Default)]
struct LastRow {
    node: Uuid,
    value: i64,
    created: Uuid,
}

/// The session and prepared statements shared by all clients of a process.
struct Shared {
    session: Arc<Session>,
    location: Arc<str>,
    write: PreparedStatement,
    read: PreparedStatement,
    name: String,
    block: i64,
    timeout: Duration,
}

impl Naive {
    /// Prepares the statements of the naive baseline, a plain compare-and-set loop on the
    /// sequence's row, and returns its first client.
    #[boxed]
    pub(crate) async fn open(trial: &Trial, store: &CqlStore) -> Result<Self, Error> {
        let cql = "UPDATE {table} SET node = ?, value = ? WHERE name = ? IF value = ? AND node = ? \
                   AND created = ?";
        let mut write = prepare(store, cql).await?;
        write.set_consistency(Consistency::Quorum);
        write.set_serial_consistency(Some(SerialConsistency::Serial));
        write.set_request_timeout(Some(Duration::from_secs(3)));

        // Read the same columns as the library, for a fair comparison.
        let cql = "SELECT node, value, created, start_value, increment_by, min_value, max_value, \
                   strict, retired, WRITETIME(node), WRITETIME(value) FROM {table} WHERE name = ?";
        let mut read = prepare(store, cql).await?;
        read.set_consistency(Consistency::Serial);

        let shared = Shared {
            session: store.session().clone(),
            location: store.location().into(),
            write,
            read,
            name: trial.sequence.clone(),
            block: trial.block.unwrap_or(1).try_into().unwrap_or(i64::MAX),
            timeout: trial.timeout,
        };
        Ok(Self {
            shared: Arc::new(shared),
            reservations: Arc::default(),
            seen: LastRow::default(),
        })
    }

    /// Returns a client that shares the statements but has its own counters.
    pub(crate) fn sibling(&self) -> Self {
        Self { reservations: Arc::default(), ..self.clone() }
    }

    pub(crate) fn reservations(&self) -> Reservations {
        *lock(&self.reservations)
    }

    fn count(&self, add: impl FnOnce(&mut Reservations)) {
        add(&mut lock(&self.reservations));
    }

    /// Retries until a reservation succeeds or the timeout expires. Returns its first and last ID.
    #[boxed]
    pub(crate) async fn reserve(&mut self) -> Result<(i64, i64), Error> {
        let began = Instant::now();
        let timeout = self.shared.timeout;
        let location = self.shared.location.clone();
        tokio::time::timeout(timeout, self.retry_until_owned())
            .await
            .map_err(|_| Error::Unavailable { location, waited: began.elapsed(), source: None })
    }

    /// Repeats a compare-and-set until it reserves a block, and returns the first and last ID.
    async fn retry_until_owned(&mut self) -> (i64, i64) {
        let Shared { session, write, name, block, .. } = &*self.shared.clone();
        // A nil UUID means that this client has not read the row yet.
        if self.seen.created.is_nil() {
            self.refresh().await;
        }

        loop {
            let LastRow { node, value, created } = self.seen;
            // Each attempt writes its own UUID to the `node` column, so that it can be recognized.
            let attempt = Uuid::new_v4();
            let target = value + block;
            let bound = (attempt, target, name, value, node, created);
            let response = session.execute_unpaged(write, bound).await;
            // The library reads the row after each write too.
            self.refresh().await;

            let is_owned = if let Ok(response) = response {
                let applied = row(response).and_then(|row| row.columns[0].as_ref()?.as_boolean());
                let applied = applied == Some(true);
                self.count(|all| if applied { all.applied += 1 } else { all.conflicts += 1 });
                applied
            } else {
                // The write may have been applied despite the error. The block belongs to this
                // client only if the row that was just read shows this attempt.
                self.count(|all| all.unknown += 1);
                (self.seen.node, self.seen.value) == (attempt, target)
            };
            if is_owned {
                return (value + 1, target);
            }
        }
    }

    /// Reads the row, retrying until that succeeds.
    async fn refresh(&mut self) {
        let Shared { session, read, name, .. } = &*self.shared;
        loop {
            let response = session.execute_unpaged(read, (name,)).await;
            if let Some(seen) = response.ok().and_then(row).as_ref().and_then(LastRow::of) {
                self.seen = seen;
                return;
            }
            // Yield so that the timeout can fire even if every read fails immediately.
            tokio::task::yield_now().await;
        }
    }
}

/// Prepares a statement in which `{table}` stands for the store's `counters` table.
async fn prepare(store: &CqlStore, cql: &str) -> Result<PreparedStatement, Error> {
    let cql = cql.replace("{table}", &store.table("counters"));
    store.session().prepare(cql).await.map_err(|error| {
        let message = "cannot prepare the statements for naive mode";
        let source = StoreError::new(StoreErrorKind::Refused, message).with_source(error);
        Error::Refused { location: store.location().into(), source }
    })
}

fn row(response: QueryResult) -> Option<Row> {
    response.into_rows_result().ok()?.single_row().ok()
}

impl LastRow {
    fn of(row: &Row) -> Option<Self> {
        let uuid = |index: usize| row.columns.get(index)?.as_ref()?.as_uuid();
        let value = row.columns.get(1)?.as_ref().and_then(CqlValue::as_bigint)?;
        Some(Self { node: uuid(0)?, value, created: uuid(2)? })
    }
}
