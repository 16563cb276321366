//! Queries that differ between databases only in how they quote names and cast numbers.

use lamport_seq::__private::{BoxFuture, boxed};

use super::{Catalog as _, Database, Driver, dispatch, literal, mysql, postgres, quoted};
use crate::error::{Error, ErrorKind};
use crate::supply::{ColumnPath, dotted};

/// A limit on the rows of a table: its description, and the SQL condition that a row must meet.
pub(super) type Condition = [String; 2];

/// The message of the error for a column that a query's table does not have.
pub(super) const UNKNOWN_COLUMN: &str = "the source has no such column";

impl Database {
    /// Quotes the path of a table or column.
    pub(super) fn name(&self, path: &[String]) -> String {
        let quote = if self.is_mysql() { mysql::quoted } else { quoted };
        let parts = path.iter().filter(|part| !part.is_empty()).map(|part| quote(part));
        parts.collect::<Vec<_>>().join(".")
    }

    /// Returns an integer for each row of a query.
    pub(super) fn select(
        &mut self,
        expression: &str,
        from: &str,
    ) -> BoxFuture<'_, Result<Vec<i64>, Error>> {
        let bigint = if self.is_mysql() { "SIGNED" } else { "bigint" };
        let sql = format!("SELECT CAST({expression} AS {bigint}) FROM {from}");
        Box::pin(async move { dispatch!(self, database => database.integers(&sql).await) })
    }

    /// Returns an expression for the IDs in a column. Only PostgreSQL keys can be text.
    async fn id(&mut self, column: &ColumnPath) -> Result<String, Error> {
        match &mut self.driver {
            Driver::Postgres(postgres) => postgres.id(column).await,
            _ => Ok(self.name(column)),
        }
    }

    /// Returns whether a column has at least `count` rows between two IDs, inclusive.
    pub(crate) fn has_rows<'a>(
        &'a mut self,
        column: &'a ColumnPath,
        [first, last]: [i64; 2],
        count: i64,
    ) -> BoxFuture<'a, Result<bool, Error>> {
        Box::pin(async move {
            let table = self.name(&column[..2]);
            let id = self.id(column).await?;
            let low = first.min(last);
            let high = first.max(last);
            let rows =
                format!("SELECT 1 FROM {table} WHERE {id} BETWEEN {low} AND {high} LIMIT {count}");
            Ok(self.select("COUNT(*)", &format!("({rows}) AS found")).await? == [count])
        })
    }

    /// Returns the `count` largest IDs of a column between two IDs, inclusive.
    pub(crate) async fn largest_ids(
        &mut self,
        column: &ColumnPath,
        [low, high]: [i64; 2],
        count: usize,
    ) -> Result<Vec<i64>, Error> {
        let table = self.name(&column[..2]);
        let id = self.id(column).await?;
        let from =
            format!("{table} WHERE {id} BETWEEN {low} AND {high} ORDER BY {id} DESC LIMIT {count}");
        self.select(&id, &from).await
    }

    /// Returns the values of a column in the rows that have one of `names`, in any case, in one of
    /// the columns `labels`.
    pub(crate) async fn named_values(
        &mut self,
        column: &ColumnPath,
        labels: &[String],
        names: &[&str],
    ) -> Result<Vec<i64>, Error> {
        let (literal, text): (fn(&str) -> String, _) = match self.driver {
            Driver::Postgres(_) => (postgres::literal, "text"),
            Driver::MySql(_) => (mysql::literal, "CHAR"),
            _ => (literal, "text"),
        };

        let names: Vec<_> = names.iter().map(|name| literal(&name.to_lowercase())).collect();
        let is_named = |column| {
            format!("LOWER(CAST({} AS {text})) IN ({})", self.name(column), names.join(", "))
        };
        let any = labels.chunks(1).map(is_named).collect::<Vec<_>>().join(" OR ");

        let table = self.name(&column[..2]);
        let value = self.name(column);
        self.select(&value, &format!("{table} WHERE {value} IS NOT NULL AND ({any})")).await
    }

    /// Describes the partition bounds or the constraint that would reject `id`, fences aside.
    #[boxed]
    pub(crate) async fn rejection(
        &mut self,
        column: &ColumnPath,
        id: i64,
    ) -> Result<Option<String>, Error> {
        let table = dotted(&column[..2]);
        // Nothing is inserted. Each condition is tested on a subquery that is named like the table,
        // and has `id` as its only value.
        let row =
            format!("(SELECT {id} AS {}) AS {}", self.name(&column[2..]), self.name(&column[1..2]));

        for [limit, sql] in dispatch!(self, database => database.conditions(column).await)? {
            if !may_mention(&sql, &column[2]) {
                continue;
            }

            let problem = match self.select("1", &format!("{row} WHERE NOT ({sql})")).await {
                Ok(rejected) if rejected.is_empty() => continue,
                Ok(_) => format!("{table} would reject ID {id} because of {limit}"),
                // The condition depends on other columns, so the ID alone does not decide it.
                Err(error) if error.to_string() == UNKNOWN_COLUMN => continue,
                Err(error) if error.kind() == ErrorKind::Refused && !error.is_busy() => {
                    format!(
                        "{table} may reject ID {id}, because testing {limit} failed ({})",
                        error.in_one_line()
                    )
                }
                Err(error) => return Err(error),
            };
            return Ok(Some(problem));
        }
        Ok(None)
    }
}

/// Returns whether `sql` has every word of a column's name, however that is quoted.
fn may_mention(sql: &str, column: &str) -> bool {
    let is_separator = |c: char| !c.is_ascii_alphanumeric() && c != '_';
    let has = |word| sql.split(is_separator).any(|own| own.eq_ignore_ascii_case(word));
    column.split(is_separator).all(|word| word.is_empty() || has(word))
}
