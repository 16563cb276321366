//! PostgreSQL table fences: `CHECK` constraints whose names encode the boundary.

use super::{closed_marker, literal, number_in_text, path};
use crate::direction::Direction;
use crate::source::seal::{SEAL, Seal};
use crate::source::{Gap, quoted};
use crate::supply::ColumnPath;

const PREFIX: &str = "lseq_fence_";
/// PostgreSQL truncates identifiers to this many bytes.
const MAX_NAME_LEN: usize = 63;

/// A single-column `CHECK` constraint.
pub(super) struct Constraint {
    name: String,
    is_inherited: bool,
    /// The last allowed ID, or `None` if the definition does not enforce the boundary in the name.
    last: Option<i64>,
    comment: Option<String>,
}

impl Constraint {
    /// Parses `text`, the output of `pg_get_constraintdef`.
    pub(super) fn new(
        name: String,
        is_inherited: bool,
        text: &str,
        comment: Option<String>,
    ) -> Self {
        let last = boundary_in_name(&name).filter(|last| {
            // Constants may be printed as casts, such as `(50)::numeric` or `'-50'::integer`.
            let text = text.replace(['(', ')', '\''], "");
            let compares_with = |operator: &str| {
                let rest = text.split_once(&format!(" {operator} {last}")).map(|(_, rest)| rest);
                rest.is_some_and(|rest| !rest.starts_with(|c: char| c.is_ascii_digit() || c == '.'))
            };
            (compares_with("<=") || compares_with(">=")) && !text.contains("NOT ENFORCED")
        });
        Self { name, is_inherited, last, comment }
    }
}

/// The fences of one column.
pub(super) struct Checks<'c> {
    column: &'c ColumnPath,
    is_text: bool,
    fences: Vec<Constraint>,
    seals: Vec<Constraint>,
    pub(super) gaps: &'c [Gap],
}

impl<'c> Checks<'c> {
    pub(super) fn new(column: &'c ColumnPath, is_text: bool, constraints: Vec<Constraint>) -> Self {
        let is_fence = |constraint: &Constraint| boundary_in_name(&constraint.name).is_some();
        let (fences, mut seals): (_, Vec<_>) = constraints.into_iter().partition(is_fence);
        seals.retain(|constraint| constraint.name.starts_with(SEAL));
        Self { column, is_text, fences, seals, gaps: &[] }
    }

    /// Returns the SQL for the column's value as a number.
    fn id(&self) -> String {
        let column = quoted(&self.column[2]);
        if self.is_text { number_in_text(&column) } else { column }
    }

    /// Returns the statement that adds a constraint. It is `NOT VALID` to avoid scanning the rows.
    fn add(&self, prefix: &str, boundary: i64, condition: &str) -> String {
        let [schema, table, column] = self.column;
        let table = path([schema, table]);
        let name = quoted(&name(prefix, column, boundary));
        format!("ALTER TABLE {table} ADD CONSTRAINT {name} CHECK ({condition}) NOT VALID")
    }

    /// Returns the statement that seals the column, unless it is sealed.
    pub(super) fn seal(&self, seal: Seal, boundary: i64) -> Option<String> {
        let condition = match seal {
            // A constraint also covers inserts, and a rollback may need a new row.
            Seal::Updates => format!("{} = 0", self.id()),
            Seal::Ids([low, high]) => format!("{} NOT BETWEEN {low} AND {high}", self.id()),
            Seal::MissingId => return None,
        };
        self.seals.is_empty().then(|| self.add(SEAL, boundary, &condition))
    }

    pub(super) fn unseal(&self) -> impl Iterator<Item = String> {
        let local = self.seals.iter().filter(|seal| !seal.is_inherited);
        local.map(|seal| drop_constraint(self.column, &seal.name))
    }

    /// Returns the statements that fence the table at `last`, or remove the fence for `None`.
    pub(super) fn statements(&self, direction: Direction, last: Option<i64>) -> Vec<String> {
        let Some(last) = last else { return self.drop(|_| true).collect() };
        let mut boundaries = self.fences.iter().filter_map(|constraint| constraint.last);
        if boundaries.any(|boundary| !direction.is_beyond(boundary, last)) {
            return Vec::new();
        }
        self.replace(direction, last)
    }

    /// Returns the statements that replace any fence with one at `last`.
    ///
    /// The new constraint is added before the old one is dropped.
    pub(super) fn replace(&self, direction: Direction, last: i64) -> Vec<String> {
        let operator = if direction == Direction::Ascending { "<=" } else { ">=" };
        let id = self.id();

        let gaps = self.gaps.iter().filter(|[low, _]| direction.is_beyond(last, *low));
        let gaps = gaps.map(|[low, high]| format!(" AND {id} NOT BETWEEN {low} AND {high}"));
        let gaps = gaps.collect::<Vec<_>>().concat();
        let create = self.add(PREFIX, last, &format!("{id} {operator} {last}{gaps}"));

        // Drop broken fences first, because one may have the name of the new constraint.
        let broken = self.drop(|constraint| constraint.last.is_none());
        broken.chain([create]).chain(self.drop(|constraint| constraint.last.is_some())).collect()
    }

