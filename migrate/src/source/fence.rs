//! Trigger-based fences for MySQL, MariaDB and SQLite. A trigger's name encodes its kind and
//! boundary.
//!
//! A fence consists of a main trigger and supporting ones. After `cutover` has closed the table, a
//! counter fence requires an explicit ID, and a table fence rejects IDs beyond the existing ones.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use super::seal::{SEAL, Seal};
use super::{Gap, Limit, Reading};
use crate::supply::Fence;

/// The boundary used to close a table that generates no IDs, and so may already contain any ID.
/// Earlier releases used it for every `accepted` entry.
pub(crate) const NO_BOUNDARY: i64 = i64::MAX;

/// Name prefix of the trigger that rejects an explicit ID beyond the boundary before the insert.
/// Such an ID would otherwise advance the counter and use up the table's headroom.
pub(super) const INSERT_GUARD: &str = "lseq_early_";

/// Name prefix of the trigger that rejects updating an ID to a value beyond the boundary, for
/// example from an upsert or an application trigger.
pub(super) const UPDATE_GUARD: &str = "lseq_moves_";

/// Precedes the table name in the trigger of a table fence that was closed exactly at its boundary.
/// Without the marker, it looks like a fence whose headroom is exhausted.
pub(super) const CLOSED_MARKER: &str = "[closed]_";

/// MySQL's identifier limit, in characters.
pub(super) const MAX_NAME_LEN: usize = 64;

/// The rows that a fence trigger rejects.
///
/// A table never accepts both target IDs and generated IDs: an explicit ID advances its counter, so
/// the next generated ID would duplicate one from the target.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Rejects {
    /// Rows with an ID beyond the boundary, whether generated or explicit.
    BeyondBoundary,
    /// Rows without an explicit ID.
    MissingId,
}

impl Rejects {
    const ALL: [Self; 2] = [Self::BeyondBoundary, Self::MissingId];

    fn prefix(self) -> &'static str {
        match self {
            Self::BeyondBoundary => "lseq_fence_",
            Self::MissingId => "lseq_closed_",
        }
    }
}

/// The main trigger of a fence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct FenceTrigger {
    pub(super) name: String,
    pub(super) rejects: Rejects,
    /// The boundary.
    pub(super) last: i64,
}

impl FenceTrigger {
    fn new(table: &str, rejects: Rejects, last: i64) -> Self {
        let name = truncate_name(&format!("{}{last}_{table}", rejects.prefix()));
        Self { name, rejects, last }
    }

    /// Parses a trigger name, returning `None` for any other kind of trigger.
    fn parse(name: &str) -> Option<Self> {
        Rejects::ALL.into_iter().find_map(|rejects| {
            let last = name.strip_prefix(rejects.prefix())?.split('_').next()?.parse().ok()?;
            Some(Self { name: name.to_owned(), rejects, last })
        })
    }

    /// Returns the SQL condition that `id` is one of the target's IDs.
    pub(super) fn is_fenced_off(&self, id: &str, gaps: &[Gap]) -> String {
        let gaps = gaps.iter().filter(|[_, high]| *high < self.last);
        let gaps = gaps.map(|[low, high]| format!(" OR {id} BETWEEN {low} AND {high}"));
        match gaps.collect::<Vec<_>>().concat() {
            none if none.is_empty() => format!("{id} > {}", self.last),
            gaps => format!("({id} > {}{gaps})", self.last),
        }
    }

    /// Returns the error message for a rejected insert.
    pub(super) fn message(&self) -> String {
        match self.rejects {
            Rejects::BeyondBoundary => format!(
                "lseq migrate: IDs beyond {} are fenced off; see `lseq migrate cutover`",
                self.last
            ),
            Rejects::MissingId => {
                "lseq migrate: this table no longer generates IDs; insert an ID from its sequence"
                    .to_owned()
            }
        }
    }
}

/// The triggers that `lseq migrate` has installed on a table.
#[derive(Debug, Default)]
pub(super) struct FenceTriggers {
    main: Vec<FenceTrigger>,
    /// The name and boundary of each supporting trigger.
    helpers: Vec<(String, i64)>,
}

