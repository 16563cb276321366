//! Two readings of a source: how far it has come, and how fast it goes on.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use crate::direction::Direction;
use crate::error::Error;
use crate::plan::Planned;
use crate::source::{Reading, Source};
use crate::supply::{Fence, Supply};

/// What a supply does while we look.
#[derive(Clone, Copy, Debug)]
pub struct Measured {
    earlier: Reading,
    /// The later reading.
    pub(super) reading: Reading,
    /// The furthest id that the source may have given.
    pub furthest: i64,
    /// How many ids it has moved on between two readings; 0 if there was one.
    pub moved: u64,
    /// How long that was.
    pub over: Duration,
}

impl Measured {
    fn new(earlier: Reading, reading: Reading, over: Duration, direction: Direction) -> Self {
        // Each by itself: a row that was once written by hand may lie beyond all that the counter gives meanwhile.
        let moved = |from: Option<i64>, to: Option<i64>| match (from, to) {
            (Some(from), Some(to)) => direction.distance(from, to),
            // The first row of a table whose counter had come far already.
            (None, Some(to)) => direction.distance(earlier.furthest(direction), to).max(1),
            (_, None) => 0,
        };
        let counted = moved(earlier.counter, reading.counter);
        // A row that comes from the counter may lie far beyond the last one: after `rollback`, the counter has jumped.
        let stored = match (counted, earlier.stored, earlier.counter) {
            (1.., Some(stored), Some(last)) => Some(direction.furthest(stored, last)),
            _ => earlier.stored,
        };
        let moved = counted.max(moved(stored, reading.stored));
        Self { earlier, reading, furthest: reading.furthest(direction), moved, over }
    }

    /// The same without what says nothing of the ids that the source makes: those that rows have brought from the new side,
    /// which has reserved them up to `value`, and those that the table refuses.
    pub(super) fn without_target_ids(self, source: &Source, planned: &Planned, value: i64) -> Self {
        let (direction, line) = (planned.direction(), planned.last_of_source());
        let is_brought =
            |id: &i64| direction.is_beyond(*id, line) && !direction.is_beyond(*id, value);
        // Before the cut-over nothing refuses rows that bring an id to such a table, and they move its counter.
        let is_open = planned.accepted.is_some() && !source.limits_counters();
        let own = |reading: Reading| match (planned.fence, reading.counter) {
            (Fence::Table, Some(counter)) => {
                Reading { counter: Some(direction.nearest(counter, line)), ..reading }
            }
            (Fence::Counter, Some(counter)) if is_open => Reading {
                counter: Some(direction.nearest(counter, line)),
                stored: reading.stored.filter(|id| !is_brought(id)),
            },
            // The counter tells by itself how far it has come: a row that brings an id leaves it where it is. Where a table counts,
            // that is so once it is fenced. Where there is no counter, the operator has to answer for the source.
            (Fence::Counter, counter)
                if source.has_counters() && (counter.is_some() || planned.accepted.is_some()) =>
            {
                Reading { stored: reading.stored.filter(|id| !is_brought(id)), ..reading }
            }
            _ => reading,
        };
        Self::new(own(self.earlier), own(self.reading), self.over, direction)
    }

    /// Ids a day at this pace.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub fn per_day(&self) -> f64 {
        if self.moved == 0 { 0.0 } else { self.moved as f64 * 86_400.0 / self.over.as_secs_f64() }
    }

    /// For how many days `left` ids last at this pace; `None` while the source stands still.
    #[expect(clippy::cast_precision_loss, reason = "an estimate")]
    pub fn days(&self, left: u64) -> Option<f64> {
        (self.moved > 0).then(|| left as f64 / self.per_day())
    }

    /// The same in words.
    pub fn lasts(&self, left: u64) -> String {
        match self.days(left) {
            None => "and the source stands still".to_owned(),
            Some(days) if days < 0.1 => {
                format!("for {:.0} minutes at the present pace", days * 1440.0)
            }
            Some(days) if days < 2.0 => format!("for {:.0} hours at the present pace", days * 24.0),
            Some(days) => format!("for {days:.0} days at the present pace"),
        }
    }
}

/// Reads every sequence's supply twice, `over` apart; once if that is zero.
pub(super) async fn measure_plan(
    source: &mut Source,
    planned: &[Planned],
    over: Duration,
) -> Result<Vec<Result<Measured, Error>>, Error> {
    let supplies = planned.iter().map(|planned| (&planned.supply, planned.direction()));
    measure(source, supplies, over).await
}

/// The same for any supplies. One that can't be read does not keep the others from it; a source that has gone does.
pub(super) async fn measure<'s>(
    source: &mut Source,
    supplies: impl ExactSizeIterator<Item = (&'s Supply, Direction)> + Clone,
    over: Duration,
) -> Result<Vec<Result<Measured, Error>>, Error> {
    let total = supplies.len() as u64 * if over.is_zero() { 1 } else { 2 };
    let mut readings = 0;
    let mut first = Vec::new();
    for (supply, _) in supplies.clone() {
        first.push((read(source, supply).await?, Instant::now()));
        readings += 1;
        source.progress("readings", readings, total);
    }
    let mut measured = Vec::with_capacity(first.len());
    for ((supply, direction), (earlier, at)) in supplies.zip(first) {
        let earlier = match earlier {
            Ok(earlier) if !over.is_zero() => earlier,
            only => {
                let only = only.map(|only| Measured::new(only, only, Duration::ZERO, direction));
                measured.push(only);
                continue;
            }
        };
        sleep(over.saturating_sub(at.elapsed())).await;
        let later = read(source, supply).await?;
        measured.push(later.map(|later| Measured::new(earlier, later, at.elapsed(), direction)));
        readings += 1;
        source.progress("readings", readings, total);
    }
    Ok(measured)
}

async fn read(source: &mut Source, supply: &Supply) -> Result<Result<Reading, Error>, Error> {
    match source.read(supply).await {
        // Is it this supply alone, or has the source gone?
        Err(error) => source.identity().await.map(|_| Err(error)),
        reading => Ok(reading),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counter_and_column_move_each_by_itself() {
        let moved = |earlier: (i64, i64), later: (i64, i64)| {
            let reading =
                |(counter, stored)| Reading { counter: Some(counter), stored: Some(stored) };
            let over = Duration::from_secs(1);
            Measured::new(reading(earlier), reading(later), over, Direction::Ascending).moved
        };
        assert_eq!(moved((10, 9000), (30, 9000)), 20, "a row by hand hides what the counter gives");
        assert_eq!(moved((9000, 10), (9000, 30)), 20, "rows come with ids of their own");
        assert_eq!(moved((10, 10), (10, 10)), 0);
        assert_eq!(moved((9000, 10), (9001, 9001)), 1, "the counter was far ahead of the rows");
        let empty = Reading { counter: None, stored: None };
        let first = Reading { counter: None, stored: Some(-5) };
        assert_eq!(Measured::new(empty, first, Duration::ZERO, Direction::Ascending).moved, 1);
        let far = Reading { counter: Some(9000), stored: None };
        let row = Reading { counter: Some(9003), stored: Some(9003) };
        assert_eq!(Measured::new(far, row, Duration::ZERO, Direction::Ascending).moved, 3);
    }
}
