//! The `discover` step: finds ID columns and proposes a plan.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use lamport_seq::SequenceName;

use super::Measured;
use super::checks::{code_problems, read_failure, unplanned};
use super::measure::measure;
use super::propose::{names, pair_by_name, pair_by_usage, propose};
use crate::error::Error;
use crate::plan::{Plan, Planned, Review, Scope, render};
use crate::source::{Found, Source, Survey};
use crate::supply::Supply;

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
    let identity = source.identity().await?;
    let mut survey = source.survey().await?;
    survey.keep(&options.scope);
    let plan = Plan::new(identity, options.scope.clone(), Vec::new());
    let discovery = propose_all(source, survey, plan, BTreeSet::new(), &options).await?;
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
    let mut survey = plan.survey(source).await?;
    let is_new = |supply: &Supply| !plan.sequences.iter().any(|own| own.supply.covers(supply));
    survey.found.retain(|found| is_new(&found.supply));
    survey.unresolved.retain(|(supply, _)| is_new(supply));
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
    let mut new = Plan::new(plan.source.clone(), plan.scope.clone(), Vec::new());
    new.accepted.clone_from(&plan.accepted);
    let mut added = propose_all(source, survey, new, taken, options).await?;
    added.review.missing.extend(known);
    plan.add(&added.plan.sequences, added.remarks(), source.options().timeout)?;
    Ok(added)
}

/// Fills an empty `plan` with an entry for each supply, avoiding the names in `taken`.
async fn propose_all(
    source: &mut Source,
    mut survey: Survey,
    mut plan: Plan,
    taken: BTreeSet<SequenceName>,
    options: &Discover,
) -> Result<Discovery, Error> {
    let found = pair_by_name(pair_by_usage(std::mem::take(&mut survey.found), &survey));
    let over = if options.head_room.is_some() { Duration::ZERO } else { options.measure };
    let supplies = found.iter().map(|found| (&found.supply, found.direction()));
    let measured = measure(source, supplies, over).await?;
    let names = names(found.iter().map(|found| &found.supply), taken);
    let missing = survey.unresolved.iter().map(|(supply, problem)| format!("{supply} {problem}"));
    let derived = survey.derived.iter().map(ToString::to_string).collect();
    let mut review = Review { missing: missing.collect(), derived, ..Review::default() };
    let mut measurements = Vec::new();
    let furthest = |own: &Found| {
        let others = found.iter().zip(&measured).filter(|(other, _)| own.may_take_from(other));
        let others = others.filter_map(|(_, measured)| Some(measured.as_ref().ok()?.furthest));
        others.reduce(|a, b| own.direction().furthest(a, b))
    };
    let others: Vec<Option<i64>> = found.iter().map(furthest).collect();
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
                plan.sequences.push(planned);
                review.remarks.push(remarks);
                measurements.push(measured);
            }
            Err(problem) => review.missing.push(format!("{what}: {problem}")),
        }
    }
    review.lasts = lasts(&plan.sequences, &measurements, over);
    review
        .missing
        .extend(code_problems(&plan, &plan.sequences, &survey).iter().map(ToString::to_string));
    Ok(Discovery { plan, review, hidden: survey.hidden })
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
