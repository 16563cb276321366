//! Fence SQL for SQLite.

use std::collections::BTreeMap;

use crate::source::fence::{
    CLOSED_MARKER, Dialect, FenceTrigger, FenceTriggers, Rejects, UPDATE_GUARD, truncate_name,
};
use crate::source::seal::{MESSAGE, SEAL, Seal};
use crate::source::{Gap, analysis, literal, quoted};

/// The triggers on table `?1` that a newer `AFTER INSERT` trigger can skip.
///
/// The newest trigger runs first. `RAISE(IGNORE)` in it, or the `FAIL` conflict resolution in
/// anything that it writes to, ends the statement and keeps the row. The patterns match too much,
/// which only causes the fence to be created again.
pub(super) const SKIPPABLE: &str = "
SELECT name FROM sqlite_schema
WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE AND rowid < (
    SELECT max(rowid) FROM sqlite_schema
    WHERE type = 'trigger' AND tbl_name = ?1 COLLATE NOCASE
      AND sql LIKE '%after%insert%' AND sql NOT LIKE '%''lseq migrate: %'
      AND (sql LIKE '%raise%ignore%' OR EXISTS (
          SELECT 1 FROM sqlite_schema WHERE lower(sql) GLOB '*[^a-z_]fail[^a-z_]*')))";

/// Generates fence SQL for one column.
pub(super) struct SqliteDialect {
    pub(super) table: String,
    pub(super) column: String,
    /// The suffix of trigger names: the table, followed by the column unless it is the rowid.
    pub(super) name: String,
    /// Whether the column holds another table's IDs. Existing values are then not checked, but the
    /// table still must not generate IDs beyond the boundary.
    pub(super) is_derived: bool,
    /// The `CREATE TRIGGER` statement of each trigger on the table, by name.
    pub(super) triggers: BTreeMap<String, String>,
    /// The rows of [`SKIPPABLE`].
    pub(super) skippable: Vec<String>,
    /// Statements that drop this table's fence triggers from other tables, where a rename left
    /// them.
    pub(super) strays: Vec<String>,
    pub(super) gaps: Vec<Gap>,
}

impl SqliteDialect {
    /// Returns the name and SQL of the trigger that rejects updating an ID to one of the
    /// target's.
    fn update_guard(&self, fence: &FenceTrigger) -> [String; 2] {
        let last = fence.last;
        let name = truncate_name(&format!("{UPDATE_GUARD}{last}_{}", self.name));
        let table = quoted(&self.table);
        let column = quoted(&self.column);
        let is_fenced_off = fence.is_fenced_off(&format!("NEW.{column}"), &self.gaps);
        let text = format!(
            "CREATE TRIGGER {} BEFORE UPDATE ON {table} WHEN {is_fenced_off} AND \
             NEW.{column} IS NOT OLD.{column} BEGIN SELECT RAISE(ABORT, 'lseq migrate: cannot \
             update an ID to a value beyond {last}'); END",
            quoted(&name)
        );
        [name, text]
    }
}

/// Returns whether `name` is a fence trigger name for `fenced` at any boundary. Like SQLite, this
/// ignores case.
pub(super) fn belongs(name: &str, fenced: &str) -> bool {
    let marker = if name.contains(CLOSED_MARKER) { CLOSED_MARKER } else { "" };
    let matches_prefix = |prefix: &str| {
        let last = name.strip_prefix(prefix).and_then(|rest| rest.split('_').next());
        let expected = last.map(|last| truncate_name(&format!("{prefix}{last}_{marker}{fenced}")));
        expected.is_some_and(|expected| expected.eq_ignore_ascii_case(name))
    };
    ["lseq_fence_", "lseq_closed_", UPDATE_GUARD, SEAL].into_iter().any(matches_prefix)
}

impl Dialect for SqliteDialect {
    fn check(&self, last: i64, boundary: Option<i64>) -> Vec<String> {
        if self.is_derived {
            return Vec::new();
        }
        let table = quoted(&self.table);
        let column = quoted(&self.column);
        let until = boundary.map_or_default(|boundary| format!(" AND {column} <= {boundary}"));
        // An invalid JSON path raises an error that quotes the path.
        vec![format!(
            "SELECT CASE WHEN EXISTS (SELECT 1 FROM {table} WHERE {column} > {last}{until}) \
             THEN json_extract('{{}}', 'IDs beyond {last} already exist') END"
        )]
    }

