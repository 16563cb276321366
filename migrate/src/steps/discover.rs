//! The `discover` step: finds ID columns and proposes a plan.

use std::io;
use std::path::Path;
use std::time::Duration;

use lamport_seq::__private::boxed;

use super::correction::correct_rows;
use super::draft::Draft;
use super::shard::Shard;
use crate::error::Error;
use crate::plan::{Plan, Review, Scope, render};
use crate::rules::Decisions;
use crate::source::Source;

/// Options for [`discover()`].
#[derive(Clone, Debug)]
pub struct Discover {
    /// The part of the source to migrate.
    pub scope: Scope,
    /// How many more IDs the source may issue. Defaults to one million or 30 days' worth, whichever
    /// is larger, capped at 1% of the column's range unless that is below 10,000.
    pub head_room: Option<u64>,
    /// How long to measure the source's ID rate. Ignored if `head_room` is set.
    pub measure: Duration,
}

impl Default for Discover {
    /// Covers the whole source and measures its rate for 5 seconds, as `lseq migrate discover`
    /// does.
    fn default() -> Self {
        Self { scope: Scope::default(), head_room: None, measure: Duration::from_secs(5) }
    }
}

/// The result of [`discover()`].
#[derive(Debug)]
pub struct Discovery {
    /// The proposed plan. To seed it, [write](Self::write) it to a file and [read](Plan::read)
    /// that.
    pub plan: Plan,
    pub(super) review: Review,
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

    /// Adds the `problems` that [`missing`](Self::missing) does not list yet.
    fn report(&mut self, mut problems: Vec<String>) {
        problems.retain(|problem| !self.missing().contains(problem));
        self.review.missing.extend(problems);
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
    let scope = options.scope.clone();
    let Decisions { rows, sharding, .. } = decisions;
    let empty = Plan { scope, rows: *rows, sharding: *sharding, ..Plan::of(source).await? };

    let (mut discovery, _) = Draft::new(&empty, source, options, decisions).await?.finish().await?;
    discovery.review.missing.extend(shard_problems(&discovery.plan, &discovery, source).await?);

    if discovery.plan.sequences.is_empty() && discovery.missing().is_empty() {
        let message = "no ID columns or counters were found in the source";
        let hint = "nothing was written: check --source, --schema and --table";
        return Err(Error::refused(message).with_hint(hint));
    }
    Ok(discovery)
}

/// Adds entries for new ID columns within the plan's scope to the plan and its file.
///
/// Existing entries only gain the new columns that use their counters, so this is safe while both
/// source and target issue IDs. Returns only the new entries.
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
/// With [`Rows::Stay`](crate::Rows::Stay), it also corrects a plan that was seeded with
/// [`Rows::Move`](crate::Rows::Move). Call [`fence()`](crate::fence()) to apply that to the source.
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
    if decisions.sharding.is_some_and(|sharding| Some(sharding) != plan.sharding) {
        return Err(Error::invalid("--shards differs from what the plan states")
            .with_hint("nothing was added: leave it out, or use another plan for these tables"));
    }
    let Some(rows) = decisions.rows.filter(|rows| Some(*rows) != plan.rows) else {
        return add_entries(plan, source, options, decisions).await;
    };

    // The operator has changed `rows`. That correction is saved first, so any later error must say
    // that the plan has changed.
    let correction_problems = correct_rows(plan, source, rows).await?;
    let interrupted = |error: Error| error.after("the plan now says that the rows stay");

    let mut added = add_entries(plan, source, options, decisions).await.map_err(interrupted)?;
    added.report(correction_problems);

    // Without their table fences, the existing entries need a review of the stored code too.
    let shards = Shard::all(plan, source).await.map_err(interrupted)?;
    added.report(coverage_problems(&shards));
    Ok(added)
}

/// Adds the ID columns that the plan lacks, and returns their entries.
#[boxed]
async fn add_entries(
    plan: &mut Plan,
    source: &mut Source,
    options: &Discover,
    decisions: &Decisions,
) -> Result<Discovery, Error> {
    let (mut added, columns) = Draft::new(plan, source, options, decisions).await?.finish().await?;
    plan.add(&added.plan, &columns, &added.review, source.options().timeout)?;
    added.review.missing.extend(shard_problems(plan, &added, source).await?);
    Ok(added)
}

/// Returns what a plan that is complete for its first shard omits in the others.
async fn shard_problems(
    plan: &Plan,
    discovery: &Discovery,
    source: &mut Source,
) -> Result<Vec<String>, Error> {
    if plan.shards.is_empty() || !discovery.missing().is_empty() {
        return Ok(Vec::new());
    }
    let shards = Shard::all(plan, source).await?;
    Ok(coverage_problems(&shards[1..]))
}

/// Returns what the plan omits in each of `shards`.
fn coverage_problems(shards: &[Shard<'_>]) -> Vec<String> {
    shards.iter().flat_map(Shard::coverage_problems).map(|problem| problem.to_string()).collect()
}