impl FenceTriggers {
    /// Selects the fence triggers from the names of all triggers on a table.
    pub(super) fn new<'n>(names: impl Iterator<Item = &'n str>) -> Self {
        let mut triggers = Self::default();
        for name in names {
            let last = || name.strip_prefix("lseq_")?.split('_').nth(1)?.parse().ok();
            match FenceTrigger::parse(name) {
                Some(trigger) => triggers.main.push(trigger),
                None => triggers.helpers.extend(last().map(|last| (name.to_owned(), last))),
            }
        }
        triggers
    }

    /// Returns whether a supporting trigger with this prefix exists at or before `last`.
    pub(super) fn has_helper(&self, prefix: &str, last: i64) -> bool {
        self.helpers.iter().any(|(name, boundary)| name.starts_with(prefix) && *boundary <= last)
    }

    /// Returns the strictest boundary.
    fn last(&self) -> Option<i64> {
        self.main.iter().map(|trigger| trigger.last).min()
    }

    /// Returns the boundary if the table is closed. Every ID beyond it was inserted explicitly,
    /// because none existed at cutover.
    pub(super) fn closed_boundary(&self) -> Option<i64> {
        let closing = self.main.iter().filter(|trigger| trigger.rejects == Rejects::MissingId);
        closing.map(|trigger| trigger.last).min()
    }
}

/// The current fences, counter and high-water marks of a table.
#[derive(Debug, Default)]
pub(super) struct Table {
    pub(super) triggers: FenceTriggers,
    /// The last ID that the counter issued, or `None` if the table has no counter.
    pub(super) counter: Option<i64>,
    /// The largest stored ID.
    pub(super) largest: Option<i64>,
    /// The largest stored ID that the table may have generated itself.
    pub(super) largest_generated: Option<i64>,
}

/// Generates the fence SQL for one table.
pub(super) trait Dialect {
    /// Returns statements that fail if the table has an ID beyond `last`. IDs beyond `boundary`
    /// came from the target and are ignored.
    fn check(&self, last: i64, boundary: Option<i64>) -> Vec<String>;
    /// Returns a statement that fails if the counter is beyond `last`.
    fn check_counter(&self, last: i64) -> String;
    fn create(&self, trigger: &FenceTrigger) -> Vec<String>;
    /// Returns whether an installed fence is complete and still guards the column.
    fn is_intact(&self, trigger: &FenceTrigger, all: &FenceTriggers) -> bool;
    fn drop(&self, trigger: &str) -> String;
    /// Orders the statements that replace triggers, so that the table always has a fence.
    fn replace(&self, create: Vec<String>, drop: Vec<String>) -> Vec<String> {
        [create, drop].concat()
    }
    fn seal(&self, seal: Seal, boundary: i64) -> String;
    /// Returns statements that drop this table's fence triggers from other tables, where a rename
    /// left them.
    fn drop_strays(&self) -> Vec<String> {
        Vec::new()
    }
    /// Returns statements that advance the counter to `last`.
    fn advance(&self, last: i64) -> Vec<String>;
    /// Wraps statements so that they run with exclusive access to the table.
    fn exclusively(&self, statements: Vec<String>) -> Vec<String>;
}

impl Table {
    /// Returns the table's position, ignoring counter movement from rejected rows and target IDs.
    pub(super) fn reading(&self) -> Reading {
        let counter = match (self.counter, self.triggers.last()) {
            // After cutover, the counter only follows explicit IDs.
            _ if self.triggers.closed_boundary() == Some(NO_BOUNDARY) => None,
            _ if self.triggers.closed_boundary().is_some() => {
                Some(self.largest_generated.unwrap_or(0))
            }
            (Some(counter), Some(last)) => Some(counter.min(last)),
            (counter, _) => counter,
        };
        Reading::new(counter, self.largest)
    }

    /// Returns the statements that enforce `limit` on this table, or none if it is already
    /// enforced. `table` becomes part of the names of new triggers.
    pub(super) fn statements(
        &self,
        table: &str,
        fence: Fence,
        limit: Limit,
        dialect: &dyn Dialect,
    ) -> Vec<String> {
        let (rejects, last) = match (fence, limit) {
            (_, Limit::Reopen { last, boundary }) => return self.reopen(last, boundary, dialect),
            // Repairing the fence of a closed table must keep it closed.
            (Fence::Counter, Limit::Fence(last)) if self.triggers.closed_boundary().is_some() => {
                (Rejects::MissingId, last)
            }
            (_, Limit::Fence(last) | Limit::Extend { boundary: last, .. }) => {
                (Rejects::BeyondBoundary, last)
            }
            (Fence::Counter, Limit::Close(last)) => (Rejects::MissingId, last),
            // Close the table at its largest existing ID, or at 0 if it is empty.
            (Fence::Table, Limit::Close(last)) => {
                (Rejects::BeyondBoundary, last.min(self.largest.unwrap_or(0)))
            }
        };

        // A table that is closed exactly at its boundary would look like one that has only used up
        // its headroom, so the name of its trigger gets a marker.
        let is_closing_at_boundary = fence == Fence::Table && limit == Limit::Close(last);
        let marker = if is_closing_at_boundary { CLOSED_MARKER } else { "" };
        // An installed trigger suffices if it is intact and at least as strict as the new one. An
        // extension loosens the fence, so it always replaces the trigger.
        let holds = |trigger: &FenceTrigger| {
            trigger.rejects == rejects
                && (trigger.last <= last || trigger.last == NO_BOUNDARY)
                && trigger.name.contains(marker)
                && dialect.is_intact(trigger, &self.triggers)
        };
        if !matches!(limit, Limit::Extend { .. }) && self.triggers.main.iter().any(holds) {
            return self.drop_leftovers(rejects, dialect);
        }

        let new = FenceTrigger::new(&format!("{marker}{table}"), rejects, last);
        self.install(&new, limit, dialect)
    }

