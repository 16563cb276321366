//! Finds the ways in which a source could still issue the target's IDs, despite its plan.
//!
//! Each supply needs a plan entry that stops it at a boundary.

use std::collections::BTreeMap;

use lamport_seq::__private::Suggestion;

use super::decisions::{is_undecided, question};
use super::{some_of, standalone, tenants};
use crate::error::Problem;
use crate::plan::{Plan, Planned, Rows, Sharding, acceptance};
use crate::source::{Found, Opaque, Survey};
use crate::supply::{ColumnPath, CounterPath, Fence, Supply, dotted};

/// Up to this many opaque routines are reported one by one. More are grouped by reason.
const UNGROUPED_ROUTINES: usize = 3;

/// Returns the ID columns and counters that the plan omits or does not fence well enough.
pub(crate) fn findings(plan: &Plan, survey: &Survey) -> Vec<Problem> {
    // A counter without columns may turn out to belong to the keys in question.
    let question = question(plan, survey).or_else(|| standalone::question(plan, survey));
    let mut problems: Vec<_> = question.into_iter().collect();

    let found = survey.found.iter().filter(|found| !is_undecided(plan, found));
    problems.extend(found.filter_map(|found| supply_problem(plan, found, survey)));
    for (supply, problem) in &survey.unresolved {
        if plan.entry_of(supply).is_none_or(needs_review) {
            problems.push(Problem::new(supply, problem));
        }
    }

    for planned in &plan.sequences {
        problems.extend(second_sequence(planned, plan, survey));
        problems.extend(unbounded_counter(planned, plan, survey));
    }

    problems.extend(bypasses(plan, survey));
    problems.extend(opaque_routines(&open_routines(plan, survey), plan));
    problems
}

/// Lists what the safety of a plan owes to the operator's word alone.
pub fn assumptions(plan: &Plan) -> Vec<String> {
    let mut assumptions = Vec::new();
    for planned in &plan.sequences {
        if let Some(reason) = &planned.accepted {
            assumptions.push(format!("`{}` is accepted: {}", planned.name, reason));
        }
    }

    assumptions.extend(assumptions_about_lists(plan));

    for (name, details) in &plan.details {
        if let Some(table) = &details.counter_table {
            let pool = table.pool();
            assumptions.push(format!("`{name}` has no pool of more than {pool} IDs"));
        }
    }

    if plan.sequences.iter().any(is_exposed) {
        let claim =
            "clients insert only generated IDs and target IDs into tables with a counter fence";
        assumptions.push(claim.to_owned());
    }
    if plan.rows == Some(Rows::Stay) {
        let claim = "keys with a counter fence store their counter's values unchanged";
        assumptions.push(claim.to_owned());
    }
    assumptions.extend(plan.sharding.map(|sharding| match sharding {
        Sharding::Interleaved => "each shard has its own offset".to_owned(),
        Sharding::Ranges => "each shard has its own range of IDs".to_owned(),
    }));
    assumptions
}

/// Returns the assumptions that each apply to a list of entries, routines or keys.
fn assumptions_about_lists(plan: &Plan) -> Vec<String> {
    let names = |applies: &dyn Fn(&&Planned) -> bool| {
        plan.sequences.iter().filter(applies).map(|planned| planned.name.to_string()).collect()
    };
    let seeded = names(&|planned| plan.details(planned).last_seed_row.is_some());
    let rejecting =
        names(&|planned| plan.rows == Some(Rows::Stay) && planned.fence == Fence::Table);

    let lists = [
        ("no generator made the seed rows of these entries", seeded),
        ("the tables of these entries get no target IDs, which their fences reject", rejecting),
        ("these routines write no planned IDs", plan.accepted.keys().cloned().collect()),
        ("no counter in the source feeds these keys", plan.independent.clone()),
        ("these keys and counters need no sequence", plan.scope.ignored.clone()),
    ];
    let lists = lists.into_iter().filter(|(_, names)| !names.is_empty());
    lists.map(|(claim, names)| format!("{claim}: {}", names.join(", "))).collect()
}

/// Returns whether stored code could write target IDs to an entry without the operator knowing.
fn needs_review(planned: &Planned) -> bool {
    planned.fence == Fence::Counter && planned.accepted.is_none()
}

/// Returns whether an entry needs a review and has columns that it applies to.
fn is_exposed(planned: &Planned) -> bool {
    needs_review(planned) && !planned.supply.columns.is_empty()
}

