//! SQLite files: `INTEGER PRIMARY KEY`, with and without `AUTOINCREMENT`.

mod dialect;
mod survey;

use std::collections::BTreeMap;
use std::time::Duration;

use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension as _};

use self::dialect::{SqliteDialect, belongs};
use super::fence::{FenceTriggers, MAX_NAME_LEN, Table};
use super::file::SourceFile;
use super::{Catalog, Identity, Limit, Reading, Survey, quoted};
use crate::error::Error;
use crate::supply::{ColumnPath, Fence, Supply};

pub(super) struct Sqlite {
    /// Read only until a step changes the file, and then the one that changes it: any other would have to parse the whole schema
    /// again after each change.
    connection: Connection,
    file: SourceFile,
    timeout: Duration,
    /// As the last survey has found them, with which every step begins.
    rows: Vec<RowNumber>,
}

/// A key that is the row's own number: SQLite gives one to a row that has brought none.
struct RowNumber {
    column: ColumnPath,
    /// The table that it refers to, as its definition spells it. What SQLite gives then may be the id of any row there.
    lender: Option<String>,
}

impl Sqlite {
    pub(super) fn open(file: &str, timeout: Duration) -> Result<Self, Error> {
        let file = SourceFile::find("sqlite", file)?;
        let connection = connect(&file, OpenFlags::SQLITE_OPEN_READ_ONLY, timeout)?;
        // What a writer that was killed has left half done is taken back by whoever may write: as any program does that opens it.
        if let Err(error) = look(&connection)
            && error.sqlite_error_code() == Some(ErrorCode::ReadOnly)
        {
            look(&connect(&file, OpenFlags::SQLITE_OPEN_READ_WRITE, timeout)?).map_err(
                |error| {
                    refusal(
                        "the source was left by a writer that was killed, and can't be tidied up",
                        error,
                    )
                },
            )?;
        }
        Ok(Self { connection, file, timeout, rows: Vec::new() })
    }

    /// The last id that the file's own counter has given for a table; `None` if the table has none.
    fn counter(&self, table: &str, column: &str) -> rusqlite::Result<Option<i64>> {
        // SQLite's own word for it: the text of the table's definition may hold the keyword anywhere.
        let (.., is_counted) = self.connection.column_metadata(Some("main"), table, column)?;
        if !is_counted {
            return Ok(None);
        }
        // Somebody may have written anything into it.
        let sql = "SELECT CAST(coalesce(seq, 0) AS INTEGER) FROM sqlite_sequence WHERE name = ?1";
        // Its line comes with the first row.
        Ok(Some(self.connection.query_row(sql, [table], |row| row.get(0)).optional()?.unwrap_or(0)))
    }

    /// The keys that take their ids from `table`, also by way of others.
    fn borrowers_of<'b>(&'b self, table: &'b str) -> Vec<&'b ColumnPath> {
        let mut found: Vec<&ColumnPath> = Vec::new();
        let mut lenders = vec![table];
        while let Some(lender) = lenders.pop() {
            for RowNumber { lender: own, column } in &self.rows {
                let is_lender = own.as_ref().is_some_and(|own| own.eq_ignore_ascii_case(lender));
                if is_lender && !found.contains(&column) {
                    found.push(column);
                    lenders.push(&column[1]);
                }
            }
        }
        found
    }

    fn row_number(&self, [_, table, column]: &ColumnPath) -> Option<&RowNumber> {
        let is_it = |row: &&RowNumber| {
            row.column[1].eq_ignore_ascii_case(table) && row.column[2].eq_ignore_ascii_case(column)
        };
        self.rows.iter().find(is_it)
    }

