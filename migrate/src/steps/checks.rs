//! Consistency checks between a plan, its source and its target sequences.

use std::time::Duration;

use lamport_seq::Error as StoreError;

use super::measure::{Measured, measure_plan};
use crate::error::{Error, ErrorKind, Problem, with_hint};
use crate::plan::{Plan, Planned, acceptance};
use crate::sequences::{Lookup, STORE_UNAVAILABLE, Sequences, StoredSequence, is_compatible};
use crate::source::{Found, Source, Survey};
use crate::supply::{Fence, Supply, dotted};

/// Returns the ways of generating IDs in the source that the plan omits or does not fence.
pub(super) fn coverage_problems(plan: &Plan, survey: &Survey) -> Vec<Problem> {
    let found = survey.found.iter().filter_map(|found| supply_problem(plan, found, survey));
    let unresolved =
        survey.unresolved.iter().filter_map(|unresolved| unresolved_problem(plan, unresolved));
    let hidden = survey.hidden.iter().map(|problem| Problem::new(&plan.source, problem.clone()));
    found
        .chain(unresolved)
        .chain(hidden)
        .chain(code_problems(plan, &plan.sequences, survey))
        .collect()
}

/// Returns the decisions that the source's triggers and routines still require for `entries`.
///
/// This starts from the plan, so it also covers columns that discovery would no longer propose.
pub(super) fn code_problems(plan: &Plan, entries: &[Planned], survey: &Survey) -> Vec<Problem> {
    let mut problems: Vec<_> =
        entries.iter().filter_map(|planned| split_id_space(plan, planned, survey)).collect();
    let is_exposed = |planned: &&Planned| {
        !is_table_fenced_or_accepted(planned) && !planned.supply.columns.is_empty()
    };
    let exposed: Vec<_> = entries.iter().filter(is_exposed).collect();
    problems.extend(exposed.iter().filter_map(|planned| counter_bypass(planned, survey)));
    for opaque in survey.analysis.opaque.iter().filter(|_| !exposed.is_empty()) {
        let changed = match plan.accepted.get(&opaque.label) {
            Some(accepted) if accepted.digest == opaque.digest => continue,
            Some(_) => "; it or related code has changed since it was accepted",
            None => "",
        };
        let problem = format!(
            "{}, so it may write IDs to any table{changed}. Review it, set `fence = \"table\"` \
             for each table whose IDs it writes, and put this under [accepted] in the plan, with \
             a reason: {}",
            opaque.reason,
            acceptance(opaque)
        );
        problems.push(Problem::new(&opaque.label, problem));
    }
    problems
}

/// Reports code that stores IDs in an entry's columns without using its counter.
fn counter_bypass(Planned { name, supply, .. }: &Planned, survey: &Survey) -> Option<Problem> {
    supply.columns.iter().find_map(|column| {
        let writer = &survey.analysis.bypass(column, supply)?.label;
        let problem = format!(
            "receives IDs from {writer}, which a counter fence does not stop: set `fence = \
             \"table\"` in the plan entry `{name}`, or set `accepted = \"...\"` to the reason why \
             duplicates are impossible; if the column only copies another table's IDs, remove the \
             entry and list the column in `ignored`"
        );
        Some(Problem::new(&dotted(column), problem))
    })
}

/// Reports an entry whose counter feeds a column outside the entry. Its target sequence would not
/// account for the IDs in that column.
fn split_id_space(plan: &Plan, planned: &Planned, survey: &Survey) -> Option<Problem> {
    let counter = planned.supply.counter.as_ref().filter(|_| planned.accepted.is_none())?;
    let (column, _) = survey.indirect.iter().find(|(column, sequences)| {
        let has_no_other_counter = |other: &Planned| {
            other.supply.columns.contains(column)
                && survey.indirect_counter(&other.supply) == Some(counter)
        };
        sequences.contains(counter)
            && (planned.supply.columns.is_empty()
                || plan.sequences.iter().any(has_no_other_counter))
    })?;
    let problem = format!(
        "{} may feed {} through a trigger or function, but they are in separate plan entries: \
         merge them into one entry that starts beyond both, or remove this entry and list the \
         counter in `ignored`, or set `accepted = \"...\"`",
        dotted(counter),
        dotted(column)
    );
    Some(Problem::new(&planned.name, problem))
}

/// Returns the first coverage problem that affects the columns of one plan entry.
pub(super) fn entry_problem(plan: &Plan, planned: &Planned, survey: &Survey) -> Option<Problem> {
    let overlaps =
        |supply: &Supply| supply.columns.iter().any(|own| planned.supply.columns.contains(own));
    let mut found = survey.found.iter().filter(|found| overlaps(&found.supply));
    let mut unresolved = survey.unresolved.iter().filter(|(supply, _)| overlaps(supply));
    let problem = found.find_map(|found| supply_problem(plan, found, survey));
    problem
        .or_else(|| unresolved.find_map(|unresolved| unresolved_problem(plan, unresolved)))
        .or_else(|| code_problems(plan, std::slice::from_ref(planned), survey).into_iter().next())
}

