//! Counters that the application keeps in a table, as Hibernate does on MySQL.
//!
//! The table's column gets a table fence, so that no update takes any row to the target's IDs.
//!
//! That fence rejects values beyond the boundary, and the target's IDs between two ranges of the
//! source.

use super::{Batch, Catalog as _, Database, Driver, Gap, Limit, Reading, dispatch};
use crate::error::Error;
use crate::supply::{ColumnPath, Fence, Supply};

/// How many IDs are skipped if a plan does not state the pool size.
const UNSTATED_POOL: u32 = 1_000_000;

/// The settings of a plan entry whose `counter` is a table.
#[derive(Clone, Debug, Default, PartialEq, Eq, serde::Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CounterTable {
    /// The column that holds the next ID.
    pub(crate) column: String,
    /// The most IDs that the application takes with one update (a *pool*), according to the
    /// operator.
    pub(crate) pool_size: Option<std::num::NonZeroU32>,
    /// The number of rows at discovery, in the shard with the fewest.
    #[serde(default)]
    pub(crate) rows: usize,
    /// The estimate of release 0.1.4, which can be too low.
    #[serde(default)]
    pub(crate) block: u32,
}

impl CounterTable {
    /// Returns how far beyond the target's IDs the counter must resume, because a pooling ORM
    /// issues the IDs before the value that it reads.
    pub(crate) fn pool(&self) -> u32 {
        self.pool_size.map_or(self.block.max(UNSTATED_POOL), u32::from)
    }
}

/// What the maxima in a [`Reading`] hide about a counter table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CounterRows {
    pub(crate) count: usize,
    /// The value of the row that is furthest behind.
    pub(crate) lowest: i64,
    /// The sum of all rows, which grows with each of them.
    pub(crate) counted: i128,
    /// The sum of the largest IDs of all tables, which also grows while a pool is used up.
    pub(crate) stored: i128,
}

impl Database {
    /// Returns the column and pool size of the supply's counter, if that is a table.
    pub(crate) fn counter_table(&self, supply: &Supply) -> Option<(ColumnPath, u32)> {
        let counter @ [schema, name] = supply.counter.as_ref()?;
        let table = self.counter_tables.get(counter)?;
        Some(([schema, name, &table.column].map(String::clone), table.pool()))
    }

    pub(crate) async fn counter_rows(&mut self, column: &ColumnPath) -> Result<Vec<i64>, Error> {
        let table = self.name(&column[..2]);
        let value = self.name(column);
        self.select(&value, &format!("{table} WHERE {value} IS NOT NULL")).await
    }

    /// Reads a counter table, whose values are in `column`, and the ID columns `keys` that it
    /// feeds.
    ///
    /// The highest row counts as the counter's position. The reading also has sums over all rows
    /// and all keys, because the maxima do not change when a lower one issues IDs.
    pub(super) async fn read_counter_table(
        &mut self,
        column: &ColumnPath,
        keys: &[ColumnPath],
    ) -> Result<Reading, Error> {
        let mut reading = Reading::default();
        let mut stored = 0;
        for key in keys {
            let key = Supply::of(key.clone());
            let key_reading = dispatch!(self, database => database.read(&key).await)?;
            stored += i128::from(key_reading.stored.unwrap_or(0));
            reading = reading.max(key_reading);
        }

        let values = self.counter_rows(column).await?;
        let counted = values.iter().copied().map(i128::from).sum();
        let rows = values.iter().min().map(|&lowest| CounterRows {
            count: values.len(),
            lowest,
            counted,
            stored,
        });

        // A table without rows counts as 0, where the application would start a new row.
        let highest = values.iter().copied().max().unwrap_or(0);
        Ok(Reading { rows, ..reading.max(Reading::new(Some(highest), None)) })
    }

    /// Returns the statements that enforce `limit` on a counter table. If the source resumes, they
    /// also move every row at least one pool past the target's IDs.
    pub(super) async fn limit_counter_table(
        &mut self,
        column: ColumnPath,
        pool: u32,
        limit: Limit,
    ) -> Result<Vec<Batch>, Error> {
        let values = self.counter_rows(&column).await?;

        // A `Gap` holds target IDs. An ORM issues the pool of IDs before the value that it reads,
        // so the fence must also reject values less than one pool after a `Gap`. If a row is
        // already there, the widened `Gap` ends just before it, unless this extension is about to
        // move the row.
        let widen = |&[low, high]: &Gap| {
            let stays_after_gap =
                |value: &i64| *value > high && !matches!(limit, Limit::Extend { .. });
            let values = values.iter().copied().filter(stays_after_gap);
            [low, values.fold(high.saturating_add(pool.into()), i64::min) - 1]
        };
        let gaps: Vec<_> = self.gaps.get(&column).into_iter().flatten().map(widen).collect();

        let table = Supply::of(column.clone());
        let mut batches = dispatch!(self, database => database.statements(&table, Fence::Table, limit, &gaps).await)?;
        // Fencing and closing leave the rows as they are.
        let (Limit::Reopen { last, boundary } | Limit::Extend { last, boundary }) = limit else {
            return Ok(batches);
        };

        let resume = last.saturating_add(pool.into());
        if let Some(Batch { statements, .. }) = batches.first_mut()
            && values.iter().any(|value| *value < resume)
        {
            let table = self.name(&column[..2]);
            let value = self.name(&column[2..]);
            // The old fence would reject the update, which must still run under the table's lock.
            let unlock = statements.pop_if(|last| last == "UNLOCK TABLES");
            statements
                .push(format!("UPDATE {table} SET {value} = {resume} WHERE {value} < {resume}"));

            if let (Driver::MySql(mysql), Limit::Reopen { .. }) = (&mut self.driver, limit)
                && unlock.is_some()
            {
                // MySQL commits each statement separately, so a step killed between dropping the
                // fence and updating the rows would leave the table unguarded. A temporary fence
                // covers that time. It is created right after the first statement, `LOCK TABLES`.
                let [create, drop] = mysql.temporary_fence(&column, boundary, resume).await?;
                statements.insert(1, create);
                statements.push(drop);
            }
            statements.extend(unlock);
        }
        Ok(batches)
    }
}