    fn words(&self, path: &ColumnPath) -> rusqlite::Result<SqliteDialect> {
        let [_, table, column] = path;
        // A name is the same in any case, but not where SQLite keeps the table's counter.
        let sql =
            "SELECT name FROM sqlite_schema WHERE type = 'table' AND name = ?1 COLLATE NOCASE";
        let found = self.connection.query_row(sql, [table], |row| row.get(0)).optional()?;
        let (table, is_known): (String, _) =
            found.map_or_else(|| (table.clone(), false), |table| (table, true));
        let sql = "SELECT name FROM pragma_table_info(?1) WHERE name = ?2 COLLATE NOCASE";
        let found =
            self.connection.query_row(sql, (&table, column), |row| row.get(0)).optional()?;
        // To SQLite, a name in quotes that no column has is a text.
        let column: String = match found {
            None if is_known => {
                return Err(rusqlite::Error::InvalidColumnName(format!("{table}.{column}")));
            }
            found => found.unwrap_or_else(|| column.clone()),
        };
        let row = self.row_number(path);
        let name = if row.is_some() { table.clone() } else { format!("{table}.{column}") };
        let (mut triggers, mut strays) = (BTreeMap::new(), Vec::new());
        // A name that was cut off ends in something else.
        let sql = format!(
            "SELECT name, tbl_name, sql FROM sqlite_schema \
             WHERE type = 'trigger' AND (tbl_name = ?1 COLLATE NOCASE OR (name LIKE 'lseq\\_%' ESCAPE '\\' \
                 AND (length(name) >= {MAX_NAME_LEN} OR lower(substr(name, -length(?2))) = lower(?2))))"
        );
        let mut rows = self.connection.prepare(&sql)?;
        let mut rows = rows.query((&table, &name))?;
        while let Some(row) = rows.next()? {
            let (trigger, on, text): (String, String, String) =
                (row.get(0)?, row.get(1)?, row.get(2)?);
            let is_about = text.contains(&format!("NEW.{}", quoted(&column)));
            let is_here = on.eq_ignore_ascii_case(&table);
            if is_here && (is_about || !trigger.starts_with("lseq_")) {
                triggers.insert(trigger, text);
            } else if !is_here && belongs(&trigger, &name) {
                strays.push(format!("DROP TRIGGER IF EXISTS {}", quoted(&trigger)));
            }
        }
        let is_borrowed = row.is_some_and(|row| row.lender.is_some());
        Ok(SqliteDialect { table, column, name, is_borrowed, triggers, strays })
    }

    fn largest(&self, [_, table, column]: &ColumnPath) -> rusqlite::Result<Option<i64>> {
        let sql = format!("SELECT max({}) FROM {}", quoted(column), quoted(table));
        self.connection.query_row(&sql, (), |row| row.get(0))
    }

    fn change(&mut self, statements: &[String], timeout: Duration, end: &str) -> Result<(), Error> {
        if self.connection.is_readonly("main").map_err(failure)? {
            let access = OpenFlags::SQLITE_OPEN_READ_WRITE;
            self.connection = connect(&self.file, access, self.timeout)?;
        }
        let sql = format!("BEGIN IMMEDIATE; {}; {end}", statements.join("; "));
        self.connection.busy_timeout(timeout).map_err(failure)?;
        let done = self.connection.execute_batch(&sql);
        self.connection.busy_timeout(self.timeout).map_err(failure)?;
        if !self.connection.is_autocommit() {
            self.connection.execute_batch("ROLLBACK").map_err(failure)?;
        }
        done.map_err(|error| refusal("the source refuses, and nothing was changed", error))
    }

    fn table(&self, words: &SqliteDialect) -> rusqlite::Result<Table> {
        let triggers = FenceTriggers::new(words.triggers.keys().map(String::as_str));
        let line = triggers.closed_boundary().unwrap_or(i64::MAX);
        let (table, column) = (quoted(&words.table), quoted(&words.column));
        let sql = format!(
            "SELECT (SELECT max({column}) FROM {table}), \
             (SELECT max({column}) FROM {table} WHERE {column} <= ?1)"
        );
        let (largest, own) =
            self.connection.query_row(&sql, [line], |row| Ok((row.get(0)?, row.get(1)?)))?;
        let counter = self.counter(&words.table, &words.column)?;
        Ok(Table { triggers, counter, largest, own })
    }
}

impl Catalog for Sqlite {
    async fn identity(&mut self) -> Result<Identity, Error> {
        Ok(self.file.identity.clone())
    }

