//! Pairs each database of a source with its part of the plan. A source without shards has one.
//!
//! `entry` is always an index into the plan's sequences. Each `extend` gives the source another
//! range of IDs, and moves the entry's boundary to its end.

use std::time::Duration;

use futures_util::future::try_join_all;
use lamport_seq::__private::BoxFuture;

use super::Change;
use super::measure::{Measured, measure};
use crate::error::{EntryError, Error, Problem};
use crate::plan::{Plan, Planned};
use crate::rules::limits::pending_statements;
use crate::rules::{Counter, findings};
use crate::source::{Database, Gap, Limit, Lock, Reading, Source, Survey};
use crate::supply::Fence;

pub(super) struct Shard<'s> {
    /// The entries in plan order, each with the boundary that this database enforces. That moves
    /// with `extend`, so they must not be compared with the store.
    pub(super) plan: Plan,
    pub(super) source: &'s mut Database,
    /// The part of the schema that is in scope.
    pub(super) survey: Survey,
    /// The position among the plan's shards, or `None` if it has no others.
    pub(super) index: Option<usize>,
    /// Held by a step that changes the database.
    pub(super) lock: Option<Lock>,
}

impl<'s> Shard<'s> {
    /// Checks that `source` has all of the plan's databases, and scans their schemas.
    pub(super) async fn all(plan: &Plan, source: &'s mut Source) -> Result<Vec<Self>, Error> {
        let mut shards = Self::unscoped(plan, source).await?;
        for shard in &mut shards {
            shard.survey.keep(&shard.plan);
        }
        Ok(shards)
    }

    /// Like [`all`](Self::all), but first locks each database, unless this is a dry run. It waits
    /// long enough for another step that also measures the source for `over`.
    pub(super) async fn locked(
        plan: &Plan,
        source: &'s mut Source,
        change: Change,
        over: Duration,
    ) -> Result<Vec<Self>, Error> {
        if !change.execute {
            return Self::all(plan, source).await;
        }

        // This sorts the databases, so two steps cannot wait for each other.
        plan.check_source(source).await?;
        let mut locks = Vec::new();
        for database in &mut source.databases {
            locks.push(database.lock(change.lock_timeout.saturating_add(over)).await?);
        }

        // The step that had the lock may have recorded a range.
        let latest = plan.with_new_ranges(source.options().timeout);
        let mut shards = Self::all(latest.as_ref().unwrap_or(plan), source).await?;
        for (shard, lock) in shards.iter_mut().zip(locks) {
            shard.lock = Some(lock);
        }
        Ok(shards)
    }

    /// Like [`all`](Self::all), but keeps the whole schema.
    pub(super) async fn unscoped(plan: &Plan, source: &'s mut Source) -> Result<Vec<Self>, Error> {
        plan.check_source(source).await?;
        let mut shards = Vec::new();
        for (index, source) in source.databases.iter_mut().enumerate() {
            let mut shard = Self {
                plan: plan.of_shard(index),
                source,
                survey: Survey::default(),
                index: (!plan.shards.is_empty()).then_some(index),
                lock: None,
            };
            let opened = shard.open(plan).await;
            opened.map_err(|error| shard.not_read(error))?;
            shards.push(shard);
        }
        Ok(shards)
    }

    async fn open(&mut self, plan: &Plan) -> Result<(), Error> {
        self.survey = self.source.survey().await?;
        self.plan.check_directions(&self.survey)?;

        self.source.counter_tables.clear();
        for (entry, planned) in plan.sequences.iter().enumerate() {
            let counter = self.plan.sequences[entry].supply.counter.clone();
            self.source
                .counter_tables
                .extend(counter.zip(plan.details(planned).counter_table.clone()));
            self.set_gaps(&plan.gaps(planned, None), entry);
            if !plan.ranges(planned).is_empty() && !self.has_own_range(entry) {
                self.find_boundary(entry, plan.ranges(planned)).await;
            }
        }
        Ok(())
    }

    /// Makes new fences of an entry reject the target's IDs between the source's ranges.
    pub(super) fn set_gaps(&mut self, gaps: &[Gap], entry: usize) {
        let supply = &self.plan.sequences[entry].supply;
        let counter = self.source.counter_table(supply).map(|(column, _)| column);
        let columns = supply.columns.iter().cloned().chain(counter);
        self.source.gaps.extend(columns.map(|column| (column, gaps.to_vec())));
    }

