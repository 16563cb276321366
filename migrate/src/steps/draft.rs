//! Builds the entries for the supplies that a plan does not have yet.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::try_join_all;
use lamport_seq::SequenceName;

use super::checks::read_failure;
use super::generators;
use super::measure::{Measured, measure};
use super::propose::{Wishes, names, propose};
use super::shard::{Shard, collect_all};
use super::{Discover, Discovery};
use crate::direction::Direction;
use crate::error::{EntryError, Error};
use crate::plan::{Details, Plan, Planned, Review, Rows, ShardPosition, acceptance};
use crate::rules::shards::{Part, positions};
use crate::rules::{
    Decisions, description, findings, is_undecided, last_seed_row, needs_table_fence,
    open_routines, standalone, tenants, unplanned,
};
use crate::source::{CounterTable, Database, Found, Source, Survey};
use crate::supply::{ColumnPath, Fence, Supply, dotted};

/// The new columns of existing entries.
type Columns = Vec<(SequenceName, ColumnPath)>;

pub(super) struct Draft<'a> {
    existing: &'a Plan,
    options: &'a Discover,
    decisions: &'a Decisions,
    /// The settings of `existing` and the operator's answers, with only the new entries.
    plan: Plan,
    review: Review,
    /// The survey of the first shard has only the supplies that are left without an entry.
    shards: Vec<Shard<'a>>,
    /// The supplies that get an entry.
    found: Vec<Found>,
    columns: Columns,
}

impl<'a> Draft<'a> {
    /// Applies the operator's answers, and selects the supplies that can get an entry.
    pub(super) async fn new(
        existing: &'a Plan,
        source: &'a mut Source,
        options: &'a Discover,
        decisions: &'a Decisions,
    ) -> Result<Self, Error> {
        if existing.shards.is_empty() == existing.sharding.is_some() {
            return Err(Error::invalid("--shards and a repeated --source need each other").with_hint(
                "nothing was written: pass --source for each shard, with `--shards interleaved` if \
                 each has its own offset, or `--shards ranges` if each has its own range of IDs",
            ));
        }
        let mut shards = Shard::unscoped(existing, source).await?;
        let mut plan = Plan { shards: existing.shards.clone(), ..existing.of_shard(0) };
        let Shard { survey, source, .. } = &mut shards[0];
        decisions.apply(&mut plan, survey)?;
        survey.keep(&plan);
        plan.sequences.clear();
        survey.found.retain(|found| existing.entry_of(&found.supply).is_none());
        survey.unresolved.retain(|(supply, _)| existing.entry_of(supply).is_none());
        // A renamed table would look new and get a second sequence that duplicates the first.
        for planned in &existing.sequences {
            if let Err(error) = source.read(&planned.supply).await {
                let message = format!("{}: {}", planned.name, read_failure(planned, error));
                let hint = "nothing was added: fix that plan entry first";
                return Err(Error::refused(message).with_hint(hint));
            }
        }
        let (mut review, mut columns) = (Review::default(), Columns::new());
        let is_known = |found: &mut Found| {
            existing.sequences.iter().any(|planned| planned.supply.overlaps(&found.supply))
        };
        for found in survey.found.extract_if(.., is_known) {
            match new_columns(existing, &found) {
                Some(new) => columns.extend(new),
                None => review.missing.push(unplanned(existing, &found).to_string()),
            }
        }
        survey.found.retain(|found| {
            let is_open = !found.lacks_counter() && !decisions.is_independent(&found.supply);
            let question = tenants::question(existing, &found.supply).filter(|_| is_open);
            let is_kept = question.is_none();
            review.missing.extend(question);
            is_kept
        });
        review.derived = survey.derived.iter().map(ToString::to_string).collect();
        let is_ready = |found: &mut Found| {
            !is_undecided(&plan, found)
                && (!found.supply.columns.is_empty() || decisions.replaces(&found.supply))
        };
        let mut found = generators::merge_clocks(survey.found.extract_if(.., is_ready));
        let wants_table_fence =
            plan.rows.map_or(decisions.fence == Fence::Table, |rows| rows == Rows::Move);
        for found in found.iter_mut().filter(|found| !found.supply.columns.is_empty()) {
            if wants_table_fence || found.lacks_counter() || found.clock.is_some() {
                found.fence = Fence::Table;
            }
        }
        decisions.check_strict(&found)?;
        Ok(Self { existing, options, decisions, plan, review, shards, found, columns })
    }

