//! Fence SQL for MySQL and MariaDB.
//!
//! The triggers reject the target's IDs: those beyond the boundary, and those between the source's
//! ranges.

use std::fmt::Write as _;

use crate::source::Gap;
use crate::source::fence::{
    Dialect, FenceTrigger, FenceTriggers, INSERT_GUARD, Rejects, UPDATE_GUARD, truncate_name,
};
use crate::source::seal::{MESSAGE, SEAL, Seal};
use crate::supply::ColumnPath;

/// Generates fence SQL for one column. `schema`, `table` and `column` are already quoted.
pub(super) struct MySqlDialect {
    /// The unquoted schema and table names.
    unquoted: [String; 2],
    schema: String,
    table: String,
    column: String,
    /// The suffix of trigger names. `path` is the same suffix followed by the column name.
    pub(super) label: String,
    pub(super) path: String,
    /// Whether all installed fence triggers refer to the column by its current name.
    is_current: bool,
    /// Whether an application trigger can change an ID after the fence has checked it.
    pub(super) is_overridden: bool,
    pub(super) gaps: Vec<Gap>,
    /// The lowercase names that a new trigger must avoid, because it is created beside the old
    /// ones.
    pub(super) taken: Vec<String>,
}

impl MySqlDialect {
    pub(super) fn new(path: &ColumnPath, label: String, is_current: bool) -> Self {
        let [schema, table, column] = path;
        Self {
            table: format!("{}.{}", quoted(schema), quoted(table)),
            column: quoted(column),
            path: format!("{label}.{column}"),
            label,
            is_current,
            is_overridden: false,
            gaps: Vec::new(),
            taken: Vec::new(),
            schema: quoted(schema),
            unquoted: [schema.clone(), table.clone()],
        }
    }

    /// Returns a `CREATE TRIGGER` that aborts the statement if `condition` is true. `when` is an
    /// event such as `AFTER INSERT`.
    fn trigger(&self, name: &str, when: &str, condition: &str, message: &str) -> String {
        let [_, table] = &self.unquoted;
        // Omit the schema: MariaDB dumps keep it, so restoring a copy would fence the original.
        format!(
            "CREATE TRIGGER {} {when} ON {} FOR EACH ROW \
             IF {condition} THEN SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = '{message}'; END IF",
            quoted(&self.unused(name)),
            quoted(table)
        )
    }

    fn unused(&self, name: &str) -> String {
        let mut name = name.to_owned();
        while self.taken.contains(&name.to_lowercase()) {
            name = truncate_name(&format!("{name}~"));
        }
        name
    }

    /// Returns the statements that create and drop a trigger which keeps a counter table out of the
    /// IDs between `boundary` and `resume`.
    pub(super) fn temporary_fence(&self, boundary: i64, resume: i64) -> [String; 2] {
        let name = self.unused(&self.helper("lseq_until_", boundary));
        let condition = format!("NEW.{0} > {boundary} AND NEW.{0} < {resume}", self.column);
        let message = "lseq migrate: a rollback was interrupted; run it again";
        [self.trigger(&name, "BEFORE UPDATE", &condition, message), Dialect::drop(self, &name)]
    }

    /// Returns the name of a supporting trigger for the fence at `last`.
    fn helper(&self, prefix: &str, last: i64) -> String {
        truncate_name(&format!("{prefix}{last}_{}", self.path))
    }
}

impl Dialect for MySqlDialect {
    fn check(&self, last: i64, boundary: Option<i64>) -> Vec<String> {
        let Self { table, column, .. } = self;
        let until = boundary.map_or_default(|boundary| format!(" AND {column} <= {boundary}"));
        // A scalar subquery that returns two rows raises an error.
        vec![format!(
            "SELECT IF(EXISTS (SELECT 1 FROM {table} WHERE {column} > {last}{until}), \
             (SELECT 1 UNION ALL SELECT 2), 'none') AS `IDs beyond {last}`"
        )]
    }

    fn check_counter(&self, last: i64) -> String {
        let [schema, table] = &self.unquoted;
        format!(
            "SELECT IF((SELECT AUTO_INCREMENT FROM information_schema.TABLES WHERE TABLE_SCHEMA \
             = {} AND TABLE_NAME = {}) > {}, (SELECT 1 UNION ALL SELECT 2), 'none') AS `IDs \
             issued beyond {last}`",
            literal(schema),
            literal(table),
            last.saturating_add(1)
        )
    }

    /// Returns the statements that create `trigger` and its guards. The update guard keeps an ID
    /// from being changed to one of the target's. The insert guard rejects an explicit ID before it
    /// can advance the counter.
    fn create(&self, trigger: &FenceTrigger) -> Vec<String> {
        let column = &self.column;
        let last = trigger.last;
        let is_beyond = trigger.is_fenced_off(&format!("NEW.{column}"), &self.gaps);
        let message = trigger.message();

        let update_guard = self.trigger(
            &self.helper(UPDATE_GUARD, last),
            "BEFORE UPDATE",
            &format!("{is_beyond} AND NOT NEW.{column} <=> OLD.{column}"),
            &format!("lseq migrate: cannot update an ID to a value beyond {last}"),
        );

        match trigger.rejects {
            Rejects::BeyondBoundary => vec![
                self.trigger(
                    &self.helper(INSERT_GUARD, last),
                    "BEFORE INSERT",
                    &is_beyond,
                    &message,
                ),
                update_guard,
                // A generated ID is only visible after the insert.
                self.trigger(&trigger.name, "AFTER INSERT", &is_beyond, &message),
            ],
            // Reject before an ID is generated. If it collided, an upsert would overwrite the
            // existing row and `INSERT IGNORE` would discard the new one.
            Rejects::MissingId => {
                let lacks_id = format!("COALESCE(NEW.{column}, 0) < 1");
                vec![
                    update_guard,
                    self.trigger(&trigger.name, "BEFORE INSERT", &lacks_id, &message),
                ]
            }
        }
    }

    fn is_intact(&self, trigger: &FenceTrigger, all: &FenceTriggers) -> bool {
        let has_insert_guard =
            trigger.rejects == Rejects::MissingId || all.has_helper(INSERT_GUARD, trigger.last);
        self.is_current
            && !self.is_overridden
            && has_insert_guard
            && all.has_helper(UPDATE_GUARD, trigger.last)
    }

    fn drop(&self, trigger: &str) -> String {
        format!("DROP TRIGGER {}.{}", self.schema, quoted(trigger))
    }

    fn seal(&self, seal: Seal, boundary: i64) -> String {
        let (when, condition) = seal.trigger(&self.column);
        self.trigger(&self.helper(SEAL, boundary), when, &condition, MESSAGE)
    }

    fn advance(&self, last: i64) -> Vec<String> {
        vec![format!("ALTER TABLE {} AUTO_INCREMENT = {}", self.table, last.saturating_add(1))]
    }

    fn exclusively(&self, statements: Vec<String>) -> Vec<String> {
        let first = format!("LOCK TABLES {} WRITE", self.table);
        [vec![first], statements, vec!["UNLOCK TABLES".to_owned()]].concat()
    }
}

/// Quotes an identifier.
pub(in crate::source) fn quoted(name: &str) -> String {
    format!("`{}`", name.replace('`', "``"))
}

/// Encodes a string literal as hex, which is safe in every `sql_mode`.
pub(in crate::source) fn literal(text: &str) -> String {
    let mut hex = String::with_capacity(text.len() * 2);
    for byte in text.bytes() {
        // Writing to a `String` cannot fail.
        let _ = write!(hex, "{byte:02X}");
    }
    format!("_utf8mb4 X'{hex}'")
}