    /// Returns the statements that drop the triggers left by an interrupted step. Those reject rows
    /// that the current fence allows.
    fn drop_leftovers(&self, rejects: Rejects, dialect: &dyn Dialect) -> Vec<String> {
        let others = self.triggers.main.iter().filter(|other| other.rejects != rejects);
        let mut leftovers: Vec<_> = others.map(|trigger| dialect.drop(&trigger.name)).collect();
        if rejects == Rejects::MissingId {
            let guards =
                self.triggers.helpers.iter().filter(|(name, _)| name.starts_with(INSERT_GUARD));
            leftovers.extend(guards.map(|(name, _)| dialect.drop(name)));
        }

        if leftovers.is_empty() { leftovers } else { dialect.exclusively(leftovers) }
    }

    /// Returns the statements that check the table against `limit` under its lock, and then replace
    /// its fence with `new`.
    fn install(&self, new: &FenceTrigger, limit: Limit, dialect: &dyn Dialect) -> Vec<String> {
        // A table that is already closed may hold target IDs beyond its boundary. The check ignores
        // those, provided that the table stays closed.
        let closed_boundary = match new.rejects {
            Rejects::BeyondBoundary => None,
            Rejects::MissingId => self.triggers.closed_boundary(),
        };
        // A table that is closed while in use may have gained rows since its largest ID was read.
        let allowed = if let Limit::Close(boundary) = limit { boundary } else { new.last };
        let mut statements = dialect.check(allowed, closed_boundary);

        // Rows may have been inserted and deleted since the last read. Skip the check on a fenced
        // table, where rejected rows also advance the counter.
        if let Limit::Fence(boundary) | Limit::Close(boundary) = limit
            && self.triggers.main.is_empty()
            && self.counter.is_some()
        {
            statements.push(dialect.check_counter(boundary));
        }

        let helpers = self.triggers.helpers.iter().map(|(name, _)| dialect.drop(name));
        let main = self.triggers.main.iter().map(|trigger| dialect.drop(&trigger.name));
        let old = helpers.chain(dialect.drop_strays()).chain(main);
        statements.extend(dialect.replace(dialect.create(new), old.collect()));

        // An extension moves the counter last, because the new fence accepts both the old range and
        // the new one. Rows that the old fence rejected have also advanced the counter, possibly
        // beyond the new range, so it is set even if it is not behind.
        if let (Limit::Extend { last, .. }, Some(counter)) = (limit, self.counter)
            && (counter < last || self.triggers.last().is_some_and(|fence| fence <= last))
        {
            statements.extend(dialect.advance(last));
        }
        dialect.exclusively(statements)
    }

    /// Returns the statements that seal the table, unless it is sealed.
    pub(super) fn seal(&self, seal: Seal, boundary: i64, dialect: &dyn Dialect) -> Vec<String> {
        if self.triggers.has_helper(SEAL, NO_BOUNDARY) {
            return Vec::new();
        }
        dialect.exclusively(vec![dialect.seal(seal, boundary)])
    }

    /// Advances the counter to `last` and drops the fence. Triggers beyond both `last` and
    /// `boundary` belong to a later plan and are kept.
    fn reopen(&self, last: i64, boundary: i64, dialect: &dyn Dialect) -> Vec<String> {
        let mut statements = match self.counter {
            Some(counter) if counter < last => dialect.advance(last),
            _ => Vec::new(),
        };

        let main = self.triggers.main.iter().map(|trigger| (&trigger.name, trigger.last));
        let helpers = self.triggers.helpers.iter().map(|(name, last)| (name, *last));
        let is_owned = |at: i64| at <= boundary.max(last) || at == NO_BOUNDARY;
        let owned = main.chain(helpers).filter(|(_, at)| is_owned(*at));
        statements.extend(owned.map(|(name, _)| dialect.drop(name)));
        statements.extend(dialect.drop_strays());

        if statements.is_empty() { statements } else { dialect.exclusively(statements) }
    }
}

