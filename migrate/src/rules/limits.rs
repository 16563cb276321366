//! Chooses the statements that bound a plan entry in the source.

use crate::error::Error;
use crate::plan::Planned;
use crate::source::{Batch, Database, Limit, NO_BOUNDARY, Source};
use crate::supply::{Fence, Supply};

/// Returns the statements that enforce `limit`, or none if it is already enforced.
///
/// Fails if something in the source would defeat them, unless the entry is accepted.
pub(crate) async fn pending_statements(
    source: &mut Database,
    planned: &Planned,
    limit: Limit,
) -> Result<Vec<Batch>, Error> {
    let Planned { supply, fence, .. } = planned;
    let mut batches = match limit {
        Limit::Reopen { .. } => source.statements(supply, *fence, limit).await?,
        _ => fence_statements(source, planned, limit).await?,
    };

    // Tables open before their counter advances, or they would reject its new values. That is safe
    // while the counter's fence bounds their IDs, which it does not if they are ahead of it.
    if matches!(limit, Limit::Reopen { .. } | Limit::Extend { .. })
        && batches.len() > 1
        && (*fence == Fence::Counter || !source.read(supply).await?.is_ahead(planned.direction()))
    {
        batches.reverse();
    }
    Ok(batches)
}

/// Returns the statements that fence, close or extend an entry, as `limit` requires. Fails if the
/// database cannot enforce the fence, unless the operator has accepted the entry.
async fn fence_statements(
    source: &mut Database,
    planned: &Planned,
    limit: Limit,
) -> Result<Vec<Batch>, Error> {
    let Planned { supply, fence, accepted, .. } = planned;
    if *fence == Fence::Table && supply.columns.is_empty() && source.is_postgres() {
        return Err(Error::refused(
            "a table fence needs a column: add `columns` to the plan entry",
        ));
    }

    if accepted.is_none() {
        check_enforceable(source, planned).await?;
    } else if !source.has_counters() {
        // The operator fences a CSV source manually.
        return Ok(Vec::new());
    }

    if *fence == Fence::Table || source.is_postgres() || source.generates_ids(supply) {
        return source.statements(supply, *fence, limit).await;
    }

    // What remains is a counter fence in MySQL, MariaDB or SQLite, on tables that do not generate
    // their own IDs. The counter gets `limit` first, and the tables then get a limit of their own.
    let counter = supply.without_columns();
    let mut statements = source.statements(&counter, *fence, limit).await?;
    // The tables may hold target IDs already, so they are closed without a boundary. While the
    // counter is open, they need no triggers: reopening them after `i64::MIN` removes any earlier
    // table fence and advances nothing.
    let limit = match limit {
        Limit::Close(_) => Limit::Close(NO_BOUNDARY),
        Limit::Extend { boundary, .. } => Limit::Reopen { last: i64::MIN, boundary },
        Limit::Fence(boundary) if has_former_table_fence(source, planned, boundary).await => {
            Limit::Reopen { last: i64::MIN, boundary }
        }
        _ => return Ok(statements),
    };
    statements.extend(source.statements(&supply.without_counter(), *fence, limit).await?);
    Ok(statements)
}

/// Returns whether a table still rejects target IDs, although the entry relies on its open counter.
async fn has_former_table_fence(source: &mut Database, planned: &Planned, boundary: i64) -> bool {
    // The operator's word alone never removes a fence.
    if planned.accepted.is_some() {
        return false;
    }

    for column in &planned.supply.columns {
        if source.holds(&Supply::of(column.clone()), Fence::Table, Limit::Fence(boundary)).await {
            // The tables of a closed counter keep their triggers until `cutover` replaces them.
            let counter = planned.supply.without_columns();
            return !source.holds(&counter, Fence::Counter, Limit::Close(boundary)).await;
        }
    }
    false
}

/// Fails unless the database alone can enforce the entry's fence.
async fn check_enforceable(source: &mut Database, planned: &Planned) -> Result<(), Error> {
    let Planned { supply, fence, .. } = planned;
    source.check_fence(supply, *fence).await?;
    // Otherwise, removing `fence = "table"` from the entry would silently drop its only fence.
    if !has_something_to_fence(planned, source) {
        return Err(Error::refused(
            "the plan entry has no counter to fence: set `fence = \"table\"`",
        ));
    }
    Ok(())
}

/// Returns whether the entry has a table fence, a sequence or a table that generates IDs.
fn has_something_to_fence(Planned { supply, fence, .. }: &Planned, source: &mut Database) -> bool {
    *fence == Fence::Table || supply.counter.is_some() || source.generates_ids(supply)
}

/// Returns whether the source enforces anything for the entry, as opposed to the operator's word.
pub fn is_enforced(planned: &Planned, source: &mut Source) -> bool {
    has_fence(planned, &mut source.databases[0])
}

/// Like [`is_enforced`], for one database.
pub(crate) fn has_fence(planned: &Planned, source: &mut Database) -> bool {
    source.has_counters() && has_something_to_fence(planned, source)
}

/// Returns whether `cutover` has closed the source of this plan entry.
pub(crate) async fn is_closed(source: &mut Database, planned: &Planned) -> bool {
    let has_nothing_to_close = !source.has_counters()
        || (source.is_postgres() && !has_something_to_fence(planned, source));
    if has_nothing_to_close {
        return false;
    }

    let boundary = planned.last_of_source();
    let pending = pending_statements(source, planned, Limit::Close(boundary)).await;
    if pending.is_ok_and(|left| left.is_empty()) {
        return true;
    }

    // After a reset or a deletion there is something to close again, but the seal still holds.
    let seal = source.seal(&planned.supply, planned.fence, boundary).await;
    matches!(seal, Ok(Some(left)) if left.is_empty())
}

/// Returns whether the entry has a table fence that its tables enforce, whatever its counter does.
pub(crate) async fn tables_hold(source: &mut Database, planned: &Planned, boundary: i64) -> bool {
    let tables = planned.supply.without_counter();
    planned.fence == Fence::Table
        && !tables.columns.is_empty()
        && source.holds(&tables, Fence::Table, Limit::Fence(boundary)).await
}

/// Returns whether any table of the entry still has a fence at or before its boundary.
pub(crate) async fn has_fenced_table(source: &mut Database, planned: &Planned) -> bool {
    // In PostgreSQL, a counter fence has no part on the tables, so it would always hold there.
    let fence = if source.is_postgres() { Fence::Table } else { planned.fence };
    let limit = Limit::Fence(planned.last_of_source());
    for column in &planned.supply.columns {
        if source.holds(&Supply::of(column.clone()), fence, limit).await {
            return true;
        }
    }
    false
}

/// Returns whether the entry's fence, or at least the part on its tables, holds at `boundary`.
pub(crate) async fn is_fenced(source: &mut Database, planned: &Planned, boundary: i64) -> bool {
    source.holds(&planned.supply, planned.fence, Limit::Fence(boundary)).await
        || tables_hold(source, planned, boundary).await
}
