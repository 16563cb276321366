//! Applies a plan entry's limits in the source.

use std::time::Duration;

use crate::error::Error;
use crate::plan::Planned;
use crate::rules::limits::pending_statements;
use crate::source::{Limit, Source};

/// Options for steps that modify the source.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// Whether to apply the changes. `false` is a dry run.
    pub execute: bool,
    /// How long a statement may wait for locks, from 1 ms to 1 hour. Application writes can be
    /// blocked for this long.
    pub lock_timeout: Duration,
}

impl Default for Change {
    /// Returns a dry run with a lock timeout of 5 seconds.
    fn default() -> Self {
        Self { execute: false, lock_timeout: Duration::from_secs(5) }
    }
}

impl Change {
    /// Returns the statements that enforce `limit`, and runs them unless this is a dry run.
    pub(super) async fn set(
        self,
        source: &mut Source,
        planned: &Planned,
        limit: Limit,
    ) -> Result<Vec<String>, Error> {
        let statements = pending_statements(source, planned, limit).await?;
        if !self.execute || statements.is_empty() {
            return Ok(statements);
        }
        let Err(error) = source.run(&statements, self.lock_timeout).await else {
            return Ok(statements);
        };
        // A concurrent run may have applied the same limit.
        match pending_statements(source, planned, limit).await {
            Ok(remaining) if remaining.is_empty() => Ok(remaining),
            _ => Err(error.about(&planned.supply)),
        }
    }
}