    /// Moves an entry's boundary to the end of the range that this database is in. That need not be
    /// the last one, if `extend` was interrupted or the database was restored.
    async fn find_boundary(&mut self, entry: usize, ranges: &[[i64; 2]]) {
        let planned = &mut self.plan.sequences[entry];
        // Try the original boundary, and then the end of each range. A fence also satisfies every
        // later boundary, so the one in force is the first that needs no statements. An error
        // proves no fence, so the search goes on.
        let mut candidate = planned.clone();
        let ends = ranges.iter().map(|[_, last]| *last);
        for boundary in [planned.last_of_source()].into_iter().chain(ends) {
            candidate.move_boundary(boundary);
            let pending = pending_statements(self.source, &candidate, Limit::Fence(boundary)).await;
            if pending.is_ok_and(|batches| batches.is_empty()) {
                *planned = candidate;
                return;
            }
        }

        // No fence holds, so the range is the last one that the source's next ID has reached. A
        // read error can be ignored here, because the step reads the supply again and reports it.
        let Ok(reading) = self.source.read(&planned.supply).await else { return };
        let direction = planned.direction();
        // Behind a counter fence, the rows may have target IDs, so they count only if there is no
        // counter. With neither, nothing was issued. Behind a table fence, all IDs are the
        // source's.
        let position = match planned.fence {
            Fence::Counter => reading.counter.or(reading.stored).unwrap_or(0),
            Fence::Table => reading.furthest(direction),
        };

        // If the next ID is before every range, the original boundary still applies.
        let next = direction.after(position, 1);
        let current = ranges.iter().rfind(|[first, _]| !direction.is_beyond(*first, next));
        if let Some([_, last]) = current {
            planned.move_boundary(*last);
        }
    }

    /// Returns whether this shard issues an entry's IDs from a range before another shard's.
    pub(super) fn has_own_range(&self, entry: usize) -> bool {
        let positions = &self.plan.details(&self.plan.sequences[entry]).shards;
        let position = self.index.and_then(|index| positions.get(index));
        position.is_some_and(|position| position.keeps_range)
    }

    /// Returns whether the plan has a later range for an entry than the one that this database is
    /// in.
    pub(super) fn lacks_last_range(&self, entry: usize) -> bool {
        let planned = &self.plan.sequences[entry];
        let last = self.plan.ranges(planned).last().filter(|_| !self.has_own_range(entry));
        last.is_some_and(|[_, last]| *last != planned.last_of_source())
    }

    /// Classifies an entry's counter.
    pub(super) fn counter(
        &mut self,
        entry: usize,
        reading: Reading,
    ) -> BoxFuture<'_, Result<Counter, Error>> {
        let Self { plan, source, survey, .. } = self;
        Box::pin(Counter::classify(source, plan, &plan.sequences[entry], survey, reading))
    }

    /// Returns how many IDs one value of an entry's counter covers.
    pub(super) fn increment(&self, entry: usize) -> u64 {
        let found = self.survey.overlapping(&self.plan.sequences[entry].supply);
        found.map(|found| found.increment_by.unsigned_abs()).max().unwrap_or(1)
    }

    /// Returns an entry as this database enforces it, and the connection.
    pub(super) fn entry(&mut self, entry: usize) -> (&Planned, &mut Database) {
        (&self.plan.sequences[entry], self.source)
    }

    /// Names this shard in an error, if the plan has several.
    pub(super) fn locate(&self, error: impl Into<EntryError>) -> EntryError {
        let error = error.into();
        match self.index {
            Some(_) => EntryError(format!("in shard {}: {error}", self.source.address)),
            None => error,
        }
    }

    pub(super) fn locate_problem(&self, problem: Problem) -> Problem {
        Problem { problem: self.locate(problem.problem).0, ..problem }
    }

    pub(super) fn not_read(&self, error: Error) -> Error {
        match self.index {
            Some(_) => error.about(format!("shard {} was not read", self.source.address)),
            None => error,
        }
    }

    /// Returns the ways of generating IDs here that the plan may omit or does not fence.
    pub(super) fn coverage_problems(&self) -> Vec<Problem> {
        let hidden = self.survey.hidden.iter();
        let hidden = hidden.map(|problem| Problem::new(&self.plan.source, problem.clone()));
        let problems = findings(&self.plan, &self.survey).into_iter().chain(hidden);
        problems.map(|problem| self.locate_problem(problem)).collect()
    }
}

/// Returns every value, or every problem, so that one shard or check does not hide the others.
pub(super) fn collect_all<T>(
    results: impl IntoIterator<Item = Result<T, EntryError>>,
) -> Result<Vec<T>, EntryError> {
    let mut values = Vec::new();
    let mut problems = Vec::new();
    for result in results {
        match result {
            Ok(value) => values.push(value),
            Err(EntryError(problem)) => problems.push(problem),
        }
    }
    if problems.is_empty() { Ok(values) } else { Err(EntryError(problems.join(". Also "))) }
}

/// Measures every entry in all shards at once. Returns the results by entry, then by shard.
pub(super) async fn measure_entries(
    shards: &mut [Shard<'_>],
    over: Duration,
) -> Result<Vec<Vec<Result<Measured, Error>>>, Error> {
    let mut entries: Vec<_> = shards[0].plan.sequences.iter().map(|_| Vec::new()).collect();
    let shards = shards.iter_mut().map(async |shard| {
        let planned = shard.plan.sequences.iter();
        let supplies: Vec<_> = planned.map(|own| (own.supply.clone(), own.direction())).collect();
        measure(shard.source, &supplies, over).await.map_err(|error| shard.not_read(error))
    });

    for measured in try_join_all(shards.collect::<Vec<_>>()).await? {
        entries.iter_mut().zip(measured).for_each(|(entry, measured)| entry.push(measured));
    }
    Ok(entries)
}
