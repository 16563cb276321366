//! Maps IDs to their index in the sequence, so that descending sequences need no special case.

use crate::catalog::SequenceInfo;
use crate::values::IdRange;

/// Converts between IDs and indexes. The start value has index 0.
#[derive(Clone, Copy, Debug)]
pub(super) struct Grid {
    start: i128,
    increment: i64,
}

/// An inclusive range of indexes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span {
    pub(super) from: i128,
    pub(super) to: i128,
}

impl Grid {
    /// Returns the sequence's grid and the span between `ids`, or `None` if that span is empty.
    pub(super) fn of(info: &SequenceInfo, ids: [i64; 2]) -> Option<(Self, Span)> {
        let definition = info.definition;
        let increment = definition.increment_by();
        let grid = Self { start: definition.start_value().into(), increment };

        let [low, high] = if ids[0] <= ids[1] { ids } else { [ids[1], ids[0]] };
        let (first, last) = if increment > 0 { (low, high) } else { (high, low) };

        // An adopted sequence may have issued IDs before its assumed start.
        let lowest = if info.defined { 0 } else { i128::MIN };
        // Round `first` up to the grid by rounding its predecessor down and adding one.
        let before = i128::from(first) - i128::from(increment.signum());
        let from = (grid.floor(before) + 1).max(lowest);
        let to = grid.index(last).min(grid.index(definition.end()));
        (from <= to).then_some((grid, Span { from, to }))
    }

    /// Returns the index of `id`, or of the preceding ID if `id` is off the grid.
    pub(super) fn index(&self, id: i64) -> i128 {
        self.floor(id.into())
    }

    fn floor(&self, id: i128) -> i128 {
        let distance = (id - self.start) * i128::from(self.increment.signum());
        distance.div_euclid(i128::from(self.increment).abs())
    }

    /// Returns the ID at `index`, which must lie within a [`Span`] of this grid.
    pub(super) fn id(&self, index: i128) -> i64 {
        let id = self.start + index * i128::from(self.increment);
        i64::try_from(id).unwrap_or(if id > 0 { i64::MAX } else { i64::MIN })
    }

    pub(super) fn ids(&self, span: Span) -> Option<IdRange> {
        IdRange::new(self.id(span.from), self.id(span.to), self.increment)
    }

    pub(super) fn is_ascending(&self) -> bool {
        self.increment > 0
    }
}
