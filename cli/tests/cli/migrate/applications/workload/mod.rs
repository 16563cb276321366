//! Plays the application against real databases, and remembers every ID that the source issues.

mod maintenance;

use std::collections::{BTreeSet, VecDeque};

use fastrand::Rng;

use super::application::{
    Allocation, Application, BLOCK, Event, INT_MAX, Insert, Layout, Space, TICK,
};
use crate::migrate::engine::Engine;
use crate::migrate::server::Session;

/// 192.0.2.0, after which the values of natural keys start.
const NETWORK: i64 = 3_221_225_984;
/// A Snowflake ID of 2024, at which the first clock starts.
const EPOCH: i64 = 1_750_000_000_000_000_000;
/// How many IDs a busy table has taken from a counter table, in addition to those of its rows.
const BUSY: i64 = 5_000;

/// What the application does to a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Write {
    /// Inserts a row with an ID from the source.
    Insert,
    /// Inserts a row with this ID from the target.
    InsertTargetId(i64),
    /// Inserts a row with this ID, which `extend` has given to the source.
    InsertFirstId(i64),
    /// Updates one row, if there is any.
    Update,
}

/// A write that the database rejected.
pub(super) struct Rejection {
    pub(super) shard: usize,
    pub(super) table: usize,
    pub(super) write: Write,
    pub(super) error: String,
    /// The tables for which the write needed an ID from the source.
    pub(super) needed: Vec<usize>,
    /// Those of `needed` that may have had no headroom left.
    pub(super) exhausted: Vec<usize>,
}

/// The limits on what the application writes while a step runs.
#[derive(Default)]
pub(super) struct Traffic {
    /// The headroom that must be left, because nothing stops the source before it is fenced.
    pub(super) reserve: Option<i64>,
    /// The ID spaces that must be idle.
    pub(super) idle: BTreeSet<usize>,
}

/// One shard's generator for an ID space.
#[derive(Default)]
struct Generator {
    /// The IDs that the client has taken and not used yet.
    pool: VecDeque<i64>,
    /// How far the generator has advanced, at most.
    spent: i64,
    /// The value of `spent` when the latest step began.
    spent_before_step: i64,
    /// The value of `spent` up to which the generator is certainly within its boundary.
    allowance: i64,
}

pub(super) struct Workload<'a> {
    application: &'a Application,
    /// The connection to each shard.
    sessions: Vec<Session>,
    /// The generators, by ID space and shard. A clock uses only the first shard's.
    generators: Vec<Vec<Generator>>,
    /// The IDs of deleted rows and their shards, by ID space.
    deleted: Vec<Vec<(i64, usize)>>,
    /// The tables that get rows so rarely that none arrives before they are fenced.
    quiet: BTreeSet<usize>,
    /// The tables that still lack a partition for large IDs.
    bounded: BTreeSet<usize>,
    /// The target IDs that the application has not used yet, by table.
    pub(super) target_ids: Vec<Vec<i64>>,
    /// The value of `spent` up to which the `int` key near its limit certainly has IDs.
    capacity: i64,
    /// The latest value of a natural key.
    address: i64,
    pub(super) traffic: Traffic,
    /// The rejections that have not been judged yet.
    pub(super) rejections: Vec<Rejection>,
    rng: Rng,
}

impl<'a> Workload<'a> {
    /// Creates the application's schema in every shard, and gives its tables a history.
    pub(super) fn install(application: &'a Application, sessions: Vec<Session>, rng: Rng) -> Self {
        let generators = |_| sessions.iter().map(|_| Generator::default()).collect();
        let mut workload = Self {
            application,
            generators: application.spaces.iter().map(generators).collect(),
            sessions,
            deleted: vec![Vec::new(); application.spaces.len()],
            quiet: BTreeSet::new(),
            bounded: (0..application.tables.len())
                .filter(|table| application.tables[*table].is_bounded)
                .collect(),
            target_ids: vec![Vec::new(); application.tables.len()],
            capacity: application.near_limit.map_or(0, |(_, first)| INT_MAX - first + 1),
            address: NETWORK,
            traffic: Traffic::default(),
            rejections: Vec::new(),
            rng,
        };
        (0..application.shards).for_each(|shard| workload.install_shard(shard));
        workload
    }

