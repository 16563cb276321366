//! Finds what gives ids, and proposes how to go on from it.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;
use std::time::Duration;

use lamport_seq::SequenceName;

use super::Measured;
use super::checks::{unknown, unread};
use super::measure::measure;
use super::propose::{join, names, propose};
use crate::error::Error;
use crate::plan::{Plan, Planned, Review, Scope, render};
use crate::source::{Found, Source, Survey};
use crate::supply::Supply;

/// What [`discover()`] looks at.
#[derive(Clone, Debug, Default)]
pub struct Discover {
    /// Which part of the source.
    pub scope: Scope,
    /// How many more ids the source may give; `None`: a million or what it gives in 30 days, at most a hundredth of what
    /// the column holds.
    pub head_room: Option<u64>,
    /// For how long the source is watched to tell its pace; not at all with a `head_room`.
    pub measure: Duration,
}

/// What [`discover()`] has found.
#[derive(Debug)]
pub struct Discovery {
    /// What can go on.
    pub plan: Plan,
    review: Review,
    /// What the user of the source could not see.
    pub hidden: Vec<String>,
}

impl Discovery {
    /// For each sequence of the plan, what somebody has to see to.
    pub fn remarks(&self) -> &[Vec<String>] {
        &self.review.remarks
    }

    /// What takes ids and can't go on by this plan, and why.
    pub fn missing(&self) -> &[String] {
        &self.review.missing
    }

    /// The plan as a file to review, to edit and to commit.
    pub fn to_toml(&self) -> String {
        render(&self.plan, &self.review)
    }

    /// Writes that file, whole or not at all. It must not be there yet: somebody may have edited it.
    pub fn write(&self, file: &Path) -> io::Result<()> {
        lamport_seq::text::atomic_write::create(file, &self.to_toml())
    }
}

/// Finds every column that takes ids, and proposes a sequence for each, beyond all that the source has given and will give
/// until the cut-over.
///
/// Reads the catalogue, every counter and the largest id of every column. Changes nothing.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused): nothing in the source takes ids.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn discover(source: &mut Source, options: Discover) -> Result<Discovery, Error> {
    let identity = source.identity().await?;
    let mut survey = source.survey().await?;
    survey.keep(&options.scope);
    let plan = Plan::new(identity, options.scope.clone(), Vec::new());
    let discovery = propose_all(source, survey, plan, BTreeSet::new(), &options).await?;
    if discovery.plan.sequences.is_empty() && discovery.missing().is_empty() {
        let message = "nothing in the source takes ids, so there is nothing to plan";
        let hint = "nothing was written: is it the right source, and do --schema and --table name what it has?";
        return Err(Error::refused(message).with_hint(hint));
    }
    Ok(discovery)
}

/// Finds what a plan does not know yet, as a table that was added since, and writes it into the plan's file. What is there
/// stays as it is, also while both sides give ids. The scope is the plan's.
///
/// Returns what was added alone.
///
/// # Errors
///
/// [`Refused`](crate::ErrorKind::Refused): the plan is for another source, or its file can't be written.
/// [`Unavailable`](crate::ErrorKind::Unavailable): the source has gone.
pub async fn extend(
    plan: &mut Plan,
    source: &mut Source,
    options: &Discover,
) -> Result<Discovery, Error> {
    let mut survey = plan.survey(source).await?;
    let is_new = |supply: &Supply| !plan.sequences.iter().any(|own| own.supply.covers(supply));
    survey.found.retain(|found| is_new(&found.supply));
    survey.unclear.retain(|(supply, _)| is_new(supply));
    // One that was renamed would get a second sequence, which gives the ids of the first.
    for planned in &plan.sequences {
        if let Err(error) = source.read(&planned.supply).await {
            return Err(Error::refused(format!("{}: {}", planned.name, unread(planned, error)))
                .with_hint("nothing was added: mend that line first"));
        }
    }
    // Somebody has to decide what becomes of a line that is there.
    let paths: BTreeSet<_> = plan.sequences.iter().flat_map(|own| own.supply.paths()).collect();
    let is_apart = |found: &Found| !found.supply.paths().any(|path| paths.contains(path));
    let (apart, known): (Vec<_>, Vec<_>) = survey.found.into_iter().partition(is_apart);
    survey.found = apart;
    let known = known.iter().map(|found| unknown(plan, found).to_string()).collect::<Vec<_>>();
    let taken = plan.sequences.iter().map(|own| own.name.clone()).collect();
    let new = Plan::new(plan.source.clone(), plan.scope.clone(), Vec::new());
    let mut added = propose_all(source, survey, new, taken, options).await?;
    added.review.missing.extend(known);
    plan.add(&added.plan.sequences, added.remarks(), source.options().timeout)?;
    Ok(added)
}

/// Fills an empty `plan` with a sequence for all that was found, under names that are not `taken`.
async fn propose_all(
    source: &mut Source,
    survey: Survey,
    mut plan: Plan,
    taken: BTreeSet<SequenceName>,
    options: &Discover,
) -> Result<Discovery, Error> {
    let Survey { found, unclear, borrowed, hidden, filled: _ } = survey;
    let found = join(found);
    let over = if options.head_room.is_some() { Duration::ZERO } else { options.measure };
    let supplies = found.iter().map(|found| (&found.supply, found.direction()));
    let measured = measure(source, supplies, over).await?;
    let names = names(found.iter().map(|found| &found.supply), taken);
    let missing = unclear.into_iter().map(|(supply, problem)| format!("{supply} {problem}"));
    let borrowed = borrowed.iter().map(ToString::to_string).collect();
    let mut review = Review { missing: missing.collect(), borrowed, ..Review::default() };
    let mut paces = Vec::new();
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
                paces.push(measured);
            }
            Err(problem) => review.missing.push(format!("{what}: {problem}")),
        }
    }
    review.lasts = lasts(&plan.sequences, &paces, over);
    Ok(Discovery { plan, review, hidden })
}

/// For how long the source can go on before the first of its counters reaches the line.
fn lasts(sequences: &[Planned], paces: &[Measured], over: Duration) -> String {
    if over.is_zero() {
        return "How long the source can go on was not measured; `lseq migrate watch` tells."
            .to_owned();
    }
    let days = sequences.iter().zip(paces).filter_map(|(planned, measured)| {
        let left = planned.left(measured.furthest);
        Some((measured.days(left)?, planned, measured.lasts(left)))
    });
    match days.min_by(|a, b| a.0.total_cmp(&b.0)) {
        Some((_, planned, lasts)) => {
            format!("The source can go on {lasts}: then `{}` is at its line.", planned.name)
        }
        None => format!(
            "The source gave no ids for {over:?}; `lseq migrate watch` tells how long it can go on."
        ),
    }
}
