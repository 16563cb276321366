//! Limits in the source: found out, or set.

use std::time::Duration;

use crate::error::{Error, ErrorKind};
use crate::plan::Planned;
use crate::source::{Limit, NO_BOUNDARY, Source};
use crate::supply::Fence;

/// Whether and how a step changes the source.
#[derive(Clone, Copy, Debug)]
pub struct Change {
    /// Without it, the step only finds out what it would do.
    pub execute: bool,
    /// How long a statement may wait for its locks, 1 ms to 1 h; the application waits behind it.
    pub lock_timeout: Duration,
}

impl Default for Change {
    /// Changes nothing.
    fn default() -> Self {
        Self { execute: false, lock_timeout: Duration::from_secs(5) }
    }
}

impl Change {
    /// The statements that bring `limit` about: run, or only found out.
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
        // Another operator may have done the same meanwhile.
        match pending_statements(source, planned, limit).await {
            Ok(left) if left.is_empty() => Ok(left),
            _ => Err(error.about(&planned.supply)),
        }
    }
}

/// The statements that bring `limit` about; none if it holds already, or if the operator answers for ids that can't be limited.
pub(super) async fn pending_statements(
    source: &mut Source,
    planned: &Planned,
    limit: Limit,
) -> Result<Vec<String>, Error> {
    let is_limit = !matches!(limit, Limit::Reopen { .. });
    let is_answered_for = planned.accepted.is_some() && is_limit;
    // A table refuses either rows that want an id or rows that bring one, and these may be either until the cut-over. Then any id
    // may be there.
    let limit = match limit {
        limit if !is_answered_for || source.limits_counters() => limit,
        Limit::Close(_) => Limit::Close(NO_BOUNDARY),
        _ => return Ok(Vec::new()),
    };

    // A fence around the table would go, since somebody has taken it out of the plan.
    if has_nothing_to_limit(source, planned) && is_limit && !is_answered_for {
        let problem = "the plan names no counter that could be limited: write `fence = \"table\"`";
        return Err(Error::refused(problem));
    }
    match source.statements(&planned.supply, planned.fence, limit).await {
        Err(error) if is_answered_for && error.kind() == ErrorKind::Refused => Ok(Vec::new()),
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
