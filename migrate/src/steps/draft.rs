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
        let has_shards = !existing.shards.is_empty();
        if has_shards != existing.sharding.is_some() {
            return Err(Error::invalid("--shards and a repeated --source need each other").with_hint(
                "nothing was written: pass --source for each shard, with `--shards interleaved` if \
                 each has its own offset, or `--shards ranges` if each has its own range of IDs",
            ));
        }

        let mut shards = Shard::unscoped(existing, source).await?;
        // The draft starts as a copy of the existing plan, and uses the schema of the first shard.
        let mut plan = Plan { shards: existing.shards.clone(), ..existing.of_shard(0) };
        let Shard { survey, source, .. } = &mut shards[0];
        decisions.apply(&mut plan, survey)?;
        survey.keep(&plan);

        // The answers and the scope needed the existing entries. From here on, only what is new is
        // kept.
        plan.sequences.clear();
        survey.found.retain(|found| existing.entry_of(&found.supply).is_none());
        survey.unresolved.retain(|(supply, _)| existing.entry_of(supply).is_none());
        check_readable(existing, source).await?;

        let mut review = Review::default();
        let columns = take_new_columns(existing, survey, &mut review);
        remove_tenants(existing, decisions, survey, &mut review);
        review.derived = survey.derived.iter().map(ToString::to_string).collect();

        let found = take_decided(&plan, decisions, survey);
        decisions.check_strict(&found)?;
        Ok(Self { existing, options, decisions, plan, review, shards, found, columns })
    }

    /// Measures the supplies and proposes their entries. Returns those with their review notes, and
    /// the columns to add to existing entries.
    pub(super) async fn finish(mut self) -> Result<(Discovery, Columns), Error> {
        // The ID rate is needed only to choose a default headroom.
        let over =
            if self.options.head_room.is_some() { Duration::ZERO } else { self.options.measure };
        let mut found = std::mem::take(&mut self.found);
        let measured = self.measure(&found, over).await?;

        let Shard { survey, source, .. } = &mut self.shards[0];
        // Each entry is named after its counter or its columns. `names` and `others` have an item
        // for each supply, in the order of `found`.
        let parts: Vec<_> = found.iter().map(|found| named_part(source, survey, found)).collect();
        let names = names(&parts, &self.existing.sequences);
        let others = other_counters(&found, &measured, survey);
        let possible_counter_tables =
            generators::unexplained_tables(&self.plan, &found, source, survey).await;

        let mut proposals = Vec::new();
        let inputs = measured.into_iter().zip(others).zip(names);
        for (found, ((measured, others), name)) in found.iter_mut().zip(inputs) {
            proposals.push(self.propose(name, found, measured, others).await);
        }

        // A table that looks like a counter and is ahead of a supposedly independent key may be its
        // generator. It may feed the other independent keys too, so `add_entry` leaves them all
        // out.
        let table_problem = found.iter().zip(&proposals).find_map(|(found, proposal)| {
            generators::table_ahead(
                &possible_counter_tables,
                found,
                &proposal.as_ref().ok()?.planned,
            )
        });
        let has_table_ahead = table_problem.is_some();
        self.review.missing.extend(table_problem);

        let mut measurements = Vec::new();
        for (found, proposal) in found.into_iter().zip(proposals) {
            match proposal {
                Ok(proposal) => {
                    measurements.extend(self.add_entry(found, proposal, has_table_ahead).await);
                }
                Err(problem) => self.leave_out(&found, &problem),
            }
        }

        self.review.lasts = lasts(&self.plan.sequences, &measurements, over);
        Ok(self.into_discovery())
    }

    /// Adds a proposed entry and returns its measurement, unless a clock or a counter table seems
    /// to generate its IDs. The operator then has to decide again.
    async fn add_entry(
        &mut self,
        found: Found,
        proposal: Proposal,
        has_table_ahead: bool,
    ) -> Option<Measured> {
        let Proposal { planned, details, remarks, measured } = proposal;

        let clock = generators::clock_problem(&found, &planned, measured.reading);
        if clock.is_some() || (has_table_ahead && generators::is_independent(&found)) {
            self.review.missing.extend(clock);
            self.plan.independent.retain(|key| *key != found.supply.to_string());
            if found.lacks_counter() {
                self.shards[0].survey.found.push(found);
            }
            return None;
        }

        self.check_fence(&planned, &found).await;
        self.plan.details.insert(planned.name.clone(), details);
        self.plan.sequences.push(planned);
        self.review.remarks.push(remarks);
        Some(measured)
    }

    /// Reports a supply for which no entry could be proposed.
    fn leave_out(&mut self, found: &Found, problem: &EntryError) {
        self.review.missing.push(format!("{}: {problem}", found.supply));

        // The keys of a clock stay undecided, so that another boundary can be given.
        if found.clock.is_some() {
            let keys: Vec<_> = found.supply.columns.iter().map(|key| dotted(key)).collect();
            self.plan.independent.retain(|key| !keys.contains(key));
        }
    }

    /// Completes the review with the keys, findings and routines that still need the operator.
    fn into_discovery(self) -> (Discovery, Columns) {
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
            let counters = standalone::undecided(&plan, &survey);
            review.undecided = counters.iter().map(ToString::to_string).collect();
        }

        review.missing.extend(findings(&plan, &survey).iter().map(ToString::to_string));
        let routines = open_routines(&plan, &survey).into_iter();
        review.routines = routines
            .map(|opaque| format!("{} # {}", acceptance(opaque), description(opaque)))
            .collect();

        (Discovery { plan, review, hidden: survey.hidden }, columns)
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
                // A new counter table is in no plan yet, so the connection must be told which
                // column to read.
                let column = found.counter_column.clone();
                let table = column.map(|column| CounterTable { column, ..CounterTable::default() });
                shard.source.counter_tables.extend(supply.counter.clone().zip(table));
                supplies.push((supply, found.direction()));
            }
            measure(shard.source, &supplies, over).await.map_err(|error| shard.not_read(error))
        });
        let by_shard = try_join_all(shards.collect::<Vec<_>>()).await?;

        // The results are grouped by shard, and the caller needs them grouped by supply.
        let of_supply = |supply: usize| {
            let each = self.shards.iter().zip(&by_shard).map(|(shard, measured)| {
                measured[supply].as_ref().copied().map_err(|error| unreadable(shard, error))
            });
            collect_all(each)
        };
        Ok((0..found.len()).map(of_supply).collect())
    }

    /// Proposes the entry of a supply from its measurements in `all` shards. `others` is the
    /// high-water mark of any other counters that feed its columns.
    ///
    /// Also relaxes `found.fence` if a counter fence suffices, and adds to the review what the
    /// operator must resolve.
    async fn propose(
        &mut self,
        name: SequenceName,
        found: &mut Found,
        all: Result<Vec<Measured>, EntryError>,
        others: Option<i64>,
    ) -> Result<Proposal, EntryError> {
        let all = all?;
        let direction = found.direction();
        let shards = self.positions(found, &all).await?;
        let last_seed_row = self.last_seed_row(found, &all).await?;

        // Rows ahead of the counter suggest another generator, which only a table fence stops. Two
        // kinds do not: seed rows, and rows that a shard with its own range may have received from
        // a later shard.
        let is_ahead = all.iter().enumerate().any(|(index, Measured { reading, .. })| {
            let keeps_range = shards.get(index).is_some_and(|shard| shard.keeps_range);
            reading.is_ahead(direction) && reading.stored > last_seed_row && !keeps_range
        });
        let keeps_table_fence = needs_table_fence(&self.plan, found)
            || found.lacks_counter()
            || found.clock.is_some()
            || is_ahead;
        // If the rows stay in the source, its tables must store target IDs, which a table fence
        // rejects.
        if self.plan.rows == Some(Rows::Stay) && !keeps_table_fence {
            found.fence = Fence::Counter;
        }

        // The target must start beyond the furthest shard, with enough headroom for the fastest.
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

        // A table that rejects target IDs must be fixed now only if the rows are known to stay.
        // Otherwise it may never get such an ID, and a remark is enough.
        if self.plan.rows.is_none() && found.fence == Fence::Counter {
            remarks.extend(found.rejections.iter().cloned());
        }
        if let Err(problem) = self.check_start(&planned, &shards).await {
            if self.plan.rows == Some(Rows::Stay) {
                self.review.missing.push(format!("{}: {problem}", planned.name));
            } else {
                remarks.push(format!("after `extend` or `rollback`, {problem}"));
            }
        }

        // The rows of a counter table are counted so that later steps notice if one is deleted.
        let pool_size = self.decisions.pool_size;
        let rows = all.iter().map(|measured| measured.reading.counter_rows()).min().unwrap_or(0);
        let column = found.counter_column.clone();
        // `block` is only read from the plans of release 0.1.4.
        let counter_table = column.map(|column| CounterTable { column, pool_size, rows, block: 0 });
        let details =
            Details { shards, counter_table, is_clock: found.clock.is_some(), last_seed_row };
        Ok(Proposal { planned, details, remarks, measured })
    }

    /// Fails if a table would reject the entry's first ID, in a shard whose counter may move there.
    async fn check_start(
        &mut self,
        planned: &Planned,
        shards: &[ShardPosition],
    ) -> Result<(), EntryError> {
        let start = planned.definition.start_value();
        let last = shards.iter().position(|shard| !shard.keeps_range).unwrap_or(0);
        let in_shard =
            Planned { supply: self.plan.supply_in(last, &planned.supply), ..planned.clone() };
        self.shards[last].check_accepts(&in_shard, start).await
    }

    /// Returns the largest ID, in any shard, of the rows with fixed keys ahead of the counter.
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
        for (index, (shard, measured)) in self.shards.iter_mut().zip(all).enumerate() {
            let supply = self.plan.supply_in(index, &found.supply);
            let in_shard =
                last_seed_row(shard.source, &supply, &shard.survey, measured.reading).await?;
            last = last.max(in_shard);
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
            if planned.fence == Fence::Table {
                problems.push(NO_TARGET_IDS.to_owned());
            }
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

/// Fails if an existing entry cannot be read. A renamed table would look new and get a second
/// sequence that duplicates the first.
async fn check_readable(existing: &Plan, source: &mut Database) -> Result<(), Error> {
    for planned in &existing.sequences {
        if let Err(error) = source.read(&planned.supply).await {
            let message = format!("{}: {}", planned.name, read_failure(planned, error));
            let hint = "nothing was added: fix that plan entry first";
            return Err(Error::refused(message).with_hint(hint));
        }
    }
    Ok(())
}

/// Removes the supplies that overlap an existing entry, and returns the columns that they add.
/// Reports those that cannot simply join their entry.
fn take_new_columns(existing: &Plan, survey: &mut Survey, review: &mut Review) -> Columns {
    let is_known = |found: &mut Found| {
        existing.sequences.iter().any(|planned| planned.supply.overlaps(&found.supply))
    };

    let mut columns = Columns::new();
    for found in survey.found.extract_if(.., is_known) {
        match new_columns(existing, &found) {
            Some(new) => columns.extend(new),
            None => review.missing.push(unplanned(existing, &found).to_string()),
        }
    }
    columns
}

/// Removes the supplies that may use another tenant's sequence, and asks the operator about each.
fn remove_tenants(
    existing: &Plan,
    decisions: &Decisions,
    survey: &mut Survey,
    review: &mut Review,
) {
    survey.found.retain(|found| {
        let is_open = !found.lacks_counter() && !decisions.is_independent(&found.supply);
        if is_open && let Some(question) = tenants::question(existing, &found.supply) {
            review.missing.push(question);
            return false;
        }
        true
    });
}

/// Removes and returns the supplies that need no further answer, with a table fence if required.
fn take_decided(plan: &Plan, decisions: &Decisions, survey: &mut Survey) -> Vec<Found> {
    let is_ready = |found: &mut Found| {
        !is_undecided(plan, found)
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
    found
}

fn unreadable(shard: &Shard<'_>, error: &Error) -> EntryError {
    let advice =
        "; if only some shards have it, leave it out with --ignore and give it a plan of its own";
    shard.locate(error.in_one_line() + if shard.index.is_some() { advice } else { "" })
}

/// Returns the columns that `found` adds to the entry of its counter, if that entry's fence
/// suffices.
fn new_columns(plan: &Plan, found: &Found) -> Option<Columns> {
    let mut entries = plan.sequences.iter().filter(|own| own.supply.overlaps(&found.supply));
    let planned = entries.next()?;
    if entries.next().is_some() {
        return None;
    }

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
    let mut positions = BTreeMap::new();
    for (found, measured) in found.iter().zip(measured) {
        let Some(counter) = &found.supply.counter else { continue };
        let Ok(shards) = measured else { continue };

        let values = shards.iter().filter_map(|shard| shard.reading.counter);
        if let Some(position) = values.reduce(|a, b| found.direction().furthest(a, b)) {
            positions.insert(counter, position);
        }
    }

    let furthest = |found: &Found| {
        let counters =
            found.supply.columns.iter().flat_map(|column| survey.proven_counters(column));
        let reached = counters.filter_map(|counter| positions.get(counter).copied());
        reached.reduce(|a, b| found.direction().furthest(a, b))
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
