//! Fetches the records that cover a span of IDs.
//!
//! Records are partitioned by day. Every day is queried, because a restore can cause old IDs to be
//! reissued much later.

use futures_util::{StreamExt as _, stream};
use tokio::time::Instant;

use super::grid::{Grid, Span};
use crate::runtime::{Clock as _, OsClock};
use crate::store::{Record, RecordPage, Records, StoreError, StoreErrorKind, day};
use crate::values::SequenceName;

const CONCURRENT_DAYS: usize = 32;
/// The size of each day's first page, kept small because most days have no relevant records.
const FIRST_PAGE_SIZE: u32 = 32;
/// The size of later pages. These extend past the span, because a generator reports its progress in
/// later records.
const PAGE_SIZE: u32 = 1000;
const MAX_RECORDS: usize = 100_000;

/// A query for the records of one span.
pub(super) struct Reader<'a> {
    pub(super) records: &'a dyn Records,
    pub(super) name: SequenceName,
    pub(super) grid: Grid,
    pub(super) span: Span,
    pub(super) deadline: Instant,
}

impl Reader<'_> {
    /// Returns the records that cover the span, plus some that follow it.
    pub(super) async fn around(&self) -> Result<Vec<Record>, StoreError> {
        let first = self.records.first_day(&self.name, self.deadline).await?;
        // A client's clock may be ahead.
        let days = stream::iter(first..=day(OsClock.time_of_day()).saturating_add(1));
        let mut reads = days.map(|day| self.read_day(day)).buffer_unordered(CONCURRENT_DAYS);

        let mut found = Vec::new();
        while let Some(records) = reads.next().await {
            found.extend(records?);
            if found.len() > MAX_RECORDS {
                let message = format!("more than {MAX_RECORDS} records cover these IDs");
                let refused = StoreError::new(StoreErrorKind::Refused, message);
                return Err(refused.with_hint("request a smaller range of IDs"));
            }
        }
        Ok(found)
    }

    async fn read_day(&self, day: u32) -> Result<Vec<Record>, StoreError> {
        let mut found = Vec::new();
        let mut limit = FIRST_PAGE_SIZE;
        let mut from = self.grid.id(self.span.from);

        loop {
            let request = RecordPage { day, from, is_rising: self.grid.is_ascending(), limit };
            let page = self.records.read_records(&self.name, request, self.deadline).await?;

            let is_last_page = page.len() < limit as usize;
            let is_beyond = |record: &Record| self.grid.index(record.first) > self.span.to;
            let is_past_span = page.iter().all(is_beyond);
            let next = page.last().map_or(from, |record| record.last);
            let has_moved = next != from;
            found.extend(page);
            if is_last_page || is_past_span || !has_moved || found.len() > MAX_RECORDS {
                return Ok(found);
            }

            // Drop the records that the next page will repeat.
            found.retain(|record| record.last != next);
            from = next;
            limit = PAGE_SIZE;
        }
    }

    /// Returns `found` plus some preceding records, which may identify a client whose own record is
    /// missing.
    pub(super) async fn before(&self, found: &[Record]) -> Result<Vec<Record>, StoreError> {
        let is_after = |record: &&Record| self.grid.index(record.first) > self.span.to;
        let next = found.iter().filter(is_after).min_by_key(|record| self.grid.index(record.last));
        let last = next.map_or_else(|| day(OsClock.time_of_day()), |record| day(record.at));

        let mut all = found.to_vec();
        for day in [last, last.saturating_sub(1)] {
            let from = self.grid.id(self.span.from);
            let request =
                RecordPage { day, from, is_rising: !self.grid.is_ascending(), limit: PAGE_SIZE };
            let page = self.records.read_records(&self.name, request, self.deadline).await?;
            all.extend(page.into_iter().filter(|record| !found.contains(record)));
        }
        Ok(all)
    }
}
