//! The source driver for SQLite files.
//!
//! A fence consists of triggers that keep a column from issuing the target's IDs.

mod dialect;
mod survey;

use std::collections::BTreeMap;
use std::fs::{File, TryLockError};
use std::time::Duration;

use rusqlite::config::DbConfig;
use rusqlite::{Connection, ErrorCode, OpenFlags, OptionalExtension as _, ffi};

use self::dialect::{SKIPPABLE, SqliteDialect, belongs, checks};
use super::fence::{FenceTriggers, MAX_NAME_LEN, Table};
use super::file::SourceFile;
use super::query::UNKNOWN_COLUMN;
use super::{
    Batch, Catalog, Condition, Gap, Identity, Limit, LockState, Reading, Seal, Survey, quoted,
};
use crate::error::Error;
use crate::supply::{ColumnPath, Fence, Supply};

pub(super) struct Sqlite {
    /// Used for both reads and writes. A second connection would have to parse the whole schema
    /// again after each change.
    connection: Connection,
    /// The connection rejects writes until the first change.
    access: Access,
    file: SourceFile,
    timeout: Duration,
    /// The rowid keys found by the schema scan that starts each step.
    rowid_keys: Vec<RowidKey>,
    lock: Option<File>,
}

/// What the statements of a connection may do.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Access {
    Read,
    Write,
}

/// An `INTEGER PRIMARY KEY`, which SQLite generates when an insert omits it.
struct RowidKey {
    column: ColumnPath,
    /// The table whose IDs this key holds. A generated value could collide with any ID there.
    parent: Option<String>,
}

impl Sqlite {
    pub(super) fn open(file: &str, timeout: Duration) -> Result<Self, Error> {
        let file = SourceFile::find("sqlite", file)?;
        let connection = connect(&file, timeout).map_err(failure)?;
        let access = Access::Read;
        set_access(&connection, access).map_err(failure)?;
        Ok(Self { connection, access, file, timeout, rowid_keys: Vec::new(), lock: None })
    }

    /// Returns the last ID that `AUTOINCREMENT` issued, or `None` if the table does not use it.
    fn counter(&self, table: &str, column: &str) -> rusqlite::Result<Option<i64>> {
        // Ask SQLite, because the keyword could appear in a name or comment in the table's SQL.
        let (.., is_autoincrement) =
            self.connection.column_metadata(Some("main"), table, column)?;
        if !is_autoincrement {
            return Ok(None);
        }
        // `sqlite_sequence` is user-writable, so `seq` can have any type.
        let sql = "SELECT CAST(coalesce(seq, 0) AS INTEGER) FROM sqlite_sequence WHERE name = ?1";
        // The table has no entry until its first insert.
        Ok(Some(self.connection.query_row(sql, [table], |row| row.get(0)).optional()?.unwrap_or(0)))
    }

    /// Returns the statements that drop the triggers with which our Django integration disables the
    /// counter of a new table.
    pub(super) fn enable_counter(&self, table: &str) -> Result<Vec<String>, Error> {
        let sql = "SELECT format('DROP TRIGGER \"%w\"', name) FROM sqlite_schema WHERE type = \
                   'trigger' AND tbl_name = ?1 AND name GLOB 'lseq_no_counter_*'";
        let mut query = self.connection.prepare(sql).map_err(failure)?;
        query.query_map([table], |row| row.get(0)).and_then(Iterator::collect).map_err(failure)
    }

    /// Returns the keys that hold IDs from `table`, directly or transitively.
    fn derived_keys<'b>(&'b self, table: &'b str) -> Vec<&'b ColumnPath> {
        let mut found: Vec<&ColumnPath> = Vec::new();
        let mut parents = vec![table];
        while let Some(parent) = parents.pop() {
            for RowidKey { parent: candidate, column } in &self.rowid_keys {
                let is_child = candidate
                    .as_ref()
                    .is_some_and(|candidate| candidate.eq_ignore_ascii_case(parent));
                if is_child && !found.contains(&column) {
                    found.push(column);
                    parents.push(&column[1]);
                }
            }
        }
        found
    }

