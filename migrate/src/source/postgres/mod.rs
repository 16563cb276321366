//! PostgreSQL 12 and later: sequences, and the columns that they feed.

mod check;
mod counter;
mod limit;
mod survey;

use std::time::{Duration, Instant};

use sqlx::Postgres as Engine;
use sqlx::postgres::{PgConnectOptions, PgRow};

use super::connection::{Connection, first, get};
use super::{Catalog, Identity, Limit, Reading, Survey, bigint, quoted};
use crate::error::Error;
use crate::supply::{ColumnPath, CounterPath, Fence, Supply};

pub(super) struct Postgres {
    connection: Connection<Engine>,
    timeout: Duration,
}

impl Postgres {
    pub(super) async fn connect(
        options: PgConnectOptions,
        timeout: Duration,
    ) -> Result<Self, Error> {
        // PgBouncer refuses clients that set the last one. No digits behind a point are read here.
        let options = options.application_name("lseq migrate").extra_float_digits(None);
        Ok(Self { connection: Connection::connect(&options, timeout).await?, timeout })
    }

    /// The rows of a query, in a transaction that is read only.
    ///
    /// Its settings end with it: behind a pool of connections, the next transaction is the application's.
    async fn rows(&mut self, sql: &str) -> Result<Vec<PgRow>, Error> {
        // A catalogue that was never analyzed tempts it to go through thousands of tables thousands of times. Rows that
        // the user may not see would make the largest id too small: with row security off, the server refuses instead.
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

    /// Takes a transaction back that has failed. Where the connection itself is gone, the server does it.
    async fn end<T>(&mut self, done: Result<T, Error>) -> Result<T, Error> {
        if done.is_err() {
            drop(self.connection.run("ROLLBACK".to_owned()).await);
        }
        done
    }

    /// Changes all or nothing. The application waits behind every lock until the last one is there, so they share one limit.
    async fn change(
        &mut self,
        statements: &[String],
        timeout: Duration,
        end: &str,
    ) -> Result<(), Error> {
        let since = Instant::now();
        let left = || timeout.saturating_sub(since.elapsed()).as_millis().max(1);
        // Should this process stand still between two statements, the server gives its locks free.
        let idle = "idle_in_transaction_session_timeout";
        let begin = format!("BEGIN READ WRITE; SET LOCAL {idle} = {}", left());
        self.connection.change(begin, timeout).await?;
        for statement in statements {
            // The lock of a table with partitions is many.
            let left = left();
            let limits =
                format!("SET LOCAL lock_timeout = {left}; SET LOCAL statement_timeout = {left}");
            self.connection.change(format!("{limits}; {statement}"), timeout).await?;
        }
        self.connection.change(end.to_owned(), timeout).await
    }
}

impl Catalog for Postgres {
    async fn identity(&mut self) -> Result<Identity, Error> {
        let sql = "SELECT (SELECT system_identifier::text FROM pg_control_system()) || '/' || current_database()";
        let row = self.row(sql).await?;
        Ok(Identity { kind: "postgresql".to_owned(), identity: get(&row, 0)? })
    }

    async fn is_replica(&mut self) -> Result<bool, Error> {
        get(&self.row("SELECT pg_is_in_recovery()").await?, 0)
    }

    async fn survey(&mut self) -> Result<Survey, Error> {
        survey::survey(self).await
    }

    async fn read(&mut self, supply: &Supply) -> Result<Reading, Error> {
        // Nulls are left out by `greatest` and `least`.
        let stored = |pick: &str| {
            let columns = supply.columns.iter().map(|column| stored(pick, column));
            format!("NULL::bigint{}", columns.collect::<String>())
        };
        let (max, min) = (stored("max"), stored("min"));
        let stored =
            format!("CASE WHEN increment > 0 THEN greatest({max}) ELSE least({min}) END::text");
        let Some(counter) = &supply.counter else {
            let sql = format!("SELECT {stored} FROM (SELECT 1 AS increment) AS rising");
            let row = self.row(&sql).await?;
            return Ok(Reading { counter: None, stored: number(&row, 0)? });
        };
        let path = counter_path(counter);
        let sql = format!(
            "SELECT last_value::text, is_called, increment, {stored} FROM {path}, \
             (SELECT seqincrement AS increment FROM pg_sequence WHERE seqrelid = {}::regclass) AS \"lseq: steps\"",
            literal(&path)
        );
        let row = self.row(&sql).await?;
        let last = bigint(&get::<_, String>(&row, 0)?)?;
        let counter = counter::reach(last, get(&row, 1)?, get(&row, 2)?);
        Ok(Reading { counter: Some(counter), stored: number(&row, 3)? })
    }

    async fn statements(
        &mut self,
        supply: &Supply,
        fence: Fence,
        limit: Limit,
    ) -> Result<Vec<String>, Error> {
        self.limit(supply, fence, limit).await
    }

    async fn run(&mut self, statements: &[String], lock_timeout: Duration) -> Result<(), Error> {
        let done = self.change(statements, lock_timeout, "COMMIT").await;
        self.end(done).await
    }

    async fn rehearse(
        &mut self,
        statements: &[String],
        lock_timeout: Duration,
    ) -> Result<(), Error> {
        let done = self.change(statements, lock_timeout, "ROLLBACK").await;
        self.end(done).await
    }

    fn about_limits(&self) -> &'static str {
        "each statement waits for the transactions that have taken an id, and what wants an id waits behind it, up to the \
         lock timeout; at the limit an INSERT fails with SQLSTATE 2200H, reached maximum value of sequence, or 23514, \
         violates check constraint \"lseq_fence_...\""
    }
}

/// The largest or smallest id in a column, behind a comma. Texts are compared as the numbers that they are; of whole numbers,
/// an index tells at once.
fn stored(pick: &str, [schema, table, column]: &ColumnPath) -> String {
    let (path, name, own) = (path([schema, table]), literal(column), quoted(column));
    format!(
        ", CASE WHEN EXISTS (SELECT FROM pg_attribute a JOIN pg_type t ON t.oid = a.atttypid \
             WHERE a.attrelid = {}::regclass AND a.attname = {name} AND t.typcategory = 'S') \
         THEN (SELECT {pick}(substring(trim({own}::text) FROM '^-?[0-9]{{1,18}}$')::bigint) FROM {path}) \
         ELSE (SELECT {pick}({own}) FROM {path})::bigint END",
        literal(&path)
    )
}

/// A table or sequence as it stands in SQL.
fn path([schema, name]: [&String; 2]) -> String {
    format!("{}.{}", quoted(schema), quoted(name))
}

/// Returns the comment that marks a sequence or constraint as closed exactly at its boundary.
fn closed_marker(boundary: i64) -> String {
    format!("[lseq: closed at {boundary}]")
}

fn counter_path([schema, name]: &CounterPath) -> String {
    path([schema, name])
}

fn number(row: &PgRow, index: usize) -> Result<Option<i64>, Error> {
    get::<_, Option<String>>(row, index)?.map(|text| bigint(&text)).transpose()
}

/// A text as it stands in SQL, whatever `standard_conforming_strings` says.
fn literal(text: &str) -> String {
    let escape = if text.contains('\\') { "E" } else { "" };
    format!("{escape}'{}'", text.replace('\\', r"\\").replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_are_quoted() {
        assert_eq!(literal("o'b\\r"), r"E'o''b\\r'");
        assert_eq!(literal("o'br"), "'o''br'");
    }
}