    fn install_shard(&mut self, shard: usize) {
        let application = self.application;
        if application.engine == Engine::Postgres {
            self.run(shard, "SET synchronous_commit = off");
        }
        let triggers = application.triggers.iter().filter(|trigger| !trigger.is_new);
        let schema = application.schema.iter().chain(triggers.map(|trigger| &trigger.create));
        for statement in schema.chain(&application.placement(shard)) {
            self.run(shard, statement);
        }
        self.run(shard, "BEGIN");
        (0..application.tables.len()).for_each(|table| self.add_history(shard, table));
        self.run(shard, "COMMIT");
        if let Some(Rejection { error, .. }) = self.rejections.first() {
            panic!("the application fails without a migration: {error}");
        }
    }

    fn add_history(&mut self, shard: usize, index: usize) {
        let table = &self.application.tables[index];
        if table.insert == Insert::Seeded {
            return;
        }
        let space = &self.application.spaces[table.space];
        // Without a counter in the catalog, only the rows show how far the source has got.
        let mut needs_rows = !space.is_counted();
        if let Space::CounterTable { table: counter, row, .. } = space {
            needs_rows = true;
            if self.rng.u8(..3) == 0 {
                self.run(
                    shard,
                    &format!("UPDATE {counter} SET next_val = next_val + {BUSY} WHERE {row}"),
                );
                self.generator(shard, table.space).pool.clear();
            }
        }
        let rows = [usize::from(needs_rows), 3, 40][self.rng.usize(..3)];
        if rows <= 1 {
            self.quiet.insert(index);
        }
        for _ in 0..rows {
            self.write(shard, index, Write::Insert);
        }
        if !needs_rows && self.rng.u8(..3) == 0 {
            let ids = self.ids(shard, &table.path(), "true");
            self.deleted[table.space].extend(ids.into_iter().map(|id| (id, shard)));
            self.run(shard, &format!("DELETE FROM {}", table.path()));
        }
    }

    fn run(&mut self, shard: usize, sql: &str) {
        self.sessions[shard].run(sql).unwrap_or_else(|error| panic!("{error}: {sql}"));
    }

    /// Drops and creates every trigger, which changes the order in which triggers fire.
    pub(super) fn deploy(&mut self) {
        for shard in 0..self.application.shards {
            for trigger in &self.application.triggers {
                self.run(shard, &trigger.drop);
                self.run(shard, &trigger.create);
            }
        }
    }

    /// Restarts the client, which forgets its pools.
    pub(super) fn restart(&mut self) {
        self.generators.iter_mut().flatten().for_each(|generator| generator.pool.clear());
    }

    fn generator(&mut self, shard: usize, space: usize) -> &mut Generator {
        let is_clock = matches!(self.application.spaces[space], Space::Clock);
        &mut self.generators[space][if is_clock { 0 } else { shard }]
    }

    /// Notes that a step begins, which may read or move a generator at any moment until it ends.
    pub(super) fn begin_step(&mut self) {
        for generator in self.generators.iter_mut().flatten() {
            generator.spent_before_step = generator.spent;
        }
    }

    /// Notes that the latest step gave each shard `headroom` IDs of a space.
    pub(super) fn set_headroom(&mut self, space: usize, headroom: i64) {
        // A fence keeps a whole block clear of the boundary, at whichever end its value is.
        let step = self.application.step(space);
        // MariaDB discards up to two cached values when a step locks or alters a sequence, and the
        // manual counts them as issued.
        let is_cached =
            matches!(self.application.spaces[space], Space::Sequence { is_cached: true, .. });
        let certain = headroom - (step - 1) - if is_cached { 4 * step } else { 0 };
        for generator in &mut self.generators[space] {
            generator.allowance = generator.spent_before_step + certain;
        }
        // The writes during the step may have used all of it.
        for Rejection { shard, needed, exhausted, .. } in &mut self.rejections {
            let Generator { spent, allowance, .. } = self.generators[space][*shard];
            let own = needed.iter().filter(|table| self.application.tables[**table].space == space);
            exhausted.extend(own.filter(|_| spent > allowance));
        }
    }

