//! Predicts what closing or reopening a plan entry does to the application.

use super::findings::bypass;
use super::some_of;
use crate::error::Problem;
use crate::plan::{Plan, Planned};
use crate::source::{Database, Feed, Found, Reading, Survey};
use crate::supply::{Fence, dotted};

/// Returns the tables whose inserts the fence of an entry can reject.
pub fn tables(planned: &Planned) -> Vec<String> {
    let mut tables: Vec<_> = planned.supply.columns.iter().map(|own| dotted(&own[..2])).collect();
    tables.sort_unstable();
    tables.dedup();
    tables
}

/// Returns a trigger that would fail if the entry were closed.
pub(crate) fn filling_trigger<'s>(planned: &Planned, survey: &'s Survey) -> Option<&'s str> {
    let analysis = &survey.analysis;
    let supply = &planned.supply;
    // A closed counter fence still accepts explicit IDs.
    let explicit_ids_fail = planned.fence == Fence::Table;
    let mut columns = supply.columns.iter();
    let writing = columns.find_map(|column| analysis.trigger_writing(column, explicit_ids_fail));
    writing.or_else(|| analysis.trigger_using(supply.counter.as_ref()?))
}

/// Returns a column that the operator has ignored, but that shares the entry's counter.
pub(crate) fn ignored_column(plan: &Plan, planned: &Planned) -> Option<String> {
    let columns = planned.supply.columns.iter().map(|column| dotted(column));
    columns
        .filter(|_| planned.supply.columns.len() > 1)
        .find(|own| plan.scope.ignored.contains(own))
}

/// Returns a trigger that may insert into any table, because it builds its SQL at run time.
pub(crate) fn dynamic_trigger<'s>(source: &Database, survey: &'s Survey) -> Option<&'s str> {
    // Only PostgreSQL allows dynamic SQL in triggers.
    if !source.is_postgres() {
        return None;
    }
    survey.analysis.opaque.iter().find_map(|opaque| opaque.trigger.as_deref())
}

/// Returns why advancing the entry's counter would not move the source past the target's IDs, or
/// `None` if it would.
///
/// This uses only the catalog. Stored code that may write IDs does not block a step, and
/// [`other_generators`] warns about it instead.
pub(super) fn manual_generator(
    planned: &Planned,
    survey: &Survey,
    reading: Reading,
) -> Option<String> {
    let planned_counter = planned.supply.counter.as_ref();
    for column in &planned.supply.columns {
        let mut defaults = survey.defaults.get(column).into_iter().flatten();
        if let Some(other @ [schema, name]) =
            defaults.find(|counter| Some(*counter) != planned_counter)
        {
            return Some(format!(
                "{} now takes its IDs from {} (if that is its only counter, set `counter = \
                 [\"{schema}\", \"{name}\"]` in its plan entry and retry)",
                dotted(column),
                dotted(other)
            ));
        }
    }

    if survey.of(planned).any(|found| found.feed == Feed::Expression) {
        return Some("an expression computes its IDs".to_owned());
    }

    // An entry that names no counter may still have an auto-increment column. If the survey does
    // not list its columns, only the reading can show that.
    let is_counted = if survey.of(planned).next().is_none() {
        reading.counter.is_some()
    } else {
        // Without AUTOINCREMENT, SQLite continues after the largest row. Only a counter fence lets
        // the target's rows be copied back first.
        survey.of(planned).any(Found::is_auto_increment)
            && (reading.counter.is_some() || planned.fence == Fence::Counter)
    };
    (planned_counter.is_none() && !is_counted)
        .then(|| "its IDs do not come from a counter".to_owned())
}

/// Warns about stored code that may write a plan's IDs. A rollback cannot advance such code.
pub(crate) fn other_generators(plan: &Plan, survey: &Survey) -> Option<Problem> {
    let writers = plan.sequences.iter().filter_map(|planned| bypass(planned, survey));
    let writers: Vec<_> =
        writers.map(|(column, writer)| format!("{writer} writes {}", dotted(column))).collect();
    let advice = "rollback advances only counters; if this code generates IDs, move it past the \
        target's IDs before the application resumes";
    (!writers.is_empty()).then(|| Problem::new(&some_of(writers), advice))
}

/// Returns the last ID that the source's columns can store for an entry.
pub(crate) fn end_of_columns(planned: &Planned, survey: &Survey) -> i64 {
    let direction = planned.direction();
    let ends = survey.overlapping(&planned.supply).map(Found::end_of_columns);
    ends.reduce(|a, b| direction.nearest(a, b)).unwrap_or(direction.after(0, u64::MAX))
}
