//! Keeps `setval` and `RESTART` from taking a PostgreSQL sequence back.
//!
//! The sequence's comment saves what a rollback needs to undo this.

use super::counter::{Bound, ClosedMarker, State};
use super::literal;
use crate::direction::Direction;

/// Starts the note that saves a sequence's original `MINVALUE` and `START`.
const SAVED_START: &str = "[lseq: started with ";
/// Starts the note that saves the value at which a sealed sequence was closed.
const SAVED_VALUE: &str = "[lseq: last value ";

/// Removes a note from a comment, and returns its numbers.
fn take<const N: usize>(comment: &mut String, prefix: &str) -> Option<[i64; N]> {
    let (before, rest) = comment.split_once(prefix)?;
    let (note, after) = rest.split_once(']')?;
    let numbers: Vec<_> = note.split(' ').filter_map(|word| word.parse().ok()).collect();
    *comment = format!("{before}{}", after.strip_prefix(' ').unwrap_or(after));
    numbers.try_into().ok()
}

/// Returns the value at which a sequence was closed, unless it has no seal or has lost its bounds.
pub(super) fn sealed_value(comment: &str, [start, end]: [i64; 2]) -> Option<i64> {
    let [value] = take(&mut comment.to_owned(), SAVED_VALUE)?;
    (start.abs_diff(end) == 1).then_some(value)
}

impl State {
    fn sealed_value(&self) -> Option<i64> {
        sealed_value(&self.comment, [self.start, self.bound.end])
    }

    /// Returns the statements that confine the sequence to the range after `last`.
    pub(super) fn extend(&self, path: &str, last: i64, boundary: i64) -> Vec<String> {
        let direction = self.direction();
        let increment = self.increment;
        let next = direction.align(last, self.last_value, increment).saturating_add(increment);
        let value = format!("{}(last_value + {increment}, {next})", self.furthest());
        vec![
            self.alter(path, self.fence_bound(boundary)),
            format!("SELECT setval({}, {value}, false) FROM {path}", literal(path)),
            format!("ALTER SEQUENCE {path} {}", self.starting(next, next)),
            set_comment(path, &self.with_saved_start(self.comment.clone())),
        ]
    }

    /// Returns the statements that leave a closed sequence only the two values at its fence, and
    /// the IDs that an application could make of those.
    pub(super) fn seal(&self, path: &str, boundary: i64) -> (Vec<String>, [i64; 2]) {
        let direction = self.direction();
        // A bound at the end of the type would move if the type were widened.
        let end =
            direction.nearest(self.fence_bound(boundary), self.end_of_type - direction.unit());
        let end = direction.furthest(end, self.last_value);
        let first = end.saturating_sub(self.increment);
        let ids = [first.min(boundary), first.max(boundary)];
        if self.sealed_value().is_some() {
            return (Vec::new(), ids);
        }

        let mut comment = self
            .annotated(boundary, ClosedMarker::Required)
            .unwrap_or_else(|| self.comment.clone());
        take::<1>(&mut comment, SAVED_VALUE);
        let comment =
            format!("{SAVED_VALUE}{}] {}", self.last_value, self.with_saved_start(comment));

        let mut statements = self.redefine(path, [end - direction.unit(), end], end, end);
        statements.push(set_comment(path, &comment));
        (statements, ids)
    }

    /// Returns the statements that undo [`extend`](Self::extend) and [`seal`](Self::seal), and the
    /// state after them, whose comment has yet to be stored.
    pub(super) fn restore_start(&self, path: &str) -> (Vec<String>, Self) {
        let mut state = self.clone();
        take::<1>(&mut state.comment, SAVED_VALUE);
        let Some([start, restart]) = take(&mut state.comment, SAVED_START) else {
            return (Vec::new(), state);
        };
        let Some(last_value) = self.sealed_value() else {
            return (
                vec![format!("ALTER SEQUENCE {path} {}", self.starting(start, restart))],
                state,
            );
        };

        let direction = self.direction();
        let end = direction.furthest(last_value, direction.after(start, 1));
        let bound = Bound { end: direction.furthest(end, restart), cycles: false };
        let statements = self.redefine(path, [start, restart], bound.end, last_value);
        (statements, Self { last_value, is_called: true, bound, ..state })
    }

    fn redefine(
        &self,
        path: &str,
        [start, restart]: [i64; 2],
        end: i64,
        value: i64,
    ) -> Vec<String> {
        vec![
            format!("{} {} RESTART {value}", self.alter(path, end), self.starting(start, restart)),
            format!("SELECT setval({}, {value})", literal(path)),
        ]
    }

    fn starting(&self, start: i64, restart: i64) -> String {
        let keyword =
            if self.direction() == Direction::Ascending { "MINVALUE" } else { "MAXVALUE" };
        format!("{keyword} {start} START {restart}")
    }

    fn with_saved_start(&self, comment: String) -> String {
        if comment.contains(SAVED_START) {
            return comment;
        }
        format!("{SAVED_START}{}] {comment}", self.starting(self.start, self.restart))
    }
}

pub(super) fn set_comment(path: &str, comment: &str) -> String {
    format!("COMMENT ON SEQUENCE {path} IS {}", literal(comment))
}