    /// Notes that an additional run of a step may discard the caches of MariaDB's sequences.
    pub(super) fn discard_caches(&mut self) {
        for (index, space) in self.application.spaces.iter().enumerate() {
            if matches!(space, Space::Sequence { is_cached: true, .. }) {
                let cached = 2 * self.application.step(index);
                self.generators[index].iter_mut().for_each(|generator| generator.spent += cached);
            }
        }
    }

    /// Returns whether some shard may have no further ID for a space.
    pub(super) fn may_be_exhausted(&self, space: usize) -> bool {
        let end = if self.application.is_near_limit(space) { self.capacity } else { i64::MAX };
        let step = self.application.step(space);
        self.generators[space].iter().any(|own| own.spent + step > own.allowance.min(end))
    }

    /// Returns the headroom that is certainly left. It is negative if more may have been needed.
    pub(super) fn headroom(&mut self, shard: usize, space: usize) -> i64 {
        let generator = self.generator(shard, space);
        generator.allowance - generator.spent
    }

    /// Notes that the latest step moved the counter of a space past `id`.
    pub(super) fn resume_after(&mut self, space: usize, id: i64) {
        if self.application.is_near_limit(space) {
            let capacity = self.generators[space][0].spent_before_step + INT_MAX - id;
            self.capacity = self.capacity.min(capacity);
        }
    }

    /// Returns whether a space may have needed more IDs than its column can hold.
    pub(super) fn is_full(&self, space: usize) -> bool {
        self.application.is_near_limit(space) && self.generators[space][0].spent > self.capacity
    }

    /// Returns the ID that a clock gave when the latest step began.
    pub(super) fn time_before_step(&self, space: usize) -> i64 {
        epoch(space) + self.generators[space][0].spent_before_step
    }

    /// Returns a boundary that gives a clock its headroom. The clock's first ID beyond it is one
    /// that the target issues.
    pub(super) fn clock_boundary(&self, space: usize) -> i64 {
        epoch(space) + self.generators[space][0].allowance + TICK - 3
    }

    /// Makes sure that the next ID of a clock or a hi/lo generator is beyond `id`, if it gives any.
    pub(super) fn skip_past(&mut self, space: usize, id: i64) {
        match self.application.spaces[space] {
            Space::Clock => {
                let generator = &mut self.generators[space][0];
                generator.spent = generator.spent.max(id - epoch(space));
            }
            Space::Sequence { allocation: Allocation::HiLo, .. } => {
                let Application { layout, shards, .. } = *self.application;
                // The earlier ranges never reach the target's IDs.
                for shard in if layout == Layout::Ranges { shards - 1 } else { 0 }..shards {
                    while self.take_id(shard, space).is_ok_and(|next| next <= id) {}
                }
            }
            _ => {}
        }
    }

    /// Makes an independent generator go on after `first`, and returns whether that worked.
    pub(super) fn continue_after(&mut self, space: usize, first: i64) -> bool {
        let Application { spaces, tables, .. } = self.application;
        if let Space::Independent { counter: Some(counter), .. } = &spaces[space] {
            // Rejected inserts may already have taken it into the range.
            let is_before =
                self.sessions[0].ids(&format!("SELECT next_val FROM {counter}"))[0] < first;
            if is_before {
                self.run(0, &format!("UPDATE {counter} SET next_val = {first}"));
            }
            return is_before;
        }
        if !self.stored(space, &format!("id >= {first}")).is_empty() {
            return false;
        }
        let rejected = self.rejections.len();
        let table = tables.iter().position(|table| table.space == space).unwrap();
        self.write(0, table, Write::InsertFirstId(first));
        self.rejections.len() == rejected
    }