/// Returns whether a bound on the counter may not limit a supply's IDs. By stating that its rows
/// stay, the operator says that a key holds the values of the counter that they named for it.
pub(crate) fn needs_table_fence(plan: &Plan, found: &Found) -> bool {
    found.fence == Fence::Table && (found.is_computed || plan.rows != Some(Rows::Stay))
}

fn supply_problem(plan: &Plan, found: &Found, survey: &Survey) -> Option<Problem> {
    let Some(planned) = plan.entry_of(&found.supply) else {
        return (!found.supply.columns.is_empty()).then(|| unplanned(plan, found));
    };

    // A bypass is reported separately, with the name of the routine.
    if needs_table_fence(plan, found) && needs_review(planned) && bypass(planned, survey).is_none()
    {
        let problem = format!(
            "a counter fence does not limit its IDs: set `fence = \"table\"` in the plan entry \
             `{}`, or set `accepted = \"...\"` to the reason why duplicates are impossible",
            planned.name
        );
        return Some(Problem::new(&found.supply, problem));
    }

    // Once the sequence exists, `verify` compares its own range with the column.
    if plan.seed_record(planned).is_some() {
        return None;
    }
    let problem = range_problem(planned, found)?;
    Some(Problem::new(&planned.name, problem))
}

/// Describes a supply that no single plan entry covers, and how to add it.
pub(crate) fn unplanned(plan: &Plan, Found { supply, fence, .. }: &Found) -> Problem {
    let entries: Vec<_> =
        plan.sequences.iter().filter(|planned| planned.supply.overlaps(supply)).collect();
    let fence = if *fence == Fence::Table {
        ", with `fence = \"table\"`, which rejects target IDs"
    } else {
        ""
    };

    match (&entries[..], &supply.counter) {
        ([], _) => Problem::new(supply, missing_entry_advice(plan, supply, fence)),
        // One entry has some of the columns, but not the counter that feeds them now.
        ([planned], Some(counter @ [schema, name])) if planned.supply.counter != supply.counter => {
            let problem = format!(
                "{supply} now takes its IDs from {}: set `counter = [\"{schema}\", \"{name}\"]` \
                 in its plan entry, then run {}",
                dotted(counter),
                Suggestion::Fence(&plan.file)
            );
            Problem::new(&planned.name, problem)
        }
        // One entry has part of the supply, and lacks some of its columns.
        ([planned], _) => {
            // An entry that already has a table fence, or is accepted, needs no other fence.
            let fence = if needs_review(planned) { fence } else { "" };
            // `discover` can add a column to the entry of its counter, but does not change the
            // fence.
            let or_run = if fence.is_empty() && supply.counter.is_some() {
                format!(", or run {}", plan.add_columns())
            } else {
                String::new()
            };

            let new =
                supply.columns.iter().filter(|column| !planned.supply.columns.contains(column));
            let problem = format!(
                "uses IDs but is not in the plan: add it to the `columns` of `{}`{fence}{or_run}",
                planned.name
            );
            Problem::new(&some_of(new.map(|column| dotted(column))), problem)
        }
        // The supply is spread over several entries.
        _ => {
            let problem = format!(
                "share a counter, but are in the separate plan entries {}, which would issue the \
                 same IDs: roll those back if they are seeded, remove them, and run {}",
                some_of(entries.iter().map(|planned| format!("`{}`", planned.name))),
                plan.add_columns()
            );
            Problem::new(supply, problem)
        }
    }
}

/// Says how to plan a supply that no entry mentions. `fence` is a clause about the fence it needs.
fn missing_entry_advice(plan: &Plan, supply: &Supply, fence: &str) -> String {
    if tenants::shared_entry(plan, supply).is_some() {
        return format!(
            "uses IDs but is not in the plan: if it was moved to this schema, update its plan \
             entry; if it is new, see {}, or list it in `ignored`",
            tenants::SECTION
        );
    }

    format!(
        "uses IDs but is not in the plan: if it was renamed, update its plan entry; if it \
         is new, run {}, add it to the `columns` of the sequence that issues its \
         IDs{fence}, or list it in `ignored`",
        plan.add_columns()
    )
}

