//! Limits for tables that count by themselves: a trigger refuses rows, and its name tells which, and up to where.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use super::{Limit, Reading};
use crate::supply::Fence;

/// In the place of the last id where any may be in the table before it is closed: the operator answers for them.
pub(crate) const NO_BOUNDARY: i64 = i64::MAX;

/// Begins the name of a trigger that refuses a row beyond the line before it is in: one that has brought its id would move the table's
/// counter there, and the table could give none of its own any more.
pub(super) const EARLY: &str = "lseq_early_";

/// Precedes the table name in the trigger of a table fence that was closed exactly at its boundary. Without the marker, it looks like a fence whose headroom is exhausted.
pub(super) const CLOSED_MARKER: &str = "[closed]_";

/// How many characters a name can have in MySQL.
pub(super) const MAX_NAME_LEN: usize = 64;

/// Which rows a trigger refuses.
///
/// A table never takes both rows that bring an id of the new side and rows that want one of its own: the database would give the second
/// kind ids that the first is just bringing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rejects {
    /// Those beyond the line, whatever has made their ids.
    Rows,
    /// Those that want an id.
    Ids,
}

impl Rejects {
    const ALL: [Self; 2] = [Self::Rows, Self::Ids];

    fn prefix(self) -> &'static str {
        match self {
            Self::Rows => "lseq_fence_",
            Self::Ids => "lseq_closed_",
        }
    }
}

/// A trigger that refuses rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FenceTrigger {
    pub(super) name: String,
    pub(super) refused: Rejects,
    /// The last id before the line.
    pub(super) last: i64,
}

impl FenceTrigger {
    fn new(table: &str, refused: Rejects, last: i64) -> Self {
        let name = truncate_name(&format!("{}{last}_{table}", refused.prefix()));
        Self { name, refused, last }
    }

    /// `None`: it is the application's.
    fn parse(name: &str) -> Option<Self> {
        Rejects::ALL.into_iter().find_map(|refused| {
            let last = name.strip_prefix(refused.prefix())?.split('_').next()?.parse().ok()?;
            Some(Self { name: name.to_owned(), refused, last })
        })
    }

    /// What the application is told.
    pub(super) fn message(&self) -> String {
        match self.refused {
            Rejects::Rows => format!(
                "lseq migrate: no id beyond {} comes in here: see `lseq migrate cutover`",
                self.last
            ),
            Rejects::Ids => {
                "lseq migrate: no ids are given here any more: insert the row with one of its sequence".to_owned()
            }
        }
    }
}

/// The triggers of a table that are ours.
#[derive(Debug, Default)]
pub(super) struct FenceTriggers {
    /// Those that refuse new rows.
    refusing: Vec<FenceTrigger>,
    /// What they need besides: the name of each, and the last id before its line.
    helpers: Vec<(String, i64)>,
}

impl FenceTriggers {
    /// `names`: those of all that the table has.
    pub(super) fn new<'n>(names: impl Iterator<Item = &'n str>) -> Self {
        let mut triggers = Self::default();
        for name in names {
            let last = || name.strip_prefix("lseq_")?.split('_').nth(1)?.parse().ok();
            match FenceTrigger::parse(name) {
                Some(trigger) => triggers.refusing.push(trigger),
                None => triggers.helpers.extend(last().map(|last| (name.to_owned(), last))),
            }
        }
        triggers
    }

    /// Whether there is a helper whose name begins so, at `last` or before.
    pub(super) fn has_helper(&self, prefix: &str, last: i64) -> bool {
        self.helpers.iter().any(|(name, own)| name.starts_with(prefix) && *own <= last)
    }

    /// The last id that the table gives.
    fn last(&self) -> Option<i64> {
        self.refusing.iter().map(|trigger| trigger.last).min()
    }

    /// The line, where rows with ids beyond it are let in. None was there when the trigger came, so that all of them have
    /// brought theirs.
    pub(super) fn closed_boundary(&self) -> Option<i64> {
        let open = self.refusing.iter().filter(|trigger| trigger.refused == Rejects::Ids);
        open.map(|trigger| trigger.last).min()
    }
}

