//! Inspects and applies a plan entry's limits in the source.

use std::time::Duration;

use crate::error::{Error, ErrorKind};
use crate::plan::Planned;
use crate::source::{Limit, NO_BOUNDARY, Source};
use crate::supply::Fence;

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

/// Returns the statements that enforce `limit`. Returns none if it is already enforced, or cannot
/// be and the entry is `accepted`.
pub(super) async fn pending_statements(
    source: &mut Source,
    planned: &Planned,
    limit: Limit,
) -> Result<Vec<String>, Error> {
    let is_limit = !matches!(limit, Limit::Reopen { .. });
    let is_accepted = planned.accepted.is_some() && is_limit;
    // An accepted table may receive both generated and target IDs until cutover, which a trigger
    // fence cannot allow. Leave it unfenced, and close it regardless of the IDs it contains.
    let limit = match limit {
        limit if !is_accepted || source.limits_counters() => limit,
        Limit::Close(_) => Limit::Close(NO_BOUNDARY),
        _ => return Ok(Vec::new()),
    };

    // Otherwise, removing `fence = "table"` from the entry would silently drop its only fence.
    if has_nothing_to_limit(source, planned) && is_limit && !is_accepted {
        let problem = "the plan entry has no counter to fence: set `fence = \"table\"`";
        return Err(Error::refused(problem));
    }
    match source.statements(&planned.supply, planned.fence, limit).await {
        Err(error) if is_accepted && error.kind() == ErrorKind::Refused => Ok(Vec::new()),
        statements => statements,
    }
}

/// Returns whether `cutover` has closed the source of this plan entry.
pub(super) async fn is_closed(source: &mut Source, planned: &Planned) -> bool {
    let is_unbounded = planned.accepted.is_some() && !source.limits_counters();
    let boundary = if is_unbounded { NO_BOUNDARY } else { planned.last_of_source() };
    !has_nothing_to_limit(source, planned)
        && source.holds(&planned.supply, planned.fence, Limit::Close(boundary)).await
}

/// Returns whether a PostgreSQL entry has a counter fence but names no counter.
fn has_nothing_to_limit(source: &Source, planned: &Planned) -> bool {
    source.limits_counters() && planned.fence == Fence::Counter && planned.supply.counter.is_none()
}
