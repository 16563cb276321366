//! The triggers of a fence in the words of MySQL and MariaDB.

use std::fmt::Write as _;

use crate::source::fence::{Dialect, EARLY, FenceTrigger, FenceTriggers, Rejects, truncate_name};
use crate::supply::ColumnPath;

/// Begins the name of a trigger that keeps rows from being moved beyond the line once they are in, as by an upsert that sets the id
/// which the counter had made for it.
const MOVES: &str = "lseq_moves_";

/// A table, and its names as they stand in SQL.
pub(super) struct MySqlDialect {
    /// Schema and table as they are.
    place: [String; 2],
    schema: String,
    table: String,
    column: String,
    /// What the names of its triggers end in, without the column and with it.
    pub(super) label: String,
    pub(super) path: String,
    /// Whether all of them look at the column, and not at one that is gone.
    is_current: bool,
}

impl MySqlDialect {
    /// `label`: what the names of its triggers end in. `is_current`: all of them look at the column.
    pub(super) fn new(path: &ColumnPath, label: String, is_current: bool) -> Self {
        let [schema, table, column] = path;
        Self {
            table: format!("{}.{}", quoted(schema), quoted(table)),
            column: quoted(column),
            path: format!("{label}.{column}"),
            label,
            is_current,
            schema: quoted(schema),
            place: [schema.clone(), table.clone()],
        }
    }

    /// A trigger that ends a statement. `when`: as in `AFTER INSERT`.
    fn trigger(&self, name: &str, when: &str, refused: &str, message: &str) -> String {
        let [_, table] = &self.place;
        // Without the schema: a dump of MariaDB keeps it, and restores a copy's fence to the original.
        format!(
            "CREATE TRIGGER {} {when} ON {} FOR EACH ROW \
             IF {refused} THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = '{message}'; END IF",
            quoted(name),
            quoted(table)
        )
    }

    /// The name of a trigger that belongs to the one at `last`.
    fn helper(&self, prefix: &str, last: i64) -> String {
        truncate_name(&format!("{prefix}{last}_{}", self.path))
    }
}

impl Dialect for MySqlDialect {
    fn check(&self, last: i64, line: Option<i64>) -> Vec<String> {
        let Self { table, column, .. } = self;
        let until = line.map(|line| format!(" AND {column} <= {line}")).unwrap_or_default();
        // Two rows where there can only be one are an error.
        vec![format!(
            "SELECT IF(EXISTS (SELECT 1 FROM {table} WHERE {column} > {last}{until}), \
             (SELECT 1 UNION ALL SELECT 2), 'none') AS `ids beyond {last}`"
        )]
    }

    fn check_counter(&self, last: i64) -> String {
        let [schema, table] = &self.place;
        format!(
            "SELECT IF((SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA = {} AND TABLE_NAME = {}) > {}, \
             (SELECT 1 UNION ALL SELECT 2), 'none') AS `ids beyond {last} were given`",
            literal(schema),
            literal(table),
            last.saturating_add(1)
        )
    }

    fn create(&self, trigger: &FenceTrigger) -> Vec<String> {
        let (column, last) = (&self.column, trigger.last);
        let (is_beyond, message) = (format!("NEW.{column} > {last}"), trigger.message());
        let moves = self.trigger(
            &self.helper(MOVES, last),
            "BEFORE UPDATE",
            &format!("{is_beyond} AND NOT NEW.{column} <=> OLD.{column}"),
            &format!("lseq migrate: no row gets an id beyond {last} here: insert it with one of its sequence"),
        );
        match trigger.refused {
            Rejects::Rows => vec![
                self.trigger(&self.helper(EARLY, last), "BEFORE INSERT", &is_beyond, &message),
                moves,
                // Before the row is in, it has no id of the table's own yet.
                self.trigger(&trigger.name, "AFTER INSERT", &is_beyond, &message),
            ],
            // Once the table has given it an id, the row could meet another one: an upsert would change that, and `IGNORE` lose its own.
            Rejects::Ids => {
                let wants_one = format!("COALESCE(NEW.{column}, 0) < 1");
                vec![moves, self.trigger(&trigger.name, "BEFORE INSERT", &wants_one, &message)]
            }
        }
    }

    fn is_intact(&self, trigger: &FenceTrigger, all: &FenceTriggers) -> bool {
        let is_early = trigger.refused == Rejects::Ids || all.has_helper(EARLY, trigger.last);
        self.is_current && is_early && all.has_helper(MOVES, trigger.last)
    }

    fn drop(&self, trigger: &str) -> String {
        format!("DROP TRIGGER {}.{}", self.schema, quoted(trigger))
    }

    fn raise(&self, last: i64) -> Vec<String> {
        vec![format!("ALTER TABLE {} AUTO_INCREMENT = {}", self.table, last.saturating_add(1))]
    }

    fn alone(&self, statements: Vec<String>) -> Vec<String> {
        let first = format!("LOCK TABLES {} WRITE", self.table);
        [vec![first], statements, vec!["UNLOCK TABLES".to_owned()]].concat()
    }
}

/// A name as it stands in SQL.
pub(super) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// A text as it stands in SQL, in any of its modes.
pub(super) fn literal(text: &str) -> String {
    let mut hex = String::with_capacity(text.len() * 2);
    for byte in text.bytes() {
        // Writing to a string does not fail.
        let _ = write!(hex, "{byte:02X}");
    }
    format!("_utf8mb4 X'{hex}'")
}
