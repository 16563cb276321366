//! Measures a source's position and allocation rate from two readings.
//!
//! For a counter table, from whose rows an ORM takes a pool of IDs at a time, the readings also
//! have sums over the rows and columns.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::direction::Direction;
use crate::error::Error;
use crate::plan::Planned;
use crate::source::{Database, Reading};
use crate::supply::{Fence, Supply};

/// The position and allocation rate of an ID source.
#[derive(Clone, Copy, Debug)]
pub struct Measured {
    earlier: Reading,
    /// The later reading.
    pub(super) reading: Reading,
    /// The source's high-water mark. It may have issued any ID up to this one.
    pub furthest: i64,
    /// The number of IDs issued between the readings, or 0 if there was only one reading.
    pub moved: u64,
    /// The time between the readings.
    pub over: Duration,
}

impl Measured {
    /// Derives the position and the number of issued IDs from two readings taken `over` apart. That
    /// number is the largest movement of the counter, the stored IDs or a counter table's rows.
    pub(super) fn new(
        earlier: Reading,
        reading: Reading,
        over: Duration,
        direction: Direction,
    ) -> Self {
        // Track the counter and the column separately: a manually inserted high ID would hide
        // counter movement.
        let distance = |from: Option<i64>, to: Option<i64>| match (from, to) {
            (Some(from), Some(to)) => direction.distance(from, to),
            // The table was empty, but its counter may already have been far along.
            (None, Some(to)) => direction.distance(earlier.furthest(direction), to).max(1),
            (_, None) => 0,
        };
        let counted = distance(earlier.counter, reading.counter);

        // After `rollback`, the counter is far ahead of the stored IDs, and the next insert makes
        // them jump. That jump is not traffic, so they are measured from the counter's earlier
        // position.
        let stored = match (earlier.stored, earlier.counter) {
            (Some(stored), Some(last)) if counted > 0 => Some(direction.furthest(stored, last)),
            _ => earlier.stored,
        };

        // The maxima miss activity in the lower rows of a counter table, so the sums are compared
        // too. While an ORM uses up a pool, only the stored IDs grow, which counts as one ID.
        let by_row = earlier.rows.zip(reading.rows).map_or(0, |(from, to)| {
            let has_new_ids = to.stored > from.stored && reading.stored.is_some();
            u64::try_from(to.counted - from.counted).unwrap_or(0).max(has_new_ids.into())
        });

        let moved = counted.max(distance(stored, reading.stored)).max(by_row);
        Self { earlier, reading, furthest: reading.furthest(direction), moved, over }
    }

    /// Measures again without the stored IDs that came from the target, which has reserved up to
    /// `value`. They would otherwise suggest that the source has crossed its boundary.
    pub(super) fn without_target_ids(
        self,
        source: &Database,
        planned: &Planned,
        value: i64,
    ) -> Self {
        // A table fence makes the table reject all target IDs, so there are none to leave out. A
        // CSV source cannot show where an ID came from.
        if planned.fence == Fence::Table || !source.has_counters() {
            return self;
        }

        let direction = planned.direction();
        let boundary = planned.last_of_source();
        let source_only = |reading: Reading| {
            let is_target_id = reading.stored.is_some_and(|id| {
                direction.is_beyond(id, boundary) && !direction.is_beyond(id, value)
            });
            match reading.counter {
                // The counter alone gives the source's position, because inserting a target ID
                // does not change the reading of the counter.
                Some(_) if is_target_id => Reading { stored: None, ..reading },
                // Without a counter, nothing shows which side issued the ID. If the operator has
                // vouched for the entry in the plan, use the position that the plan has recorded.
                None if is_target_id && planned.accepted.is_some() => {
                    Reading { stored: Some(planned.furthest), ..reading }
                }
                // Any other ID may be the source's, so it must count.
                _ => reading,
            }
        };

        Self::new(source_only(self.earlier), source_only(self.reading), self.over, direction)
    }

