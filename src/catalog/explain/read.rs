//! Finds the records of some ids. They lie in partitions of one day, and it asks for each day: after a restore, ids of
//! long ago come again.

use std::sync::Arc;

use tokio::task::JoinSet;
use tokio::time::Instant;

use super::grid::{Grid, Span};
use crate::runtime::{Clock as _, OsClock};
use crate::store::{Record, RecordPage, Store, StoreError, StoreErrorKind, day};
use crate::values::SequenceName;

/// How many days are asked for at once.
const AT_ONCE: usize = 32;
/// How many records are read of a day on which none is about the ids.
const FEW: u32 = 32;
/// How many are read at once of other days, and beyond the ids: a generator tells later how far it had come.
const PAGE: u32 = 1000;
/// More records of the ids than these are refused.
const MOST: usize = 100_000;

/// What to read.
#[derive(Clone)]
pub(super) struct Reader {
    pub(super) store: Arc<dyn Store>,
    pub(super) name: SequenceName,
    pub(super) grid: Grid,
    pub(super) span: Span,
    pub(super) deadline: Instant,
}

impl Reader {
    /// The records of the ids, and some of those after them.
    pub(super) async fn around(&self) -> Result<Vec<Record>, StoreError> {
        let Some(records) = self.store.records() else { return Ok(Vec::new()) };
        let first = records.first_day(&self.name, self.deadline).await?;
        // A client's clock may be ahead.
        let mut days = first..=day(OsClock.time_of_day()).saturating_add(1);
        let (mut asked, mut found) = (JoinSet::new(), Vec::new());
        loop {
            while asked.len() < AT_ONCE
                && let Some(day) = days.next()
            {
                let reader = self.clone();
                asked.spawn(async move { reader.of_day(day).await });
            }
            let Some(answer) = asked.join_next().await else { return Ok(found) };
            let lost =
                |_| StoreError::new(StoreErrorKind::Unknown, "the task reading records failed");
            found.extend(answer.map_err(lost)??);
            if found.len() > MOST {
                let message = format!("more than {MOST} records cover these IDs");
                let refused = StoreError::new(StoreErrorKind::Refused, message);
                return Err(refused.with_hint("request a smaller range of IDs"));
            }
        }
    }

    /// The records of one day.
    async fn of_day(&self, day: u32) -> Result<Vec<Record>, StoreError> {
        let (mut found, mut limit) = (Vec::new(), FEW);
        let mut from = self.grid.id(self.span.from);
        loop {
            let page = self.page(day, from, self.grid.is_rising(), limit).await?;
            let is_last = page.len() < limit as usize;
            let is_beyond = |record: &Record| self.grid.number(record.first) > self.span.to;
            let is_over = page.iter().all(is_beyond);
            let next = page.last().map_or(from, |record| record.last);
            let has_moved = next != from;
            found.extend(page);
            if is_last || is_over || !has_moved || found.len() > MOST {
                return Ok(found);
            }
            // The next page begins with these.
            found.retain(|record| record.last != next);
            (from, limit) = (next, PAGE);
        }
    }

    /// The same records with some before them: the client that has left no record may have left an earlier one.
    pub(super) async fn before(&self, found: &[Record]) -> Result<Vec<Record>, StoreError> {
        let is_after = |record: &&Record| self.grid.number(record.first) > self.span.to;
        let next = found.iter().filter(is_after).min_by_key(|record| self.grid.number(record.last));
        let last = next.map_or_else(|| day(OsClock.time_of_day()), |record| day(record.at));
        let mut all = found.to_vec();
        for day in [last, last.saturating_sub(1)] {
            let from = self.grid.id(self.span.from);
            let page = self.page(day, from, !self.grid.is_rising(), PAGE).await?;
            all.extend(page.into_iter().filter(|record| !found.contains(record)));
        }
        Ok(all)
    }

    async fn page(
        &self,
        day: u32,
        from: i64,
        is_rising: bool,
        limit: u32,
    ) -> Result<Vec<Record>, StoreError> {
        let Some(records) = self.store.records() else { return Ok(Vec::new()) };
        let page = RecordPage { day, from, is_rising, limit };
        records.read_records(&self.name, page, self.deadline).await
    }
}
