//! The source driver for PostgreSQL 12 and later.

mod check;
mod conditions;
mod copies;
mod counter;
mod limit;
mod reset;
mod survey;

use std::time::Duration;

use lamport_seq::__private::boxed;
use lamport_seq::__private::sql::Connector;
use sqlx::Postgres as Engine;
use sqlx::postgres::{PgConnectOptions, PgRow};

use super::connection::{Connection, first, get};
use super::{
    Batch, Catalog, Condition, Gap, Identity, Limit, LockState, Reading, Seal, Survey, quoted,
};
use crate::error::Error;
use crate::supply::{ColumnPath, CounterPath, Fence, Supply};

/// How long a statement may take to change all partitions of a table, besides waiting for a lock.
const PARTITION_TIME: Duration = Duration::from_secs(3);

/// The key of the advisory lock that a step holds: "lseq" in ASCII.
const LOCK_KEY: i64 = 0x6c73_6571;

pub(super) struct Postgres {
    connection: Connection<Engine>,
    timeout: Duration,
    /// Whether this connection has taken the lock of a step, and so has an open transaction.
    holds_lock: bool,
}

impl Postgres {
    pub(super) async fn connect(
        mut server: Connector<PgConnectOptions>,
        timeout: Duration,
    ) -> Result<Self, Error> {
        server.options = server.options.application_name("lseq migrate");
        let connection = Connection::connect(server, timeout).await?;
        Ok(Self { connection, timeout, holds_lock: false })
    }

    /// Runs a query in a read-only transaction.
    ///
    /// Settings are transaction-local, because a pooler may pass the connection to the application
    /// next.
    #[boxed]
    async fn rows(&mut self, sql: &str) -> Result<Vec<PgRow>, Error> {
        // Nested loops take quadratic time on a catalog without statistics. With `row_security`
        // off, a query fails instead of hiding rows and understating the largest ID.
        let sql = format!(
            "BEGIN READ ONLY; SET LOCAL statement_timeout = {}; SET LOCAL enable_nestloop = off; \
             SET LOCAL jit = off; SET LOCAL row_security = off; {sql}; COMMIT",
            self.timeout.as_millis()
        );
        let rows = self.connection.rows(sql).await;
        self.end(rows).await
    }

    async fn row(&mut self, sql: &str) -> Result<PgRow, Error> {
        first(self.rows(sql).await?)
    }

    /// Rolls back the transaction after an error. If the connection is lost, the server does so
    /// itself.
    async fn end<T>(&mut self, result: Result<T, Error>) -> Result<T, Error> {
        if result.is_err() {
            drop(self.connection.run("ROLLBACK".to_owned()).await);
        }
        result
    }

    /// Runs a batch in one transaction. It is sent as one request, so that the lock is never held
    /// while the server waits for this process.
    async fn change(&mut self, batch: &Batch, wait: Duration, end: &str) -> Result<(), Error> {
        // `lock_timeout` applies per lock, and a partitioned table takes many.
        let total = wait + PARTITION_TIME;
        let sql = format!(
            "BEGIN READ WRITE; SET LOCAL lock_timeout = {}; SET LOCAL statement_timeout = {}; {}; \
             {end}",
            wait.as_millis(),
            total.as_millis(),
            batch.statements.join("; ")
        );
        let result = self.connection.change(sql, total).await;
        self.end(result).await
    }

    /// Returns an expression for the IDs in a column, which may hold them as text.
    #[boxed]
    pub(super) async fn id(
        &mut self,
        [schema, table, column]: &ColumnPath,
    ) -> Result<String, Error> {
        let path = path([schema, table]);
        let sql = format!("SELECT {} AS is_text", is_text(&path, column));
        let is_text: bool = get(&self.row(&sql).await?, "is_text")?;
        let id = format!("{path}.{}", quoted(column));
        Ok(if is_text { number_in_text(&id) } else { id })
    }
}

