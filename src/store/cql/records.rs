//! Reservation records, written unconditionally and partitioned by day.

use std::time::Duration;

use scylla::value::{CqlDate, CqlTimestamp};
use tokio::time::Instant;

use super::CqlStore;
use super::rows::Reservation;
use super::schema::query::Query;
use super::statements::Action;
use super::tables::Tables;
use crate::runtime::{Clock as _, OsClock};
use crate::store::record::{RECORD_RETENTION, day, millis, time};
use crate::store::{Record, RecordPage, Records, StoreError, StoreErrorKind, StoreFuture};
use crate::values::SequenceName;

/// Converts to a CQL date, which represents 1970-01-01 as 2^31.
fn date(day: u32) -> CqlDate {
    CqlDate((1 << 31_u32) + day)
}

fn add_hint(error: StoreError) -> StoreError {
    if error.kind() != StoreErrorKind::Refused {
        return error;
    }
    error.with_hint(
        "run `lseq init` to create the `reservations` table, and grant the privileges in \
         cql/grants.cql",
    )
}

impl CqlStore {
    async fn find_first_day(
        &self,
        name: &SequenceName,
        deadline: Instant,
    ) -> Result<u32, StoreError> {
        let tables = &self.client.tables;
        let query = Query::new(&self.client, deadline);
        let ttl = "SELECT default_time_to_live FROM system_schema.tables \
                    WHERE keyspace_name = ? AND table_name = ?";
        let names = (tables.keyspace.as_str(), tables.name(Tables::RESERVATIONS));
        let ttl: Vec<(Option<i32>,)> = query.rows_with(ttl, names).await?;
        let created_at =
            format!("SELECT created_at FROM {} WHERE name = ?", tables.cql("sequences"));
        let created_at: Vec<(Option<CqlTimestamp>,)> =
            query.rows_with(&created_at, (name.as_str(),)).await?;
        let created_at =
            created_at.first().and_then(|(at,)| *at).map_or(Duration::ZERO, |at| time(at.0));
        let now = OsClock.time_of_day();
        // A TTL of zero means that records never expire.
        let oldest = match ttl.first().and_then(|(seconds,)| u64::try_from((*seconds)?).ok()) {
            Some(0) => Duration::ZERO,
            seconds => now.saturating_sub(
                seconds.map_or(RECORD_RETENTION, Duration::from_secs).max(RECORD_RETENTION),
            ),
        };
        // A client's clock may have been behind that of the nodes.
        Ok(day(created_at.max(oldest)).saturating_sub(1))
    }
}

impl Records for CqlStore {
    fn write_record<'a>(
        &'a self,
        name: &'a SequenceName,
        record: &'a Record,
        deadline: Instant,
    ) -> StoreFuture<'a, ()> {
        let Record { kind, first, last, attempt, before, given, client, at } = record;
        let values = (
            name.as_str(),
            date(day(*at)),
            last,
            attempt,
            kind.as_str(),
            first,
            before.value,
            before.node,
            given,
            client,
            CqlTimestamp(millis(*at)),
        );
        Box::pin(async move {
            let sent = self.client.send(Action::WriteRecord, None, &values, deadline).await;
            sent.map(drop).map_err(add_hint)
        })
    }

    fn first_day<'a>(&'a self, name: &'a SequenceName, deadline: Instant) -> StoreFuture<'a, u32> {
        Box::pin(self.find_first_day(name, deadline))
    }

    fn read_records<'a>(
        &'a self,
        name: &'a SequenceName,
        page: RecordPage,
        deadline: Instant,
    ) -> StoreFuture<'a, Vec<Record>> {
        let RecordPage { day, from, is_rising, limit } = page;
        let action = if is_rising { Action::RecordsAscending } else { Action::RecordsDescending };
        let limit = i32::try_from(limit).unwrap_or(i32::MAX);
        Box::pin(async move {
            let values = (name.as_str(), date(day), from, limit);
            let rows: Vec<Reservation> =
                self.client.read(action, None, values, deadline).await.map_err(add_hint)?;
            // Skip incomplete rows, such as manually written ones.
            Ok(rows.into_iter().filter_map(Reservation::record).collect())
        })
    }
}
