//! Whether both sides of the line are as they must be.

use std::time::Duration;

use lamport_seq::{Error as StoreError, StoreHandle};

use super::measure::{Measured, measure_plan};
use crate::error::{Error, ErrorKind, Problem};
use crate::plan::{Plan, Planned};
use crate::sequences::{Lookup, STORE_UNAVAILABLE, Sequences, StoredSequence, fits};
use crate::source::{Found, Source, Survey};
use crate::supply::{Fence, Supply, dotted};

/// What takes ids in the source in a way that the plan does not know, or does not fence.
pub(super) fn coverage_problems(plan: &Plan, survey: &Survey) -> Vec<Problem> {
    let found = survey.found.iter().filter_map(|found| problem_of_found(plan, found));
    let unclear = survey.unclear.iter().filter_map(|unclear| problem_of_unclear(plan, unclear));
    let hidden = survey.hidden.iter().map(|problem| Problem::new(&plan.source, problem.clone()));
    found.chain(unclear).chain(hidden).collect()
}

/// The same for the columns of one sequence.
pub(super) fn entry_problem(plan: &Plan, planned: &Planned, survey: &Survey) -> Option<Problem> {
    let is_about =
        |supply: &Supply| supply.columns.iter().any(|own| planned.supply.columns.contains(own));
    let mut found = survey.found.iter().filter(|found| is_about(&found.supply));
    let mut unclear = survey.unclear.iter().filter(|(supply, _)| is_about(supply));
    let problem = found.find_map(|found| problem_of_found(plan, found));
    problem.or_else(|| unclear.find_map(|unclear| problem_of_unclear(plan, unclear)))
}

fn problem_of_found(plan: &Plan, found: &Found) -> Option<Problem> {
    let planned = plan.sequences.iter().find(|planned| planned.supply.covers(&found.supply));
    match planned {
        None => Some(unknown(plan, found)),
        Some(planned) if found.fence == Fence::Table && !holds_rows(planned) => {
            let name = &planned.name;
            let problem = format!(
                "its ids are not its counter's values, which is all that the plan fences: write `fence = \"table\"` into the \
                 line of `{name}`, or `accepted = \"...\"` with the reason why they can't come twice"
            );
            Some(Problem::new(&found.supply, problem))
        }
        Some(planned) => {
            let problem = narrower(planned, found)?;
            Some(Problem::new(&planned.name, problem))
        }
    }
}

fn problem_of_unclear(plan: &Plan, (supply, problem): &(Supply, String)) -> Option<Problem> {
    let planned = plan.sequences.iter().find(|planned| planned.supply.covers(supply));
    (!planned.is_some_and(holds_rows)).then(|| Problem::new(supply, problem))
}

/// What takes ids and is in no sequence of the plan, with what to write there.
pub(super) fn unknown(plan: &Plan, found: &Found) -> Problem {
    let entry_problem = plan.sequences.iter().find_map(|planned| {
        let problem = other_counter(planned, found)?;
        Some(Problem::new(&planned.name, problem))
    });
    if let Some(entry_problem) = entry_problem {
        return entry_problem;
    }
    let counter = found.supply.counter.as_ref();
    let is_fed =
        |planned: &&Planned| counter.is_some() && planned.supply.counter.as_ref() == counter;
    let fence = if found.fence == Fence::Table { ", with `fence = \"table\"`" } else { "" };
    let how = match plan.sequences.iter().find(is_fed) {
        Some(Planned { name, .. }) => format!("add it to the `columns` of `{name}`{fence}"),
        None => format!(
            "if it was renamed, write its new names into the line that it had; if it is new, run `lseq migrate discover --add-to`, add it to the \
             `columns` of the sequence that gives its ids{fence}, or name it in `ignored`"
        ),
    };
    Problem::new(&found.supply, format!("takes ids, and the plan does not know it: {how}"))
}

/// A column that was made smaller since the plan was made takes no more ids of its sequence at some point.
fn narrower(planned: &Planned, found: &Found) -> Option<String> {
    let (min, max) = found.bounds;
    let (name, end, last) = match planned.direction().unit() {
        1 => ("max_value", max, planned.definition.max_value()),
        _ => ("min_value", min, planned.definition.min_value()),
    };
    let problem = format!(
        "its column ends at {end}, and the sequence at {last}: write `{name} = {end}` into its line before it is seeded, and widen the column afterwards"
    );
    planned.direction().is_beyond(last, end).then_some(problem)
}