/// How a table stands.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) triggers: FenceTriggers,
    /// The last id that its counter has given; `None` if it has none.
    pub(super) counter: Option<i64>,
    /// The largest id in it.
    pub(super) largest: Option<i64>,
    /// The largest that it may have given itself.
    pub(super) own: Option<i64>,
}

/// How a database says it.
pub(super) trait Dialect {
    /// Fails if the table has an id beyond `last`, and not beyond `line`: those have been brought. Nothing where all may have been.
    fn check(&self, last: i64, line: Option<i64>) -> Vec<String>;
    /// Fails if the table's counter has gone beyond `last`.
    fn check_counter(&self, last: i64) -> String;
    fn create(&self, trigger: &FenceTrigger) -> Vec<String>;
    /// Whether a trigger that is there does what its name says, with the others that are ours.
    fn is_intact(&self, trigger: &FenceTrigger, all: &FenceTriggers) -> bool;
    fn drop(&self, trigger: &str) -> String;
    /// Drops what has the name of the table's fence, and is not on the table, where that can be.
    fn clean(&self) -> Vec<String> {
        Vec::new()
    }
    /// Moves the counter on to `last`.
    fn raise(&self, last: i64) -> Vec<String>;
    /// The same statements, while nobody else uses the table.
    fn alone(&self, statements: Vec<String>) -> Vec<String>;
}

impl Table {
    /// How far it has come, without what its counter has counted in vain, or was moved to by rows that have brought their id.
    pub(super) fn reading(&self) -> Reading {
        let counter = match (self.counter, self.triggers.last()) {
            // It gives no more ids, and its counter goes on with those that rows bring.
            _ if self.triggers.closed_boundary().is_some() => Some(self.own.unwrap_or(0)),
            (Some(counter), Some(last)) => Some(counter.min(last)),
            (counter, _) => counter,
        };
        Reading { counter, stored: self.largest }
    }

    /// A new trigger comes before the old ones go, so that there is always one.
    pub(super) fn statements(
        &self,
        table: &str,
        fence: Fence,
        limit: Limit,
        dialect: &dyn Dialect,
    ) -> Vec<String> {
        let (refused, last) = match (fence, limit) {
            (_, Limit::Reopen { last, line }) => return self.reopen(last, line, dialect),
            // What is closed stays so, also when its fence has to be set anew.
            (Fence::Counter, Limit::Fence(last)) if self.triggers.closed_boundary().is_some() => {
                (Rejects::Ids, last)
            }
            (_, Limit::Fence(last)) => (Rejects::Rows, last),
            (Fence::Counter, Limit::Close(last)) => (Rejects::Ids, last),
            // It takes none beyond those that it has.
            (Fence::Table, Limit::Close(last)) => {
                (Rejects::Rows, last.min(self.largest.unwrap_or(0)))
            }
        };
        let drop = |trigger: &FenceTrigger| dialect.drop(&trigger.name);
        let is_closing_at_boundary = fence == Fence::Table && limit == Limit::Close(last);
        let marker = if is_closing_at_boundary { CLOSED_MARKER } else { "" };
        let holds = |trigger: &FenceTrigger| {
            trigger.refused == refused
                && trigger.last <= last
                && trigger.name.contains(marker)
                && dialect.is_intact(trigger, &self.triggers)
        };
        if self.triggers.refusing.iter().any(holds) {
            // A step that was killed may have left one that refuses what this one lets in.
            let others = self.triggers.refusing.iter().filter(|other| other.refused != refused);
            let early = self.triggers.helpers.iter().map(|(name, _)| name);
            let early = early.filter(|name| refused == Rejects::Ids && name.starts_with(EARLY));
            let left: Vec<String> =
                others.map(drop).chain(early.map(|name| dialect.drop(name))).collect();
            return if left.is_empty() { left } else { dialect.alone(left) };
        }
        let new = FenceTrigger::new(&format!("{marker}{table}"), refused, last);
        let line = self.triggers.closed_boundary().filter(|_| refused != Rejects::Rows);
        let (same, old): (Vec<_>, Vec<_>) = self
            .triggers
            .refusing
            .iter()
            .partition(|trigger| trigger.name.eq_ignore_ascii_case(&new.name));
        let mut statements = dialect.check(last, line);
        // Rows may have come and gone since it was read. Once there is a fence, those that it refuses move the counter too.
        if fence == Fence::Counter && self.triggers.refusing.is_empty() && self.counter.is_some() {
            statements.push(dialect.check_counter(last));
        }
        statements.extend(same.into_iter().map(drop));
        statements.extend(self.triggers.helpers.iter().map(|(name, _)| dialect.drop(name)));
        statements.extend(dialect.clean());
        statements.extend(dialect.create(&new));
        statements.extend(old.into_iter().map(drop));
        dialect.alone(statements)
    }