/// Reports a column that accepts target IDs, but whose type is too narrow for their range.
pub(crate) fn range_problem(planned: &Planned, found: &Found) -> Option<String> {
    let (min, max) = found.bounds;
    let (name, end, last) = match planned.direction().unit() {
        1 => ("max_value", max, planned.definition.max_value()),
        _ => ("min_value", min, planned.definition.min_value()),
    };

    let problem = format!(
        "the column's range ends at {end} but the sequence's at {last}: set `{name} = {end}` in \
         the plan entry, or widen the column"
    );
    (planned.fence == Fence::Counter && planned.direction().is_beyond(last, end)).then_some(problem)
}

/// Reports an entry without columns whose counter may feed a column of another entry. That column
/// could then receive IDs from two target sequences.
fn second_sequence(planned: &Planned, plan: &Plan, survey: &Survey) -> Option<Problem> {
    let counter = planned.supply.counter.as_ref()?;
    let is_standalone = planned.supply.columns.is_empty() && survey.standalone.contains(counter);
    if !is_standalone || planned.accepted.is_some() {
        return None;
    }

    let mut columns = plan.sequences.iter().flat_map(|other| &other.supply.columns);
    let column = columns.find(|column| survey.possible_counters(column).contains(counter))?;

    let problem = format!(
        "{} may feed {} through a trigger or function, but they are in separate plan entries: \
         merge them into one entry that starts beyond both, or remove this entry and list the \
         counter in `ignored`, or set `accepted = \"...\"`",
        dotted(counter),
        dotted(column)
    );
    Some(Problem::new(&planned.name, problem))
}

/// A counter that may feed a column of an entry to which it does not belong.
struct ForeignCounter<'a> {
    counter: &'a CounterPath,
    column: &'a ColumnPath,
    /// Whether the catalog proves that it feeds the column.
    is_proven: bool,
}

/// Returns the counters of other entries, or of none, that may feed a column of an accepted entry.
fn foreign_counters<'a>(
    planned: &'a Planned,
    plan: &Plan,
    survey: &'a Survey,
) -> Vec<ForeignCounter<'a>> {
    let mut counters = Vec::new();
    // A table fence stops the IDs of any counter. An entry that is not accepted is covered by the
    // checks that `accepted` waives.
    if planned.fence == Fence::Table || planned.accepted.is_none() {
        return counters;
    }

    let has_counter =
        planned.supply.counter.is_some() || survey.of(planned).any(Found::is_auto_increment);
    for column in &planned.supply.columns {
        for counter in survey.proven_counters(column) {
            counters.push(ForeignCounter { counter, column, is_proven: true });
        }

        // If neither the catalog nor the operator says where a key's IDs come from, any counter
        // that code links to it, or that has no column, could be its generator.
        let is_unexplained = !has_counter
            && !plan.independent.contains(&dotted(column))
            && survey
                .of(planned)
                .any(|key| key.lacks_counter() && key.supply.columns[0] == *column);
        if is_unexplained {
            for counter in survey.possible_counters(column).into_iter().chain(&survey.standalone) {
                counters.push(ForeignCounter { counter, column, is_proven: false });
            }
        }
    }

    counters.retain(|foreign| planned.supply.counter.as_ref() != Some(foreign.counter));
    counters
}

/// Returns the entries whose only bound may be the fence of `planned`, a counter without columns.
pub(crate) fn dependents<'p>(
    planned: &Planned,
    plan: &'p Plan,
    survey: &Survey,
) -> Vec<&'p Planned> {
    let Some(counter) = &planned.supply.counter else { return Vec::new() };
    if !planned.supply.columns.is_empty() {
        return Vec::new();
    }

    let depends = |other: &&Planned| {
        foreign_counters(other, plan, survey).iter().any(|foreign| foreign.counter == counter)
    };
    plan.sequences.iter().filter(depends).collect()
}

/// Reports a counter that can carry a column of an accepted entry past its boundary.
fn unbounded_counter(planned: &Planned, plan: &Plan, survey: &Survey) -> Option<Problem> {
    let direction = planned.direction();
    let boundary = planned.last_of_source();
    // A counter is harmless if its own entry stops it at or before this entry's boundary.
    let is_bounded = |counter: &CounterPath| {
        plan.sequences.iter().any(|owner| {
            owner.supply.counter.as_ref() == Some(counter)
                && owner.direction() == direction
                && !direction.is_beyond(owner.last_of_source(), boundary)
        })
    };

    let mut counters = foreign_counters(planned, plan, survey).into_iter();
    let ForeignCounter { counter, column, is_proven } =
        counters.find(|foreign| !is_bounded(foreign.counter))?;

    let counter = dotted(counter);
    let key = dotted(column);
    let problem = if is_proven {
        format!(
            "{counter} feeds {key} and can pass the boundary, {boundary}, which `accepted` does \
             not prevent: set `fence = \"table\"` in the plan entry, or stop using that counter \
             for the key"
        )
    } else {
        format!(
            "{counter} may feed {key} and can pass the boundary, {boundary}. If it does, they \
             must share an entry: run {}, then discover a new plan with `--counter`. If no counter \
             feeds the key, add \"{key}\" to `independent` under [scope]",
            Suggestion::RollBack(&plan.file)
        )
    };
    Some(Problem::new(&planned.name, problem))
}