    /// Returns the statements that drop the chosen fences, except those that the table inherits.
    fn drop(&self, is_chosen: fn(&Constraint) -> bool) -> impl Iterator<Item = String> {
        let local = self.fences.iter().filter(move |own| !own.is_inherited && is_chosen(own));
        local.map(|constraint| drop_constraint(self.column, &constraint.name))
    }

    /// Returns the statement that marks the constraint at `boundary` as closed, unless it already
    /// is. Without the marker, it looks like a fence whose headroom is exhausted.
    pub(super) fn label_closed(&self, direction: Direction, boundary: i64) -> Option<String> {
        let [schema, table, column] = self.column;
        let marker = closed_marker(boundary);
        let holds = |fence: &&Constraint| {
            fence.last.is_some_and(|last| !direction.is_beyond(last, boundary))
        };
        let name = match self.fences.iter().find(holds) {
            Some(fence) if fence.comment.as_ref() == Some(&marker) => return None,
            Some(fence) => quoted(&fence.name),
            None => quoted(&name(PREFIX, column, boundary)),
        };
        let table = path([schema, table]);
        Some(format!("COMMENT ON CONSTRAINT {name} ON {table} IS {}", literal(&marker)))
    }
}

pub(super) fn drop_constraint([schema, table, _]: &ColumnPath, name: &str) -> String {
    format!("ALTER TABLE {} DROP CONSTRAINT {}", path([schema, table]), quoted(name))
}

fn name(prefix: &str, column: &str, last: i64) -> String {
    let mut name = format!("{prefix}{last}_{column}");
    name.truncate(name.floor_char_boundary(MAX_NAME_LEN));
    name
}

pub(super) fn boundary_in_name(name: &str) -> Option<i64> {
    name.strip_prefix(PREFIX)?.split('_').next()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn statements(fences: &[(&str, bool)], direction: Direction, last: Option<i64>) -> Vec<String> {
        let column = ["shop".to_owned(), "t".to_owned(), "id".to_owned()];
        let fences = fences.iter().map(|&(name, inherited)| {
            let text =
                name.split('_').nth(2).map(|last| format!("CHECK ((id <= '{last}'::integer))"));
            Constraint::new(name.to_owned(), inherited, &text.unwrap_or_default(), None)
        });
        Checks::new(&column, false, fences.collect()).statements(direction, last)
    }

    #[test]
    fn new_fence_is_added_before_the_old_one_is_dropped() {
        let add = |last, operator| {
            format!(
                "ALTER TABLE \"shop\".\"t\" ADD CONSTRAINT \"lseq_fence_{last}_id\" CHECK \
                 (\"id\" {operator} {last}) NOT VALID"
            )
        };
        let drop = "ALTER TABLE \"shop\".\"t\" DROP CONSTRAINT \"lseq_fence_50_id\"";
        assert_eq!(statements(&[], Direction::Ascending, Some(50)), [add(50, "<=")]);
        assert_eq!(statements(&[], Direction::Descending, Some(-50)), [add(-50, ">=")]);
        let fenced = [("lseq_fence_50_id", false), ("lseq_fence_mine", false), ("t_check", false)];
        assert_eq!(statements(&fenced, Direction::Ascending, Some(50)), [""; 0]);
        assert_eq!(statements(&fenced, Direction::Ascending, Some(80)), [""; 0]);
        assert_eq!(statements(&fenced, Direction::Ascending, Some(40)), [&add(40, "<="), drop]);
        assert_eq!(statements(&fenced, Direction::Ascending, None), [drop]);
        let inherited = [("lseq_fence_50_id", true)];
        assert_eq!(statements(&inherited, Direction::Ascending, Some(50)), [""; 0]);
        assert_eq!(statements(&inherited, Direction::Ascending, None), [""; 0]);
    }

    #[test]
    fn constraint_that_does_not_match_its_name_is_replaced() {
        let last = |text| Constraint::new("lseq_fence_50_id".to_owned(), false, text, None).last;
        for text in
            ["CHECK ((id <= 50)) NOT VALID", "CHECK ((id <= (50)::numeric))", "CHECK ((id >= 50))"]
        {
            assert_eq!(last(text), Some(50), "{text}");
        }
        for text in
            ["CHECK ((id <= 5000))", "CHECK ((id <= 50)) NOT ENFORCED", "CHECK ((id < 50))", ""]
        {
            assert_eq!(last(text), None, "{text}");
        }
        let column = ["shop".to_owned(), "t".to_owned(), "id".to_owned()];
        let broken =
            Constraint::new("lseq_fence_50_id".to_owned(), false, "CHECK ((id <= 5000))", None);
        let statements =
            Checks::new(&column, false, vec![broken]).statements(Direction::Ascending, Some(50));
        assert!(
            statements[0].contains(" DROP ") && statements[1].contains(" ADD "),
            "{statements:?}"
        );
    }

    #[test]
    fn names_fit_the_identifier_limit() {
        let long = name(PREFIX, &"é".repeat(40), i64::MIN);
        assert!((MAX_NAME_LEN - 1..=MAX_NAME_LEN).contains(&long.len()), "{long}");
        assert_eq!(boundary_in_name(&long), Some(i64::MIN));
    }
}
