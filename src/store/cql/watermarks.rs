//! The `watermarks` table, which moves forward without Paxos or clocks.
//!
//! The watermarks of one lineage are clustered furthest first, and a write deletes only those
//! behind its own. The first row is therefore the maximum, whatever the order and timestamps of the
//! writes.
//!
//! Keys share 256 partitions per scope, because listing the sequences reads every partition of the
//! table. The `name` column holds the key's bucket, which selects one of those partitions, and
//! `lineage` holds the name of its row.
//!
//! The table also holds the journal, whose entries have the form of watermarks.

use std::sync::atomic::Ordering;

use tokio::time::Instant;
use uuid::Uuid;

use super::schema::query::Query;
use super::statements::Action;
use super::tables::Tables;
use super::{CqlStore, identify, schema};
use crate::runtime::concurrent::try_join_all;
use crate::runtime::lock;
use crate::store::watermark::key_scope::{bucket, is_key_scope, list_keys, stored_name};
use crate::store::{
    DurableWatermark, Store, StoreError, StoreErrorKind, StoreFuture, StoreIdentity, Upkeep,
    WatermarkStore, refused,
};
use crate::values::SequenceName;

const PAGE_SIZE: i32 = 1000;
/// The most rows that one query reads from a bucket. Each key has a range tombstone, whose two ends
/// count toward Cassandra's warning threshold of 1,000.
const BUCKET_PAGE: u16 = 400;
/// The most buckets that a scan reads concurrently.
const CONCURRENT_BUCKETS: usize = 64;

fn bucket_name(bucket: u8) -> String {
    format!("{bucket:02x}")
}

fn add_hint(error: StoreError) -> StoreError {
    if error.kind() != StoreErrorKind::Refused {
        return error;
    }
    error.with_hint(
        "create the `watermarks` table by running the `init` command on that store, and grant the \
         privileges in cql/grants.cql",
    )
}

impl CqlStore {
    /// Returns the cluster's name, and the name and ID of the `counters` table.
    pub(super) async fn read_identity(
        &self,
        deadline: Instant,
    ) -> Result<StoreIdentity, StoreError> {
        let executor = &self.executor;

        // The first call can use the ID from the schema check. By a later one, the table may have
        // been recreated.
        let known = if executor.is_identified.load(Ordering::Relaxed) {
            self.read_table_id(Tables::COUNTERS, deadline).await?
        } else {
            *lock(&executor.counters_id)
        };
        if known.is_none() {
            schema::check::check(executor, deadline).await?;
        }
        let instance = known.or(*lock(&executor.counters_id)).unwrap_or_default();
        executor.is_identified.store(true, Ordering::Relaxed);

        let cluster = identify::cluster_name(executor, deadline).await?;
        let keyspace = &executor.tables.keyspace;
        let table = executor.tables.name(Tables::COUNTERS);
        Ok(StoreIdentity::new(format!("{cluster}/{keyspace}.{table}"), instance))
    }

    /// Reads the current ID of a table, which may have been dropped or recreated.
    async fn read_table_id(
        &self,
        table: &str,
        deadline: Instant,
    ) -> Result<Option<Uuid>, StoreError> {
        let keyspace = &self.executor.tables.keyspace;
        let cql = format!(
            "SELECT id FROM system_schema.tables \
             WHERE keyspace_name = '{keyspace}' AND table_name = '{}'",
            self.executor.tables.name(table)
        );

        let rows: Vec<(Option<Uuid>,)> = Query::new(&self.executor, deadline).rows(&cql).await?;
        Ok(rows.first().and_then(|(id,)| *id))
    }

