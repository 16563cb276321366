//! One durable watermark: its order, its comparison with a row, and its text form.

use std::fmt;
use std::str::FromStr;

use uuid::Uuid;

use crate::store::{Row, StoreError, StoreErrorKind};
use crate::values::Definition;

/// A confirmed state of a sequence's row. A row that is later found behind it was rolled back.
///
/// [`Display`](fmt::Display) and [`FromStr`] use the form in `src/store/watermark/README.md`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct DurableWatermark {
    /// The row's timestamp, identity and definition.
    pub row: Row,
    /// The [instance](crate::store::StoreIdentity::instance) of the store that held the row.
    pub instance: Uuid,
}

impl DurableWatermark {
    /// Creates the watermark for `row`. Write times and the flags of a dropped row or a stopped
    /// parent row are not kept.
    pub fn new(mut row: Row, instance: Uuid) -> Self {
        if row.is_per_key() {
            row.timestamp.node = Uuid::nil();
        }
        Self { row: Row { retired: false, written: None, ..row }, instance }
    }

    /// Returns whether `row` is missing, is behind this watermark, or has the same value from
    /// another attempt. That proves a rollback if the row was read serially *after* the watermark.
    ///
    /// Keys and their parent row are compared by value alone, so that a recovery can continue a key
    /// without a gap.
    pub fn contradicts(&self, row: Option<&Row>) -> bool {
        let Some(row) = row else { return true };
        let seen = self.row.timestamp;
        let found = row.timestamp;
        let is_behind = self.row.definition().is_beyond(seen.value, found.value);

        let compares_nodes = self.row.created == row.created && !row.is_key() && !row.is_per_key();
        if compares_nodes {
            let is_from_another_attempt = seen.value == found.value && seen.node != found.node;
            return is_behind || is_from_another_attempt;
        }

        // A recreated sequence may keep its value under a new node. One that runs in the opposite
        // direction could never pass the watermark.
        is_behind && is_ascending(&self.row) == is_ascending(row)
    }

    /// Returns whether this watermark covers IDs that `row` has yet to reserve.
    pub(crate) fn is_beyond(&self, row: &Row) -> bool {
        self.has_reached(row) && self.row.timestamp.value != row.timestamp.value
    }

    /// Returns whether `row` is missing or behind, as it is on replicas that have missed writes.
    pub(crate) fn is_missed_by(&self, row: Option<&Row>) -> bool {
        row.is_none_or(|row| self.is_beyond(row))
    }

    /// Returns whether this watermark covers every ID that `row` has reserved.
    pub(crate) fn has_reached(&self, row: &Row) -> bool {
        is_ascending(&self.row) == is_ascending(row)
            && !row.definition().is_beyond(row.timestamp.value, self.row.timestamp.value)
    }

    /// Adds this watermark to those of a sequence, keeping only the furthest one for each store
    /// instance and sequence identity. Returns whether `stored` changed.
    pub fn merge_into(self, stored: &mut Vec<Self>) -> bool {
        let key = |watermark: &Self| (watermark.instance, watermark.row.created);
        match stored.iter_mut().find(|old| key(old) == key(&self)) {
            Some(old) if old.position() >= self.position() => return false,
            Some(old) => *old = self,
            None => stored.push(self),
        }
        true
    }

    /// Returns a number that grows as the sequence advances in either direction.
    pub fn position(&self) -> i64 {
        let value = self.row.timestamp.value;
        // Unlike negation, the complement cannot overflow.
        if is_ascending(&self.row) { value } else { !value }
    }

    /// Returns the store instance and sequence identity as a table key.
    pub fn lineage(&self) -> String {
        format!("{}/{}", self.instance, self.row.created.unwrap_or_default())
    }
}

fn is_ascending(row: &Row) -> bool {
    row.definition().increment_by() > 0
}

impl fmt::Display for DurableWatermark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let created = self.row.created.map_or_else(|| "-".to_owned(), |id| id.to_string());
        write!(f, "v1 {} {} {created}", self.row.timestamp, self.instance)?;

        let Some(definition) = self.row.definition else { return Ok(()) };
        let start = definition.start_value();
        let increment = definition.increment_by();
        let min = definition.min_value();
        let max = definition.max_value();
        write!(f, " {start} {increment} {min} {max} {}", definition.is_strict())
    }
}

impl FromStr for DurableWatermark {
    type Err = StoreError;

    fn from_str(text: &str) -> Result<Self, StoreError> {
        parse(text).ok_or_else(|| {
            let message = format!("invalid watermark `{:.200}`", text.escape_debug().to_string());
            StoreError::new(StoreErrorKind::Corrupt, message)
                .with_hint("upgrade if a newer version wrote this watermark; otherwise delete it")
        })
    }
}

fn parse(text: &str) -> Option<DurableWatermark> {
    let fields: Vec<_> = text.split(' ').collect();
    let ["v1", timestamp, instance, created, definition @ ..] = &fields[..] else { return None };

    let definition = match definition {
        [] => None,
        [start, increment, min, max, strict] => {
            let builder = Definition::builder()
                .start_value(start.parse().ok()?)
                .increment_by(increment.parse().ok()?)
                .min_value(min.parse().ok()?)
                .max_value(max.parse().ok()?)
                .strict(strict.parse().ok()?);
            Some(builder.build().ok()?)
        }
        _ => return None,
    };

    let created = if *created == "-" { None } else { Some(created.parse().ok()?) };
    let timestamp = timestamp.parse().ok()?;
    let row = Row { timestamp, created, definition, retired: false, written: None };
    Some(DurableWatermark { row, instance: instance.parse().ok()? })
}
