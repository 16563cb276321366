//! What an operator asks for, and is told.

use uuid::Uuid;

use crate::store::Row;
use crate::values::{Definition, LamportTimestamp, SequenceName};

/// What the store knows of one sequence.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct SequenceInfo {
    /// Its name.
    pub name: SequenceName,
    /// How far it has come, and which attempt took it there.
    pub timestamp: LamportTimestamp,
    /// What it is.
    pub definition: Definition,
    /// Whether the definition is stored; a table that was made by hand and adopted has none.
    pub defined: bool,
    /// Whether it was dropped.
    pub retired: bool,
    /// The identity that it was created with, which no other sequence has anywhere; `None` in a table that was made by
    /// hand and adopted.
    pub created: Option<Uuid>,
}

impl SequenceInfo {
    pub(super) fn new(name: SequenceName, row: &Row) -> Self {
        Self {
            name,
            timestamp: row.timestamp,
            definition: row.definition(),
            defined: row.definition.is_some(),
            retired: row.retired,
            created: row.created,
        }
    }

    /// How many ids no client has reserved yet.
    pub fn remaining(&self) -> u64 {
        self.definition.remaining(self.timestamp.value)
    }

    /// The share of its ids that has been reserved, in percent, 0 to 100.
    pub fn used_percent(&self) -> f64 {
        self.definition.used_percent(self.remaining())
    }

    /// Returns how full the ID column is, from 0 to 100 percent, counting the values before the
    /// start as occupied. See [`Definition::full_percent`].
    pub fn full_percent(&self) -> f64 {
        self.definition.full_percent(self.remaining())
    }
}

/// A row that is not a sequence's (S9).
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("sequence `{name}` is corrupt: {problem}")]
#[non_exhaustive]
pub struct CorruptSequence {
    /// The sequence.
    pub name: SequenceName,
    /// What is wrong with its row.
    pub problem: String,
}

/// How to advance a sequence: beyond which id, and with which consent.
#[derive(Clone, Copy, Debug)]
#[must_use]
pub struct Advance {
    pub(super) above: i64,
    pub(super) max_jump: Option<u64>,
    pub(super) dry_run: bool,
    pub(super) recreate: Option<Definition>,
}

impl Advance {
    /// Every id after it lies beyond `id`. Without more, a large jump is refused (S12).
    pub fn above(id: i64) -> Self {
        Self { above: id, max_jump: None, dry_run: false, recreate: None }
    }

    /// Consents to using up as many as `ids` ids at once, which can't be undone.
    pub fn max_jump(mut self, ids: u64) -> Self {
        self.max_jump = Some(ids);
        self
    }

    /// Only says what would be done.
    pub fn dry_run(mut self) -> Self {
        self.dry_run = true;
        self
    }

    /// Brings back a sequence that was dropped, or whose row is missing (S6), and creates one that the store does not
    /// know, as after the loss of the whole store. A dropped sequence keeps its definition; one without a row gets this
    /// one. Stop all clients before: those that knew the old one may still give ids from memory.
    pub fn recreate(mut self, definition: Definition) -> Self {
        self.recreate = Some(definition);
        self
    }
}

/// What an advance did, or would do.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Advanced {
    /// The value before; `None` if there was no row.
    pub before: Option<i64>,
    /// The value after: the next id is one increment further. Equal to `before` if there was nothing to do.
    pub after: i64,
    /// The next id, if the sequence has one.
    pub next: Option<i64>,
    /// Whether the sequence was created anew (S6), even if that did not move its value.
    pub recreated: bool,
    /// What the sequence is.
    pub definition: Definition,
}

impl Advanced {
    pub(super) fn new(before: Option<i64>, after: i64, definition: &Definition) -> Self {
        let next = definition.ids_after(after, 1).map(|range| range.first());
        Self { before, after, next, recreated: false, definition: *definition }
    }
}
