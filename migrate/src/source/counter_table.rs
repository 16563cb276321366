//! Counters that the application keeps in a table, as Hibernate does on MySQL.
//!
//! The table's column gets a table fence, so that no update takes it past the boundary. All of its
//! rows count as one counter.

use super::{Batch, Catalog as _, Database, Driver, Limit, dispatch};
use crate::error::Error;
use crate::supply::{ColumnPath, Fence, Supply};

/// The settings of a plan entry whose `counter` is a table.
#[derive(Clone, Debug, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CounterTable {
    /// The column that holds the next ID.
    pub(crate) column: String,
    /// The most IDs that the application takes at once. A pooling ORM issues the IDs before the
    /// value that it reads, so the counter must resume this far beyond the target's IDs.
    pub(crate) block: u32,
}

impl Database {
    /// Returns the column and block size of the supply's counter, if that is a table.
    pub(crate) fn counter_table(&self, supply: &Supply) -> Option<(ColumnPath, u32)> {
        let counter @ [schema, table] = supply.counter.as_ref()?;
        let CounterTable { column, block } = self.counter_tables.get(counter)?;
        Some(([schema, table, column].map(String::clone), *block))
    }

    pub(super) async fn limit_counter_table(
        &mut self,
        column: ColumnPath,
        block: u32,
        limit: Limit,
    ) -> Result<Vec<Batch>, Error> {
        let table = Supply::of(column.clone());
        let mut batches = dispatch!(self, database => database.statements(&table, Fence::Table, limit, &[]).await)?;
        let (Limit::Reopen { last, .. } | Limit::Extend { last, .. }) = limit else {
            return Ok(batches);
        };
        let resume = last.saturating_add(block.into());
        let value = dispatch!(self, database => database.read(&table).await)?.stored;
        if let Some(Batch { statements, .. }) = batches.first_mut()
            && value.is_some_and(|value| value < resume)
        {
            // The old fence would reject the update, which must still run under the table's lock.
            let is_locked = statements.last().is_some_and(|last| last == "UNLOCK TABLES");
            let raise = dispatch!(self, database => database.raise(&column, resume));
            statements.insert(statements.len() - usize::from(is_locked), raise);
        }
        Ok(batches)
    }
}
