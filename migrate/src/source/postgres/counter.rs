//! How far a sequence has come, and up to where it may go.

use super::{closed_marker, literal};
use crate::direction::Direction;
use crate::source::{Limit, bounds_of};

/// The furthest id that a sequence stands for.
///
/// One of a larger increment stands for all ids up to its next value: an ORM that takes fifty at a time gives them out
/// by itself. One that was not called yet has given none from its value on.
pub(super) fn reach(last_value: i64, is_called: bool, increment: i64) -> i64 {
    let unit = increment.signum();
    let ahead = if is_called { increment.saturating_sub(unit) } else { -unit };
    last_value.saturating_add(ahead)
}

/// The bound of a sequence that has none of its own.
pub(super) fn end_of_type(kind: &str, direction: Direction) -> i64 {
    let (min, max) = bounds_of(kind).unwrap_or((i64::MIN, i64::MAX));
    if direction == Direction::Ascending { max } else { min }
}

/// A sequence as it stands.
#[derive(Clone, Debug)]
pub(super) struct State {
    pub(super) last_value: i64,
    pub(super) is_called: bool,
    pub(super) increment: i64,
    /// The bound that it moves away from.
    pub(super) start: i64,
    pub(super) bound: Bound,
    /// What `bound` is for a sequence without one of its own.
    pub(super) end_of_type: i64,
    /// Its comment.
    pub(super) comment: String,
}

/// Where a sequence ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Bound {
    pub(super) end: i64,
    /// Whether it starts again there.
    pub(super) cycles: bool,
}

/// Begins what a limit leaves in a sequence's comment: the bound that it had before. It is written in the transaction that
/// changes the bound, so that neither is there alone.
const NOTE: &str = "[lseq: before the fence ";

impl State {
    pub(super) fn direction(&self) -> Direction {
        Direction::of(self.increment)
    }

    pub(super) fn statements(&self, path: &str, limit: Limit) -> Vec<String> {
        match limit {
            Limit::Fence(last) => self.fence(path, last),
            Limit::Close(last) => self.close(path, last),
            Limit::Reopen { last, line } => self.reopen(path, last, line),
        }
    }

    /// Returns the bound that a fence at `boundary` sets, allowing for the IDs that one value covers.
    fn fence_bound(&self, boundary: i64) -> i64 {
        boundary.saturating_sub(self.increment.saturating_sub(self.direction().unit()))
    }

    fn fence(&self, path: &str, last: i64) -> Vec<String> {
        let end = self.fence_bound(last);
        if !self.bound.cycles && !self.direction().is_beyond(self.bound.end, end) {
            return Vec::new();
        }
        [self.alter(path, end)].into_iter().chain(self.annotate(path, last, false)).collect()
    }

    /// It ends where it is, so that it can go on from there if nothing was given on the new side.
    fn close(&self, path: &str, last: i64) -> Vec<String> {
        let direction = self.direction();
        let is_open = self.next().is_some_and(|next| !direction.is_beyond(next, self.bound.end));
        // A sequence that ends at the fence needs a marker to distinguish closed from exhausted.
        let annotate =
            |end| self.annotate(path, last, !direction.is_beyond(self.fence_bound(last), end));
        if !is_open && !self.bound.cycles {
            return annotate(self.bound.end).into_iter().collect();
        }
        // Its two bounds must differ.
        let end = if self.last_value == self.start {
            direction.after(self.start, 1)
        } else {
            self.last_value
        };
        let mut statements = vec![self.alter(path, end)];
        if !self.is_called || end != self.last_value {
            statements.push(format!("SELECT setval({}, {end})", literal(path)));
        }
        statements.extend(annotate(end));
        statements
    }

    fn reopen(&self, path: &str, last: i64, line: i64) -> Vec<String> {
        let direction = self.direction();
        let (comment, before) = self.noted();
        let comment = comment.strip_suffix(&closed_marker(line)).map_or(comment, str::trim_end);
        // A fence does not cycle.
        let line = if self.bound.cycles { last } else { direction.furthest(line, last) };
        let is_limited = !direction.is_beyond(self.bound.end, line);
        let is_behind = self.next().is_none_or(|next| !direction.is_beyond(next, last));
        let mut statements = Vec::new();
        if is_limited || before.is_some() {
            // A bound that either side has come to can't come back: nothing would be left.
            let furthest = direction.furthest(last, self.last_value);
            let before = before.filter(|before| direction.is_beyond(before.end, furthest));
            statements.push(match before {
                Some(Bound { end, cycles }) if cycles || end != self.end_of_type => {
                    let cycle = if cycles { "CYCLE" } else { "NO CYCLE" };
                    format!("ALTER SEQUENCE {path} {} {end} {cycle}", self.word())
                }
                _ => format!("ALTER SEQUENCE {path} NO {}", self.word()),
            });
        } else if is_behind {
            // Altering it locks it, so that nobody takes an id between the reading and the writing of its value.
            statements.push(self.alter(path, self.bound.end));
        }
        if is_behind {
            let furthest = if direction == Direction::Ascending { "greatest" } else { "least" };
            let path_text = literal(path);
            statements.push(format!(
                "SELECT setval({path_text}, {furthest}(last_value, {last})) FROM {path}"
            ));
        }
        if comment.len() < self.comment.len() {
            statements.push(format!("COMMENT ON SEQUENCE {path} IS {}", literal(comment)));
        }
        statements
    }