/// Shortens a name to the identifier limit, adding a hash to keep it unique.
pub(super) fn truncate_name(name: &str) -> String {
    if name.chars().count() <= MAX_NAME_LEN {
        return name.to_owned();
    }
    // The hash may differ between Rust releases.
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
        fn check(&self, last: i64, boundary: Option<i64>) -> Vec<String> {
            vec![format!("check {last} {boundary:?}")]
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
        fn seal(&self, seal: Seal, _: i64) -> String {
            format!("seal {seal:?}")
        }
        fn advance(&self, last: i64) -> Vec<String> {
            vec![format!("raise {last}")]
        }
        fn exclusively(&self, statements: Vec<String>) -> Vec<String> {
            statements
        }
    }

    fn table(triggers: &[&str], counter: Option<i64>, largest: Option<i64>) -> Table {
        let triggers = FenceTriggers::new(triggers.iter().copied());
        Table { triggers, counter, largest, largest_generated: largest }
    }

    fn statements(table: &Table, limit: Limit) -> Vec<String> {
        table.statements("t", Fence::Counter, limit, &TestDialect)
    }

    #[test]
    fn strictest_fence_takes_precedence() {
        let unfenced = table(&[], Some(7), Some(7));
        assert_eq!(
            statements(&unfenced, Limit::Fence(50)),
            ["check 50 None", "check counter 50", "create lseq_fence_50_t"]
        );
        assert_eq!(statements(&unfenced, Limit::Close(50))[2], "create lseq_closed_50_t");
        assert_eq!(statements(&unfenced, Limit::Reopen { last: 50, boundary: 50 }), ["raise 50"]);
        assert_eq!(statements(&unfenced, Limit::Reopen { last: 7, boundary: 50 }), [""; 0]);
        let fenced = table(&["lseq_fence_50_t"], Some(60), Some(7));
        assert_eq!(fenced.reading().counter, Some(50), "the reading is capped at the fence");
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
            statements(&fenced, Limit::Reopen { last: 90, boundary: 50 }),
            ["raise 90", "drop lseq_fence_50_t"]
        );
        let closed = table(&["lseq_closed_50_t"], Some(7), Some(7));
        assert_eq!(statements(&closed, Limit::Fence(50)), [""; 0], "a closed table is fenced");
    }

    /// MySQL and MariaDB commit each DDL statement separately.
    #[test]
    fn leftovers_of_an_interrupted_step_are_dropped() {
        let names = ["lseq_closed_50_t", "lseq_fence_50_t", "lseq_early_50_t.id"];
        let half_closed = table(&names, Some(7), Some(7));
        for limit in [Limit::Close(50), Limit::Fence(50)] {
            let leftovers = ["drop lseq_fence_50_t", "drop lseq_early_50_t.id"];
            assert_eq!(statements(&half_closed, limit), leftovers);
        }
        let rollback = Limit::Reopen { last: 7, boundary: 50 };
        let half_open = table(&["lseq_moves_50_t.id"], Some(7), Some(7));
        assert_eq!(statements(&half_open, rollback), ["drop lseq_moves_50_t.id"]);
        let of_a_later_plan = table(&["lseq_fence_90_t", "lseq_moves_90_t.id"], Some(7), Some(7));
        assert_eq!(statements(&of_a_later_plan, rollback), [""; 0]);
    }

    #[test]
    fn closed_counter_fence_is_not_a_table_fence() {
        let closed = table(&["lseq_closed_50_t"], Some(60), Some(7));
        assert_eq!(
            closed.statements("t", Fence::Table, Limit::Fence(50), &TestDialect),
            ["check 50 None", "create lseq_fence_50_t", "drop lseq_closed_50_t"]
        );
    }

    #[test]
    fn application_triggers_are_not_mistaken_for_fences() {
        let unfenced = table(&["lseq_fence_mine", "LSEQxfence_7_t"], Some(7), Some(7));
        assert_eq!(statements(&unfenced, Limit::Fence(50))[2..], ["create lseq_fence_50_t"]);
        assert_eq!(statements(&unfenced, Limit::Reopen { last: 7, boundary: 50 }), [""; 0]);
    }

    #[test]
    fn truncated_trigger_names_stay_unique() {
        let long = |end: &str| {
            FenceTrigger::new(&("é".repeat(60) + end), Rejects::MissingId, i64::MIN).name
        };
        assert_ne!(long("a"), long("b"));
        assert_eq!(long("a").chars().count(), MAX_NAME_LEN);
        assert_eq!(FenceTrigger::parse(&long("a")).unwrap().last, i64::MIN);
    }

    #[test]
    fn table_fence_closes_at_the_largest_id() {
        let close =
            |table: Table| table.statements("t", Fence::Table, Limit::Close(50), &TestDialect);
        assert_eq!(close(table(&[], None, Some(7)))[1], "create lseq_fence_7_t");
        assert_eq!(close(table(&["lseq_fence_7_t"], None, Some(7))), [""; 0]);
        assert_eq!(close(table(&[], Some(9), Some(7)))[1], "check counter 50");
    }
}
