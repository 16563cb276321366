//! Applies a plan entry's limits in the source.

use std::time::Duration;

use lamport_seq::__private::text::one_line;

use super::shard::Shard;
use crate::error::{EntryError, Error};
use crate::plan::Planned;
use crate::rules::limits::pending_statements;
use crate::source::{Batch, Limit, RunMode, flatten};

/// Options for steps that modify the source.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// Whether to apply the changes. `false` is a dry run.
    pub execute: bool,
    /// How long to keep trying to get the lock of each table or counter, from 1 ms to 1 hour. An
    /// attempt delays the application by up to half a second, or by 1% of this if that is more.
    pub lock_timeout: Duration,
}

impl Default for Change {
    /// Returns a dry run with a lock timeout of 5 seconds.
    fn default() -> Self {
        Self { execute: false, lock_timeout: Duration::from_secs(5) }
    }
}

impl Change {
    /// Returns the statements that enforce `limit` for an entry. Unless this is a dry run, runs
    /// them and checks the result. In a plan with shards, a comment before the first statement
    /// names the shard.
    pub(super) async fn set(
        self,
        shard: &mut Shard<'_>,
        entry: usize,
        planned: &Planned,
        limit: Limit,
    ) -> Result<Vec<String>, EntryError> {
        let statements = self.apply(shard, planned, limit).await;
        let mut statements = flatten(statements.map_err(|error| shard.locate(error))?);

        if self.execute {
            let done = if statements.is_empty() { "" } else { "the change was applied, but " };
            let checked = shard.check_result(entry, limit).await;
            checked.map_err(|problem| shard.locate(format!("{done}{problem}")))?;
        }

        if shard.index.is_some()
            && let Some(first) = statements.first_mut()
        {
            *first = format!("-- {}\n{first}", one_line(shard.locate("").0.trim_end()));
        }
        Ok(statements)
    }

    async fn apply(
        self,
        shard: &mut Shard<'_>,
        planned: &Planned,
        limit: Limit,
    ) -> Result<Vec<Batch>, Error> {
        let mut batches = pending_statements(shard.source, planned, limit).await?;
        self.run(shard, planned, &batches).await?;

        if let Limit::Close(boundary) = limit
            && let Some(seal) = shard.source.seal(&planned.supply, planned.fence, boundary).await?
        {
            let sealed = self.run(shard, planned, &seal).await;
            sealed.map_err(|error| {
                error.after("the counter is closed, but a reset could reopen it")
            })?;
            batches.extend(seal);
        }
        Ok(batches)
    }

    async fn run(
        self,
        shard: &mut Shard<'_>,
        planned: &Planned,
        batches: &[Batch],
    ) -> Result<(), Error> {
        if !self.execute || batches.is_empty() {
            return Ok(());
        }
        if let Some(lock) = &mut shard.lock {
            lock.check().await?;
        }

        let result = shard.source.run(batches, self.lock_timeout, RunMode::Apply).await;
        result.map_err(|error| error.about(&planned.supply))
    }
}
