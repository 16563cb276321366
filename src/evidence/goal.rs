//! Plans the repair of a row that has lost writes (S30). Performs no I/O.
//!
//! [`Repair`] derives from the evidence what a row must show, and [`RepairWrite`] chooses the
//! writes that lead there. Clients, servers and `lseq init` take the result as it is. `lseq
//! recover` adds the operator's evidence and a margin.

use uuid::Uuid;

use super::Decisions;
use crate::store::{Change, DurableWatermark, Row};
use crate::values::{Definition, LamportTimestamp};

/// A row, and the evidence that applies to it.
pub(crate) struct Repair<'a> {
    /// The row, from a serial read that was sent after `seen` was read (S17).
    pub(crate) row: Option<Row>,
    /// The states that the row has had.
    pub(crate) seen: Vec<DurableWatermark>,
    pub(crate) decisions: &'a Decisions,
}

impl Repair<'_> {
    /// Returns the row that agrees with all evidence, or `None` if the sequence is unknown.
    /// `creation` is the identity in the creation record, and `attempt` is a new UUID (S2).
    pub(crate) fn goal(&self, creation: Option<Uuid>, attempt: Uuid) -> Option<Row> {
        if let Some(row) = self.revived() {
            return Self { row: Some(row), seen: self.seen.clone(), ..*self }
                .goal(creation, attempt);
        }

        let lost = self.lost();
        let definition = self.definition()?;
        let base = self.row.or(lost)?;
        let mut goal = Row {
            timestamp: lost.unwrap_or(base).timestamp,
            created: self.row.and_then(|row| row.created).or(creation).or(base.created),
            definition: Some(definition),
            retired: base.retired || self.decisions.is_dropped(),
            written: None,
        };
        if lost.is_some() {
            goal.timestamp = self.timestamp_after(&goal, attempt);
        }
        Some(goal)
    }

    /// Returns the sequence's definition, including any widening that the row has lost.
    pub(crate) fn definition(&self) -> Option<Definition> {
        let base = self.row.or(self.lost())?;

        // Only the same sequence can prove a widening. Adjacent IDs may belong to another one.
        let is_same = |seen: &Row| {
            let is_furthest = self.row.is_none() && seen.timestamp.value == base.timestamp.value;
            is_furthest || (seen.created.is_some() && seen.created == base.created)
        };
        let same = self.seen.iter().map(|seen| seen.row).filter(is_same);
        let seen = same.filter_map(|row| row.definition);
        Some(self.decisions.widen(seen.fold(base.definition(), Definition::or_wider)))
    }

    /// Returns the row with the identity of a revival that it has lost, if there is one.
    pub(crate) fn revived(&self) -> Option<Row> {
        let row = self.row?;
        let seen =
            self.seen.iter().find(|seen| self.decisions.is_lost_revival(&row, &seen.row))?.row;
        // The revival has also cleared any flag that had stopped a parent row.
        let to = if seen.is_per_key() { seen.timestamp } else { row.timestamp };
        Some(row.changed(Change::Revive { to, created: seen.created? }))
    }

    /// Returns the furthest state that the row has lost. Of equal ones, the first counts.
    fn lost(&self) -> Option<Row> {
        let ahead = self.seen.iter().filter(|seen| seen.contradicts(self.row.as_ref()));
        ahead.rev().max_by_key(|seen| seen.position()).map(|seen| seen.row)
    }

    /// Returns the timestamp that takes the place of a `lost` one. A row in service needs a new
    /// node, and only keys are compared by value alone (S17), so other sequences skip one ID.
    fn timestamp_after(&self, lost: &Row, attempt: Uuid) -> LamportTimestamp {
        let LamportTimestamp { value, node } = lost.timestamp;
        if lost.is_key() {
            return LamportTimestamp::new(value, attempt);
        }

        // The target of a move continues from the final value, so that must stay as it was.
        let is_final = lost.retired
            && self.row.is_none_or(|row| row.timestamp.value != value)
            && !self.seen.iter().any(|seen| seen.contradicts(Some(lost)));
        let is_unused = node.is_nil();
        if is_final || is_unused {
            return lost.timestamp;
        }

        match lost.definition().ids_after(value, 1) {
            Some(next) => LamportTimestamp::new(next.first(), attempt),
            None => lost.timestamp,
        }
    }
}

/// One conditional write of a repair.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RepairWrite {
    Creation { created: Uuid, replaces: Option<Uuid> },
    Insert(Row),
    Change(Row, Change),
}

impl RepairWrite {
    pub(crate) fn sets_timestamp(&self) -> bool {
        matches!(
            self,
            Self::Insert(_) | Self::Change(_, Change::Move { .. } | Change::Revive { .. })
        )
    }