/// Returns a column of the entry that code writes without using its counter, and that code.
pub(super) fn bypass<'a>(
    Planned { supply, .. }: &'a Planned,
    survey: &'a Survey,
) -> Option<(&'a ColumnPath, &'a str)> {
    let writer = |column| Some((column, &*survey.analysis.bypass(column, supply)?.label));
    supply.columns.iter().find_map(writer)
}

fn bypasses(plan: &Plan, survey: &Survey) -> Vec<Problem> {
    let exposed = plan.sequences.iter().filter(|planned| needs_review(planned));
    let problems = exposed.filter_map(|planned| {
        let (column, writer) = bypass(planned, survey)?;
        let problem = format!(
            "receives IDs from {writer}, which the counter fence of `{}` does not stop",
            planned.name
        );
        Some(Problem::new(&dotted(column), problem))
    });
    with_advice(
        problems.collect(),
        "For each such entry, set `fence = \"table\"`, or set `accepted = \"...\"` to the reason \
         why duplicates are impossible. If a column only copies another table's IDs, remove its \
         entry and list the column in `ignored`",
    )
}

/// Returns the opaque routines that the operator has yet to review, those that write first.
pub(crate) fn open_routines<'s>(plan: &Plan, survey: &'s Survey) -> Vec<&'s Opaque> {
    if !plan.sequences.iter().any(is_exposed) {
        return Vec::new();
    }
    let is_open = |opaque: &&Opaque| {
        plan.accepted.get(&opaque.label).is_none_or(|accepted| accepted.digest != opaque.digest)
    };
    let mut open: Vec<_> = survey.analysis.opaque.iter().filter(is_open).collect();
    open.sort_by_key(|opaque| !opaque.may_write);
    open
}

fn opaque_routines(open: &[&Opaque], plan: &Plan) -> Vec<Problem> {
    if open.len() <= UNGROUPED_ROUTINES {
        return open.iter().map(|opaque| opaque_routine(opaque, plan)).collect();
    }

    let mut groups: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for opaque in open {
        groups.entry(&opaque.reason).or_default().push(&opaque.label);
    }

    let problems = groups.into_iter().map(|(reason, labels)| {
        let each = if labels.len() == 1 { "" } else { "each " };
        Problem::new(&some_of(labels), format!("{each}{reason}"))
    });
    with_advice(
        problems.collect(),
        &format!(
            "These routines may write IDs to any table. If the source never has to store target \
             IDs, table fences make a review unnecessary: discover with `--rows move`. Otherwise \
             review each one, and copy its line from the plan that {} prints to [accepted]",
            Suggestion::Discover
        ),
    )
}

/// Asks the operator to review one routine.
fn opaque_routine(opaque: &Opaque, plan: &Plan) -> Problem {
    let changed = match plan.accepted.get(&opaque.label) {
        Some(_) => "; it or related code has changed since it was accepted",
        None => "",
    };
    let problem = format!(
        "{}, so it may write IDs to any table{changed}. Set `fence = \"table\"` for each \
         table whose IDs it writes, and put this under [accepted] in the plan, with a \
         reason: {}",
        description(opaque),
        acceptance(opaque)
    );
    Problem::new(&opaque.label, problem)
}

/// Says why a routine is opaque.
pub(crate) fn description(Opaque { reason, detail, .. }: &Opaque) -> String {
    if detail.is_empty() { reason.clone() } else { format!("{reason} ({detail})") }
}

/// Appends advice that applies to all `problems` to the last one.
fn with_advice(mut problems: Vec<Problem>, advice: &str) -> Vec<Problem> {
    if let Some(Problem { problem, .. }) = problems.last_mut() {
        *problem = format!("{problem}. {advice}");
    }
    problems
}