    fn rowid_key(&self, [_, table, column]: &ColumnPath) -> Option<&RowidKey> {
        let matches = |row: &&RowidKey| {
            row.column[1].eq_ignore_ascii_case(table) && row.column[2].eq_ignore_ascii_case(column)
        };
        self.rowid_keys.iter().find(matches)
    }

    /// Returns the names of a table and its column as the schema spells them. Identifiers are
    /// case-insensitive, but `sqlite_sequence` needs the exact spelling.
    fn exact_names(&self, [_, table, column]: &ColumnPath) -> rusqlite::Result<[String; 2]> {
        let sql =
            "SELECT name FROM sqlite_schema WHERE type = 'table' AND name = ?1 COLLATE NOCASE";
        let found: Option<String> =
            self.connection.query_row(sql, [table], |row| row.get(0)).optional()?;
        let is_known = found.is_some();
        let table = found.unwrap_or_else(|| table.clone());

        let sql = "SELECT name FROM pragma_table_info(?1) WHERE name = ?2 COLLATE NOCASE";
        let found =
            self.connection.query_row(sql, (&table, column), |row| row.get(0)).optional()?;
        // SQLite would treat an unknown quoted column name as a string literal.
        let column: String = match found {
            None if is_known => {
                return Err(rusqlite::Error::InvalidColumnName(format!("{table}.{column}")));
            }
            found => found.unwrap_or_else(|| column.clone()),
        };
        Ok([table, column])
    }

    /// Reads the triggers that affect a column's fence, and prepares to generate its SQL.
    fn dialect(&self, path: &ColumnPath) -> rusqlite::Result<SqliteDialect> {
        let [table, column] = self.exact_names(path)?;
        let rowid_key = self.rowid_key(path);
        // The names of the column's fence triggers end in this suffix.
        let name = if rowid_key.is_some() { table.clone() } else { format!("{table}.{column}") };

        let mut triggers = BTreeMap::new();
        let mut strays = Vec::new();
        // The query finds the table's own triggers, and strays: fence triggers with this suffix
        // that a rename has left on another table. A truncated name ends in a hash instead of the
        // suffix, so all names of the maximum length are candidates.
        let sql = format!(
            "SELECT name, tbl_name, sql FROM sqlite_schema WHERE type = 'trigger' AND (tbl_name \
             = ?1 COLLATE NOCASE OR (name LIKE 'lseq\\_%' ESCAPE '\\' AND (length(name) >= \
             {MAX_NAME_LEN} OR lower(substr(name, -length(?2))) = lower(?2))))"
        );
        let mut query = self.connection.prepare(&sql)?;
        for row in query.query_map((&table, &name), |row| row.try_into())? {
            let (trigger, on, text): (String, String, String) = row?;
            let mentions_column = text.contains(&format!("NEW.{}", quoted(&column)));
            let is_on_table = on.eq_ignore_ascii_case(&table);
            // A fence trigger that does not mention this column belongs to another column's fence.
            if is_on_table && (mentions_column || !trigger.starts_with("lseq_")) {
                triggers.insert(trigger, text);
            } else if !is_on_table && belongs(&trigger, &name) {
                strays.push(format!("DROP TRIGGER IF EXISTS {}", quoted(&trigger)));
            }
        }

        let is_derived = rowid_key.is_some_and(|key| key.parent.is_some());
        // A newer trigger of the application runs first, and may end the statement before the fence
        // has run. A fence trigger that can be skipped in that way must be created again.
        let mut query = self.connection.prepare(SKIPPABLE)?;
        let skippable = query.query_map([&table], |row| row.get(0))?.collect::<Result<_, _>>()?;
        // Only `statements` needs `gaps`, and it fills that in.
        let gaps = Vec::new();
        Ok(SqliteDialect { table, column, name, is_derived, triggers, skippable, strays, gaps })
    }

    fn largest(&self, [_, table, column]: &ColumnPath) -> rusqlite::Result<Option<i64>> {
        let sql = format!("SELECT max({}) FROM {}", quoted(column), quoted(table));
        self.connection.query_row(&sql, (), |row| row.get(0))
    }

