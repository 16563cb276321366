//! Consistency checks between a plan, its source and its target sequences.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::Error as StoreError;

use super::measure::{Measured, measure_plan};
use crate::error::{Error, ErrorKind, Problem, with_hint};
use crate::plan::{Plan, Planned};
use crate::rules::limits::tables_hold;
use crate::rules::{findings, range_problem};
use crate::sequences::{Lookup, STORE_UNAVAILABLE, Sequences, StoredSequence, is_compatible};
use crate::source::{Source, Survey};

/// Returns the ways of generating IDs in the source that the plan may omit or does not fence.
pub(super) fn coverage_problems(plan: &Plan, survey: &Survey) -> Vec<Problem> {
    let hidden = survey.hidden.iter().map(|problem| Problem::new(&plan.source, problem.clone()));
    findings(plan, survey).into_iter().chain(hidden).collect()
}

/// The target's value and the source's measurement, or the problem with a plan entry.
type Checked = Result<(i64, Measured), String>;

/// Checks every plan entry against the source and the store.
pub(super) async fn check_entries<'p>(
    source: &mut Source,
    plan: &'p Plan,
    sequences: &Sequences,
    over: Duration,
) -> Result<Vec<(&'p Planned, Checked)>, Error> {
    let readings = measure_plan(source, &plan.sequences, over).await?;
    let lookups = sequences.lookup(plan.sequences.iter()).await;
    let mut entries = Vec::new();
    for ((planned, measured), lookup) in plan.sequences.iter().zip(readings).zip(lookups) {
        let checked = async {
            let measured = measured.map_err(|error| read_failure(planned, error))?;
            let value = value(plan, planned, lookup, sequences.store.location())?;
            // The store was read after the source, so `value` covers every target ID in its rows.
            let measured = measured.without_target_ids(source, planned, value);
            let roll_back = Suggestion::RollBack(&plan.file);
            let crossing = check_crossing(source, planned, &measured).await;
            crossing.map_err(|problem| format!("{problem}, after {roll_back}"))?;
            Ok((value, measured))
        };
        entries.push((planned, checked.await));
    }
    Ok(entries)
}

/// Fails if the source has issued an ID beyond its boundary.
pub(super) async fn check_crossing(
    source: &mut Source,
    planned: &Planned,
    measured: &Measured,
) -> Result<(), String> {
    let crossing = planned.check_boundary(measured.furthest);
    // The table fences of earlier releases left the counter free, and rejected its values instead.
    if crossing.is_err() && tables_hold(source, planned, planned.last_of_source()).await {
        return measured.reading.stored.map_or(Ok(()), |stored| planned.check_boundary(stored));
    }
    crossing
}

/// Explains a failure to read a supply, typically because its table was renamed or dropped.
pub(super) fn read_failure(planned: &Planned, error: Error) -> String {
    let (kind, why) = (error.kind(), error.about(&planned.supply).in_one_line());
    if kind != ErrorKind::Refused {
        return why;
    }
    format!(
        "{why}; if it was renamed, update its plan entry; if it was dropped, remove it from the \
         entry, and if that leaves nothing, remove the entry and run {}",
        Suggestion::Drop(planned.name.as_str())
    )
}

/// Rejects a sequence whose range exceeds its column's. The range cannot change after seeding.
pub(super) fn check_bounds(planned: &Planned, survey: &Survey) -> Result<(), String> {
    let mut own = survey.found.iter().filter(|found| planned.supply.covers(&found.supply));
    own.find_map(|found| range_problem(planned, found)).map_or(Ok(()), Err)
}

/// Returns the value of a target sequence after checking that it matches its plan entry.
fn value(plan: &Plan, planned: &Planned, lookup: Lookup, location: &str) -> Result<i64, String> {
    let StoredSequence { info, identity } = match lookup {
        Some(Ok(known)) => known,
        Some(Err(StoreError::NotFound { .. })) if plan.seed_record(planned).is_some() => {
            plan.check_seed_record(planned, None)?;
            return Err("the sequence does not exist".to_owned());
        }
        Some(Err(StoreError::NotFound { .. })) => {
            return Err(format!("it was not seeded: run {}", Suggestion::Seed(&plan.file)));
        }
        Some(Err(error)) => return Err(with_hint(&error)),
        None => return Err(STORE_UNAVAILABLE.to_owned()),
    };
    let (direction, start) = (planned.direction(), planned.definition.start_value());
    let value = info.timestamp.value;
    if info.retired {
        return Err(format!(
            "it was dropped: if the source issues its IDs again, discover a new plan, or remove \
             the entry and then either list it in `ignored` or run {}",
            plan.add_columns()
        ));
    }
    plan.check_identity(planned, &identity, location)?;
    if !is_compatible(&info.definition, &planned.definition) {
        return Err(format!(
            "the sequence is defined as {}, but its columns need {}",
            info.definition, planned.definition
        ));
    }
    let is_behind = direction.is_beyond(planned.last_of_source(), value);
    match plan.check_seed_record(planned, Some(&identity)) {
        // A plan edited after seeding is the more useful explanation of a low value.
        Err(problem) if plan.seed_record(planned).is_some() => Err(problem),
        _ if is_behind => Err(format!(
            "the sequence is at {value} but must start at {start}: run {}",
            Suggestion::Seed(&plan.file)
        )),
        checked => checked.map(|()| value),
    }
}
