//! Applies a plan entry's limits in the source.

use std::time::Duration;

use lamport_seq::__private::text::one_line;

use super::shard::Shard;
use crate::error::Error;
use crate::plan::Planned;
use crate::rules::limits::pending_statements;
use crate::source::{Batch, Database, Limit, flatten};

/// Options for steps that modify the source.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// Whether to apply the changes. `false` is a dry run.
    pub execute: bool,
    /// How long to keep trying to get the lock of each table or counter, from 1 ms to 1 hour. Each attempt
    /// holds up the application for at most a hundredth of this, or half a second.
    pub lock_timeout: Duration,
}

impl Default for Change {
    /// Returns a dry run with a lock timeout of 5 seconds.
    fn default() -> Self {
        Self { execute: false, lock_timeout: Duration::from_secs(5) }
    }
}

impl Change {
    /// Returns the statements that enforce `limit` for an entry, and runs them unless this is a dry
    /// run. In a plan with shards, a comment before the first statement names the shard.
    pub(super) async fn set(
        self,
        shard: &mut Shard<'_>,
        planned: &Planned,
        limit: Limit,
    ) -> Result<Vec<String>, String> {
        let statements = self.apply(shard.source, planned, limit).await;
        let mut statements =
            flatten(statements.map_err(|error| shard.locate(error.in_one_line()))?);
        if let Some(first) = statements.first_mut().filter(|_| shard.index.is_some()) {
            *first = format!("-- {}\n{first}", one_line(shard.locate("").trim_end()));
        }
        Ok(statements)
    }

    async fn apply(
        self,
        source: &mut Database,
        planned: &Planned,
        limit: Limit,
    ) -> Result<Vec<Batch>, Error> {
        let batches = pending_statements(source, planned, limit).await?;
        if !self.execute || batches.is_empty() {
            return Ok(batches);
        }
        let Err(error) = source.run(&batches, self.lock_timeout, false).await else {
            return Ok(batches);
        };
        // A concurrent run may have applied the same limit.
        match pending_statements(source, planned, limit).await {
            Ok(remaining) if remaining.is_empty() => Ok(remaining),
            _ => Err(error.about(&planned.supply)),
        }
    }
}