    /// What lies beyond `line` is the fence of a later plan.
    fn reopen(&self, last: i64, line: i64, dialect: &dyn Dialect) -> Vec<String> {
        let mut statements = match self.counter {
            Some(counter) if counter < last => dialect.raise(last),
            _ => Vec::new(),
        };
        let refusing = self.triggers.refusing.iter().map(|trigger| (&trigger.name, trigger.last));
        let helpers = self.triggers.helpers.iter().map(|(name, last)| (name, *last));
        let own = refusing.chain(helpers).filter(|(_, own)| *own <= line || *own == NO_BOUNDARY);
        statements.extend(own.map(|(name, _)| dialect.drop(name)));
        statements.extend(dialect.clean());
        if statements.is_empty() { statements } else { dialect.alone(statements) }
    }
}

/// The name itself, or one that no other has, where it does not fit.
pub(super) fn truncate_name(name: &str) -> String {
    if name.chars().count() <= MAX_NAME_LEN {
        return name.to_owned();
    }
    // Another release may end it in others.
    let mut hasher = DefaultHasher::new();
    name.hash(&mut hasher);
    let end = format!("_{:016x}", hasher.finish());
    name.chars().take(MAX_NAME_LEN - end.len()).chain(end.chars()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    struct TestDialect;

    impl Dialect for TestDialect {
        fn check(&self, last: i64, line: Option<i64>) -> Vec<String> {
            vec![format!("check {last} {line:?}")]
        }
        fn check_counter(&self, last: i64) -> String {
            format!("check counter {last}")
        }
        fn create(&self, trigger: &FenceTrigger) -> Vec<String> {
            vec![format!("create {}", trigger.name)]
        }
        fn is_intact(&self, _: &FenceTrigger, _: &FenceTriggers) -> bool {
            true
        }
        fn drop(&self, name: &str) -> String {
            format!("drop {name}")
        }
        fn raise(&self, last: i64) -> Vec<String> {
            vec![format!("raise {last}")]
        }
        fn alone(&self, statements: Vec<String>) -> Vec<String> {
            statements
        }
    }

    fn table(triggers: &[&str], counter: Option<i64>, largest: Option<i64>) -> Table {
        let triggers = FenceTriggers::new(triggers.iter().copied());
        Table { triggers, counter, largest, own: largest }
    }

    fn statements(table: &Table, limit: Limit) -> Vec<String> {
        table.statements("t", Fence::Counter, limit, &TestDialect)
    }

    #[test]
    fn the_strictest_fence_counts() {
        let free = table(&[], Some(7), Some(7));
        assert_eq!(
            statements(&free, Limit::Fence(50)),
            ["check 50 None", "check counter 50", "create lseq_fence_50_t"]
        );
        assert_eq!(statements(&free, Limit::Close(50))[2], "create lseq_closed_50_t");
        assert_eq!(statements(&free, Limit::Reopen { last: 50, line: 50 }), ["raise 50"]);
        assert_eq!(statements(&free, Limit::Reopen { last: 7, line: 50 }), [""; 0]);
        let fenced = table(&["lseq_fence_50_t"], Some(60), Some(7));
        assert_eq!(fenced.reading().counter, Some(50), "it gives none beyond the fence");
        assert_eq!(statements(&fenced, Limit::Fence(50)), [""; 0]);
        assert_eq!(statements(&fenced, Limit::Fence(80)), [""; 0]);
        assert_eq!(
            statements(&fenced, Limit::Fence(40)),
            ["check 40 None", "create lseq_fence_40_t", "drop lseq_fence_50_t"]
        );
        assert_eq!(
            statements(&fenced, Limit::Close(50)),
            ["check 50 None", "create lseq_closed_50_t", "drop lseq_fence_50_t"]
        );
        assert_eq!(
            statements(&fenced, Limit::Reopen { last: 90, line: 50 }),
            ["raise 90", "drop lseq_fence_50_t"]
        );
        let closed = table(&["lseq_closed_50_t"], Some(7), Some(7));
        assert_eq!(statements(&closed, Limit::Fence(50)), [""; 0], "a closed table is fenced");
    }

    /// Each statement commits by itself in MySQL and MariaDB.
    #[test]
    fn what_a_killed_step_has_left_goes_the_next_time() {
        let names = ["lseq_closed_50_t", "lseq_fence_50_t", "lseq_early_50_t.id"];
        let half_closed = table(&names, Some(7), Some(7));
        for limit in [Limit::Close(50), Limit::Fence(50)] {
            let left = ["drop lseq_fence_50_t", "drop lseq_early_50_t.id"];
            assert_eq!(statements(&half_closed, limit), left);
        }
        let back = Limit::Reopen { last: 7, line: 50 };
        let half_open = table(&["lseq_moves_50_t.id"], Some(7), Some(7));
        assert_eq!(statements(&half_open, back), ["drop lseq_moves_50_t.id"]);
        let of_a_later_plan = table(&["lseq_fence_90_t", "lseq_moves_90_t.id"], Some(7), Some(7));
        assert_eq!(statements(&of_a_later_plan, back), [""; 0]);
    }

    #[test]
    fn a_table_that_lets_in_any_id_that_is_brought_is_no_fence_around_rows() {
        let closed = table(&["lseq_closed_50_t"], Some(60), Some(7));
        assert_eq!(
            closed.statements("t", Fence::Table, Limit::Fence(50), &TestDialect),
            ["check 50 None", "create lseq_fence_50_t", "drop lseq_closed_50_t"]
        );
    }

    #[test]
    fn a_trigger_of_the_application_is_no_fence() {
        let own = table(&["lseq_fence_mine", "LSEQxfence_7_t"], Some(7), Some(7));
        assert_eq!(statements(&own, Limit::Fence(50))[2..], ["create lseq_fence_50_t"]);
        assert_eq!(statements(&own, Limit::Reopen { last: 7, line: 50 }), [""; 0]);
    }

    #[test]
    fn tables_with_long_names_have_fences_of_their_own() {
        let long =
            |end: &str| FenceTrigger::new(&("é".repeat(60) + end), Rejects::Ids, i64::MIN).name;
        assert_ne!(long("a"), long("b"));
        assert_eq!(long("a").chars().count(), MAX_NAME_LEN);
        assert_eq!(FenceTrigger::parse(&long("a")).unwrap().last, i64::MIN);
    }

    #[test]
    fn a_table_that_takes_no_rows_is_closed_at_the_last_of_them() {
        let close =
            |table: Table| table.statements("t", Fence::Table, Limit::Close(50), &TestDialect);
        assert_eq!(close(table(&[], None, Some(7)))[1], "create lseq_fence_7_t");
        assert_eq!(close(table(&["lseq_fence_7_t"], None, Some(7))), [""; 0]);
    }
}
