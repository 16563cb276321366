//! Finds the ID columns of a SQLite database.

use super::{RowNumber, Sqlite, failure};
use crate::error::Error;
use crate::source::survey::{BROUGHT, REFUSES};
use crate::source::triggers::{Origin, Trigger, filler, origin, undecided};
use crate::source::written::Sql;
use crate::source::{Found, Survey, quoted};
use crate::supply::{ColumnPath, Fence, Supply};

/// Keys of one column: its table, its name, and whether it is the row's own number, its type says
/// that it holds whole numbers, or only its rows can tell. Then the table that it refers to, and so
/// takes its ids from: one that is there.
///
/// The row's own number is a primary key of exactly this type, for which SQLite keeps no index. A
/// table without a primary key has its unique columns. A column for texts keeps no number. The
/// tables that a virtual one keeps its own data in (`shadow`) are not the application's.
const KEYS: &str = "
SELECT t.name, c.name, 'row',
    (SELECT min(f.\"table\") FROM pragma_foreign_key_list(t.name) f
        WHERE f.\"from\" = c.name AND f.\"table\" <> t.name COLLATE NOCASE
          AND EXISTS (SELECT 1 FROM sqlite_schema s WHERE s.type = 'table' AND s.name =
              f.\"table\" COLLATE NOCASE))
FROM pragma_table_list t JOIN pragma_table_info(t.name) c
WHERE t.schema = 'main' AND t.type = 'table' AND NOT t.wr AND t.name NOT LIKE 'sqlite\\_%' ESCAPE
    '\\'
  AND c.pk = 1 AND upper(c.type) = 'INTEGER'
  AND (SELECT count(*) FROM pragma_table_info(t.name) WHERE pk > 0) = 1
  AND NOT EXISTS (SELECT 1 FROM pragma_index_list(t.name) WHERE origin = 'pk')
UNION
SELECT t.name, c.name, CASE WHEN upper(c.type) LIKE '%INT%' THEN 'whole' ELSE 'unclear' END,
    (SELECT min(f.\"table\") FROM pragma_foreign_key_list(t.name) f
        WHERE f.\"from\" = c.name AND f.\"table\" <> t.name COLLATE NOCASE
          AND EXISTS (SELECT 1 FROM sqlite_schema s WHERE s.type = 'table' AND s.name =
              f.\"table\" COLLATE NOCASE))
FROM pragma_table_list t JOIN pragma_index_list(t.name) i JOIN pragma_table_info(t.name) c
WHERE t.schema = 'main' AND t.type = 'table' AND t.name NOT LIKE 'sqlite\\_%' ESCAPE '\\'
  AND i.\"unique\" AND NOT i.partial
  AND (upper(c.type) LIKE '%INT%' OR NOT (upper(c.type) LIKE '%CHAR%' OR upper(c.type) LIKE
      '%CLOB%' OR upper(c.type) LIKE '%TEXT%'))
  AND (i.origin = 'pk' OR NOT EXISTS (SELECT 1 FROM pragma_table_info(t.name) WHERE pk > 0))
  AND (SELECT group_concat(cid) FROM pragma_index_info(i.name)) = c.cid || ''
ORDER BY 1, 2";

const MIXED: &str = "holds whole numbers and texts, and only numbers can be followed: name it in \
    `ignored`, and see to its ids yourself";

/// As a row of [`KEYS`].
type Key = (ColumnPath, String, Option<String>);

impl Sqlite {
    /// Whether a column has whole numbers in it, whatever its type says, and whether it has
    /// anything else. Numbers come before all else, and its index finds both ends.
    fn holds_numbers(&self, [_, table, column]: &ColumnPath) -> rusqlite::Result<(bool, bool)> {
        let (table, column) = (quoted(table), quoted(column));
        let sql = format!(
            "SELECT (SELECT typeof(min({column})) FROM {table}) = 'integer', (SELECT \
             typeof(max({column})) FROM {table}) <> 'integer'"
        );
        self.connection.query_row(&sql, (), |row| Ok((row.get(0)?, row.get(1)?)))
    }

    fn triggers_of_the_application(&self) -> rusqlite::Result<Vec<Trigger>> {
        let sql = "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' AND name \
            NOT LIKE 'lseq\\_%' ESCAPE '\\'";
        let mut triggers = self.connection.prepare(sql)?;
        let mut rows = triggers.query(())?;
        let mut found = Vec::new();
        while let Some(row) = rows.next()? {
            let (on, sql): (String, String) = (row.get(1)?, row.get(2)?);
            found.push(Trigger::new(row.get(0)?, &on, &sql, Sql::Standard));
        }
        Ok(found)
    }

    pub(super) fn scan_schema(&mut self) -> Result<Survey, Error> {
        let mut statement = self.connection.prepare(KEYS).map_err(failure)?;
        let keys = statement.query_map((), |row| {
            Ok((["main".to_owned(), row.get(0)?, row.get(1)?], row.get(2)?, row.get(3)?))
        });
        let keys =
            keys.and_then(Iterator::collect::<rusqlite::Result<Vec<Key>>>).map_err(failure)?;
        drop(statement);
        self.rows.clear();
        let triggers = self.triggers_of_the_application().map_err(failure)?;
        let mut survey = Survey::default();
        for (column, kind, lender) in keys {
            // Any of these is the row's own number.
            let names = [&*column[2], "rowid", "oid", "_rowid_"];
            let names = if kind == "row" { &names[..] } else { &names[..1] };
            let origin = origin(&triggers, &column[1], names);
            let copied = match &origin {
                Origin::Archived(from) => Some((*from).to_owned()),
                Origin::Copied(trigger) if kind != "row" => Some(trigger.on.clone()),
                _ => None,
            };
            if let Some(lender) = lender.or(copied) {
                if kind != "unclear" {
                    survey.borrowed.push(Supply::of(column.clone()));
                }
                if kind == "row" {
                    self.rows.push(RowNumber { column, lender: Some(lender) });
                }
                continue;
            }
            if kind == "unclear" {
                match self.holds_numbers(&column).map_err(failure)? {
                    (false, _) => continue,
                    (true, true) => {
                        survey.unclear.push((Supply::of(column), MIXED.to_owned()));
                        continue;
                    }
                    (true, false) => {}
                }
            }
            let is_row = kind == "row";
            if let (Origin::Copied(trigger) | Origin::Brought(trigger), true) = (&origin, is_row) {
                survey.unclear.push((Supply::of(column.clone()), undecided(&trigger.name)));
            }
            if is_row {
                self.rows.push(RowNumber { column: column.clone(), lender: None });
            }
            let mut fence = if is_row { Fence::Counter } else { Fence::Table };
            let is_explicit = !is_row && !matches!(origin, Origin::Made(_));
            let mut remarks = Vec::new();
            if let Origin::Made(trigger) = origin {
                fence = Fence::Table;
                remarks.push(format!(
                    "{}.{}: the trigger {trigger} may set its ids, {REFUSES}",
                    column[1], column[2]
                ));
            } else if !is_row {
                remarks.push(format!("{}.{}: {BROUGHT}", column[1], column[2]));
            } else if self.counter(&column[1], &column[2]).map_err(failure)?.is_none() {
                remarks.push(
                    "it has no counter of its own: ids of deleted rows above the largest are not \
                     known"
                        .to_owned(),
                );
            }
            let filler = filler(&triggers, &column[1], names).filter(|_| is_row);
            let supply = Supply::of(column.clone());
            survey.filled.extend(filler.map(|trigger| (supply.clone(), trigger.to_owned())));
            let bounds = (i64::MIN, i64::MAX);
            survey.found.push(Found {
                supply,
                increment_by: 1,
                fence,
                is_explicit,
                bounds,
                remarks,
            });
        }
        Ok(survey)
    }
}
