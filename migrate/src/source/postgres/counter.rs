//! Fences, closes and reopens PostgreSQL sequences.
//!
//! All three change the sequence's bound, which is its `MAXVALUE`, or its `MINVALUE` if it
//! descends. Fencing sets the bound so that the sequence stops at the boundary, closing sets it to
//! the current value, and reopening restores the original.

use super::reset::set_comment;
use super::{CLOSED_AT, closed_marker, literal};
use crate::direction::Direction;
use crate::source::{Limit, bounds_of};

/// Returns the last ID that a sequence may have issued.
///
/// A value covers every ID up to the next value, because pooling ORMs issue that range themselves.
/// If `is_called` is false, `last_value` has not been issued yet.
pub(super) fn last_covered_id(last_value: i64, is_called: bool, increment: i64) -> i64 {
    let unit = increment.signum();
    let ahead = if is_called { increment.saturating_sub(unit) } else { -unit };
    last_value.saturating_add(ahead)
}

/// Returns the default bound for a sequence of type `kind`.
pub(super) fn end_of_type(kind: &str, direction: Direction) -> i64 {
    let (min, max) = bounds_of(kind).unwrap_or((i64::MIN, i64::MAX));
    if direction == Direction::Ascending { max } else { min }
}

/// The current definition and value of a PostgreSQL sequence.
#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) last_value: i64,
    pub(super) is_called: bool,
    pub(super) increment: i64,
    /// `MINVALUE` for an ascending sequence, `MAXVALUE` for a descending one.
    pub(super) start: i64,
    /// The value that `RESTART` goes back to.
    pub(super) restart: i64,
    pub(super) bound: Bound,
    /// The default bound for the sequence's type.
    pub(super) end_of_type: i64,
    pub(super) comment: String,
}

/// The final value of a sequence, and whether it wraps around there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bound {
    pub(super) end: i64,
    pub(super) cycles: bool,
}

/// Whether a sequence's comment must say that it is closed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ClosedMarker {
    Required,
    NotRequired,
}

/// Starts the note in a sequence's comment that saves its original bound. The note and the new
/// bound are written in one transaction.
const SAVED_BOUND: &str = "[lseq: before the fence ";

impl State {
    pub(super) fn direction(&self) -> Direction {
        Direction::of(self.increment)
    }

    pub(super) fn statements(&self, path: &str, limit: Limit) -> Vec<String> {
        match limit {
            Limit::Fence(last) => self.fence(path, last),
            Limit::Close(last) => self.close(path, last),
            Limit::Reopen { last, boundary } => {
                let (mut statements, state) = self.restore_start(path);
                statements.extend(state.reopen(path, last, boundary));
                let comment = state.original_comment();
                statements.extend((comment != self.comment).then(|| set_comment(path, comment)));
                statements
            }
            Limit::Extend { last, boundary } => self.extend(path, last, boundary),
        }
    }

    /// Returns the statements for a sequence whose tables have a fence of their own.
    ///
    /// Its values may be only a part of each ID, so a cycle that ends before the boundary is kept.
    /// Under the table fences of earlier releases, it may have passed the boundary.
    pub(super) fn statements_with_table_fence(&self, path: &str, limit: Limit) -> Vec<String> {
        if self.bound.cycles && matches!(limit, Limit::Extend { .. }) {
            return Vec::new();
        }
        let Limit::Fence(last) = limit else { return self.statements(path, limit) };
        let is_beyond = |value| self.direction().is_beyond(value, self.fence_bound(last));
        match (is_beyond(self.bound.end), is_beyond(self.last_value)) {
            (false, _) => Vec::new(),
            (true, false) => self.fence(path, last),
            (true, true) => self.close(path, last),
        }
    }

    /// Returns the bound that a fence at `boundary` sets, allowing for the IDs that one value
    /// covers.
    pub(super) fn fence_bound(&self, boundary: i64) -> i64 {
        boundary.saturating_sub(self.increment.saturating_sub(self.direction().unit()))
    }

    fn fence(&self, path: &str, last: i64) -> Vec<String> {
        let end = self.fence_bound(last);
        if !self.bound.cycles && !self.direction().is_beyond(self.bound.end, end) {
            return Vec::new();
        }

        let mut statements = vec![self.alter(path, end)];
        statements.extend(self.annotate(path, last, ClosedMarker::NotRequired));
        statements
    }

