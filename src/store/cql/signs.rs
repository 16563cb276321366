//! Reads the signs of a restore from the system tables (S43).
//!
//! The polls for restarts (S24) already ask every node, so they fetch its truncation times too. The
//! tables are read again only when a poll shows another schema.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures_util::future::try_join3;
use scylla::statement::Consistency;
use scylla::value::CqlTimestamp;
use tokio::time::Instant;
use uuid::Uuid;

use super::failure::is_select_denied;
use super::schema::query::{Query, first_response};
use super::tables::Tables;
use super::{CqlStore, identify};
use crate::runtime::lock;
use crate::store::record::time;
use crate::store::{
    Nodes, SignSource, Signs, StoreError, StoreErrorKind, StoreFuture, Table, Truncation,
};
use crate::values::SequenceName;

/// The tables whose restore can repeat an ID, in the order of [`Signs::tables`].
const WATCHED: [&str; 3] = [Tables::COUNTERS, Tables::SEQUENCES, Tables::CEILINGS];

/// How long a poll serves for the signs. A reservation has always had one within this time (S24).
const POLL_LIFETIME: Duration = Duration::from_secs(3);

/// How long a poll for the signs alone waits for a node.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

const NO_RESPONSE: &str = "no node responds to tell whether the store was restored";

/// ScyllaDB keeps its truncations here instead of in `system.local`. A role needs a grant for this.
const SCYLLADB_TRUNCATIONS: &str = "SELECT table_uuid, truncated_at FROM system.truncated";

/// What one node shows of a restore.
#[derive(Debug)]
pub(super) struct Report {
    schema_version: Option<Uuid>,
    /// The Unix time in milliseconds of each truncated table, by its ID, unless they are
    /// unreadable.
    truncated_at: Option<BTreeMap<Uuid, i64>>,
}

impl Report {
    /// Decodes the columns of `system.local`.
    pub(super) fn new(schema_version: Option<Uuid>, records: &BTreeMap<Uuid, Vec<u8>>) -> Self {
        // A record ends in the time, after a position in the commit log.
        let millis = |record: &[u8]| Some(i64::from_be_bytes(*record.last_chunk()?));
        let times = records.iter().filter_map(|(id, record)| Some((*id, millis(record)?)));
        Self { schema_version, truncated_at: Some(times.collect()) }
    }

    fn truncation(&self, tables: &[Table]) -> Truncation {
        let Some(truncated_at) = &self.truncated_at else { return Truncation::Unknown };
        let times = tables.iter().filter_map(|table| truncated_at.get(&table.id));
        times.max().map_or(Truncation::Never, |millis| Truncation::At(time(*millis)))
    }
}

struct Poll {
    nodes: Nodes,
    reports: BTreeMap<Uuid, Report>,
    ended: Instant,
}

impl Poll {
    fn new(nodes: Nodes, reports: BTreeMap<Uuid, Report>) -> Arc<Self> {
        Arc::new(Self { nodes, reports, ended: Instant::now() })
    }
}

/// The tables as they were while the nodes reported these schema versions.
struct KnownTables {
    versions: BTreeSet<Option<Uuid>>,
    tables: Vec<Table>,
}

/// What the latest requests have shown of the signs.
#[derive(Default)]
pub(super) struct LatestSigns {
    poll: Mutex<Option<Arc<Poll>>>,
    /// Stays locked during the requests, so that concurrent callers share them.
    schema: tokio::sync::Mutex<Option<KnownTables>>,
    /// Whether the role may not read the truncations, so that polls no longer ask for them.
    is_denied: AtomicBool,
}

impl LatestSigns {
    /// Keeps the result of a poll, with the `reports` of the nodes that have responded.
    pub(super) fn remember(&self, nodes: &Nodes, reports: BTreeMap<Uuid, Report>) {
        *lock(&self.poll) = Some(Poll::new(nodes.clone(), reports));
    }

    /// Completes the `report` of the ScyllaDB node that responds to `query`.
    pub(super) async fn read_from_scylladb(&self, query: Query, report: &mut Report) {
        report.truncated_at = None;
        if self.is_denied.load(Ordering::Relaxed) {
            return;
        }
        match query.rows::<(Uuid, Option<CqlTimestamp>)>(SCYLLADB_TRUNCATIONS).await {
            Ok(rows) => {
                let times = rows.into_iter().filter_map(|(id, time)| Some((id, time?.0)));
                report.truncated_at = Some(times.collect());
            }
            Err(error) if is_select_denied(&error) => self.is_denied.store(true, Ordering::Relaxed),
            Err(error) => tracing::debug!(%error, "cannot read a node's truncations"),
        }
    }