    /// Returns the next write that brings `row` and its `creation` record to `goal`. It never moves
    /// a row backward or narrows its bounds, and only a revival changes its identity.
    ///
    /// Returns `None` if no write is needed.
    pub(crate) fn toward(goal: Row, row: Option<Row>, creation: Option<Uuid>) -> Option<Self> {
        if let Some(row) = row
            && let Some(created) = goal.created
            && row.retired
            && !goal.retired
        {
            return Some(Self::Change(row, Change::Revive { to: goal.timestamp, created }));
        }

        // The creation record must name the row's identity. That of a dropped row is left alone,
        // because an operator's revival replaces the record before the row (S6).
        let may_be_reviving = creation.is_some() && row.is_some_and(|row| row.retired);
        if let Some(created) = row.and_then(|row| row.created).or(goal.created)
            && creation != Some(created)
            && !may_be_reviving
        {
            return Some(Self::Creation { created, replaces: creation });
        }

        // A missing row is inserted, except for a key that was never used, which needs none.
        let Some(row) = row.filter(|row| !row.is_absent_key()) else {
            return (!goal.is_absent_key()).then_some(Self::Insert(goal));
        };

        let definition = row.definition().or_wider(goal.definition());
        // A key takes its bounds from its parent row, so it needs no widening of its own (S22).
        if definition != row.definition() && !row.is_key() {
            return Some(Self::Change(row, Change::Widen { definition }));
        }

        let is_behind_goal = definition.is_beyond(goal.timestamp.value, row.timestamp.value);
        is_behind_goal.then_some(Self::Change(row, Change::Move { to: goal.timestamp }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ATTEMPT: Uuid = Uuid::max();

    /// Returns every row with one of two values, nodes, identities and bounds.
    fn rows(increment: i64) -> impl Iterator<Item = Row> + Clone {
        (0..16_u8).map(move |bits| {
            let [value, node, identity, width] = [0, 1, 2, 3].map(|bit| 1 + (bits >> bit) % 2);
            let end = 10 * i64::from(width);
            let definition = Definition::builder().start_value(0).increment_by(increment);
            let definition = definition.min_value(-end).max_value(end).build().unwrap();
            let timestamp =
                LamportTimestamp::new(increment * i64::from(value), Uuid::from_u128(node.into()));
            Row { timestamp, ..Row::unused(definition, Uuid::from_u128(identity.into())) }
        })
    }

    /// Plans and applies steps until none is left.
    fn repaired(mut row: Option<Row>, seen: &[DurableWatermark]) -> Row {
        let mut creation = None;
        for _ in 0..4 {
            let repair = Repair { row, seen: seen.to_vec(), decisions: &Decisions::default() };
            match RepairWrite::toward(repair.goal(creation, ATTEMPT).unwrap(), row, creation) {
                Some(RepairWrite::Creation { created, .. }) => creation = Some(created),
                Some(RepairWrite::Insert(new)) => row = Some(new),
                Some(RepairWrite::Change(old, change)) => row = Some(old.changed(change)),
                None => return row.filter(|row| row.created == creation).unwrap(),
            }
        }
        panic!("the repair of {row:?} from {seen:?} does not end");
    }

    fn check(before: Option<Row>, seen: [Row; 2]) {
        let seen = seen.map(|row| DurableWatermark::new(row, Uuid::nil()));
        let after = repaired(before, &seen);
        for watermark in seen {
            assert!(!watermark.contradicts(Some(&after)), "{before:?} {seen:?}");
            let has_bounds = watermark.row.definition().widens_to(&after.definition());
            assert!(has_bounds || watermark.row.created != after.created, "{before:?} {seen:?}");
        }
        let Some(before) = before else { return };
        assert_eq!((after.created, after.retired), (before.created, before.retired));
        let is_behind = seen.iter().any(|it| it.contradicts(Some(&before)));
        let has_moved = after.definition().is_beyond(after.timestamp.value, before.timestamp.value);
        assert_eq!(has_moved, is_behind, "{before:?} {seen:?}");
        assert!(!has_moved || after.retired || after.timestamp.node == ATTEMPT);
        if seen.iter().all(|it| it.row.created != before.created) {
            assert_eq!(after.definition, before.definition);
        }
    }

    #[test]
    fn three_writes_make_any_row_agree_with_its_evidence() {
        for rows in [rows(1), rows(-3)] {
            let dropped = rows.clone().map(|row| row.changed(Change::Retire));
            for before in rows.clone().chain(dropped).map(Some).chain([None]) {
                for first in rows.clone() {
                    rows.clone().for_each(|second| check(before, [first, second]));
                }
            }
        }
    }
}