fn supply_problem(plan: &Plan, found: &Found, survey: &Survey) -> Option<Problem> {
    let planned = plan.sequences.iter().find(|planned| planned.supply.covers(&found.supply));
    match planned {
        None => Some(unplanned(plan, found)),
        Some(planned) if found.fence == Fence::Table && !is_table_fenced_or_accepted(planned) => {
            let name = &planned.name;
            let problem = format!(
                "a counter fence does not limit its IDs: set `fence = \"table\"` in the plan \
                 entry `{name}`, or set `accepted = \"...\"` to the reason why duplicates are \
                 impossible"
            );
            // `code_problems` reports a bypass with the name of the responsible routine.
            counter_bypass(planned, survey).is_none().then(|| Problem::new(&found.supply, problem))
        }
        Some(planned) => {
            let problem = range_problem(planned, found)?;
            Some(Problem::new(&planned.name, problem))
        }
    }
}

fn unresolved_problem(plan: &Plan, (supply, problem): &(Supply, String)) -> Option<Problem> {
    let planned = plan.sequences.iter().find(|planned| planned.supply.covers(supply));
    (!planned.is_some_and(is_table_fenced_or_accepted)).then(|| Problem::new(supply, problem))
}

/// Describes a supply that no plan entry covers, and how to add it.
pub(super) fn unplanned(plan: &Plan, found: &Found) -> Problem {
    let changed = plan.sequences.iter().find_map(|planned| {
        let problem = counter_mismatch(planned, found)?;
        Some(Problem::new(&planned.name, problem))
    });
    if let Some(problem) = changed {
        return problem;
    }
    let counter = found.supply.counter.as_ref();
    let shares_counter =
        |planned: &&Planned| counter.is_some() && planned.supply.counter.as_ref() == counter;
    let fence = if found.fence == Fence::Table { ", with `fence = \"table\"`" } else { "" };
    let how = match plan.sequences.iter().find(shares_counter) {
        Some(Planned { name, .. }) => format!("add it to the `columns` of `{name}`{fence}"),
        None => format!(
            "if it was renamed, update its plan entry; if it is new, run `lseq migrate discover \
             --add-to`, add it to the `columns` of the sequence that issues its IDs{fence}, or \
             list it in `ignored`"
        ),
    };
    Problem::new(&found.supply, format!("uses IDs but is not in the plan: {how}"))
}

/// Reports a column whose type is too narrow for the range of its sequence.
fn range_problem(planned: &Planned, found: &Found) -> Option<String> {
    let (min, max) = found.bounds;
    let (name, end, last) = match planned.direction().unit() {
        1 => ("max_value", max, planned.definition.max_value()),
        _ => ("min_value", min, planned.definition.min_value()),
    };
    let problem = format!(
        "the column's range ends at {end} but the sequence's at {last}: set `{name} = {end}` in \
         the plan entry or, if it is already seeded, widen the column"
    );
    planned.direction().is_beyond(last, end).then_some(problem)
}

/// Reports a column whose counter differs from the plan's, as after recreating its table.
fn counter_mismatch(planned: &Planned, found: &Found) -> Option<String> {
    let counter =
        found.supply.counter.as_ref().filter(|own| planned.supply.counter.as_ref() != Some(own))?;
    let column = found.supply.columns.iter().find(|own| planned.supply.columns.contains(own))?;
    let (column, [schema, name]) = (dotted(column), counter);
    Some(format!(
        "{column} now takes its IDs from {}: set `counter = [\"{schema}\", \"{name}\"]` in its \
         plan entry",
        dotted(counter)
    ))
}

/// Returns whether an entry is safe however its IDs are generated, or the operator vouches for it.
fn is_table_fenced_or_accepted(planned: &Planned) -> bool {
    planned.fence == Fence::Table || planned.accepted.is_some()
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
    let checked = plan.sequences.iter().zip(readings).zip(lookups);
    let checked = checked.map(|((planned, measured), lookup)| {
        let checked = measured.map_err(|error| read_failure(planned, error)).and_then(|measured| {
            let value = value(plan, planned, lookup, sequences.store.location())?;
            // The store was read after the source, so `value` covers every target ID in its rows.
            let measured = measured.without_target_ids(source, planned, value);
            planned
                .check_boundary(measured.furthest)
                .map_err(|problem| problem + ", after `lseq migrate rollback`")?;
            Ok((value, measured))
        });
        (planned, checked)
    });
    Ok(checked.collect())
}

/// Explains a failure to read a supply, typically because its table was renamed or dropped.
pub(super) fn read_failure(planned: &Planned, error: Error) -> String {
    let (kind, why) = (error.kind(), error.about(&planned.supply).in_one_line());
    if kind != ErrorKind::Refused {
        return why;
    }
    format!(
        "{why}; if it was renamed, update its plan entry; if it was dropped, remove it from the \
         entry, and if that leaves nothing, remove the entry and run `lseq drop` on the sequence"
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
        Some(Err(StoreError::NotFound { .. })) => return Err("it was not seeded".to_owned()),
        Some(Err(error)) => return Err(with_hint(&error)),
        None => return Err(STORE_UNAVAILABLE.to_owned()),
    };
    let (direction, start) = (planned.direction(), planned.definition.start_value());
    let value = info.timestamp.value;
    if info.retired {
        return Err("it was dropped: if the source issues its IDs again, discover a new plan, or \
            remove the entry and then either list it in `ignored` or run `lseq migrate discover \
            --add-to`"
            .to_owned());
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
            "the sequence is at {value} but must start at {start}: run `lseq migrate seed`"
        )),
        checked => checked.map(|()| value),
    }
}
