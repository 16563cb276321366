//! Finds the ID columns and triggers of a SQLite database.

use rusqlite::{Params, Row};

use super::{RowidKey, Sqlite, failure};
use crate::error::Error;
use crate::source::analysis::{
    Analysis, Dialect, Engine, Relation, RelationKind, Routine, Schema, Trigger,
};
use crate::source::survey::Generator;
use crate::source::{Found, Survey, quoted};
use crate::supply::{ColumnPath, Supply};

/// Single-column keys that can hold integers, with the existing table that each one references.
///
/// A rowid alias is an `INTEGER PRIMARY KEY` without an index. In a table with no primary key,
/// unique columns count as keys. The shadow tables of virtual tables are excluded.
const KEYS: &str = r#"
WITH tables AS (
    SELECT name, wr FROM pragma_table_list
    WHERE schema = 'main' AND type = 'table' AND name NOT LIKE 'sqlite\_%' ESCAPE '\'
), keys AS (
    SELECT t.name AS tab, c.name AS col, true AS is_rowid, true AS is_integer
    FROM tables t JOIN pragma_table_info(t.name) c
    WHERE NOT t.wr AND c.pk = 1 AND upper(c.type) = 'INTEGER'
      AND (SELECT count(*) FROM pragma_table_info(t.name) WHERE pk > 0) = 1
      AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name) WHERE origin = 'pk')
    UNION
    SELECT t.name, c.name, false, c.type LIKE '%INT%'
    FROM tables t JOIN pragma_index_list(t.name) i JOIN pragma_table_info(t.name) c
    WHERE i."unique" AND NOT i.partial
      AND (c.type LIKE '%INT%'
          OR NOT (c.type LIKE '%CHAR%' OR c.type LIKE '%CLOB%' OR c.type LIKE '%TEXT%'))
      AND (i.origin = 'pk' OR NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk > 0))
      AND (SELECT group_concat(cid) FROM pragma_index_info(i.name)) = c.cid || ''
)
SELECT *, (
    SELECT min(f."table") FROM pragma_foreign_key_list(tab) f
    WHERE f."from" = col AND f."table" <> tab COLLATE NOCASE AND EXISTS (
        SELECT 1 FROM sqlite_schema s WHERE s.type = 'table' AND s.name = f."table" COLLATE NOCASE)
) AS parent
FROM keys ORDER BY tab, col"#;

const RELATIONS: &str = "
SELECT name, type IN ('view', 'virtual') FROM pragma_table_list WHERE schema = 'main'";

const TRIGGERS: &str = "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger'";

/// Built-in functions, including table-valued ones such as `json_each`.
const BUILTINS: &str = "
SELECT name FROM pragma_function_list UNION SELECT name FROM pragma_module_list
UNION VALUES ('json_each'), ('json_tree')";

const MIXED_TYPES: &str = "mixes integers with other values, which is unsupported: list it in \
    `ignored` and migrate it manually";

/// A row of [`KEYS`].
struct Key {
    column: ColumnPath,
    is_rowid: bool,
    /// Whether the declared type is an integer type. Otherwise only the stored values can tell.
    is_integer: bool,
    parent: Option<String>,
}

/// What a key's column holds.
enum Contents {
    Integers,
    /// Integers and other values.
    Mixed,
    NoIntegers,
}

impl Sqlite {
    /// Finds the keys that need a sequence, and analyzes the triggers. Also caches the rowid keys,
    /// for which SQLite generates IDs, in `self.rowid_keys`.
    pub(super) fn scan_schema(&mut self) -> Result<Survey, Error> {
        let keys = self.query(KEYS, (), |row| {
            Ok(Key {
                column: ["main".to_owned(), row.get("tab")?, row.get("col")?],
                is_rowid: row.get("is_rowid")?,
                is_integer: row.get("is_integer")?,
                parent: row.get("parent")?,
            })
        })?;
        let mut survey =
            Survey { analysis: Analysis::new(&self.schema(&keys)?), ..Survey::default() };

        self.rowid_keys.clear();
        for Key { column, is_rowid, is_integer, parent } in keys {
            let supply = Supply::of(column.clone());
            // A key has a parent if a foreign key or a trigger gives it the IDs of another table.
            // It then needs no sequence of its own.
            let copied = survey.analysis.copied_from(&column, &supply, is_rowid);
            let parent = parent.or_else(|| copied.map(|[_, table, _]| table.clone()));
            if is_rowid {
                self.rowid_keys.push(RowidKey { column: column.clone(), parent: parent.clone() });
            }
            if parent.is_some() {
                survey.derived.extend(is_integer.then_some(supply));
                continue;
            }

            // SQLite can store integers in a column of another declared type, so there the values
            // decide.
            let contents = if is_integer { Contents::Integers } else { self.contents(&column)? };
            match contents {
                Contents::Integers => survey.found.push(self.describe_key(&column, is_rowid)?),
                Contents::Mixed => survey.unresolved.push((supply, MIXED_TYPES.to_owned())),
                Contents::NoIntegers => {}
            }
        }
        Ok(survey)
    }