    /// Makes one random write that the traffic allows, in a transaction that may read first.
    pub(super) fn write_during_step(&mut self) {
        let tables = &self.application.tables;
        let (shard, index) =
            (self.rng.usize(..self.sessions.len()), self.rng.usize(..tables.len()));
        let mut writes = vec![Write::Insert, Write::Insert, Write::Update];
        writes.extend(self.target_ids[index].last().copied().map(Write::InsertTargetId));
        writes.retain(|write| {
            self.needed(index, *write).into_iter().all(|table| self.may_spend(shard, table))
        });
        let Some(write) = self.rng.choice(writes) else { return };
        if matches!(write, Write::InsertTargetId(_)) {
            self.target_ids[index].pop();
        }
        // SQLite fails such a transaction whenever another connection writes.
        let reads_first = self.application.engine != Engine::Sqlite && self.rng.bool();
        self.write_with(shard, index, write, |session, statement| {
            if !reads_first {
                return session.run(statement);
            }
            let read = format!("BEGIN; SELECT count(*) FROM {}", tables[index].path());
            let result = session.run(&read).and_then(|()| session.run(statement));
            result.and(session.run("COMMIT"))
        });
    }

    fn may_spend(&mut self, shard: usize, table: usize) -> bool {
        let space = self.application.tables[table].space;
        let left = self.headroom(shard, space) - self.application.step(space);
        let unit = if matches!(self.application.spaces[space], Space::Clock) { TICK } else { 1 };
        let is_spare = |reserve: i64| left >= reserve * unit && !self.quiet.contains(&table);
        !self.traffic.idle.contains(&space) && self.traffic.reserve.is_none_or(is_spare)
    }

    /// Returns the tables for which a write needs an ID from the source.
    fn needed(&self, index: usize, write: Write) -> Vec<usize> {
        let event = if write == Write::Update { Event::Update } else { Event::Insert };
        let audit = self.application.tables[index].audit.filter(|audit| audit.event == event);
        let own = (write == Write::Insert).then_some(index);
        own.into_iter().chain(audit.map(|audit| audit.log)).collect()
    }

    pub(super) fn write(&mut self, shard: usize, index: usize, write: Write) {
        self.write_with(shard, index, write, Session::run);
    }

    fn write_with(
        &mut self,
        shard: usize,
        index: usize,
        write: Write,
        run: impl FnOnce(&mut Session, &str) -> Result<(), String>,
    ) {
        let tables = &self.application.tables;
        let (table, path) = (&tables[index], tables[index].path());
        let statement = match (write, &table.insert) {
            (_, Insert::Never) | (Write::Insert, Insert::Seeded) => return,
            (Write::Insert, Insert::Statement(statement)) => {
                self.spend(shard, table.space);
                Ok(statement.clone())
            }
            (Write::Insert, Insert::Explicit) => {
                let id = self.take_id(shard, table.space);
                id.map(|id| format!("INSERT INTO {path} (id) VALUES ({id})"))
            }
            (Write::InsertTargetId(id), _) => {
                Ok(format!("INSERT INTO {path} (id, side) VALUES ({id}, 2)"))
            }
            (Write::InsertFirstId(id), _) => Ok(format!("INSERT INTO {path} (id) VALUES ({id})")),
            (Write::Update, _) => {
                let Some(id) = self.ids(shard, &path, "true").pop() else { return };
                Ok(format!("UPDATE {path} SET version = version + 1 WHERE id = {id}"))
            }
        };
        let needed = self.needed(index, write);
        for log in needed.iter().filter(|table| **table != index) {
            self.spend(shard, tables[*log].space);
        }
        if let Err(error) = statement.and_then(|sql| run(&mut self.sessions[shard], &sql)) {
            let mut exhausted = needed.clone();
            exhausted.retain(|table| self.headroom(shard, tables[*table].space) < 0);
            self.rejections.push(Rejection {
                shard,
                table: index,
                write,
                error,
                needed,
                exhausted,
            });
        }
    }

