//! Queries that differ between databases only in how they quote names and cast numbers.

use lamport_seq::__private::BoxFuture;

use super::{Catalog as _, Database, Driver, dispatch, mysql, quoted};
use crate::error::{Error, ErrorKind};
use crate::supply::{ColumnPath, dotted};

/// A limit on the rows of a table: its description, and the SQL condition that a row must meet.
pub(super) type Condition = [String; 2];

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

    /// Returns the `count` largest IDs of a column between two IDs, inclusive.
    pub(crate) async fn largest_ids(
        &mut self,
        column: &ColumnPath,
        [low, high]: [i64; 2],
        count: usize,
    ) -> Result<Vec<i64>, Error> {
        let (table, id) = (self.name(&column[..2]), self.name(column));
        let from =
            format!("{table} WHERE {id} BETWEEN {low} AND {high} ORDER BY {id} DESC LIMIT {count}");
        self.select(&id, &from).await
    }

    /// Describes the partition bounds or the constraint that would reject `id`, fences aside.
    pub(crate) fn rejection<'a>(
        &'a mut self,
        column: &'a ColumnPath,
        id: i64,
    ) -> BoxFuture<'a, Result<Option<String>, Error>> {
        Box::pin(async move {
            let row = format!("(SELECT {id} AS {}) AS candidate", self.name(&column[2..]));
            for [limit, sql] in dispatch!(self, database => database.conditions(column).await)? {
                match self.select("1", &format!("{row} WHERE NOT ({sql})")).await {
                    Ok(rejected) if rejected.is_empty() => {}
                    Ok(_) => {
                        let table = dotted(&column[..2]);
                        return Ok(Some(format!(
                            "{table} would reject ID {id} because of {limit}"
                        )));
                    }
                    // The condition depends on other columns, so the ID alone does not decide it.
                    Err(error) if error.kind() == ErrorKind::Refused && !error.is_busy() => {}
                    Err(error) => return Err(error),
                }
            }
            Ok(None)
        })
    }
}