    fn change(&mut self, statements: &[String], timeout: Duration, end: &str) -> Result<(), Error> {
        if self.access == Access::Read {
            set_access(&self.connection, Access::Write).map_err(failure)?;
            self.access = Access::Write;
        }

        let sql = format!("BEGIN IMMEDIATE; {}; {end}", statements.join("; "));
        self.connection.busy_timeout(timeout).map_err(failure)?;
        let done = self.connection.execute_batch(&sql);
        self.connection.busy_timeout(self.timeout).map_err(failure)?;
        if !self.connection.is_autocommit() {
            self.connection.execute_batch("ROLLBACK").map_err(failure)?;
        }

        done.map_err(|error| {
            classify("the source rejected the statement; nothing was changed", error)
        })
    }

    fn table(&self, dialect: &SqliteDialect) -> rusqlite::Result<Table> {
        let triggers = FenceTriggers::new(dialect.triggers.keys().map(String::as_str));
        let boundary = triggers.closed_boundary().unwrap_or(i64::MAX);
        let table = quoted(&dialect.table);
        let column = quoted(&dialect.column);
        let sql = format!(
            "SELECT (SELECT max({column}) FROM {table}) AS largest, \
             (SELECT max({column}) FROM {table} WHERE {column} <= ?1) AS generated"
        );

        let (largest, largest_generated) = self
            .connection
            .query_row(&sql, [boundary], |row| Ok((row.get("largest")?, row.get("generated")?)))?;
        let counter = self.counter(&dialect.table, &dialect.column)?;
        Ok(Table { triggers, counter, largest, largest_generated })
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
        // One transaction shows the rows and the counters at the same moment.
        let _snapshot = self.connection.unchecked_transaction().map_err(failure)?;
        let mut reading = Reading::default();
        for column in &supply.columns {
            let table = self.dialect(column).and_then(|dialect| self.table(&dialect));
            reading = reading.max(table.map_err(failure)?.reading());
            for key in self.derived_keys(&column[1]) {
                let stored = self.largest(key).map_err(failure)?;
                reading = reading.max(Reading::new(None, stored));
            }
        }
        Ok(reading)
    }

    fn generates_ids(&self, supply: &Supply) -> bool {
        supply.columns.iter().any(|column| self.rowid_key(column).is_some())
    }