    /// What it would give next; `None` if no bigint can hold it.
    fn next(&self) -> Option<i64> {
        self.last_value.checked_add(if self.is_called { self.increment } else { 0 })
    }

    fn word(&self) -> &'static str {
        if self.direction() == Direction::Ascending { "MAXVALUE" } else { "MINVALUE" }
    }

    fn alter(&self, path: &str, end: i64) -> String {
        format!("ALTER SEQUENCE {path} {} {end} NO CYCLE", self.word())
    }

    /// Returns the statement that updates the sequence's comment, if it needs updating.
    ///
    /// The comment saves the original bound for `rollback`, and shows other plans that the sequence is fenced. The saved bound comes last, where earlier releases expect it.
    fn annotate(&self, path: &str, boundary: i64, mark_closed: bool) -> Option<String> {
        let (comment, saved) = self.noted();
        let is_original = self.bound.cycles || self.direction().is_beyond(self.bound.end, boundary);
        let marker =
            Some(closed_marker(boundary)).filter(|marker| mark_closed && !comment.contains(marker));
        if marker.is_none() && (saved.is_some() || !is_original) {
            return None;
        }
        let note = saved.or(is_original.then_some(self.bound)).map(|Bound { end, cycles }| {
            let cycle = if cycles { " CYCLE" } else { "" };
            // A default bound is not saved as a number, because the type may be widened later.
            match self.word() {
                word if end == self.end_of_type => format!("{NOTE}NO {word}{cycle}]"),
                word => format!("{NOTE}{word} {end}{cycle}]"),
            }
        });
        let comment = (!comment.is_empty()).then(|| comment.to_owned());
        let parts: Vec<_> = [comment, marker, note].into_iter().flatten().collect();
        Some(format!("COMMENT ON SEQUENCE {path} IS {}", literal(&parts.join(" "))))
    }

    /// The comment without our note, and what that says.
    fn noted(&self) -> (&str, Option<Bound>) {
        let note = self.comment.rsplit_once(NOTE).and_then(|(comment, note)| {
            let mut words = note.strip_suffix(']')?.split(' ');
            let is_default = words.next()? == "NO";
            let end = words.next()?;
            let end = if is_default { self.end_of_type } else { end.parse().ok()? };
            Some((
                comment.trim_end_matches(' '),
                Some(Bound { end, cycles: words.next().is_some() }),
            ))
        });
        note.unwrap_or((&self.comment, None))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOTED: &str = "COMMENT ON SEQUENCE s IS '[lseq: before the fence NO MAXVALUE]'";

    fn state() -> State {
        State {
            last_value: 7,
            is_called: true,
            increment: 1,
            start: 1,
            bound: Bound { end: i64::MAX, cycles: false },
            end_of_type: i64::MAX,
            comment: String::new(),
        }
    }

    fn ends_at(end: i64) -> State {
        State { bound: Bound { end, cycles: false }, ..state() }
    }

    #[test]
    fn a_sequence_stands_for_all_ids_up_to_its_next_value() {
        assert_eq!(reach(7, true, 1), 7);
        assert_eq!(reach(1, false, 1), 0);
        assert_eq!(reach(1000, false, 1), 999);
        assert_eq!(reach(51, true, 50), 100);
        assert_eq!(reach(-7, true, -1), -7);
        assert_eq!(reach(-1, false, -1), 0);
        assert_eq!(reach(-7, true, -5), -11);
        assert_eq!(reach(i64::MAX, true, 50), i64::MAX);
    }

    #[test]
    fn a_limit_is_set_once() {
        let fence = state().statements("s", Limit::Fence(50));
        assert_eq!(fence, ["ALTER SEQUENCE s MAXVALUE 50 NO CYCLE", NOTED]);
        assert_eq!(ends_at(50).statements("s", Limit::Fence(50)), [""; 0]);
        assert_eq!(state().statements("s", Limit::Reopen { last: 6, line: 50 }), [""; 0]);
        let raise = "SELECT setval('s', greatest(last_value, 60)) FROM s";
        let back = Limit::Reopen { last: 60, line: 50 };
        assert_eq!(ends_at(50).statements("s", back), ["ALTER SEQUENCE s NO MAXVALUE", raise]);
        let lock = format!("ALTER SEQUENCE s MAXVALUE {} NO CYCLE", i64::MAX);
        assert_eq!(state().statements("s", back), [&lock, raise]);
    }

    /// One that cycles is not fenced, and its bound is its own.
    #[test]
    fn a_sequence_that_cycles_has_nothing_to_take_away() {
        let cycling = State { bound: Bound { end: 40, cycles: true }, ..state() };
        let unused = Limit::Reopen { last: i64::MIN, line: 50 };
        assert_eq!(cycling.statements("s", unused), [""; 0]);
        let back = Limit::Reopen { last: 60, line: 50 };
        assert_eq!(cycling.statements("s", back)[0], "ALTER SEQUENCE s NO MAXVALUE");
    }

    /// Where nothing was reserved on the new side, the fence goes, and the counter stays where it is.
    #[test]
    fn a_closed_sequence_ends_where_it_is_and_goes_on_from_there() {
        let close = Limit::Close(50);
        let end_here = ["ALTER SEQUENCE s MAXVALUE 7 NO CYCLE"];
        assert_eq!(ends_at(50).statements("s", close), end_here, "a fence is no bound of its own");
        let unused = Limit::Reopen { last: i64::MIN, line: 50 };
        assert_eq!(ends_at(7).statements("s", close), [""; 0]);
        assert_eq!(ends_at(7).statements("s", Limit::Fence(50)), [""; 0]);
        assert_eq!(ends_at(7).statements("s", unused), ["ALTER SEQUENCE s NO MAXVALUE"]);
        // As the first release has closed them.
        let used_up = State { last_value: 50, ..ends_at(50) };
        assert_eq!(
            used_up.statements("s", close),
            ["COMMENT ON SEQUENCE s IS '[lseq: closed at 50]'"]
        );
        // One without two ids can't be bounded.
        let new = State { last_value: 1, is_called: false, ..state() };
        let statements = ["ALTER SEQUENCE s MAXVALUE 2 NO CYCLE", "SELECT setval('s', 2)", NOTED];
        assert_eq!(new.statements("s", close), statements);
    }

    #[test]
    fn a_bound_of_its_own_comes_back_and_so_does_its_comment() {
        let bound = Bound { end: 2_000_000_000, cycles: true };
        let own = State { bound, comment: "it's ours".to_owned(), ..state() };
        let note = "it's ours [lseq: before the fence MAXVALUE 2000000000 CYCLE]";
        let statements = own.statements("s", Limit::Fence(50));
        assert_eq!(statements[1], format!("COMMENT ON SEQUENCE s IS {}", literal(note)));
        let fenced = State { comment: note.to_owned(), ..ends_at(50) };
        assert_eq!(
            fenced.statements("s", Limit::Close(50)),
            ["ALTER SEQUENCE s MAXVALUE 7 NO CYCLE"],
            "what was written down stays"
        );
        assert_eq!(
            fenced.statements("s", Limit::Reopen { last: i64::MIN, line: 50 }),
            ["ALTER SEQUENCE s MAXVALUE 2000000000 CYCLE", "COMMENT ON SEQUENCE s IS 'it''s ours'"]
        );
        let beyond = fenced.statements("s", Limit::Reopen { last: 3_000_000_000, line: 50 });
        assert_eq!(beyond[0], "ALTER SEQUENCE s NO MAXVALUE");
    }

    /// As when a framework widens a key between the fence and the way back.
    #[test]
    fn a_counter_that_was_widened_meanwhile_gets_no_narrow_bound_back() {
        let ends_with_type =
            |end| State { bound: Bound { end, cycles: false }, end_of_type: end, ..state() };
        let fence = ends_with_type(i32::MAX.into()).statements("s", Limit::Fence(50));
        assert_eq!(fence[1], NOTED);
        let comment = "[lseq: before the fence NO MAXVALUE]".to_owned();
        let wide = State { comment, ..ends_at(50) };
        let back = wide.statements("s", Limit::Reopen { last: i64::MIN, line: 50 });
        assert_eq!(back, ["ALTER SEQUENCE s NO MAXVALUE", "COMMENT ON SEQUENCE s IS ''"]);
    }

    /// An ORM that takes fifty ids at a time must not carry the last of them over the fence.
    #[test]
    fn a_fence_leaves_room_for_the_ids_that_a_value_stands_for() {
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