    fn recent_poll(&self) -> Option<Arc<Poll>> {
        let poll = lock(&self.poll).clone();
        poll.filter(|poll| !poll.reports.is_empty() && poll.ended.elapsed() < POLL_LIFETIME)
    }
}

impl CqlStore {
    async fn current_signs(&self, deadline: Instant) -> Result<Signs, StoreError> {
        let mut schema = self.signs.schema.lock().await;
        let poll = self.poll_for_signs(deadline).await?;

        let versions = poll.reports.values().map(|report| report.schema_version).collect();
        let tables = match schema.as_ref().filter(|known| known.versions == versions) {
            Some(known) => known.tables.clone(),
            None => {
                let read = |query| read_tables(query, &self.executor.tables);
                let tables = first_response(&self.executor, deadline, read).await?;
                schema.insert(KnownTables { versions, tables }).tables.clone()
            }
        };

        let truncation = |node: &Uuid| {
            let report = poll.reports.get(node);
            (*node, report.map_or(Truncation::Unknown, |report| report.truncation(&tables)))
        };
        let truncations = poll.nodes.all.keys().map(truncation).collect();
        Ok(Signs { tables, truncations })
    }

    /// Returns a recent poll, and makes one if there is none.
    async fn poll_for_signs(&self, deadline: Instant) -> Result<Arc<Poll>, StoreError> {
        if let Some(poll) = self.signs.recent_poll() {
            return Ok(poll);
        }

        // A refused poll may lack the nodes' settings, which the next would take over.
        let latest = lock(&self.signs.poll).clone().filter(|poll| poll.nodes.refusal.is_none());
        let previous = latest.map_or_default(|poll| poll.nodes.clone());
        let nodes = self.poll_nodes(&previous, deadline.min(Instant::now() + POLL_TIMEOUT)).await;

        match (self.signs.recent_poll(), &nodes.refusal) {
            (Some(poll), _) => Ok(poll),
            (None, Some(error)) if error.is_transient() => Err(error.clone()),
            // No client reserves from nodes that cannot be watched, but operators must reach them.
            (None, Some(_)) => Ok(Poll::new(nodes, BTreeMap::new())),
            (None, None) => Err(StoreError::new(StoreErrorKind::NotApplied, NO_RESPONSE)),
        }
    }

    /// Reads `created_at` from a sequence's creation record.
    pub(super) async fn creation_time(
        &self,
        name: &SequenceName,
        consistency: Consistency,
        deadline: Instant,
    ) -> Result<Option<Duration>, StoreError> {
        let sequences = self.executor.tables.cql(Tables::SEQUENCES);
        let cql = format!("SELECT created_at FROM {sequences} WHERE name = ?");
        let query = Query::new(&self.executor, deadline).consistency(consistency);
        let rows: Vec<(Option<CqlTimestamp>,)> = query.rows_with(&cql, (name.as_str(),)).await?;
        Ok(rows.first().and_then(|(created_at,)| *created_at).map(|it| time(it.0)))
    }
}

/// Reads the watched tables from the node that responds to `query`.
async fn read_tables(query: Query, tables: &Tables) -> Result<Vec<Table>, StoreError> {
    let names = WATCHED.map(|table| tables.name(table));
    let filter = format!(
        "keyspace_name = '{}' AND table_name IN ('{}')",
        tables.keyspace,
        names.join("', '")
    );
    let ids = format!("SELECT table_name, id FROM system_schema.tables WHERE {filter}");
    // `ALTER TABLE` rewrites a table's own row, but not that of its partition key.
    let keys = format!(
        "SELECT table_name, WRITETIME(type) FROM system_schema.columns \
         WHERE {filter} AND column_name = 'name'"
    );

    let (server, ids, keys) = try_join3(
        identify::node(query.clone()),
        query.rows::<(String, Option<Uuid>)>(&ids),
        query.rows::<(String, Option<i64>)>(&keys),
    )
    .await?;
    let ids = BTreeMap::from_iter(ids);
    let keys = BTreeMap::from_iter(keys);

    let table = |name: &String| {
        let micros = keys.get(name).copied().flatten().filter(|_| server.keeps_creation_times());
        let created = micros.and_then(|it| it.try_into().ok()).map(Duration::from_micros);
        Some(Table { id: (*ids.get(name)?)?, created })
    };
    Ok(names.iter().filter_map(table).collect())
}

impl SignSource for CqlStore {
    fn read_signs(&self, deadline: Instant) -> StoreFuture<'_, Signs> {
        Box::pin(self.current_signs(deadline))
    }

    fn read_creation_time<'a>(
        &'a self,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Option<Duration>> {
        Box::pin(self.creation_time(name, Consistency::Quorum, deadline))
    }
}