impl Catalog for Postgres {
    async fn identity(&mut self) -> Result<Identity, Error> {
        let sql = "SELECT system_identifier::text || '/' || current_database() AS identity FROM \
             pg_control_system()";
        let row = self.row(sql).await?;
        Ok(Identity { kind: "postgresql".to_owned(), identity: get(&row, "identity")? })
    }

    async fn is_replica(&mut self) -> Result<bool, Error> {
        // Logical replication copies rows, but neither the publisher's counters nor our fences.
        let sql = "SELECT pg_is_in_recovery() OR current_database() IN (SELECT d.datname FROM \
             pg_subscription s JOIN pg_database d ON d.oid = s.subdbid) AS is_replica";
        get(&self.row(sql).await?, "is_replica")
    }

    async fn survey(&mut self) -> Result<Survey, Error> {
        survey::survey(self).await
    }

    /// Reads the last ID that the supply's sequence may have issued, and the furthest ID in its
    /// columns, in one query.
    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        // This builds the arguments of `greatest` or `least`, one for each column. Both ignore the
        // leading NULL, which keeps the list valid if there are no columns.
        let of_columns = |aggregate: &str| {
            let columns = supply.columns.iter().map(|column| stored(aggregate, column));
            format!("NULL::bigint{}", columns.collect::<String>())
        };
        let max = of_columns("max");
        let min = of_columns("min");
        let stored =
            format!("CASE WHEN increment > 0 THEN greatest({max}) ELSE least({min}) END AS stored");

        let Some(counter) = &supply.counter else {
            // Without a sequence, there is no counter to read, and the IDs are taken to ascend.
            let sql = format!("SELECT {stored} FROM (SELECT 1 AS increment) AS ascending");
            let row = self.row(&sql).await?;
            return Ok(Reading::new(None, get(&row, "stored")?));
        };

        let path = counter_path(counter);
        let sql = format!(
            "SELECT last_value, is_called, \"lseq: steps\".*, {stored} FROM {path}, (SELECT \
             seqincrement AS increment, ARRAY[seqmin, seqmax] AS bounds, \
             coalesce(obj_description(seqrelid, 'pg_class'), '') AS comment FROM pg_sequence WHERE \
             seqrelid = {}::regclass) AS \"lseq: steps\"",
            literal(&path)
        );
        let row = self.row(&sql).await?;

