//! The triggers of a fence in SQLite's words.

use std::collections::BTreeMap;

use crate::source::fence::{
    CLOSED_MARKER, Dialect, FenceTrigger, FenceTriggers, Rejects, truncate_name,
};
use crate::source::quoted;

/// Begins the name of a trigger that keeps rows from being moved beyond the line once they are in, as by a trigger of the
/// application.
const MOVES: &str = "lseq_moves_";

/// A table, and its names.
pub(super) struct SqliteDialect {
    pub(super) table: String,
    pub(super) column: String,
    /// What the names of its fence end in: the table's and, where that is not the row's own number, the column's.
    pub(super) name: String,
    /// Whether its ids are another table's. Then any may be there, and the table may give none of its own beyond the line.
    pub(super) is_borrowed: bool,
    /// The triggers that it has, by name, each as the statement that made it.
    pub(super) triggers: BTreeMap<String, String>,
    /// Statements that drop what has the name of its fence and is not on it: what went along when a table was renamed, or stayed when
    /// it was made anew.
    pub(super) strays: Vec<String>,
}

impl SqliteDialect {
    /// The name and the text of the trigger that refuses to move a row beyond `last`.
    fn moves(&self, last: i64) -> [String; 2] {
        let name = truncate_name(&format!("{MOVES}{last}_{}", self.name));
        let (table, column) = (quoted(&self.table), quoted(&self.column));
        let text = format!(
            "CREATE TRIGGER {} BEFORE UPDATE ON {table} WHEN NEW.{column} > {last} AND NEW.{column} IS NOT OLD.{column} \
             BEGIN SELECT RAISE(ABORT, 'lseq migrate: no row gets an id beyond {last} here: insert it with one of its sequence'); END",
            quoted(&name)
        );
        [name, text]
    }
}

/// Whether a trigger has the name of a fence of `fenced`, at whatever line, and in any case: to SQLite it is the same.
pub(super) fn belongs(name: &str, fenced: &str) -> bool {
    let marker = if name.contains(CLOSED_MARKER) { CLOSED_MARKER } else { "" };
    let is_own = |prefix: &str| {
        let last = name.strip_prefix(prefix).and_then(|rest| rest.split('_').next());
        let own = last.map(|last| truncate_name(&format!("{prefix}{last}_{marker}{fenced}")));
        own.is_some_and(|own| own.eq_ignore_ascii_case(name))
    };
    ["lseq_fence_", "lseq_closed_", MOVES].into_iter().any(is_own)
}

impl Dialect for SqliteDialect {
    fn check(&self, last: i64, line: Option<i64>) -> Vec<String> {
        if self.is_borrowed {
            return Vec::new();
        }
        let (table, column) = (quoted(&self.table), quoted(&self.column));
        let until = line.map(|line| format!(" AND {column} <= {line}")).unwrap_or_default();
        // A path that is none is an error that shows it.
        vec![format!(
            "SELECT CASE WHEN EXISTS (SELECT 1 FROM {table} WHERE {column} > {last}{until}) \
             THEN json_extract('{{}}', 'ids beyond {last} are there already') END"
        )]
    }

    fn check_counter(&self, last: i64) -> String {
        format!(
            "SELECT CASE WHEN (SELECT seq FROM sqlite_sequence WHERE name = {}) > {last} \
             THEN json_extract('{{}}', 'ids beyond {last} were given already') END",
            literal(&self.table)
        )
    }

    fn create(&self, trigger: &FenceTrigger) -> Vec<String> {
        let (name, table, column) =
            (quoted(&trigger.name), quoted(&self.table), quoted(&self.column));
        let when = match trigger.refused {
            Rejects::Rows => {
                format!("AFTER INSERT ON {table} WHEN NEW.{column} > {}", trigger.last)
            }
            // Before a row is in, NEW has -1 where it has not brought an id. SQLite leaves that undefined, and has given no other
            // value in any release. What is no id of the new side counts as none, so that another value would refuse too much.
            Rejects::Ids => {
                format!("BEFORE INSERT ON {table} WHEN coalesce(NEW.{column}, 0) < 1")
            }
        };
        let message = trigger.message();
        let [_, moves] = self.moves(trigger.last);
        vec![
            format!("CREATE TRIGGER {name} {when} BEGIN SELECT RAISE(ABORT, '{message}'); END"),
            moves,
        ]
    }

    /// A table that was given another name keeps its triggers, under names that tell of the old one. Earlier
    /// releases have set no trigger against moves: that is enough where the application has none that could move a row.
    fn is_intact(&self, trigger: &FenceTrigger, _: &FenceTriggers) -> bool {
        let [name, moves] = self.moves(trigger.last);
        let may_move = |(name, text): (&String, &String)| {
            !name.starts_with("lseq_") && text.to_ascii_lowercase().contains("update")
        };
        self.triggers.get(&name) == Some(&moves) || !self.triggers.iter().any(may_move)
    }

    fn drop(&self, trigger: &str) -> String {
        format!("DROP TRIGGER {}", quoted(trigger))
    }

    fn clean(&self) -> Vec<String> {
        self.strays.clone()
    }

    fn raise(&self, last: i64) -> Vec<String> {
        let table = literal(&self.table);
        vec![
            format!("UPDATE sqlite_sequence SET seq = max(seq, {last}) WHERE name = {table}"),
            format!(
                "INSERT INTO sqlite_sequence (name, seq) SELECT {table}, {last} \
                 WHERE NOT EXISTS (SELECT 1 FROM sqlite_sequence WHERE name = {table})"
            ),
        ]
    }

    /// They run in one transaction.
    fn alone(&self, statements: Vec<String>) -> Vec<String> {
        statements
    }
}

/// A text as it stands in SQL.
fn literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}