    fn spend(&mut self, shard: usize, space: usize) {
        self.generator(shard, space).spent += self.application.step(space);
    }

    /// Obtains an ID as the client would.
    fn take_id(&mut self, shard: usize, space: usize) -> Result<i64, String> {
        if let Some(id) = self.generator(shard, space).pool.pop_front() {
            return Ok(id);
        }
        self.spend(shard, space);
        let engine = self.application.engine;
        let (query, allocation) = match &self.application.spaces[space] {
            Space::Natural => {
                self.address += 1;
                return Ok(self.address);
            }
            Space::Clock => return Ok(epoch(space) + self.generator(shard, space).spent),
            Space::Independent { query, .. } => (query.clone(), Allocation::Single),
            Space::Tickets { table } => {
                self.sessions[shard].run(&format!("REPLACE INTO {table} (stub) VALUES (1)"))?;
                (format!("SELECT id FROM {table}"), Allocation::Single)
            }
            Space::Sequence { name, allocation, .. } => {
                (format!("SELECT {}", engine.nextval(name)), *allocation)
            }
            Space::CounterTable { table, row, allocation, pool } => {
                (engine.take_next_val(table, row, *pool), *allocation)
            }
            Space::AutoIncrement | Space::Rowid => unreachable!("the database assigns these IDs"),
        };
        let value = self.sessions[shard].try_ids(&query)?[0];
        let (first, last) = allocation.ids(value, self.application.step(space)).into_inner();
        let pool = &mut self.generator(shard, space).pool;
        // Only the IDs at both ends of a large pool get rows, so that it is soon used up.
        pool.extend((first..=last).filter(|id| (id - first).min(last - id) < BLOCK / 2));
        Ok(pool.pop_front().unwrap())
    }

    fn ids(&mut self, shard: usize, table: &str, condition: &str) -> Vec<i64> {
        let id = if self.application.engine == Engine::Postgres { "id::bigint" } else { "id" };
        self.sessions[shard].ids(&format!("SELECT {id} FROM {table} WHERE {condition} ORDER BY 1"))
    }

    /// Returns the IDs of a space and their shards, for the rows that meet `condition`.
    fn stored(&mut self, space: usize, condition: &str) -> Vec<(i64, usize)> {
        let mut stored = Vec::new();
        for table in self.application.tables.iter().filter(|table| table.space == space) {
            for shard in 0..self.application.shards {
                let ids = self.ids(shard, &table.path(), condition);
                stored.extend(ids.into_iter().map(|id| (id, shard)));
            }
        }
        stored
    }

    /// Returns, in order, every ID of a space that a shard has issued and stored, and that shard.
    pub(super) fn source_ids(&mut self, space: usize) -> Vec<(i64, usize)> {
        let mut issued = self.stored(space, "side = 1");
        issued.extend(&self.deleted[space]);
        issued.sort_unstable();
        // With or without a migration, MySQL repeats the last ID of a full column.
        issued.dedup_by(|one, other| one == other && one.0 == i64::from(i32::MAX));
        issued
    }

    /// Returns whether a shard has a row with a target ID that would take it out of its range.
    pub(super) fn has_left_range(&mut self, space: usize) -> bool {
        let Application { engine, layout, shards, .. } = *self.application;
        layout == Layout::Ranges
            && engine != Engine::Postgres
            && self.stored(space, "side = 2").iter().any(|(_, shard)| shard + 1 < shards)
    }
}

/// Returns the time at which the clock of a space starts. Each clock has its own.
fn epoch(space: usize) -> i64 {
    EPOCH + i64::try_from(space).unwrap() * 1_000_000 * TICK
}