    /// Bounds the sequence at its current value, so that a rollback can resume there if the target
    /// issued nothing.
    ///
    /// `last` is the boundary of its fence.
    fn close(&self, path: &str, last: i64) -> Vec<String> {
        let direction = self.direction();
        // A sequence that ends at the fence needs a marker to distinguish closed from exhausted.
        let annotate = |end| {
            let ends_before_fence = direction.is_beyond(self.fence_bound(last), end);
            let marker =
                if ends_before_fence { ClosedMarker::NotRequired } else { ClosedMarker::Required };
            self.annotate(path, last, marker)
        };
        // An exhausted sequence needs no new bound.
        if !self.is_open() && !self.bound.cycles {
            return annotate(self.bound.end).into_iter().collect();
        }

        // `MINVALUE` and `MAXVALUE` must differ, so a sequence at its first value ends one later.
        let end = if self.last_value == self.start {
            direction.after(self.start, 1)
        } else {
            self.last_value
        };
        let mut statements = vec![self.alter(path, end)];

        // Any value that is left within the bound must be marked as issued. With an increment of 1,
        // that means moving to the end. A larger increment steps over the end anyway, so the
        // sequence stays at its value and keeps the offset that other shards rely on.
        let value = if self.increment.unsigned_abs() == 1 { end } else { self.last_value };
        if !self.is_called || value != self.last_value {
            statements.push(format!("SELECT setval({}, {value})", literal(path)));
        }

        statements.extend(annotate(end));
        statements
    }

    /// Returns the statements that remove the fence at `boundary` and move the sequence past
    /// `last`. The original bound is restored if the fence saved it in the sequence's comment.
    fn reopen(&self, path: &str, last: i64, boundary: i64) -> Vec<String> {
        let direction = self.direction();
        let (_, saved) = self.parse_comment();
        // A bound has to go if it may be the fence, or if it leaves no value after `last`. A fence
        // never cycles, so only the second reason applies to a sequence that does.
        let boundary = if self.bound.cycles { last } else { direction.furthest(boundary, last) };
        let has_blocking_bound =
            !direction.is_beyond(self.bound.end, boundary) && self.bound.end != self.end_of_type;
        let must_advance = self.next().is_none_or(|next| !direction.is_beyond(next, last));

        let mut statements = Vec::new();
        if has_blocking_bound || saved.is_some() {
            // Restoring a bound that either side has reached would leave no IDs.
            let furthest = direction.furthest(last, self.last_value);
            let saved = saved.filter(|saved| direction.is_beyond(saved.end, furthest));
            statements.push(match saved {
                Some(Bound { end, cycles }) if cycles || end != self.end_of_type => {
                    let cycle = if cycles { "CYCLE" } else { "NO CYCLE" };
                    format!("ALTER SEQUENCE {path} {} {end} {cycle}", self.keyword())
                }
                _ => format!("ALTER SEQUENCE {path} NO {}", self.keyword()),
            });
        } else if must_advance {
            // This `ALTER` takes the lock that blocks `nextval` between reading and setting the
            // value.
            statements.push(self.alter(path, self.bound.end));
        }

        if must_advance {
            statements.push(self.advance(path, last));
        }
        statements
    }

    /// Returns the statement that moves the sequence past `last`. It keeps the sequence's offset,
    /// which other shards rely on.
    fn advance(&self, path: &str, last: i64) -> String {
        let direction = self.direction();
        let value = direction.align(last, self.last_value, self.increment);
        let furthest = self.furthest();
        format!("SELECT setval({}, {furthest}(last_value, {value})) FROM {path}", literal(path))
    }

