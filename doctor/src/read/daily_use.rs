//! Measures from the reservation records how many IDs clients use per day.

use std::collections::BTreeMap;
use std::time::Duration;

use lamport_seq::recovery::Source;
use lamport_seq::store::{Listed, Record, RecordKind, RecordPage, Records, Row, StoreError};
use lamport_seq::{Definition, SequenceName, StoreHandle};

use super::evidence::unreadable_source;
use super::sequences::PAGE_SIZE;
use super::{Options, any_node, is_transient};
use crate::checks::exhaustion::{RECENT_DAYS, may_run_out};
use crate::facts::{Facts, ReadResult, Unreadable};

const DAY: Duration = Duration::from_hours(24);
/// A busy sequence is judged by this many of its latest records.
const MAX_RECORDS: usize = 100_000;
/// A write this soon after the creation record may be the one that created the row.
const CREATION_TIME: Duration = Duration::from_secs(60);

/// Returns the daily use of each sequence that may run out within a year.
pub(super) async fn read(
    store: &StoreHandle,
    facts: &Facts,
    options: Options,
) -> BTreeMap<SequenceName, ReadResult<f64>> {
    let mut all = BTreeMap::new();
    let (Some(records), Ok(rows)) = (store.store().records(), &facts.rows) else { return all };
    let now = unix_time(facts.now_us);

    let mut outage = None;
    for Listed { name, row } in rows {
        let Some(row) = row.as_ref().ok().filter(|row| may_run_out(facts, name, row)) else {
            continue;
        };

        // An unavailable table would cost one timeout per sequence.
        let tally = match outage {
            Some(error) => Err(error),
            None => read_tally(records, name, row.definition(), now, options).await,
        };
        outage = tally.as_ref().err().cloned().filter(is_transient);

        let daily_use = match tally {
            Ok(tally) if tally.lacks_clients(row, unix_time(facts.created_us(name)), now) => {
                Err(Unreadable::new("clients have written no reservation records"))
            }
            Ok(tally) => Ok(tally.per_day(now)),
            Err(error) => Err(unreadable_source(store, &Source::Records, &error)),
        };
        all.insert(name.clone(), daily_use);
    }
    all
}

/// Reads the records of a sequence, from the latest to the earliest.
async fn read_tally(
    records: &dyn Records,
    name: &SequenceName,
    definition: Definition,
    now: Duration,
    options: Options,
) -> Result<Tally, StoreError> {
    let today = u32::try_from(now.as_secs() / DAY.as_secs()).unwrap_or(u32::MAX);
    let first_day = any_node(options, |deadline| records.first_day(name, deadline)).await?;
    // A client's clock may be ahead.
    let days = first_day.max(today.saturating_sub(RECENT_DAYS))..=today.saturating_add(1);

    let is_rising = definition.increment_by() < 0;
    let step = if is_rising { 1 } else { -1 };
    let mut tally = Tally::default();
    for day in days.rev() {
        let mut page = RecordPage { day, from: definition.end(), is_rising, limit: PAGE_SIZE };
        while tally.records < MAX_RECORDS {
            let found =
                any_node(options, |deadline| records.read_records(name, page, deadline)).await?;
            for record in &found {
                tally.add(record, definition);
            }

            // Several records can end at one ID, so pages overlap unless that prevents progress.
            let Some(&Record { last, .. }) = found.get(PAGE_SIZE as usize - 1) else { break };
            page.from = if last == page.from { last.saturating_add(step) } else { last };
        }
    }
    Ok(tally)
}

/// Adds up reservations, which must arrive from the furthest to the nearest.
#[derive(Default)]
struct Tally {
    /// The number of records of any kind.
    records: usize,
    /// The last ID of the furthest record.
    furthest: Option<i64>,
    /// How many IDs lie between the start of the nearest reservation and the end of the sequence.
    covered: u64,
    reserved: u64,
    largest: u64,
    /// The time of the earliest reservation.
    since: Option<Duration>,
}

impl Tally {
    fn add(&mut self, record: &Record, definition: Definition) {
        self.records += 1;
        self.furthest.get_or_insert(record.last);
        if !matches!(record.kind, RecordKind::Reserved | RecordKind::Among) {
            return;
        }

        // The records of a strict sequence overlap, and each ID must count once.
        let left_before = definition.remaining(record.first).saturating_add(1);
        let left_after = definition.remaining(record.last).max(self.covered);
        let ids = left_before.saturating_sub(left_after);

        self.covered = self.covered.max(left_before);
        self.reserved += ids;
        self.largest = self.largest.max(ids);
        self.since = Some(self.since.map_or(record.at, |since| since.min(record.at)));
    }

    /// Returns whether clients have moved the row without recording any reservation. A SQLite row
    /// has no write time, but is written in one transaction with its record.
    fn lacks_clients(&self, row: &Row, created: Duration, now: Duration) -> bool {
        let written = row.written.and_then(|written| written.value_us).map(unix_time);
        let recorded_since = now.saturating_sub(DAY * RECENT_DAYS).max(created + CREATION_TIME);
        let should_have_record = written.is_some_and(|written| written > recorded_since);
        should_have_record && self.since.is_none() && self.furthest != Some(row.timestamp.value)
    }

    /// Returns the IDs per day. The largest reservation is left out, because one range is no rate.
    #[expect(clippy::cast_precision_loss, reason = "the result is an estimate")]
    fn per_day(&self, now: Duration) -> f64 {
        // A sequence's first blocks say little about its rate. If records were left unread, though,
        // averaging over a whole day would understate it.
        let shortest = if self.records < MAX_RECORDS { DAY } else { Duration::from_secs(1) };
        let period = now.saturating_sub(self.since.unwrap_or(now)).max(shortest);
        (self.reserved - self.largest) as f64 / period.div_duration_f64(DAY)
    }
}

fn unix_time(microseconds: i64) -> Duration {
    Duration::from_micros(microseconds.try_into().unwrap_or(0))
}