    /// Reads the watermark of a key, which has at most one in its scope.
    async fn read_key_watermark(
        &self,
        scope: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<DurableWatermark>, StoreError> {
        let values = (scope, bucket_name(bucket(name)), name.as_str());
        let read = self.executor.read(Action::ReadKeyWatermark, None, values, deadline);
        let rows: Vec<(String,)> = read.await.map_err(add_hint)?;
        rows.iter().map(|(watermark,)| watermark.parse()).collect()
    }

    /// Reads the furthest watermark of each lineage.
    pub(super) async fn read_lineages(
        &self,
        action: Action,
        scope: &str,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<Vec<DurableWatermark>, StoreError> {
        let mut watermarks = Vec::new();
        let mut previous_lineage = String::new();

        // The first row of a lineage is its furthest, and deleted rows follow it. Each request
        // therefore reads one row and the next seeks past that lineage, so no tombstones are
        // scanned.
        loop {
            let values = (scope, name.as_str(), &previous_lineage);
            // The name is only a part of the partition key, so no routing key is passed.
            let read = self.executor.read(action, None, values, deadline);
            let mut rows: Vec<(String, String)> = read.await.map_err(add_hint)?;
            let Some((lineage, text)) = rows.pop() else { return Ok(watermarks) };

            let watermark: DurableWatermark = text.parse()?;
            watermarks.push(watermark);

            // An entry of the journal belongs to no instance, and has no other lineage.
            if scope.starts_with("journal/") && watermark.instance.is_nil() {
                return Ok(watermarks);
            }
            previous_lineage = lineage;
        }
    }

    /// Reads the names and watermarks that follow `after` in one bucket.
    async fn read_bucket(
        &self,
        scope: &str,
        bucket: u8,
        after: &str,
        deadline: Instant,
    ) -> Result<Vec<(String, String)>, StoreError> {
        let values = (scope, bucket_name(bucket), after, i32::from(BUCKET_PAGE));
        self.executor
            .read(Action::ScanKeyWatermarks, None, values, deadline)
            .await
            .map_err(add_hint)
    }

    /// Reads a page of the keys that follow `after`, as pairs of a name and an encoded watermark.
    /// The keys of a scope are spread over 256 partitions, which are read in order.
    async fn read_buckets(
        &self,
        scope: &str,
        after: Option<&SequenceName>,
        deadline: Instant,
    ) -> Result<Vec<(String, String)>, StoreError> {
        let limit = usize::from(BUCKET_PAGE);
        let first_bucket = after.map_or(0, bucket);
        let mut buckets = first_bucket..=u8::MAX;
        let mut buckets_read = 0;
        let mut page = Vec::new();

        // Each round reads as many buckets as all earlier rounds together. That gets through an
        // empty scope quickly, and reads few surplus rows of a full one.
        while page.len() < limit && !buckets.is_empty() {
            let concurrency = buckets_read.clamp(1, CONCURRENT_BUCKETS);
            let reads = buckets.by_ref().take(concurrency).map(|bucket| {
                let start = match after {
                    Some(name) if bucket == first_bucket => name.as_str(),
                    _ => "",
                };
                self.read_bucket(scope, bucket, start, deadline)
            });

            for rows in try_join_all(reads).await? {
                // Discard the buckets after the page is full. A bucket whose read was cut off at
                // the limit always fills it, so the next page continues in that bucket.
                if page.len() < limit {
                    page.extend(rows);
                }
                buckets_read += 1;
            }
        }
        Ok(page)
    }
}

impl WatermarkStore for CqlStore {
    fn watermark_location(&self) -> String {
        self.location()
    }

    fn read_watermarks<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<DurableWatermark>> {
        if is_key_scope(scope) {
            Box::pin(self.read_key_watermark(scope, name, deadline))
        } else {
            Box::pin(self.read_lineages(Action::ReadWatermark, scope, name, deadline))
        }
    }

    fn raise_watermark<'a>(
        &'a self,
        scope: &'a str,
        name: &'a SequenceName,
        watermark: DurableWatermark,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        Box::pin(async move {
            // Keys share partitions, so they use these two columns differently.
            let is_key = is_key_scope(scope);
            let partition = &if is_key { bucket_name(bucket(name)) } else { name.to_string() };
            let lineage = &if is_key { name.to_string() } else { watermark.lineage() };
            let position = watermark.position();
            let text = watermark.to_string();

            // The first five values insert the watermark, and the others delete those behind it.
            let values =
                (scope, partition, lineage, position, text, scope, partition, lineage, position);
            let sent =
                self.executor.send(Action::RaiseWatermark, None, &values, None, deadline).await;
            sent.map(drop).map_err(add_hint)
        })
    }

    /// Returns the names that have a watermark in `scope`.
    fn list_watermarks<'a>(
        &'a self,
        scope: &'a str,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<SequenceName>> {
        // Keys share partitions, so their names cannot be read from the partition keys.
        if is_key_scope(scope) {
            return list_keys(self, scope, deadline);
        }

        // The scope is only a part of the partition key, so this lists every partition.
        Box::pin(async move {
            let executor = &self.executor;
            let first = executor.read(Action::ListFirstWatermarks, None, (PAGE_SIZE,), deadline);
            let mut page: Vec<(String, String)> = first.await.map_err(add_hint)?;

            let mut names = Vec::new();
            while let Some((last_scope, last_name)) = page.last().cloned() {
                let in_scope = page.into_iter().filter(|(found, _)| found == scope);
                names.extend(in_scope.flat_map(|(_, name)| SequenceName::new(name)));

                let values = (last_scope, last_name, PAGE_SIZE);
                page = executor.read(Action::ListWatermarksAfter, None, values, deadline).await?;
            }
            Ok(names)
        })
    }

    fn scan_watermarks<'a>(
        &'a self,
        scope: &'a str,
        after: Option<&'a SequenceName>,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<(SequenceName, DurableWatermark)>> {
        Box::pin(async move {
            if !is_key_scope(scope) {
                let message = format!("cannot scan the scope `{scope}`: it does not hold keys");
                let hint = "use `list_watermarks` for the watermarks of sequences";
                return Err(refused(message).with_hint(hint));
            }

            let mut rows = self.read_buckets(scope, after, deadline).await?;
            // A delayed raise leaves a row behind the first one of its key.
            rows.dedup_by(|(name, _), (previous, _)| name == previous);
            rows.iter().map(|(name, text)| Ok((stored_name(name)?, text.parse()?))).collect()
        })
    }

    fn exists(&self, deadline: Instant) -> StoreFuture<'_, bool> {
        Box::pin(async move {
            let id = self.read_table_id(Tables::WATERMARKS, deadline).await?;
            Ok(id.is_some())
        })
    }

    fn upkeep(&self) -> Upkeep {
        Upkeep::Coalesced
    }
}