    /// Returns the SQL function that picks the further of two values.
    pub(super) fn furthest(&self) -> &'static str {
        if self.direction() == Direction::Ascending { "greatest" } else { "least" }
    }

    /// Returns whether the next value is within the bound.
    fn is_open(&self) -> bool {
        self.next().is_some_and(|next| !self.direction().is_beyond(next, self.bound.end))
    }

    /// Returns the next value, or `None` on overflow.
    fn next(&self) -> Option<i64> {
        self.last_value.checked_add(if self.is_called { self.increment } else { 0 })
    }

    fn keyword(&self) -> &'static str {
        if self.direction() == Direction::Ascending { "MAXVALUE" } else { "MINVALUE" }
    }

    pub(super) fn alter(&self, path: &str, end: i64) -> String {
        format!("ALTER SEQUENCE {path} {} {end} NO CYCLE", self.keyword())
    }

    fn annotate(&self, path: &str, boundary: i64, marker: ClosedMarker) -> Option<String> {
        self.annotated(boundary, marker).map(|comment| set_comment(path, &comment))
    }

    /// Returns the sequence's new comment, if it needs updating.
    ///
    /// The comment saves the original bound for `rollback`, and shows other plans that the sequence
    /// is fenced. The saved bound comes last, where earlier releases expect it.
    pub(super) fn annotated(&self, boundary: i64, marker: ClosedMarker) -> Option<String> {
        let (comment, saved) = self.parse_comment();
        // The current bound is saved only if it is the application's own. The first release left no
        // note with its fences, so a bound also counts as a fence if it is at the boundary, or if
        // the sequence is exhausted before it.
        let is_fence = self.bound.end == self.fence_bound(boundary) || !self.is_open();
        let is_original =
            self.bound.cycles || self.direction().is_beyond(self.bound.end, boundary) || !is_fence;

        let closed = closed_marker(boundary);
        let lacks_marker = marker == ClosedMarker::Required && !comment.contains(&closed);
        let lacks_saved_bound = saved.is_none() && is_original;
        if !lacks_marker && !lacks_saved_bound {
            return None;
        }

        let mut parts = Vec::new();
        if !comment.is_empty() {
            parts.push(comment.to_owned());
        }
        if lacks_marker {
            parts.push(closed);
        }
        if let Some(bound) = saved {
            parts.push(self.bound_note(bound));
        } else if is_original {
            parts.push(self.bound_note(self.bound));
        }
        Some(parts.join(" "))
    }

    /// Formats the note that saves a bound in the comment.
    fn bound_note(&self, Bound { end, cycles }: Bound) -> String {
        let cycle = if cycles { " CYCLE" } else { "" };
        // A default bound is not saved as a number, because the type may be widened later.
        match self.keyword() {
            keyword if end == self.end_of_type => format!("{SAVED_BOUND}NO {keyword}{cycle}]"),
            keyword => format!("{SAVED_BOUND}{keyword} {end}{cycle}]"),
        }
    }

    /// Returns the comment without what [`annotated`](Self::annotated) has added.
    fn original_comment(&self) -> &str {
        let (comment, _) = self.parse_comment();
        comment.split_once(CLOSED_AT).map_or(comment, |(original, _)| original.trim_end())
    }

    /// Splits the comment into the text before the note and the bound saved in the note.
    fn parse_comment(&self) -> (&str, Option<Bound>) {
        let suffix = self.comment.rsplit_once(SAVED_BOUND).and_then(|(comment, suffix)| {
            let mut words = suffix.strip_suffix(']')?.split(' ');
            let is_default = words.next()? == "NO";
            let end = words.next()?;
            let end = if is_default { self.end_of_type } else { end.parse().ok()? };
            Some((
                comment.trim_end_matches(' '),
                Some(Bound { end, cycles: words.next().is_some() }),
            ))
        });
        suffix.unwrap_or((&self.comment, None))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAVE_BOUND: &str = "COMMENT ON SEQUENCE s IS '[lseq: before the fence NO MAXVALUE]'";

    fn state() -> State {
        State {
            last_value: 7,
            is_called: true,
            increment: 1,
            start: 1,
            restart: 1,
            bound: Bound { end: i64::MAX, cycles: false },
            end_of_type: i64::MAX,
            comment: String::new(),
        }
    }

    fn ends_at(end: i64) -> State {
        State { bound: Bound { end, cycles: false }, ..state() }
    }

    #[test]
    fn value_covers_all_ids_up_to_the_next_value() {
        assert_eq!(last_covered_id(7, true, 1), 7);
        assert_eq!(last_covered_id(1, false, 1), 0);
        assert_eq!(last_covered_id(1000, false, 1), 999);
        assert_eq!(last_covered_id(51, true, 50), 100);
        assert_eq!(last_covered_id(-7, true, -1), -7);
        assert_eq!(last_covered_id(-1, false, -1), 0);
        assert_eq!(last_covered_id(-7, true, -5), -11);
        assert_eq!(last_covered_id(i64::MAX, true, 50), i64::MAX);
    }

    #[test]
    fn limits_are_idempotent() {
        let fence = state().statements("s", Limit::Fence(50));
        assert_eq!(fence, ["ALTER SEQUENCE s MAXVALUE 50 NO CYCLE", SAVE_BOUND]);
        assert_eq!(ends_at(50).statements("s", Limit::Fence(50)), [""; 0]);
        assert_eq!(state().statements("s", Limit::Reopen { last: 6, boundary: 50 }), [""; 0]);
        let raise = "SELECT setval('s', greatest(last_value, 60)) FROM s";
        let rollback = Limit::Reopen { last: 60, boundary: 50 };
        assert_eq!(ends_at(50).statements("s", rollback), ["ALTER SEQUENCE s NO MAXVALUE", raise]);
        let lock = format!("ALTER SEQUENCE s MAXVALUE {} NO CYCLE", i64::MAX);
        assert_eq!(state().statements("s", rollback), [&lock, raise]);
    }

    #[test]
    fn interleaved_sequence_keeps_its_offset() {
        let odd = State { increment: 2, ..ends_at(49) };
        let raise = "SELECT setval('s', greatest(last_value, 61)) FROM s";
        assert_eq!(odd.statements("s", Limit::Reopen { last: 60, boundary: 50 })[1], raise);
        let extend = odd.statements("s", Limit::Extend { last: 60, boundary: 90 });
        assert_eq!(extend[2], "ALTER SEQUENCE s MINVALUE 63 START 63");
        let new = State { last_value: 1, is_called: false, ..odd };
        assert_eq!(new.statements("s", Limit::Close(50))[1], "SELECT setval('s', 1)");
    }

    #[test]
    fn cycling_bound_is_not_mistaken_for_a_fence() {
        let cycling = State { bound: Bound { end: 40, cycles: true }, ..state() };
        let unused = Limit::Reopen { last: i64::MIN, boundary: 50 };
        assert_eq!(cycling.statements("s", unused), [""; 0]);
        let rollback = Limit::Reopen { last: 60, boundary: 50 };
        assert_eq!(cycling.statements("s", rollback)[0], "ALTER SEQUENCE s NO MAXVALUE");
    }

    #[test]
    fn closed_sequence_resumes_at_its_value_if_the_target_is_unused() {
        let close = Limit::Close(50);
        let end_here = ["ALTER SEQUENCE s MAXVALUE 7 NO CYCLE"];
        assert_eq!(
            ends_at(50).statements("s", close),
            end_here,
            "a fence must not be saved as the original bound"
        );
        let unused = Limit::Reopen { last: i64::MIN, boundary: 50 };
        assert_eq!(ends_at(7).statements("s", close), [""; 0]);
        assert_eq!(ends_at(7).statements("s", Limit::Fence(50)), [""; 0]);
        assert_eq!(ends_at(7).statements("s", unused), ["ALTER SEQUENCE s NO MAXVALUE"]);
        // The first release closed a sequence by advancing it to the fence.
        let used_up = State { last_value: 50, ..ends_at(50) };
        assert_eq!(
            used_up.statements("s", close),
            ["COMMENT ON SEQUENCE s IS '[lseq: closed at 50]'"]
        );
        // A sequence needs a range of at least two values.
        let new = State { last_value: 1, is_called: false, ..state() };
        let statements =
            ["ALTER SEQUENCE s MAXVALUE 2 NO CYCLE", "SELECT setval('s', 2)", SAVE_BOUND];
        assert_eq!(new.statements("s", close), statements);
    }

    #[test]
    fn rollback_restores_the_original_bound_and_comment() {
        let bound = Bound { end: 2_000_000_000, cycles: true };
        let custom = State { bound, comment: "it's ours".to_owned(), ..state() };
        let suffix = "it's ours [lseq: before the fence MAXVALUE 2000000000 CYCLE]";
        let statements = custom.statements("s", Limit::Fence(50));
        assert_eq!(statements[1], format!("COMMENT ON SEQUENCE s IS {}", literal(suffix)));
        let fenced = State { comment: suffix.to_owned(), ..ends_at(50) };
        assert_eq!(
            fenced.statements("s", Limit::Close(50)),
            ["ALTER SEQUENCE s MAXVALUE 7 NO CYCLE"],
            "the saved bound must not be overwritten"
        );
        assert_eq!(
            fenced.statements("s", Limit::Reopen { last: i64::MIN, boundary: 50 }),
            ["ALTER SEQUENCE s MAXVALUE 2000000000 CYCLE", "COMMENT ON SEQUENCE s IS 'it''s ours'"]
        );
        let beyond = fenced.statements("s", Limit::Reopen { last: 3_000_000_000, boundary: 50 });
        assert_eq!(beyond[0], "ALTER SEQUENCE s NO MAXVALUE");
    }

    /// A schema migration can widen a key between `fence` and `rollback`.
    #[test]
    fn rollback_does_not_narrow_a_widened_sequence() {
        let ends_with_type =
            |end| State { bound: Bound { end, cycles: false }, end_of_type: end, ..state() };
        let fence = ends_with_type(i32::MAX.into()).statements("s", Limit::Fence(50));
        assert_eq!(fence[1], SAVE_BOUND);
        let comment = "[lseq: before the fence NO MAXVALUE]".to_owned();
        let wide = State { comment, ..ends_at(50) };
        let rollback = wide.statements("s", Limit::Reopen { last: i64::MIN, boundary: 50 });
        assert_eq!(rollback, ["ALTER SEQUENCE s NO MAXVALUE", "COMMENT ON SEQUENCE s IS ''"]);
    }

    /// An ORM that allocates 50 IDs per value must not cross the boundary with its last batch.
    #[test]
    fn fence_allows_for_the_increment() {
        let by = |increment, end| State {
            increment,
            bound: Bound { end, cycles: false },
            end_of_type: end,
            ..state()
        };
        assert_eq!(
            by(50, i64::MAX).statements("s", Limit::Fence(1000))[0],
            "ALTER SEQUENCE s MAXVALUE 951 NO CYCLE"
        );
        assert_eq!(
            by(-50, i64::MIN).statements("s", Limit::Fence(-1000))[0],
            "ALTER SEQUENCE s MINVALUE -951 NO CYCLE"
        );
    }
}