    fn check_counter(&self, last: i64) -> String {
        format!(
            "SELECT CASE WHEN (SELECT seq FROM sqlite_sequence WHERE name = {}) > {last} \
             THEN json_extract('{{}}', 'IDs beyond {last} were already issued') END",
            literal(&self.table)
        )
    }

    fn create(&self, trigger: &FenceTrigger) -> Vec<String> {
        let name = quoted(&trigger.name);
        let table = quoted(&self.table);
        let column = quoted(&self.column);

        let when = match trigger.rejects {
            Rejects::BeyondBoundary => {
                let is_fenced_off = trigger.is_fenced_off(&format!("NEW.{column}"), &self.gaps);
                format!("AFTER INSERT ON {table} WHEN {is_fenced_off}")
            }
            // In a BEFORE INSERT trigger, a rowid that is not yet assigned reads as -1. SQLite
            // documents the value as undefined, so treat every value that cannot be a target ID as
            // missing.
            Rejects::MissingId => {
                format!("BEFORE INSERT ON {table} WHEN coalesce(NEW.{column}, 0) < 1")
            }
        };

        let message = trigger.message();
        let [_, update_guard] = self.update_guard(trigger);
        vec![
            format!("CREATE TRIGGER {name} {when} BEGIN SELECT RAISE(ABORT, '{message}'); END"),
            update_guard,
        ]
    }

    /// Checks that the fence cannot be skipped, and checks the update guard, whose name goes stale
    /// when the table is renamed. Fences from the first release have no guard, which is safe unless
    /// an application trigger updates rows.
    fn is_intact(&self, trigger: &FenceTrigger, _: &FenceTriggers) -> bool {
        // Skipping a `BEFORE` trigger also skips the row.
        if trigger.rejects == Rejects::BeyondBoundary && self.skippable.contains(&trigger.name) {
            return false;
        }

        let [name, update_guard] = self.update_guard(trigger);
        let may_update = |(name, text): (&String, &String)| {
            !name.starts_with("lseq_") && text.to_ascii_lowercase().contains("update")
        };
        let has_guard = self
            .triggers
            .get(&name)
            .is_some_and(|sql| without_message(sql) == without_message(&update_guard));
        has_guard || !self.triggers.iter().any(may_update)
    }

    fn drop(&self, trigger: &str) -> String {
        format!("DROP TRIGGER {}", quoted(trigger))
    }

    /// The statements run in one transaction, so the new triggers can have the names of the old.
    fn replace(&self, create: Vec<String>, drop: Vec<String>) -> Vec<String> {
        [drop, create].concat()
    }

    fn seal(&self, seal: Seal, boundary: i64) -> String {
        let name = quoted(&truncate_name(&format!("{SEAL}{boundary}_{}", self.name)));
        let table = quoted(&self.table);
        let (when, condition) = seal.trigger(&quoted(&self.column));
        format!(
            "CREATE TRIGGER {name} {when} ON {table} WHEN {condition} BEGIN SELECT RAISE(ABORT, \
             '{MESSAGE}'); END"
        )
    }

    fn drop_strays(&self) -> Vec<String> {
        self.strays.clone()
    }

    fn advance(&self, last: i64) -> Vec<String> {
        let table = literal(&self.table);
        vec![
            format!("UPDATE sqlite_sequence SET seq = max(seq, {last}) WHERE name = {table}"),
            format!(
                "INSERT INTO sqlite_sequence (name, seq) SELECT {table}, {last} \
                 WHERE NOT EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = {table})"
            ),
        ]
    }

    /// The enclosing transaction already holds the write lock.
    fn exclusively(&self, statements: Vec<String>) -> Vec<String> {
        statements
    }
}

/// Returns the conditions of the `CHECK` constraints in a `CREATE TABLE` statement.
pub(super) fn checks(sql: &str) -> Vec<&str> {
    let lexer = analysis::Dialect::new(analysis::Engine::Sqlite, "");
    let condition = |(start, keyword): (usize, &str)| {
        let rest = sql[start + keyword.len()..].trim_start();
        // Anywhere else, the word is part of a comment, a string or an expression.
        let is_keyword = rest.starts_with('(') && lexer.is_balanced(&format!("{})", &sql[..start]));
        let mut candidates = rest.match_indices(')').map(|(end, _)| &rest[..=end]);
        candidates.find(|text| is_keyword && lexer.is_balanced(text))
    };
    sql.to_ascii_lowercase().match_indices("check").filter_map(condition).collect()
}

/// Strips the error message from a trigger's SQL, because its wording differs between releases.
fn without_message(sql: &str) -> &str {
    sql.rsplit_once("'lseq migrate: ").map_or(sql, |(start, _)| start)
}
