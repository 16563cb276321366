//! What a caller asks of a sequence, and the new value of the row that follows from it.

use crate::error::Error;
use crate::store::{RecordFields, RecordKind, Row, Watermark};
use crate::values::IdRange;

/// What to write over a row, and what the caller gets for it.
#[derive(Debug)]
pub(crate) enum Plan<T> {
    /// Moves the value on.
    Move { value: i64, gives: T, note: RecordFields },
    /// Writes nothing (S4: a write that would not move the value is not made).
    Keep(T),
}

/// What a caller wants reserved: `wanted` ids beyond `floor`, fewer only at the sequence's end, and never fewer than
/// `least`.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Request {
    /// How many ids, if there are as many.
    pub(crate) wanted: u64,
    /// With fewer than this many left it is refused.
    pub(crate) least: u64,
    /// Ids up to this one are not wanted (S14).
    pub(crate) floor: Option<i64>,
    /// The largest jump that was consented to (S12).
    pub(crate) max_jump: Option<u64>,
    /// Whether the ids go straight to the callers that wait for them, and not into a buffer.
    pub(crate) is_given: bool,
}

impl Request {
    /// The range to reserve over `row`. S14: the old value stays as it was read, and the ids start beyond the floor.
    pub(super) fn plan(&self, watermark: &Watermark, row: &Row) -> Result<Plan<IdRange>, Error> {
        let definition = row.definition();
        let value = row.timestamp.value;
        let base = self.floor.map_or(value, |floor| definition.furthest(value, floor));
        let left = definition.remaining(base);
        let Some(range) = definition.ids_after(base, self.wanted).filter(|_| left >= self.least)
        else {
            let (sequence, end) = (watermark.sequence.clone(), definition.end());
            return Err(Error::Exhausted { sequence, end, left, wanted: self.least });
        };
        // S12: what is skipped counts as well as what is taken.
        let ids = definition.remaining(value) - definition.remaining(range.last());
        watermark.check_jump(&definition, value, ids, self.max_jump)?;
        let kind = if definition.is_strict() { RecordKind::Among } else { RecordKind::Reserved };
        let given = if self.is_given { range.last() } else { self.floor.unwrap_or(value) };
        let note = RecordFields { kind, first: range.first(), given };
        Ok(Plan::Move { value: range.last(), gives: range, note })
    }
}