    /// Measures the supplies and proposes their entries.
    pub(super) async fn finish(mut self) -> Result<(Discovery, Columns), Error> {
        let over =
            if self.options.head_room.is_some() { Duration::ZERO } else { self.options.measure };
        let mut found = std::mem::take(&mut self.found);
        let measured = self.measure(&found, over).await?;
        let Shard { survey, source, .. } = &mut self.shards[0];
        let parts: Vec<_> = found.iter().map(|found| named_part(source, survey, found)).collect();
        let names = names(&parts, &self.existing.sequences);
        let others = other_counters(&found, &measured, survey);
        let tables = generators::unexplained_tables(&self.plan, &found, source, survey).await;
        let mut proposals = Vec::new();
        for (((found, others), measured), name) in
            found.iter_mut().zip(others).zip(measured).zip(names)
        {
            proposals.push(self.propose(name, found, measured, others).await);
        }
        // A counter table that is ahead of one key may feed the others too.
        let proposed = found.iter().zip(&proposals);
        let mut proposed = proposed.filter_map(|(found, own)| Some((found, own.as_ref().ok()?)));
        let table =
            proposed.find_map(|(found, own)| generators::table_ahead(&tables, found, &own.planned));
        self.review.missing.extend(table.clone());
        let mut measurements = Vec::new();
        for (found, proposal) in found.into_iter().zip(proposals) {
            let Proposal { planned, details, remarks, measured } = match proposal {
                Ok(proposal) => proposal,
                Err(problem) => {
                    self.review.missing.push(format!("{}: {problem}", found.supply));
                    // The keys of a clock stay undecided, so that another boundary can be given.
                    let keys = found.supply.columns.iter().filter(|_| found.clock.is_some());
                    let keys: Vec<_> = keys.map(|key| dotted(key)).collect();
                    self.plan.independent.retain(|key| !keys.contains(key));
                    continue;
                }
            };
            let clock = generators::clock_problem(&found, &planned, measured.reading);
            if clock.is_some() || (table.is_some() && generators::is_independent(&found)) {
                self.review.missing.extend(clock);
                self.plan.independent.retain(|key| *key != found.supply.to_string());
                self.shards[0].survey.found.extend(found.lacks_counter().then_some(found));
                continue;
            }
            self.check_fence(&planned, &found).await;
            self.plan.details.insert(planned.name.clone(), details);
            self.plan.sequences.push(planned);
            self.review.remarks.push(remarks);
            measurements.push(measured);
        }
        let Self { plan, mut review, mut shards, columns, .. } = self;
        let mut survey = shards.remove(0).survey;
        // One list in the plan accepts the routines of all shards.
        for routine in shards.into_iter().flat_map(|shard| shard.survey.analysis.opaque) {
            if survey.analysis.opaque.iter().all(|known| known.label != routine.label) {
                survey.analysis.opaque.push(routine);
            }
        }
        let undecided = survey.found.iter().filter(|found| is_undecided(&plan, found));
        review.undecided = undecided.map(|found| found.supply.to_string()).collect();
        if review.undecided.is_empty() {
            review
                .undecided
                .extend(standalone::undecided(&plan, &survey).iter().map(ToString::to_string));
        }
        review.lasts = lasts(&plan.sequences, &measurements, over);
        review.missing.extend(findings(&plan, &survey).iter().map(ToString::to_string));
        let routines = open_routines(&plan, &survey).into_iter();
        review.routines = routines
            .map(|opaque| format!("{} # {}", acceptance(opaque), description(opaque)))
            .collect();
        Ok((Discovery { plan, review, hidden: survey.hidden }, columns))
    }