    /// Returns the allocation rate in IDs per day.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub fn per_day(&self) -> f64 {
        if self.moved == 0 { 0.0 } else { self.moved as f64 * 86_400.0 / self.over.as_secs_f64() }
    }

    /// Returns how many days `left` IDs last at this rate, or `None` if the source is idle.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub fn days(&self, left: u64) -> Option<f64> {
        (self.moved > 0).then(|| left as f64 / self.per_day())
    }

    /// Orders shards by how soon they use up their `left` IDs.
    pub(super) fn urgency(&self, left: u64) -> (bool, u64, u64) {
        // The bits of non-negative numbers have the order of their values.
        (left > 0, self.days(left).unwrap_or(f64::INFINITY).to_bits(), left)
    }

    /// Describes how long `left` IDs last, as a clause to append to a message.
    pub fn lasts(&self, left: u64) -> String {
        match self.days(left) {
            None => "and the source is idle".to_owned(),
            Some(days) if days < 0.1 => {
                format!("for {:.0} minutes at the current rate", days * 1440.0)
            }
            Some(days) if days < 2.0 => format!("for {:.0} hours at the current rate", days * 24.0),
            Some(days) => format!("for {days:.0} days at the current rate"),
        }
    }
}

/// Reads each ID source twice, `over` apart, or once if `over` is zero. Read errors are returned
/// per item, unless the whole database is unavailable.
pub(super) async fn measure(
    source: &mut Database,
    supplies: &[(Supply, Direction)],
    over: Duration,
) -> Result<Vec<Result<Measured, Error>>, Error> {
    let total = supplies.len() as u64 * if over.is_zero() { 1 } else { 2 };
    let mut readings = 0;

    let mut first = Vec::new();
    for (supply, _) in supplies {
        first.push((read(source, supply).await?, Instant::now()));
        readings += 1;
        source.progress("readings", readings, total);
    }

    let mut measured = Vec::with_capacity(first.len());
    for ((supply, direction), (earlier, read_at)) in supplies.iter().zip(first) {
        let direction = *direction;
        // Without an interval, the only reading serves as both, and shows no movement.
        let earlier = match earlier {
            Ok(only) if over.is_zero() => {
                measured.push(Ok(Measured::new(only, only, Duration::ZERO, direction)));
                continue;
            }
            Ok(earlier) => earlier,
            Err(error) => {
                measured.push(Err(error));
                continue;
            }
        };

        sleep(over.saturating_sub(read_at.elapsed())).await;
        let later = read(source, supply).await?;
        measured
            .push(later.map(|later| Measured::new(earlier, later, read_at.elapsed(), direction)));
        readings += 1;
        source.progress("readings", readings, total);
    }
    Ok(measured)
}

async fn read(source: &mut Database, supply: &Supply) -> Result<Result<Reading, Error>, Error> {
    match source.read(supply).await {
        // Probe the connection to distinguish an unreadable table from an outage.
        Err(error) => source.identity().await.map(|_| Err(error)),
        reading => Ok(reading),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counter_and_column_are_measured_separately() {
        let moved = |earlier: (i64, i64), later: (i64, i64)| {
            let reading = |(counter, stored)| Reading::new(Some(counter), Some(stored));
            let over = Duration::from_secs(1);
            Measured::new(reading(earlier), reading(later), over, Direction::Ascending).moved
        };
        assert_eq!(moved((10, 9000), (30, 9000)), 20, "a manual high ID must not hide traffic");
        assert_eq!(moved((9000, 10), (9000, 30)), 20, "explicit IDs count as traffic");
        assert_eq!(moved((10, 10), (10, 10)), 0);
        assert_eq!(moved((9000, 10), (9001, 9001)), 1, "the counter was far ahead of the rows");
        let empty = Reading::new(None, None);
        let first = Reading::new(None, Some(-5));
        assert_eq!(Measured::new(empty, first, Duration::ZERO, Direction::Ascending).moved, 1);
        let far = Reading::new(Some(9000), None);
        let row = Reading::new(Some(9003), Some(9003));
        assert_eq!(Measured::new(far, row, Duration::ZERO, Direction::Ascending).moved, 3);
    }
}