    /// Describes an integer key. SQLite generates its IDs only if it is the rowid.
    fn describe_key(&self, column: &ColumnPath, is_rowid: bool) -> Result<Found, Error> {
        let generator = (!is_rowid).then_some(Generator::Application);
        let mut found = Found::column(column, (i64::MIN, i64::MAX), generator.as_ref());
        if is_rowid && self.counter(&column[1], &column[2]).map_err(failure)?.is_none() {
            found.remarks.push(
                "no AUTOINCREMENT: deleted IDs above the current maximum are unknown".to_owned(),
            );
        }
        Ok(found)
    }

    /// Classifies a column by its values. Numbers sort first, so the two ends of the index suffice.
    fn contents(&self, [_, table, column]: &ColumnPath) -> Result<Contents, Error> {
        let table = quoted(table);
        let column = quoted(column);
        let sql = format!(
            "SELECT (SELECT typeof(min({column})) FROM {table}) = 'integer', (SELECT \
             typeof(max({column})) FROM {table}) <> 'integer'"
        );
        let (has_integers, has_others): (bool, bool) =
            self.connection.query_row(&sql, (), |row| row.try_into()).map_err(failure)?;

        Ok(match (has_integers, has_others) {
            (false, _) => Contents::NoIntegers,
            (true, false) => Contents::Integers,
            (true, true) => Contents::Mixed,
        })
    }

    /// Loads the built-in functions, tables, views and triggers for the analysis of stored code.
    /// `keys` shows which column of each table is its rowid.
    fn schema(&self, keys: &[Key]) -> Result<Schema, Error> {
        let mut schema = Schema::default();
        let path = |name: String| ["main".to_owned(), name];
        schema.builtins.extend(self.query::<String>(BUILTINS, (), |row| row.get(0))?);

        for (name, is_virtual) in
            self.query::<(String, bool)>(RELATIONS, (), |row| row.try_into())?
        {
            let key = keys.iter().find(|key| key.is_rowid && key.column[1] == name);
            let rowid = key.map(|key| key.column[2].clone());
            // Listing a virtual table's columns fails unless its module is loaded.
            let (kind, columns) = if is_virtual {
                (RelationKind::Virtual, Vec::new())
            } else {
                let sql = "SELECT name FROM pragma_table_info(?1) ORDER BY cid";
                (RelationKind::Table, self.query(sql, [&name], |row| row.get(0))?)
            };
            schema.add_relation(Relation {
                path: path(name),
                kind,
                columns,
                rowid,
                relatives: Vec::new(),
            });
        }

        let no_sql_mode = "";
        schema.routines = self.query(TRIGGERS, (), |row| {
            let (name, table, text): (String, _, _) = row.try_into()?;
            Ok(Routine {
                label: format!("trigger {name}"),
                path: path(name.clone()),
                text,
                dialect: Dialect::new(Engine::Sqlite, no_sql_mode),
                starts_at: &["when", "begin"],
                triggers: vec![Trigger { name, table: path(table), ..Trigger::default() }],
                ..Routine::default()
            })
        })?;
        Ok(schema)
    }

    pub(super) fn query<T>(
        &self,
        sql: &str,
        parameters: impl Params,
        parse: impl FnMut(&Row<'_>) -> rusqlite::Result<T>,
    ) -> Result<Vec<T>, Error> {
        let mut statement = self.connection.prepare(sql).map_err(failure)?;
        statement.query_map(parameters, parse).and_then(Iterator::collect).map_err(failure)
    }
}