    /// Returns the measurements of each supply in all shards, or why one cannot be read.
    async fn measure(
        &mut self,
        found: &[Found],
        over: Duration,
    ) -> Result<Vec<Result<Vec<Measured>, EntryError>>, Error> {
        let plan = &self.plan;
        let shards = self.shards.iter_mut().enumerate().map(async |(index, shard)| {
            let mut supplies = Vec::new();
            for found in found {
                let supply = plan.supply_in(index, &found.supply);
                let column = found.counter_column.clone();
                let table = column.map(|column| CounterTable { column, ..CounterTable::default() });
                shard.source.counter_tables.extend(supply.counter.clone().zip(table));
                supplies.push((supply, found.direction()));
            }
            measure(shard.source, &supplies, over).await.map_err(|error| shard.not_read(error))
        });
        let by_shard = try_join_all(shards.collect::<Vec<_>>()).await?;
        let of_supply = |supply: usize| {
            let each = self.shards.iter().zip(&by_shard).map(|(shard, measured)| {
                measured[supply].as_ref().copied().map_err(|error| unreadable(shard, error))
            });
            collect_all(each)
        };
        Ok((0..found.len()).map(of_supply).collect())
    }

    async fn propose(
        &mut self,
        name: SequenceName,
        found: &mut Found,
        all: Result<Vec<Measured>, EntryError>,
        others: Option<i64>,
    ) -> Result<Proposal, EntryError> {
        let (all, direction) = (all?, found.direction());
        let shards = self.positions(found, &all).await?;
        let last_seed_row = self.last_seed_row(found, &all).await?;
        let mut advancing = all.iter().enumerate();
        let is_ahead = advancing.any(|(index, own)| {
            own.reading.is_ahead(direction)
                && own.reading.stored > last_seed_row
                && shards.get(index).is_none_or(|own| !own.keeps_range)
        });
        if !needs_table_fence(&self.plan, found)
            && self.plan.rows == Some(Rows::Stay)
            && !(found.lacks_counter() || found.clock.is_some() || is_ahead)
        {
            found.fence = Fence::Counter;
        }
        let further = |a: Measured, b: &Measured| {
            if direction.is_beyond(b.furthest, a.furthest) { *b } else { a }
        };
        let measured = all.iter().fold(all[0], further);
        let wishes = Wishes {
            others,
            headroom: self.options.head_room,
            per_day: all.iter().map(Measured::per_day).fold(0.0, f64::max),
            is_strict: self.decisions.is_strict(&found.supply),
            is_wide: self.plan.rows == Some(Rows::Move) && found.fence == Fence::Table,
        };
        let (planned, mut remarks) = propose(name, found, &measured, wishes)?;
        if self.plan.rows.is_none() && found.fence == Fence::Counter {
            remarks.extend(found.rejections.iter().cloned());
        }
        let start = planned.definition.start_value();
        let last = shards.iter().position(|shard| !shard.keeps_range).unwrap_or(0);
        let own = Planned { supply: self.plan.supply_in(last, &planned.supply), ..planned.clone() };
        if let Err(problem) = self.shards[last].check_accepts(&own, start).await {
            if self.plan.rows == Some(Rows::Stay) {
                self.review.missing.push(format!("{}: {problem}", planned.name));
            } else {
                remarks.push(format!("after `extend` or `rollback`, {problem}"));
            }
        }
        let pool_size = self.decisions.pool_size;
        let rows = all.iter().map(|own| own.reading.counter_rows()).min().unwrap_or(0);
        let column = found.counter_column.clone();
        let counter_table = column.map(|column| CounterTable { column, pool_size, rows, block: 0 });
        let details =
            Details { shards, counter_table, is_clock: found.clock.is_some(), last_seed_row };
        Ok(Proposal { planned, details, remarks, measured })
    }

    async fn last_seed_row(
        &mut self,
        found: &Found,
        all: &[Measured],
    ) -> Result<Option<i64>, Error> {
        let is_counted =
            found.supply.counter.is_some() && !found.is_computed && found.clock.is_none();
        if !is_counted || found.direction() == Direction::Descending {
            return Ok(None);
        }
        let mut last = None;
        for (index, (shard, own)) in self.shards.iter_mut().zip(all).enumerate() {
            let supply = self.plan.supply_in(index, &found.supply);
            last =
                last.max(last_seed_row(shard.source, &supply, &shard.survey, own.reading).await?);
        }
        Ok(last)
    }

