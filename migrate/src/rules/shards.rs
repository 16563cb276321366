//! Tells shards that issue separate ranges from shards that interleave their IDs.
//!
//! To pass the target's IDs, interleaved shards all advance, each keeping its offset. Of shards with
//! separate ranges only the furthest does: the others would land on its IDs, and they cannot reach
//! the target's without crossing its range first.

use crate::error::Error;
use crate::plan::ShardPosition;
use crate::source::{Database, Found, Reading, Survey};
use crate::supply::Supply;

/// A shard with another's rows this close ahead of it has no range of its own.
const NEARBY: u64 = 100;

/// One supply in one shard.
pub(crate) struct Part<'a> {
    pub(crate) source: &'a mut Database,
    pub(crate) survey: &'a Survey,
    pub(crate) supply: Supply,
    pub(crate) reading: Reading,
}

impl Part<'_> {
    /// Returns the catalog's description of the counter. That of the first shard is `first`.
    fn counter<'f>(&'f self, first: &'f Found) -> &'f Found {
        let mut found = self.survey.found.iter();
        let is_counter = |own: &&Found| own.supply.counter == self.supply.counter;
        found.find(is_counter).filter(|own| own.supply.counter.is_some()).unwrap_or(first)
    }

    /// Returns the counter's increment and offset. An ORM that pools IDs fills its increment, so
    /// that counts as an increment of 1.
    async fn steps(&mut self, first: &Found) -> Result<[i64; 2], Error> {
        let (direction, increment) =
            (first.direction(), self.counter(first).increment_by.saturating_abs());
        let next = direction.after(self.reading.counter.unwrap_or(0), 1);
        let [increment, offset] = match self.survey.interleaving {
            Some(settings) if self.supply.counter.is_none() => settings,
            _ => [increment, next],
        };
        let last = self.reading.stored.unwrap_or(0);
        let first = last.saturating_sub((increment - 1) * direction.unit());
        let is_pooled = increment > 1 && self.has_rows([first, last], 2).await?;
        Ok(if is_pooled { [1, 0] } else { [increment, offset.rem_euclid(increment)] })
    }

    async fn has_rows(&mut self, [a, b]: [i64; 2], count: i64) -> Result<bool, Error> {
        for column in &self.supply.columns {
            if self.source.has_rows(column, [a.min(b), a.max(b)], count).await? {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

/// Returns the position of each shard in the entry for `first`, the first shard's supply.
pub(crate) async fn positions(
    parts: &mut [Part<'_>],
    first: &Found,
    boundary: i64,
) -> Result<Vec<ShardPosition>, Error> {
    let (direction, mut steps) = (first.direction(), Vec::new());
    for part in parts.iter_mut() {
        steps.push(part.steps(first).await?);
    }
    let mut positions = Vec::new();
    for own in 0..parts.len() {
        let (furthest, end) =
            (parts[own].reading.furthest(direction), parts[own].counter(first).end);
        let is_counted = parts[own].reading.counter.is_some() && parts[own].source.has_counters();
        let nearby = [direction.after(furthest, 1), direction.after(furthest, NEARBY)];
        let mut has_own_range = false;
        for (other, other_steps) in parts.iter_mut().zip(&steps).filter(|_| is_counted) {
            let ahead = other.reading.furthest(direction);
            let interleaves = steps[own][0] == other_steps[0] && steps[own][1] != other_steps[1];
            has_own_range |= end.is_some_and(|end| direction.is_beyond(ahead, end))
                || (direction.is_beyond(ahead, nearby[1])
                    && !interleaves
                    && !other.has_rows(nearby, 1).await?);
        }
        // A fence that ends before the counter's own limit saves that limit for the rollback.
        let before_end = end.map(|end| direction.furthest(furthest, end - direction.unit()));
        let boundary = before_end.map_or(boundary, |end| direction.nearest(end, boundary));
        positions.push(ShardPosition { furthest, boundary: has_own_range.then_some(boundary) });
    }
    Ok(positions)
}
