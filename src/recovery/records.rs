//! Finds the furthest confirmed reservation record.

use std::time::Duration;

use tokio::time::Instant;

use super::Evidence;
use crate::catalog::Catalog;
use crate::error::Error;
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{Clock as _, OsClock};
use crate::store::{
    RECORD_RETENTION, Record, RecordKind, RecordPage, Records, StoreError, day, repeat_read,
};
use crate::values::{Definition, SequenceName};

/// A recovery searches the records of many sequences at once, too.
const CONCURRENT_DAYS: usize = 8;
const FIRST_PAGE_SIZE: u32 = 8;

/// A search of one sequence's records.
pub(super) struct RecordSearch<'a> {
    pub(super) records: &'a dyn Records,
    pub(super) name: &'a SequenceName,
    pub(super) definition: Definition,
    pub(super) has_row: bool,
    /// The timeout for each day. A search of three months can outlast it on a slow cluster.
    pub(super) timeout: Duration,
}

impl RecordSearch<'_> {
    /// Searches every day, because the latest record is not the furthest after a loss.
    pub(super) async fn furthest(&self) -> Result<Option<Record>, StoreError> {
        let now = OsClock.time_of_day();
        let deadline = Instant::now() + self.timeout;
        let mut first =
            repeat_read(|| self.records.first_day(self.name, deadline), deadline).await?;
        if !self.has_row {
            // An interrupted recovery resets the creation time, which `first_day` may rely on.
            first = first.min(day(now.saturating_sub(RECORD_RETENTION)));
        }

        // A client's clock may be ahead.
        let days = first..=day(now).saturating_add(1);
        let found =
            try_join_limited(CONCURRENT_DAYS, days.map(|day| self.furthest_on(day))).await?;
        let further =
            |a: Record, b: Record| if self.definition.is_beyond(a.last, b.last) { a } else { b };
        Ok(found.into_iter().flatten().reduce(further))
    }

    async fn furthest_on(&self, day: u32) -> Result<Option<Record>, StoreError> {
        let mut page = RecordPage::furthest(day, self.definition, FIRST_PAGE_SIZE);
        let deadline = Instant::now() + self.timeout;
        loop {
            let read = || self.records.read_records(self.name, page, deadline);
            let mut records = repeat_read(read, deadline).await?;
            let is_complete = records.len() < page.limit as usize;
            // S3: a write with an unknown outcome may never have been applied.
            records
                .retain(|record| !matches!(record.kind, RecordKind::Doubt | RecordKind::Unknown));

            let last = records.first().map(|record| record.last);
            if last.is_some() || is_complete {
                // Prefer the reservation to a report of its unused part.
                let furthest = records.into_iter().filter(|record| Some(record.last) == last);
                return Ok(furthest.min_by_key(|record| record.kind));
            }
            // Any number of attempts can end at the same ID, so an ID cannot serve as a cursor.
            page.limit = page.limit.saturating_mul(8);
        }
    }
}

/// Returns up to `limit` records from each of the last two days on which a sequence was used.
pub(crate) async fn recent(
    catalog: &Catalog,
    evidence: &Evidence,
    limit: u32,
) -> Result<Vec<Record>, Error> {
    let definition = evidence.definition.unwrap_or_default();
    let mut recent = Vec::new();
    if let (Some(records), Some(last)) = (catalog.store.store().records(), &evidence.record) {
        for day in [day(last.at), day(last.at).saturating_sub(1)] {
            let page = RecordPage::furthest(day, definition, limit);
            recent.extend(
                catalog.retry(&|until| records.read_records(&evidence.name, page, until)).await?,
            );
        }
    }
    Ok(recent)
}