    async fn positions(
        &mut self,
        found: &Found,
        all: &[Measured],
    ) -> Result<Vec<ShardPosition>, EntryError> {
        let Some(sharding) = self.plan.sharding else { return Ok(Vec::new()) };
        let parts = self.shards.iter_mut().zip(all).enumerate();
        let parts = parts.map(|(index, (Shard { source, survey, .. }, measured))| {
            let supply = self.plan.supply_in(index, &found.supply);
            Part { source, survey, supply, reading: measured.reading }
        });
        positions(&mut parts.collect::<Vec<_>>(), found, sharding).await
    }

    /// Reports an entry that cannot be fenced, or not as the situation requires.
    async fn check_fence(&mut self, planned: &Planned, found: &Found) {
        let mut problems = Vec::new();
        for (index, shard) in self.shards.iter_mut().enumerate() {
            let supply = self.plan.supply_in(index, &planned.supply);
            let checked = shard.source.check_fence(&supply, planned.fence).await;
            problems.extend(checked.err().map(|error| shard.locate(error).0));
        }
        if self.plan.rows == Some(Rows::Stay) {
            problems.extend(found.rejections.iter().cloned());
            problems.extend((planned.fence == Fence::Table).then(|| NO_TARGET_IDS.to_owned()));
        }
        let name = &planned.name;
        self.review.missing.extend(problems.iter().map(|problem| format!("{name}: {problem}")));
    }
}

struct Proposal {
    planned: Planned,
    details: Details,
    remarks: Vec<String>,
    /// The measurement of the furthest shard.
    measured: Measured,
}

const NO_TARGET_IDS: &str = "its IDs are not a counter's own values, so only a table fence can stop \
    them, and that also rejects target IDs. If its rows were only loaded with fixed keys, advance \
    the counter past them and write a new plan. Otherwise discover again with --ignore for it, or \
    switch it with a short downtime: see \"Keys that need a table fence\" in \
    docs/reference/migration-reference.md";

fn unreadable(shard: &Shard<'_>, error: &Error) -> EntryError {
    let advice =
        "; if only some shards have it, leave it out with --ignore and give it a plan of its own";
    shard.locate(error.in_one_line() + if shard.index.is_some() { advice } else { "" })
}

/// Returns the columns that `found` adds to the entry of its counter, if that entry's fence suffices.
fn new_columns(plan: &Plan, found: &Found) -> Option<Columns> {
    let mut entries = plan.sequences.iter().filter(|own| own.supply.overlaps(&found.supply));
    let (planned, None) = (entries.next()?, entries.next()) else { return None };
    let Supply { counter, columns } = &planned.supply;
    let fits = (counter.is_some() || found.is_auto_increment())
        && *counter == found.supply.counter
        && (planned.fence == Fence::Table || !needs_table_fence(plan, found));
    let new = found.supply.columns.iter().filter(|column| !columns.contains(column));
    fits.then(|| new.map(|column| (planned.name.clone(), column.clone())).collect())
}

/// Returns the part of a supply that its entry is named after. Tables whose defaults call a MariaDB
/// sequence give the name of the first table, on which released scripts rely.
fn named_part(source: &Database, survey: &Survey, Found { supply, .. }: &Found) -> Supply {
    let defaults = supply.columns.first().and_then(|column| survey.defaults.get(column));
    let has_default = defaults.is_some_and(|counters| !counters.is_empty());
    if has_default && !source.is_postgres() { supply.without_counter() } else { supply.clone() }
}

/// Returns, for each supply, the high-water mark of the other counters that also feed its columns.
fn other_counters(
    found: &[Found],
    measured: &[Result<Vec<Measured>, EntryError>],
    survey: &Survey,
) -> Vec<Option<i64>> {
    let positions = found.iter().zip(measured).filter_map(|(found, measured)| {
        let each = measured.as_ref().ok()?.iter().filter_map(|own| own.reading.counter);
        Some((
            found.supply.counter.as_ref()?,
            each.reduce(|a, b| found.direction().furthest(a, b))?,
        ))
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