        // Sealing a closed sequence moves it to values that it has never issued. Its real last
        // value is then saved in its comment.
        let (last, is_called) =
            match reset::sealed_value(get(&row, "comment")?, get(&row, "bounds")?) {
                Some(value) => (value, true),
                None => (get(&row, "last_value")?, get(&row, "is_called")?),
            };
        let counter = counter::last_covered_id(last, is_called, get(&row, "increment")?);
        Ok(Reading::new(Some(counter), get(&row, "stored")?))
    }

    fn generates_ids(&self, _: &Supply) -> bool {
        false
    }

    async fn check_fence(&mut self, supply: &Supply, fence: Fence) -> Result<(), Error> {
        for column in supply.columns.iter().filter(|_| fence == Fence::Table) {
            self.check_table(column).await?;
        }
        Ok(())
    }

    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
        gaps: &[Gap],
    ) -> Result<Vec<Batch>, Error> {
        self.limit(supply, fence, limit, gaps).await
    }

    async fn run(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        self.change(batch, wait, "COMMIT").await
    }

    async fn rehearse(&mut self, batch: &Batch, wait: Duration) -> Result<(), Error> {
        self.change(batch, wait, "ROLLBACK").await
    }

    async fn seal(
        &mut self,
        column: &ColumnPath,
        seal: Seal,
        boundary: i64,
    ) -> Result<Vec<String>, Error> {
        let checks = self.checks(column).await?;
        Ok(checks.and_then(|checks| checks.seal(seal, boundary)).into_iter().collect())
    }

    async fn integers(&mut self, sql: &str) -> Result<Vec<i64>, Error> {
        self.rows(sql).await?.iter().map(|row| get(row, 0)).collect()
    }

    async fn conditions(&mut self, column: &ColumnPath) -> Result<Vec<Condition>, Error> {
        let rows = self.rows(&conditions::query(column)).await?;
        rows.iter().map(|row| Ok([get(row, "name")?, get(row, "sql")?])).collect()
    }

    /// Leaves a transaction open, because a pooler would pass a session's lock on to other clients.
    async fn try_lock(&mut self) -> Result<LockState, Error> {
        // A step calls this again to check its lock, and a second BEGIN would cause a warning.
        let begin = if self.holds_lock {
            ""
        } else {
            "BEGIN ISOLATION LEVEL READ COMMITTED; \
             SET LOCAL idle_in_transaction_session_timeout = 0; "
        };
        let sql = format!("{begin}SELECT pg_try_advisory_xact_lock({LOCK_KEY})");
        self.holds_lock = get(&self.connection.row(sql).await?, 0)?;

        if self.holds_lock {
            return Ok(LockState::Held);
        }
        self.connection.run("ROLLBACK".to_owned()).await?;
        Ok(LockState::Busy)
    }

    fn about_limits(&self) -> &'static str {
        "at the fence, an INSERT fails with SQLSTATE 2200H (reached maximum value of sequence) or \
         23514 (violates check constraint \"lseq_fence_...\")"
    }

    fn locks(&self, statements: &[String]) -> &'static str {
        if statements.iter().any(|statement| statement.contains("ALTER TABLE")) {
            "each table is locked in ACCESS EXCLUSIVE mode, so reads and writes wait, and each \
             sequence in SHARE ROW EXCLUSIVE mode; one lock is held at a time, and no table is \
             scanned"
        } else {
            "each sequence is locked in SHARE ROW EXCLUSIVE mode, so inserts wait and reads do not"
        }
    }
}

/// Returns a comma followed by the SQL for a column's `max` or `min`. Text is compared numerically;
/// integer columns can use an index.
fn stored(aggregate: &str, [schema, table, column]: &ColumnPath) -> String {
    let path = path([schema, table]);
    let identifier = quoted(column);
    let is_text = is_text(&path, column);
    let number = number_in_text(&identifier);
    format!(
        ", CASE WHEN {is_text} THEN (SELECT {aggregate}({number}) FROM {path}) ELSE (SELECT \
         {aggregate}({identifier}) FROM {path})::bigint END"
    )
}

/// Returns the SQL condition that a column of the table at `path` has a text type.
fn is_text(path: &str, column: &str) -> String {
    format!(
        "EXISTS (SELECT FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid WHERE a.attrelid \
         = {}::regclass AND a.attname = {} AND t.typcategory = 'S')",
        literal(path),
        literal(column)
    )
}

/// Returns the SQL for the integer in a text column, which is NULL for any other text.
fn number_in_text(column: &str) -> String {
    format!("substring(trim({column}::text) FROM '^-?[0-9]{{1,18}}$')::bigint")
}

/// Returns the quoted, schema-qualified name of a table or sequence.
fn path([schema, name]: [&String; 2]) -> String {
    format!("{}.{}", quoted(schema), quoted(name))
}

const CLOSED_AT: &str = "[lseq: closed at ";

/// Returns the comment that marks a sequence or constraint as closed exactly at its boundary.
fn closed_marker(boundary: i64) -> String {
    format!("{CLOSED_AT}{boundary}]")
}

fn counter_path([schema, name]: &CounterPath) -> String {
    path([schema, name])
}

/// Quotes a string literal, independently of `standard_conforming_strings`.
pub(super) fn literal(text: &str) -> String {
    let escape = if text.contains('\\') { "E" } else { "" };
    format!("{escape}'{}'", text.replace('\\', r"\\").replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn literals_are_escaped() {
        assert_eq!(literal("o'b\\r"), r"E'o''b\\r'");
        assert_eq!(literal("o'br"), "'o''br'");
    }
}
