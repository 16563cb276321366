//! What a catalogue tells of the ids in its database, and how far they have come.

use crate::direction::Direction;
use crate::supply::{Fence, Supply};

/// What a catalogue tells of the ids in its database.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) found: Vec<Found>,
    /// What takes or gives ids in a way that can't be followed, each with what is known of it. A
    /// plan may know better: it names them in a sequence whose [`Fence`] is the table's, or for
    /// which the operator answers.
    pub(crate) unclear: Vec<(Supply, String)>,
    /// Keys that refer to another table, or that a trigger copies there, and so take their ids from
    /// elsewhere.
    pub(crate) borrowed: Vec<Supply>,
    /// Columns of tables that a trigger fills, which leaves the ids to them; and that trigger.
    pub(crate) filled: Vec<(Supply, String)>,
    /// What the user of the source could not see.
    pub(crate) hidden: Vec<String>,
}

/// A supply, and what the catalogue tells of it.
#[derive(Debug)]
pub(crate) struct Found {
    pub(crate) supply: Supply,
    pub(crate) increment_by: i64,
    /// What has to keep its ids from going beyond the line.
    pub(crate) fence: Fence,
    /// Whether rows bring their ids, as far as the catalogue tells: nothing in the database makes
    /// them.
    pub(crate) is_explicit: bool,
    /// What fits into the narrowest of its columns.
    pub(crate) bounds: (i64, i64),
    /// What a person should know before the plan is carried out.
    pub(crate) remarks: Vec<String>,
}

impl Found {
    /// Takes in another supply whose ids come from the same counter.
    pub(super) fn join(&mut self, other: Self) {
        self.supply.columns.extend(other.supply.columns);
        self.bounds = (self.bounds.0.max(other.bounds.0), self.bounds.1.min(other.bounds.1));
        self.remarks.extend(other.remarks);
    }

    pub(crate) fn direction(&self) -> Direction {
        Direction::of(self.increment_by)
    }

    /// Whether an application may take its ids from `other`: a counter that no column asks.
    pub(crate) fn may_take_from(&self, other: &Self) -> bool {
        self.is_explicit && self.supply.counter.is_none() && other.supply.columns.is_empty()
    }
}

/// How far a supply has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Reading {
    /// No id before or at it will be given again by the counter; `None` if there is no counter.
    pub(crate) counter: Option<i64>,
    /// The furthest id in the columns; `None` if they are empty.
    pub(crate) stored: Option<i64>,
}

impl Reading {
    /// The furthest id that the source may have given. A counter knows of rows that were deleted,
    /// the columns of ids that were written by hand: neither is enough.
    pub(crate) fn furthest(&self, direction: Direction) -> i64 {
        let known = [self.counter, self.stored].into_iter().flatten();
        known.reduce(|a, b| direction.furthest(a, b)).unwrap_or(0)
    }

    /// Of two tables whose ids rise, what is further.
    pub(super) fn max(self, other: Self) -> Self {
        Self { counter: self.counter.max(other.counter), stored: self.stored.max(other.stored) }
    }
}

/// What follows where a table's ids are not its counter's values.
pub(super) const REFUSES: &str = "so that its table has to refuse those of the new side, rows \
    that bring one included";

/// What follows a default whose values are not known.
pub(super) const CLOCK: &str = " (if they hold the time, set `start_value` beyond all that come \
    until the cut-over)";

/// What a person should know of a key that the database does not fill.
pub(super) const BROUGHT: &str = "an application makes its ids, so that its table has to refuse \
    those of the new side, rows that bring one included; ids of deleted rows above its largest \
    are not known; if it needs no sequence, as where it repeats the ids of another table, name it \
    in `ignored`";

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_larger_of_counter_and_columns_counts() {
        let furthest = |counter, stored, direction| Reading { counter, stored }.furthest(direction);
        assert_eq!(furthest(Some(3), Some(2), Direction::Ascending), 3);
        assert_eq!(furthest(Some(3), Some(20), Direction::Ascending), 20);
        assert_eq!(furthest(Some(-3), Some(-20), Direction::Descending), -20);
        assert_eq!(furthest(Some(999), None, Direction::Ascending), 999);
        assert_eq!(furthest(None, None, Direction::Ascending), 0);
    }
}