    async fn survey(&mut self) -> Result<Survey, Error> {
        self.scan_schema()
    }

    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        let mut reading = Reading::default();
        for column in &supply.columns {
            let table = self.words(column).and_then(|words| self.table(&words));
            reading = reading.max(table.map_err(failure)?.reading());
            for borrower in self.borrowers_of(&column[1]) {
                let stored = self.largest(borrower).map_err(failure)?;
                reading = reading.max(Reading { counter: None, stored });
            }
        }
        Ok(reading)
    }

    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
    ) -> Result<Vec<String>, Error> {
        let mut statements = Vec::new();
        for path in &supply.columns {
            let words = self.words(path).map_err(failure)?;
            let (state, table) = (self.table(&words).map_err(failure)?, &*words.table);
            if let (Limit::Reopen { last, .. }, Fence::Counter, None) =
                (limit, fence, state.counter)
                && self.row_number(path).is_some()
                && state.largest.unwrap_or(0) < last
            {
                return Err(Error::refused(format!(
                    "{table} counts by its rows, and would give ids up to {last} again: bring the rows of the new side back first. If \
                     none has id {last} or a later one, insert one that has, and keep it"
                )));
            }
            statements.extend(state.statements(&words.name, fence, limit, &words));
            for borrower in self.borrowers_of(table) {
                let words = self.words(borrower).map_err(failure)?;
                let state = self.table(&words).map_err(failure)?;
                statements.extend(state.statements(&words.name, Fence::Counter, limit, &words));
            }
        }
        Ok(statements)
    }

    async fn run(&mut self, statements: &[String], lock_timeout: Duration) -> Result<(), Error> {
        self.change(statements, lock_timeout, "COMMIT")
    }

    async fn rehearse(
        &mut self,
        statements: &[String],
        lock_timeout: Duration,
    ) -> Result<(), Error> {
        // Rolling back DDL makes SQLite parse the whole schema again, once for each plan entry. SQLite has no privileges, so it is enough to compile the statements and try any write.
        for statement in statements {
            self.connection.prepare(statement).map_err(failure)?;
        }
        self.change(&["PRAGMA user_version = 0".to_owned()], lock_timeout, "ROLLBACK")
    }

    fn about_limits(&self) -> &'static str {
        "each statement waits for whoever writes to the file, up to the lock timeout; at the limit an INSERT without an id \
         fails with SQLITE_CONSTRAINT_TRIGGER, and a message that names lseq migrate"
    }

    /// The shell goes on behind an error unless it is told not to.
    fn script(&self, statements: &[String]) -> String {
        format!(".bail on\nBEGIN IMMEDIATE;\n{};\nCOMMIT;", statements.join(";\n"))
    }
}

fn connect(file: &SourceFile, access: OpenFlags, timeout: Duration) -> Result<Connection, Error> {
    Connection::open_with_flags(&file.path, access | OpenFlags::SQLITE_OPEN_NO_MUTEX)
        .and_then(|connection| connection.busy_timeout(timeout).map(|()| connection))
        .map_err(failure)
}

fn look(connection: &Connection) -> rusqlite::Result<i64> {
    connection.query_row("SELECT count(*) FROM sqlite_schema", (), |row| row.get(0))
}

fn failure(error: rusqlite::Error) -> Error {
    refusal("the source can't be read", error)
}

fn refusal(what: &str, error: rusqlite::Error) -> Error {
    match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            Error::unavailable("the source is busy").with_source(error)
        }
        _ => Error::refused(what).with_source(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Any other connection would parse the whole schema again after each change, and a plan has one for each table.
    #[test]
    fn one_connection_makes_all_changes_and_reads_them() {
        let file = std::env::temp_dir().join(format!("lseq-source-{}.db", std::process::id()));
        Connection::open(&file).unwrap().execute_batch("CREATE TABLE orders (id)").unwrap();
        let timeout = Duration::from_mins(1);
        let mut source = Sqlite::open(file.to_str().unwrap(), timeout).unwrap();
        let mut change = |sql: &str| source.change(&[sql.to_owned()], timeout, "COMMIT");
        change("INSERT INTO orders VALUES (1)").unwrap();
        change("INSERT INTO invoices VALUES (1)").unwrap_err();
        change("INSERT INTO orders VALUES (2)").unwrap();
        assert_eq!(source.connection.total_changes(), 2);
        drop(source);
        std::fs::remove_file(&file).unwrap();
    }

    #[tokio::test]
    async fn rehearsal_changes_nothing_and_does_not_reload_the_schema() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let timeout = Duration::from_mins(1);
        let mut source = Sqlite::open(file.path().to_str().unwrap(), timeout).unwrap();
        let setup = ["CREATE TABLE t (id); PRAGMA user_version = 7".to_owned()];
        source.run(&setup, timeout).await.unwrap();
        let contents = std::fs::read(&file).unwrap();
        let recompilations = |source: &Sqlite| {
            let mut query = source.connection.prepare_cached("SELECT id FROM t").unwrap();
            query.exists(()).unwrap();
            query.get_status(rusqlite::StatementStatus::RePrepare)
        };
        let before = recompilations(&source);
        source.rehearse(&["DROP TABLE t".to_owned()], timeout).await.unwrap();
        assert_eq!(recompilations(&source), before);
        assert_eq!(std::fs::read(&file).unwrap(), contents);
        source.rehearse(&["DROP TABLE missing".to_owned()], timeout).await.unwrap_err();
    }
}
