//! The `discover` step: finds ID columns and proposes a plan.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::Path;
use std::time::Duration;

use lamport_seq::SequenceName;

use super::Measured;
use super::checks::read_failure;
use super::measure::measure;
use super::propose::{names, propose};
use crate::error::Error;
use crate::plan::{Plan, Planned, Review, Scope, acceptance, render};
use crate::rules::{Decisions, description, findings, is_undecided, open_routines, unplanned};
use crate::source::{Found, Source, Survey};
use crate::supply::{Fence, Supply};

/// Options for [`discover()`].
#[derive(Clone, Debug, Default)]
pub struct Discover {
    /// The part of the source to migrate.
    pub scope: Scope,
    /// How many more IDs the source may issue. Defaults to one million or 30 days' worth, whichever
    /// is larger, capped at 1% of the column's range.
    pub head_room: Option<u64>,
    /// How long to measure the source's ID rate. Ignored if `head_room` is set.
    pub measure: Duration,
}

/// The result of [`discover()`].
#[derive(Debug)]
pub struct Discovery {
    /// The proposed plan.
    pub plan: Plan,
    review: Review,
    /// Warnings about objects that the database user lacks the privileges to see.
    pub hidden: Vec<String>,
}

impl Discovery {
    /// Returns the review notes for each plan entry, in plan order.
    pub fn remarks(&self) -> &[Vec<String>] {
        &self.review.remarks
    }

    /// Returns the problems that the operator must resolve before the plan can be verified.
    pub fn missing(&self) -> &[String] {
        &self.review.missing
    }

    /// Renders the plan as TOML, with the review notes as comments.
    pub fn to_toml(&self) -> String {
        render(&self.plan, &self.review)
    }

    /// Writes the plan atomically. Fails if `file` exists, since it may contain manual edits.
    pub fn write(&self, file: &Path) -> io::Result<()> {
        lamport_seq::__private::text::atomic_write::create(file, &self.to_toml())
    }
}

/// Finds every ID column and proposes a sequence that starts beyond its high-water mark plus
/// headroom.
///
/// Reads the catalog, every counter and the largest ID of every column. Changes nothing.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused): the source has no ID columns or counters.
/// - [`Unavailable`](crate::ErrorKind::Unavailable): the source is unreachable.
pub async fn discover(source: &mut Source, options: Discover) -> Result<Discovery, Error> {
    discover_with(source, &options, &Decisions::default()).await
}

/// Like [`discover()`], with the operator's answers about keys that have no known counter.
///
/// # Errors
///
/// Also [`Invalid`](crate::ErrorKind::Invalid) if an answer names an unknown key or counter.
pub async fn discover_with(
    source: &mut Source,
    options: &Discover,
    decisions: &Decisions,
) -> Result<Discovery, Error> {
    let mut plan = Plan::new(source.identity().await?, options.scope.clone(), Vec::new());
    let mut survey = source.survey().await?;
    decisions.apply(&mut plan, &mut survey)?;
    survey.keep(&plan);
    let discovery = propose_all(source, survey, plan, BTreeSet::new(), options, decisions).await?;
    if discovery.plan.sequences.is_empty() && discovery.missing().is_empty() {
        let message = "no ID columns or counters were found in the source";
        let hint = "nothing was written: check --source, --schema and --table";
        return Err(Error::refused(message).with_hint(hint));
    }
    Ok(discovery)
}

/// Adds entries for new ID columns within the plan's scope to the plan and its file.
///
/// Existing entries are unchanged, so this is safe while both source and target issue IDs. Returns
/// only the additions.
///
/// # Errors
///
/// - [`Refused`](crate::ErrorKind::Refused): the plan is for another source, or its file cannot be
///   written.
/// - [`Unavailable`](crate::ErrorKind::Unavailable): the source is unreachable.
pub async fn extend(
    plan: &mut Plan,
    source: &mut Source,
    options: &Discover,
) -> Result<Discovery, Error> {
    extend_with(plan, source, options, &Decisions::default()).await
}

/// Like [`extend()`], with the operator's answers about keys that have no known counter.
///
/// # Errors
///
/// Also [`Invalid`](crate::ErrorKind::Invalid) if an answer names an unknown key or counter.
pub async fn extend_with(
    plan: &mut Plan,
    source: &mut Source,
    options: &Discover,
    decisions: &Decisions,
) -> Result<Discovery, Error> {
    let mut survey = plan.survey_all(source).await?;
    let mut new = Plan::new(plan.source.clone(), plan.scope.clone(), plan.sequences.clone());
    new.accepted.clone_from(&plan.accepted);
    new.independent.clone_from(&plan.independent);
    decisions.apply(&mut new, &mut survey)?;
    survey.keep(&new);
    new.sequences.clear();
    survey.found.retain(|found| plan.entry_of(&found.supply).is_none());
    survey.unresolved.retain(|(supply, _)| plan.entry_of(supply).is_none());
    // A renamed table would look new and get a second sequence that duplicates the first.
    for planned in &plan.sequences {
        if let Err(error) = source.read(&planned.supply).await {
            return Err(Error::refused(format!(
                "{}: {}",
                planned.name,
                read_failure(planned, error)
            ))
            .with_hint("nothing was added: fix that plan entry first"));
        }
    }
    // A supply that overlaps an existing entry is reported for the operator to resolve.
    let paths: BTreeSet<_> = plan.sequences.iter().flat_map(|own| own.supply.paths()).collect();
    let is_disjoint = |found: &Found| !found.supply.paths().any(|path| paths.contains(path));
    let (disjoint, known): (Vec<_>, Vec<_>) = survey.found.into_iter().partition(is_disjoint);
    survey.found = disjoint;
    let known = known.iter().map(|found| unplanned(plan, found).to_string()).collect::<Vec<_>>();
    let taken = plan.sequences.iter().map(|own| own.name.clone()).collect();
    let mut added = propose_all(source, survey, new, taken, options, decisions).await?;
    added.review.missing.extend(known);
    plan.add(&added.plan, &added.review, source.options().timeout)?;
    Ok(added)
}