/// What to write where a column of `planned` takes its ids from another counter than the plan says: somebody has made the table anew, or
/// edited the plan.
fn other_counter(planned: &Planned, found: &Found) -> Option<String> {
    let counter =
        found.supply.counter.as_ref().filter(|own| planned.supply.counter.as_ref() != Some(own))?;
    let column = found.supply.columns.iter().find(|own| planned.supply.columns.contains(own))?;
    let (column, [schema, name]) = (dotted(column), counter);
    Some(format!(
        "{column} takes its ids from {} now: write `counter = [\"{schema}\", \"{name}\"]` into its line",
        dotted(counter)
    ))
}

/// Whether ids beyond the line are refused however they are made, or the operator answers for them.
fn holds_rows(planned: &Planned) -> bool {
    planned.fence == Fence::Table || planned.accepted.is_some()
}

/// The value of a sequence and what its source does, or what is not as it must be.
type Judged = Result<(i64, Measured), String>;

/// Every sequence of the plan, with both its sides.
pub(super) async fn check_entries<'p>(
    source: &mut Source,
    plan: &'p Plan,
    store: &StoreHandle,
    over: Duration,
) -> Result<Vec<(&'p Planned, Judged)>, Error> {
    let readings = measure_plan(source, &plan.sequences, over).await?;
    let answers = Sequences::new(store, &source.options).lookup(plan.sequences.iter()).await;
    let judged = plan.sequences.iter().zip(readings).zip(answers);
    let judged = judged.map(|((planned, measured), answer)| {
        let judged = measured.map_err(|error| unread(planned, error)).and_then(|measured| {
            let value = value(plan, planned, answer)?;
            // The store was read after the source: what a row has brought from there was reserved by then.
            let measured = measured.without_target_ids(source, planned, value);
            planned
                .check_boundary(measured.furthest)
                .map_err(|problem| problem + ", after `lseq migrate rollback`")?;
            Ok((value, measured))
        });
        (planned, judged)
    });
    Ok(judged.collect())
}

/// Why a supply can't be read: somebody may have renamed or dropped its table.
pub(super) fn unread(planned: &Planned, error: Error) -> String {
    let (kind, why) = (error.kind(), error.about(&planned.supply).in_one_line());
    if kind != ErrorKind::Refused {
        return why;
    }
    format!(
        "{why}; if it was renamed, write its new names into its line; if it is gone, take it out of the line, or take the line out if \
         nothing is left there, and drop the sequence with `lseq drop`"
    )
}

/// Refuses a sequence that goes on to ids which its column can't hold: it can't be made narrower once it is there.
pub(super) fn check_bounds(planned: &Planned, survey: &Survey) -> Result<(), String> {
    let mut own = survey.found.iter().filter(|found| planned.supply.covers(&found.supply));
    own.find_map(|found| narrower(planned, found)).map_or(Ok(()), Err)
}

/// The value of one sequence, if it is as it must be.
fn value(plan: &Plan, planned: &Planned, answer: Lookup) -> Result<i64, String> {
    let StoredSequence { info, identity } = match answer {
        Some(Ok(known)) => known,
        Some(Err(StoreError::NotFound { .. })) if plan.seed_record(planned).is_some() => {
            plan.check_seed_record(planned, None)?;
            return Err("it is not there".to_owned());
        }
        Some(Err(StoreError::NotFound { .. })) => return Err("it was not seeded".to_owned()),
        Some(Err(error)) => return Err(error.to_string()),
        None => return Err(STORE_UNAVAILABLE.to_owned()),
    };
    let (direction, start) = (planned.direction(), planned.definition.start_value());
    let value = info.timestamp.value;
    if info.retired {
        return Err(
            "it was dropped: if the source gives its ids again, discover a new plan, or take its line out, and name it in `ignored` or have `lseq migrate discover --add-to` draw a new one".to_owned()
        );
    }
    if !fits(&info.definition, &planned.definition) {
        return Err(format!(
            "it is defined as {}, and its columns need {}",
            info.definition, planned.definition
        ));
    }
    let is_behind = direction.is_beyond(planned.last_of_source(), value);
    match plan.check_seed_record(planned, Some(&identity)) {
        // What was edited since it was seeded explains where it stands.
        Err(problem) if plan.seed_record(planned).is_some() => Err(problem),
        _ if is_behind => Err(format!("it stands at {value}, and must start at {start}: seed it")),
        checked => checked.map(|()| value),
    }
}