    /// Returns one batch that enforces `limit` on the supply's columns, and on the rowid keys of
    /// other tables that hold their IDs.
    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
        gaps: &[Gap],
    ) -> Result<Vec<Batch>, Error> {
        let mut statements = Vec::new();
        for path in &supply.columns {
            let gaps = gaps.to_vec();
            let dialect = SqliteDialect { gaps, ..self.dialect(path).map_err(failure)? };
            let state = self.table(&dialect).map_err(failure)?;
            let table = &*dialect.table;

            // Without `AUTOINCREMENT`, there is no counter to advance: SQLite continues after the
            // largest row. The table can therefore resume after `last` only if it has a row that
            // far.
            if let Limit::Reopen { last, .. } = limit
                && fence == Fence::Counter
                && state.counter.is_none()
                && self.rowid_key(path).is_some()
                && state.largest.unwrap_or(0) < last
            {
                return Err(Error::refused(format!(
                    "{table} has no AUTOINCREMENT counter and would reissue IDs up to {last}: \
                     copy the target's rows back first. If none has ID {last} or higher, insert \
                     and keep one that does"
                )));
            }

            statements.extend(state.statements(&dialect.name, fence, limit, &dialect));
            // A rowid key that holds this table's IDs still generates one if an insert omits it, so
            // it needs a fence too. That is always a counter fence, which accepts explicit IDs once
            // it is closed.
            for key in self.derived_keys(table) {
                let gaps = dialect.gaps.clone();
                let dialect = SqliteDialect { gaps, ..self.dialect(key).map_err(failure)? };
                let state = self.table(&dialect).map_err(failure)?;
                statements.extend(state.statements(&dialect.name, Fence::Counter, limit, &dialect));
            }
        }

        // One lock covers the whole database.
        Ok(supply.columns.first().map(|path| Batch::new(path, statements)).into_iter().collect())
    }

    async fn run(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        self.change(&batch.statements, wait, "COMMIT")
    }

    async fn rehearse(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        // Rolling back DDL makes SQLite parse the whole schema again, once for each plan entry.
        // SQLite has no privileges, so it is enough to compile the statements and try any write.
        for statement in &batch.statements {
            self.connection.prepare(statement).map_err(failure)?;
        }
        self.change(&["PRAGMA user_version = 0".to_owned()], wait, "ROLLBACK")
    }

    async fn seal(
        &mut self,
        column: &ColumnPath,
        seal: Seal,
        boundary: i64,
    ) -> Result<Vec<String>, Error> {
        let dialect = self.dialect(column).map_err(failure)?;
        Ok(self.table(&dialect).map_err(failure)?.seal(seal, boundary, &dialect))
    }

    async fn integers(&mut self, sql: &str) -> Result<Vec<i64>, Error> {
        self.query(sql, (), |row| row.get(0))
    }

    async fn conditions(&mut self, [_, table, _]: &ColumnPath) -> Result<Vec<Condition>, Error> {
        let sql = "SELECT sql FROM sqlite_schema WHERE type = 'table' AND name = ?1 COLLATE NOCASE";
        let sql: String =
            self.connection.query_row(sql, [table], |row| row.get(0)).map_err(failure)?;
        // SQLite would take another column's name in double quotes for a string.
        let condition = |check: &str| [format!("CHECK {check}"), check.replace('"', "`")];
        Ok(checks(&sql).into_iter().map(condition).collect())
    }

    /// Locks a file beside the database. Closing the database file itself would release the locks
    /// that SQLite has on it.
    async fn try_lock(&mut self) -> Result<LockState, Error> {
        if self.lock.is_some() {
            return Ok(LockState::Held);
        }

        let path = format!("{}-lseq", self.file.path.display());
        let unusable = |error| {
            Error::refused(format!("cannot lock {path}"))
                .with_source(error)
                .with_hint("nothing was changed: check the permissions of its directory")
        };

        let file = File::open(&path).or_else(|_| File::create(&path)).map_err(unusable)?;
        match file.try_lock() {
            Ok(()) => {
                self.lock = Some(file);
                Ok(LockState::Held)
            }
            Err(TryLockError::WouldBlock) => Ok(LockState::Busy),
            Err(TryLockError::Error(error)) => Err(unusable(error)),
        }
    }

    fn about_limits(&self) -> &'static str {
        "at the fence, an INSERT fails with SQLITE_CONSTRAINT_TRIGGER and a message from lseq \
         migrate. Until cutover, a table that generates IDs also rejects target IDs"
    }

    fn locks(&self, _: &[String]) -> &'static str {
        "each entry takes the database's write lock, like any other writer; in WAL mode, reads do \
         not wait"
    }

    /// Starts with `.bail on`, because the `sqlite3` shell continues after errors by default.
    fn script(&self, statements: &[String]) -> String {
        format!(".bail on\nBEGIN IMMEDIATE;\n{};\nCOMMIT;", statements.join(";\n"))
    }
}

/// Opens the file for writing if its permissions allow that, even in a step that only reads.
///
/// Any read may have to roll back the journal of a crashed writer, and SQLite sometimes mistakes the
/// end of another writer's transaction for such a crash. A read-only connection fails in both cases.
fn connect(file: &SourceFile, timeout: Duration) -> rusqlite::Result<Connection> {
    let flags = OpenFlags::SQLITE_OPEN_READ_WRITE | OpenFlags::SQLITE_OPEN_NO_MUTEX;
    let connection = Connection::open_with_flags(&file.path, flags)?;
    connection.busy_timeout(timeout)?;
    Ok(connection)
}

fn set_access(connection: &Connection, access: Access) -> rusqlite::Result<()> {
    let is_reader = access == Access::Read;
    // In WAL mode, closing the last connection would otherwise write to the database file.
    connection.set_db_config(DbConfig::SQLITE_DBCONFIG_NO_CKPT_ON_CLOSE, is_reader)?;
    connection.pragma_update(None, "query_only", is_reader)
}

fn failure(error: rusqlite::Error) -> Error {
    if error.sqlite_extended_error_code() == Some(ffi::SQLITE_READONLY_ROLLBACK) {
        return classify("cannot recover the source's journal after an interrupted write", error);
    }
    classify("cannot read the source", error)
}