/// Fills an empty `plan` with an entry for each decided supply, avoiding the names in `taken`.
async fn propose_all(
    source: &mut Source,
    mut survey: Survey,
    mut plan: Plan,
    taken: BTreeSet<SequenceName>,
    options: &Discover,
    decisions: &Decisions,
) -> Result<Discovery, Error> {
    let undecided = survey.found.iter().filter(|found| is_undecided(&plan, found));
    let mut review = Review {
        undecided: undecided.map(|found| found.supply.to_string()).collect(),
        derived: survey.derived.iter().map(ToString::to_string).collect(),
        ..Review::default()
    };
    // A counter without columns waits for the decisions, which may give it some.
    let is_ready = |found: &mut Found| {
        !is_undecided(&plan, found)
            && (review.undecided.is_empty() || !found.supply.columns.is_empty())
    };
    let mut found: Vec<_> = survey.found.extract_if(.., is_ready).collect();
    for found in found.iter_mut().filter(|found| !found.supply.columns.is_empty()) {
        if decisions.fence == Fence::Table || found.lacks_counter() {
            found.fence = Fence::Table;
        }
    }
    let over = if options.head_room.is_some() { Duration::ZERO } else { options.measure };
    let supplies = found.iter().map(|found| (&found.supply, found.direction()));
    let measured = measure(source, supplies, over).await?;
    let parts: Vec<_> = found.iter().map(|found| named_part(source, &survey, found)).collect();
    let names = names(parts.iter(), taken);
    let others = other_counters(&found, &measured, &survey);
    let mut measurements = Vec::new();
    for (((found, others), measured), name) in
        found.into_iter().zip(others).zip(measured).zip(names)
    {
        let what = found.supply.to_string();
        let proposed = measured.map_err(|error| error.in_one_line()).and_then(|measured| {
            let (planned, remarks) = propose(name, found, &measured, others, options.head_room)?;
            Ok((planned, remarks, measured))
        });
        match proposed {
            Ok((planned, remarks, measured)) => {
                if let Err(error) = source.check_fence(&planned.supply, planned.fence).await {
                    review.missing.push(format!("{}: {}", planned.name, error.in_one_line()));
                }
                plan.sequences.push(planned);
                review.remarks.push(remarks);
                measurements.push(measured);
            }
            Err(problem) => review.missing.push(format!("{what}: {problem}")),
        }
    }
    review.lasts = lasts(&plan.sequences, &measurements, over);
    review.missing.extend(findings(&plan, &survey).iter().map(ToString::to_string));
    let routines = open_routines(&plan, &survey).into_iter();
    review.routines = routines
        .map(|opaque| format!("{} # {}", acceptance(opaque), description(opaque)))
        .collect();
    Ok(Discovery { plan, review, hidden: survey.hidden })
}

/// Returns the part of a supply that its entry is named after. Tables whose defaults call a MariaDB
/// sequence give the name of the first table, on which released scripts rely.
fn named_part(source: &Source, survey: &Survey, Found { supply, .. }: &Found) -> Supply {
    let defaults = supply.columns.first().and_then(|column| survey.defaults.get(column));
    let has_default = defaults.is_some_and(|counters| !counters.is_empty());
    if has_default && !source.is_postgres() { supply.without_counter() } else { supply.clone() }
}

/// Returns, for each supply, the high-water mark of the other counters that also feed its columns.
fn other_counters(
    found: &[Found],
    measured: &[Result<Measured, Error>],
    survey: &Survey,
) -> Vec<Option<i64>> {
    let positions = found.iter().zip(measured).filter_map(|(found, measured)| {
        Some((found.supply.counter.as_ref()?, measured.as_ref().ok()?.reading.counter?))
    });
    let positions: BTreeMap<_, _> = positions.collect();
    let furthest = |own: &Found| {
        let counters = own.supply.columns.iter().flat_map(|column| survey.proven_counters(column));
        let reached = counters.filter_map(|counter| positions.get(counter).copied());
        reached.reduce(|a, b| own.direction().furthest(a, b))
    };
    found.iter().map(furthest).collect()
}

/// Describes how long the headroom lasts until the first counter reaches its boundary.
fn lasts(sequences: &[Planned], measurements: &[Measured], over: Duration) -> String {
    if over.is_zero() {
        return "The ID rate was not measured; `lseq migrate watch` shows how long the headroom \
            lasts."
            .to_owned();
    }
    let days = sequences.iter().zip(measurements).filter_map(|(planned, measured)| {
        let left = planned.left(measured.furthest);
        Some((measured.days(left)?, planned, measured.lasts(left)))
    });
    match days.min_by(|a, b| a.0.total_cmp(&b.0)) {
        Some((_, planned, lasts)) => {
            format!("`{}` reaches its boundary first; headroom: {lasts}.", planned.name)
        }
        None => format!(
            "The source issued no IDs in {over:?}; `lseq migrate watch` shows how long the \
             headroom lasts."
        ),
    }
}
