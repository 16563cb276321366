//! Detects IDs that are ahead of their counter: it was reset, or they are not its values.

use super::counter_tables::row_behind;
use super::findings::bypass;
use super::limits::is_closed;
use crate::error::{EntryError, Error};
use crate::plan::Planned;
use crate::source::{Database, Feed, Limit, Reading, Survey};
use crate::supply::{Fence, dotted};

/// This many rows ahead of a column's default show that clients choose its IDs. Fewer are usually
/// manual inserts.
const SYSTEMATIC_ROWS: i64 = 10;

/// Describes the evidence that an entry's IDs are not the values of its counter, if there is any.
pub(crate) async fn ids_ahead_of_counter(
    source: &mut Database,
    planned: &Planned,
    survey: &Survey,
    reading: Reading,
) -> Result<Option<String>, Error> {
    let (Some(counter), Some(position)) = (&planned.supply.counter, reading.counter) else {
        return Ok(None);
    };
    let (direction, boundary) = (planned.direction(), planned.last_of_source());
    let stored = reading.stored.filter(|id| !direction.is_beyond(*id, boundary));
    let furthest = stored.map_or(planned.furthest, |id| direction.furthest(id, planned.furthest));
    if !direction.is_beyond(furthest, position) {
        return row_behind(source, planned, survey).await;
    }
    let mut is_ahead = survey.of(planned).any(|found| found.feed != Feed::Counter);
    let ids = [direction.after(position, 1), furthest];
    // In the other databases, an explicit ID advances an auto-increment counter.
    let columns = if source.is_postgres() { &planned.supply.columns[..] } else { &[] };
    for column in columns {
        is_ahead = is_ahead || source.has_rows(column, ids, SYSTEMATIC_ROWS).await?;
    }
    let counter = dotted(counter);
    Ok(is_ahead
        .then(|| format!("its IDs have reached {furthest}, but {counter} is only at {position}")))
}

/// Returns whether the catalog shows that an entry's IDs are the values of its counter.
fn has_own_counter(source: &Database, planned: &Planned, survey: &Survey) -> bool {
    source.has_counters()
        && bypass(planned, survey).is_none()
        && survey.of(planned).all(|found| found.feed == Feed::Counter)
}

/// Returns whether a column's own counter is about to issue IDs that the source has already used.
pub(crate) async fn repeats_ids(
    source: &mut Database,
    planned: &Planned,
    survey: &Survey,
    reading: Reading,
) -> Result<bool, Error> {
    let Some(position) = reading.counter.filter(|_| has_own_counter(source, planned, survey))
    else {
        return Ok(false);
    };
    let direction = planned.direction();
    let next = direction.after(position, 1);
    // A row with that ID may have been inserted by hand. Without one, the counter itself was there.
    let mut was_further = direction.is_beyond(planned.furthest, position);
    // InnoDB takes back the values that it has skipped whenever it reopens a table.
    if source.is_mysql() && planned.supply.counter.is_none() {
        was_further &= position < planned.furthest / 2;
    }
    let may_be_taken = planned.supply.counter.is_some() && planned.left(position) > 0;
    for column in &planned.supply.columns {
        if may_be_taken && source.has_rows(column, [next; 2], 1).await? {
            // The counter may have issued that ID since the reading.
            return Ok(source.read(&planned.supply).await?.counter == Some(position));
        }
        was_further = was_further && !source.has_rows(column, [planned.furthest; 2], 1).await?;
    }
    Ok(was_further)
}

/// Like [`repeats_ids`], but takes no more than one row ahead of the counter for a manual insert.
pub(crate) async fn may_be_reset(
    source: &mut Database,
    planned: &Planned,
    survey: &Survey,
    reading: Reading,
) -> Result<bool, Error> {
    let direction = planned.direction();
    let is_behind = reading.is_ahead(direction) && has_own_counter(source, planned, survey);
    if let Some(position) = reading.counter.filter(|_| is_behind) {
        let ids = [direction.after(position, 1), reading.furthest(direction)];
        for column in &planned.supply.columns {
            if source.has_rows(column, ids, 2).await? {
                return Ok(true);
            }
        }
    }
    // Behind a table fence, the row may be that of a hi/lo generator.
    if planned.fence == Fence::Counter
        && !reading.is_ahead(direction)
        && row_behind(source, planned, survey).await?.is_some()
    {
        return Ok(true);
    }
    repeats_ids(source, planned, survey, reading).await
}

/// Fails if the entry relies on the bound of a counter that its IDs are ahead of.
pub(crate) async fn check_ids_follow_counter(
    source: &mut Database,
    planned: &Planned,
    survey: &Survey,
    reading: Reading,
) -> Result<(), EntryError> {
    if planned.fence == Fence::Table {
        return Ok(());
    }
    let ahead = ids_ahead_of_counter(source, planned, survey, reading).await?;
    let Some(evidence) = ahead else { return Ok(()) };
    let counter = planned.supply.without_columns();
    if source.holds(&counter, Fence::Counter, Limit::Close(planned.last_of_source())).await
        || is_closed(source, planned).await
    {
        return Ok(());
    }
    Err(EntryError(format!(
        "{evidence}. If the counter was reset, or those rows were imported or inserted by hand, \
         advance the counter past them. If they come from another generator, or are computed as \
         with hi/lo, bounding the counter does not bound them: set `fence = \"table\"` in the plan \
         entry, which also rejects target IDs"
    )))
}