fn classify(message: &str, error: rusqlite::Error) -> Error {
    match error.sqlite_error_code() {
        Some(ErrorCode::DatabaseBusy | ErrorCode::DatabaseLocked) => {
            Error::unavailable("the source is busy").with_source(error)
        }
        // SQLite has no error code for this.
        _ if error.to_string().starts_with("no such column") => {
            Error::refused(UNKNOWN_COLUMN).with_source(error)
        }
        _ => Error::refused(message).with_source(error),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_changes_share_one_connection() {
        let file = tempfile::NamedTempFile::new().unwrap().into_temp_path();
        Connection::open(&file).unwrap().execute_batch("CREATE TABLE orders (id)").unwrap();
        let timeout = Duration::from_mins(1);
        let mut source = Sqlite::open(file.to_str().unwrap(), timeout).unwrap();
        let mut change = |sql: &str| source.change(&[sql.to_owned()], timeout, "COMMIT");
        change("INSERT INTO orders VALUES (1)").unwrap();
        change("INSERT INTO invoices VALUES (1)").unwrap_err();
        change("INSERT INTO orders VALUES (2)").unwrap();
        assert_eq!(source.connection.total_changes(), 2);
    }

    #[test]
    fn a_writer_may_crash_while_the_source_is_open() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let writer = Connection::open(path("writer.db")).unwrap();
        writer.execute_batch("CREATE TABLE orders (id); INSERT INTO orders VALUES (1)").unwrap();
        std::fs::copy(path("writer.db"), path("shop.db")).unwrap();
        let source = Sqlite::open(path("shop.db").to_str().unwrap(), Duration::ZERO).unwrap();
        let column = ["main", "orders", "id"].map(str::to_owned);
        assert_eq!(source.largest(&column).unwrap(), Some(1));

        // A copy of an unfinished transaction has its journal but not its locks, as after a crash.
        writer.execute_batch("BEGIN; INSERT INTO orders VALUES (2)").unwrap();
        writer.cache_flush().unwrap();
        std::fs::copy(path("writer.db"), path("shop.db")).unwrap();
        std::fs::copy(path("writer.db-journal"), path("shop.db-journal")).unwrap();
        assert_eq!(source.largest(&column).unwrap(), Some(1));
    }

    #[test]
    fn reading_changes_no_byte_of_the_database_file() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("shop.db");
        let writer = Connection::open(&path).unwrap();
        writer.execute_batch("PRAGMA journal_mode = WAL; CREATE TABLE orders (id)").unwrap();
        let source = Sqlite::open(path.to_str().unwrap(), Duration::ZERO).unwrap();
        assert_eq!(source.largest(&["main", "orders", "id"].map(str::to_owned)).unwrap(), None);
        source.connection.execute_batch("INSERT INTO orders VALUES (1)").unwrap_err();

        drop(writer);
        let contents = std::fs::read(&path).unwrap();
        drop(source);
        assert_eq!(std::fs::read(&path).unwrap(), contents);
    }

    #[tokio::test]
    async fn rehearsal_changes_nothing_and_does_not_reload_the_schema() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let timeout = Duration::from_mins(1);
        let mut source = Sqlite::open(file.path().to_str().unwrap(), timeout).unwrap();
        let batch = |sql: &str| Batch::new(&[const { String::new() }; 2], vec![sql.to_owned()]);
        source.run(&batch("CREATE TABLE t (id); PRAGMA user_version = 7"), timeout).await.unwrap();
        let contents = std::fs::read(&file).unwrap();
        let recompilations = |source: &Sqlite| {
            let mut query = source.connection.prepare_cached("SELECT id FROM t").unwrap();
            query.exists(()).unwrap();
            query.get_status(rusqlite::StatementStatus::RePrepare)
        };
        let before = recompilations(&source);
        source.rehearse(&batch("DROP TABLE t"), timeout).await.unwrap();
        assert_eq!(recompilations(&source), before);
        assert_eq!(std::fs::read(&file).unwrap(), contents);
        source.rehearse(&batch("DROP TABLE missing"), timeout).await.unwrap_err();
    }
}
