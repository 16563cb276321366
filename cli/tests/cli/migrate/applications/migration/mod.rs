//! Takes one application through every step of a migration, and judges what happens.

mod incidents;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use fastrand::Rng;

use super::announcements::{Announcements, announcement};
use super::application::{
    Application, BLOCK, INT_MAX, Insert, LARGE_POOL, PARTITION_END, Space, TICK,
};
use super::operator::{Operator, Rows};
use super::terminal::{Entry, Reply, Terminal};
use super::workload::{Rejection, Traffic, Workload, Write};
use crate::env::TestEnv;
use crate::migrate::driver::Outcome;
use crate::migrate::engine::Engine;
use crate::migrate::server::Session;
use crate::seeds::report;

const SEED: &str = "seed plan.toml --execute";
const FENCE: &str = "fence plan.toml --measure 1ms --execute --lock-timeout 2m --json";
const EXTEND: &str = "extend plan.toml --measure 1ms --execute --lock-timeout 2m --json";
const CUTOVER: &str = "cutover plan.toml --measure 1ms --execute --lock-timeout 2m --json";
const ROLLBACK: &str = "rollback plan.toml --execute --lock-timeout 2m --json";
const VERIFY: &str = "verify plan.toml";
/// What a step says about an open entry that has reached its boundary.
const EXHAUSTED: &str = "has no IDs left";

/// How many rounds of writes go beyond the headroom.
const EXCESS: i64 = 6;
/// How many IDs the target issues for each table before the workload runs.
const IDS_PER_TABLE: usize = 4;
/// The most IDs that the target issues to catch up with a source that has passed it.
const MAX_CATCH_UP: i64 = 10_000;

/// Migrates an application. `shards` has the URL of each empty database, and a connection to it.
pub(super) fn migrate(
    application: &Application,
    env: &TestEnv,
    shards: Vec<(String, Session)>,
    mut rng: Rng,
) -> Outcome {
    let (mut sources, sessions): (Vec<_>, _) = shards.into_iter().unzip();
    rng.shuffle(&mut sources);
    let operator = Operator {
        application,
        terminal: Terminal::new(env, rng.get_seed()),
        workload: Workload::install(application, sessions, rng.fork()),
        rows: Rows::Unstated,
        rng: rng.fork(),
    };
    let rounds = [16, 24][rng.usize(..2)];
    let mut migration = Migration {
        application,
        operator,
        headroom: rounds * (application.largest_pool() / BLOCK).max(1),
        past_boundary: rounds + EXCESS,
        rng,
        announced: Announcements::default(),
        target_ids: BTreeMap::new(),
        reserved: BTreeMap::new(),
        faults: BTreeSet::new(),
        features: BTreeSet::new(),
    };
    let refusal = migration.run(sources).err();
    let transcript =
        format!("{}\n{}", application.to_sql(), migration.operator.terminal.transcript());
    Outcome { refusal, faults: migration.faults, features: migration.features, transcript }
}

struct Migration<'a> {
    application: &'a Application,
    operator: Operator<'a>,
    rng: Rng,
    headroom: i64,
    /// How many rounds of writes take the busiest counter past its boundary.
    past_boundary: i64,
    announced: Announcements,
    /// The IDs that the target has issued, by ID space and plan entry.
    target_ids: BTreeMap<(usize, String), Vec<RangeInclusive<i64>>>,
    /// The last ID that each plan entry's sequence has given to a client or to the source.
    reserved: BTreeMap<String, i64>,
    faults: BTreeSet<String>,
    features: BTreeSet<&'static str>,
}

impl Migration<'_> {
    fn run(&mut self, sources: Vec<String>) -> Result<(), String> {
        self.operator.choose_headroom(self.headroom);
        if sources.len() > 1 && !self.operator.terminal.knows_shared_generators() {
            return self.run_with_one_plan_each(sources);
        }
        self.operator.terminal.sources = sources;
        self.prepare(0)?;
        self.operator.workload.traffic = Traffic::default();
        self.deploy_and_verify(FENCE)?;
        self.verify_without_a_shard();
        self.verify_without_a_counter_row();
        self.complete()
    }

    /// Migrates shards as the messages of an earlier release advise, up to running side by side.
    fn run_with_one_plan_each(&mut self, sources: Vec<String>) -> Result<(), String> {
        for (shard, source) in sources.into_iter().enumerate() {
            self.operator.terminal.sources = vec![source];
            self.prepare(shard)?;
            self.step(VERIFY).ok()?;
            self.operator.terminal.delete_plan();
        }
        self.work(self.past_boundary);
        Ok(())
    }

    /// Runs a step that changes nothing about which writes may fail.
    fn step(&mut self, step: &str) -> Reply {
        self.step_and(step, |_, _| {})
    }

    /// Runs a step, and lets `note` record its effect. That may begin at any moment during the
    /// step, so a write may fail if this was announced either before or after it.
    fn step_and(&mut self, step: &str, note: impl Fn(&mut Self, &Reply)) -> Reply {
        let before = self.announced.clone();
        let reply = self.operator.step(step);
        note(self, &reply);
        self.judge_rejections(&before, step.split(' ').next().unwrap());
        if self.operator.add_partitions(&reply) { self.step_and(step, note) } else { reply }
    }

    /// Runs `verify`, which may fail only for entries that the workload has exhausted.
    fn verify(&mut self) -> Result<(), String> {
        let reply = self.step(VERIFY);
        if self.is_done(&reply) { Ok(()) } else { Err(reply.stderr) }
    }

    /// Returns whether a step succeeded, or only reported entries that may really have no IDs left.
    fn is_done(&self, reply: &Reply) -> bool {
        let exhausted = self.announced.entries.iter().filter(|entry| {
            let mut spaces = self.application.spaces_of(entry).into_iter();
            reply.says(&entry.name, EXHAUSTED)
                && !self.announced.closed.contains_key(&entry.name)
                && spaces.any(|space| self.operator.workload.may_be_exhausted(space))
        });
        reply.is_success || exhausted.count() == reply.problems().len().max(1)
    }

    fn judge_rejections(&mut self, before: &Announcements, during: &str) {
        let Application { tables, .. } = self.application;
        for rejection in std::mem::take(&mut self.operator.workload.rejections) {
            let Rejection { shard, table, write, error, needed, .. } = &rejection;
            // MySQL's own error for a full column, which it reaches early by skipping values.
            let is_full = error.contains("Duplicate entry '2147483647'");
            let is_expected = is_full
                || before.cover(self.application, &rejection)
                || self.announced.cover(self.application, &rejection)
                || needed.iter().any(|at| self.operator.workload.is_full(tables[*at].space));
            let is_deadlock = error.to_lowercase().contains("deadlock");
            // The manual says that MySQL can abort a transaction that starts at the very instant of
            // a lock request. No other source may, and `busy.rs` checks that MySQL seldom does.
            if is_deadlock && self.application.engine == Engine::MySql {
                report(&format!("MySQL aborted a transaction during {during}"));
            } else if !is_expected || is_deadlock {
                let place = format!("{} in shard {shard} during {during}", tables[*table].name);
                self.faults.insert(format!("unannounced failure: {write:?} on {place}: {error}"));
            }
        }
    }

    /// Runs every step up to `fence`. The writers leave some headroom for each of them.
    fn prepare(&mut self, shard: usize) -> Result<(), String> {
        self.operator.workload.traffic.reserve = Some(self.headroom / 2);
        self.operator.plan(self.headroom)?;
        self.judge_rejections(&self.announced.clone(), "discover");
        self.check_situation();
        self.check_special_tables();
        let lifts_first = self.rng.bool();
        if lifts_first {
            self.operator.lift_table_fences();
        }
        let mut seeded = self.change(SEED, |_, _| {});
        if shard > 0 && self.operator.rename_entries(&seeded.stderr, shard) {
            seeded = self.step(SEED);
        }
        seeded.ok()?;
        self.operator.workload.traffic.reserve = Some(2);
        let earlier = self.announced.entries.clone();
        let note = |migration: &mut Self, reply: &Reply| {
            migration.announced.fenced.extend(announcement(reply));
            migration.announced.entries =
                [&earlier[..], &migration.operator.terminal.entries()].concat();
        };
        self.change(FENCE, note).ok()?;
        if !lifts_first && self.operator.lift_table_fences() {
            self.change(FENCE, note).ok()?;
        }
        Ok(())
    }

    /// Checks that `--rows stay` needs no edit for the tables that store a counter's own values.
    fn check_situation(&mut self) {
        for entry in self.operator.terminal.entries() {
            let spaces = self.application.spaces_of(&entry);
            let is_counted = spaces.iter().all(|space| {
                self.operator.is_counted(*space) && !self.application.is_indirect(*space)
            });
            // The operator answers a finding about such code with a table fence.
            let mut tables = self.application.tables.iter().filter(|table| table.is_in(&entry));
            let is_edited = tables.any(|table| table.undelete.is_some());
            if self.operator.rows == Rows::Stay && is_counted && !is_edited && entry.has_table_fence
            {
                self.faults.insert(format!("refusal: {} rejects target IDs", entry.name));
            }
        }
    }

    /// Checks that a job library keeps its counter, and notes any planned seed rows.
    fn check_special_tables(&mut self) {
        let entries = self.operator.terminal.entries();
        for table in &self.application.tables {
            self.features.extend(table.is_ignored.then_some("job library"));
            if entries.iter().any(|entry| self.application.feeds(entry, table.space)) {
                self.features.extend((table.insert == Insert::Seeded).then_some("seed rows"));
                self.faults
                    .extend(table.is_ignored.then(|| format!("{} loses its counter", table.name)));
            }
        }
    }

    /// Perhaps deploys, then verifies. If that fails, repeats the last `step`, as `verify` advises.
    fn deploy_and_verify(&mut self, step: &str) -> Result<(), String> {
        let idle = std::mem::take(&mut self.operator.workload.traffic.idle);
        if self.rng.bool() {
            self.operator.terminal.note("deployed: every trigger was created again");
            self.operator.workload.deploy();
            // A fence may now be disabled, and nothing is promised until `verify` passes.
            let closed = self.announced.entries.iter();
            let closed = closed.filter(|entry| self.announced.closed.contains_key(&entry.name));
            let idle = closed.flat_map(|entry| self.application.spaces_of(entry)).collect();
            self.operator.workload.traffic = Traffic { reserve: Some(0), idle };
        }
        if !self.step(VERIFY).is_success {
            self.operator.workload.traffic.idle.extend(idle);
            let reply = self.step(step);
            if !self.is_done(&reply) {
                return Err(reply.stderr);
            }
            self.verify()?;
        }
        self.operator.workload.traffic = Traffic::default();
        Ok(())
    }

    fn verify_without_a_shard(&mut self) {
        if self.application.shards > 1 && self.rng.u8(..4) == 0 {
            let missing = self.operator.terminal.sources.pop().unwrap();
            if self.step(VERIFY).is_success {
                self.faults.insert(format!("verify passed without reading {missing}"));
            }
            self.operator.terminal.sources.push(missing);
        }
    }

    /// Runs the workload side by side with the target, and after each of the remaining steps.
    fn complete(&mut self) -> Result<(), String> {
        let past_boundary = self.past_boundary;
        let mut rounds = if self.rng.bool() { past_boundary } else { 1 };
        self.work(rounds);
        self.reset_counter(3);
        for _ in 0..[0, 0, 1, 1, 2][self.rng.usize(..5)] {
            if self.operator.terminal.offers("", "extend") {
                self.extend_and_verify();
                rounds = if self.rng.bool() { past_boundary } else { 1 };
                self.work(rounds);
            }
        }
        if self.rng.u8(..4) > 0 {
            self.cut_over()?;
            self.reset_counter(3);
            self.work(past_boundary);
        } else if rounds < past_boundary {
            self.work(past_boundary);
        }
        if self.rng.bool() {
            if self.rng.u8(..4) == 0 {
                self.cut_over_during_rollback();
                self.work(1);
            }
            self.roll_back();
            self.work(EXCESS);
        }
        Ok(())
    }

    fn extend_and_verify(&mut self) {
        let only = self.rng.choice(self.announced.entries.clone()).filter(|_| self.rng.bool());
        // A reset to the largest ID goes back furthest while no row is in the new range.
        let is_quiet = self.rng.u8(..3) == 0;
        if is_quiet {
            self.operator.workload.traffic.idle = (0..self.application.spaces.len()).collect();
        }
        self.extend(only.as_ref());
        if let Err(errors) = self.verify() {
            self.faults.insert(format!("refusal: verify failed after extend: {errors}"));
        }
        self.operator.workload.traffic = Traffic::default();
        self.reset_counter(if is_quiet { 1 } else { 3 });
    }

    /// Gives more IDs to one entry, or to those that need them.
    fn extend(&mut self, only: Option<&Entry>) {
        let Application { spaces, .. } = self.application;
        let chosen = only.map_or_else(|| self.announced.entries.clone(), |only| vec![only.clone()]);
        let fed: Vec<_> =
            chosen.iter().flat_map(|entry| self.application.spaces_of(entry)).collect();
        let headroom = match (only, &fed[..]) {
            (Some(_), [space]) if matches!(spaces[*space], Space::Clock) => self.headroom * TICK,
            _ => self.headroom,
        };
        let option = only.map_or_default(|entry| format!("--only {}", entry.name));
        let extend = format!("{EXTEND} --headroom {headroom} {option}");
        let reply = self.change(&extend, |migration, reply| {
            for object in reply.objects() {
                let [first, last] = ["first", "last"].map(|key| object[key].as_i64().unwrap());
                migration.note_range(object["sequence"].as_str().unwrap(), first, last);
            }
            for Entry { name, .. } in &chosen {
                if let Some(range) = reply.numbers_after(name, "the fence now allows the IDs from ")
                {
                    migration.note_range(name, range[0], range[1]);
                } else if reply.says(name, EXHAUSTED) {
                    // The writes during the step may have used up the new range.
                    let [first, last] = migration.operator.terminal.latest_range(name);
                    migration.note_range(name, first, last);
                }
            }
        });
        let is_skipped = reply.is_success && only.is_some() && reply.objects().count() != 1;
        // A named counter that was reset looks like hi/lo in the database. Advancing a hi/lo counter
        // would carry its IDs past the new range, so the only safe result is to ask the operator.
        let is_question = |problem: &&str| {
            problem.contains("may not have moved there, because its IDs have reached")
        };
        let problems = reply.problems();
        let asks = self.features.contains("reset")
            && !problems.is_empty()
            && problems.iter().all(is_question);
        let is_done = (self.is_done(&reply) || asks) && !is_skipped;
        if !is_done && !fed.is_empty() && fed.iter().all(|space| self.can_move(*space)) {
            self.faults.insert(format!("refusal: extend failed: {}", reply.stderr));
        }
    }

    /// Returns whether `extend` must be able to move a space's generator to a new range.
    fn can_move(&self, index: usize) -> bool {
        let space = &self.application.spaces[index];
        !self.application.is_near_limit(index)
            && !self.application.is_indirect(index)
            && (space.is_counted() || matches!(space, Space::Clock))
    }

    /// Notes that `extend` has reserved the IDs from `first` to `last` for the source.
    fn note_range(&mut self, name: &str, first: i64, last: i64) {
        let reserved = self.reserved.entry(name.to_owned()).or_insert(last);
        *reserved = last.max(*reserved);
        let entry = self.announced.entries.iter().find(|entry| entry.name == name).unwrap();
        let workload = &mut self.operator.workload;
        for index in self.application.spaces_of(entry) {
            workload.resume_after(index, first - 1);
            let headroom = match &self.application.spaces[index] {
                // A clock that is still before the range will be rejected on its way there.
                Space::Clock if workload.time_before_step(index) + TICK >= first => {
                    last - workload.time_before_step(index)
                }
                Space::Independent { .. } if workload.continue_after(index, first) => last - first,
                // The range also has the IDs that a counter skips to keep its offset or its pools.
                space if space.is_counted() => self.headroom.min(last - first + 1),
                _ => continue,
            };
            workload.set_headroom(index, headroom);
        }
    }

    fn cut_over(&mut self) -> Result<(), String> {
        let entries = self.announced.entries.clone();
        let (options, chosen) = self.operator.choose_entries(&entries);
        let mut cutover = format!("{CUTOVER} {options}");
        if self.application.engine != Engine::Postgres && self.rng.bool() {
            cutover += " --in-use";
        } else {
            let spaces = chosen.into_iter().flat_map(|entry| self.application.spaces_of(entry));
            self.operator.workload.traffic.idle = spaces.collect();
        }
        // The guide says to stop old instances first, because they hold pools of IDs.
        self.operator.workload.restart();
        let mut reply = self.change(&cutover, Self::note_cutover);
        if !reply.is_success && options.is_empty() && self.application.has_dynamic_trigger() {
            cutover += " --idle";
            self.announced.closes_idle = true;
            reply = self.change(&cutover, Self::note_cutover);
        }
        if !self.is_done(&reply) {
            let errors = reply.stderr;
            self.faults.insert(format!("refusal: cutover failed after a passing verify: {errors}"));
        }
        self.deploy_and_verify(&cutover)
    }

    fn note_cutover(&mut self, reply: &Reply) {
        self.announced.closed.extend(announcement(reply));
    }

    fn roll_back(&mut self) {
        // The guide says to switch the application back to IDs from the source first.
        self.operator.workload.target_ids.iter_mut().for_each(Vec::clear);
        let mut reply = self.change(ROLLBACK, Self::note_rollback);
        if self.operator.confirm_rollback(&reply) {
            reply = self.change(ROLLBACK, Self::note_rollback);
        }
        // Only a generator that `rollback` cannot advance may keep its entry from returning.
        for entry in self.announced.entries.clone() {
            for space in self.application.spaces_of(&entry) {
                let cannot_resume = !self.operator.is_counted(space)
                    || self.operator.workload.has_left_range(space)
                    || self.application.is_near_limit(space)
                        && self.reserved[&entry.name] >= INT_MAX;
                if !cannot_resume {
                    let (name, errors) = (&entry.name, &reply.stderr);
                    self.faults.insert(format!("refusal: {name} was not rolled back: {errors}"));
                }
            }
        }
    }

    fn note_rollback(&mut self, reply: &Reply) {
        for object in reply.objects() {
            let name = object["sequence"].as_str().unwrap();
            let entries = &mut self.announced.entries;
            let Some(at) = entries.iter().position(|entry| entry.name == name) else { continue };
            for space in self.application.spaces_of(&entries.remove(at)) {
                self.operator.workload.resume_after(space, self.reserved[name]);
                if self.application.is_near_limit(space) && self.reserved[name] > INT_MAX {
                    self.faults.insert(format!("{name} was rolled back beyond its column's range"));
                }
            }
        }
    }

    /// Writes to every table with both releases of the application, then looks for duplicates.
    fn work(&mut self, rounds: i64) {
        self.operator.terminal.note(&format!("workload: {rounds} rounds"));
        let Application { tables, shards, .. } = self.application;
        for entry in self.announced.entries.clone() {
            self.allocate_in_bulk(&entry);
            let count = i64::try_from(IDS_PER_TABLE * tables.len()).unwrap();
            let issued: Vec<_> = self.allocate(&entry, count).into_iter().flatten().collect();
            for (table, ids) in issued.chunks(IDS_PER_TABLE).enumerate() {
                // Only `--rows stay` tells `lseq` that the partitions must hold target IDs.
                let has_room = self.operator.rows == Rows::Stay
                    || self.operator.workload.has_room(table, ids[0]);
                if tables[table].is_in(&entry) && has_room && self.rng.bool() {
                    let workload = &mut self.operator.workload;
                    workload.write(self.rng.usize(..*shards), table, Write::InsertTargetId(ids[0]));
                    workload.target_ids[table].extend(&ids[1..]);
                }
            }
            // A target that has escaped from `int` soon passes its limit.
            let mut spaces = self.application.spaces_of(&entry).into_iter();
            if spaces.any(|space| self.application.is_near_limit(space))
                && self.operator.rows == Rows::Move
                && self.rng.u8(..4) == 0
            {
                self.allocate(&entry, 500);
            }
        }
        self.write_rounds(rounds);
        self.judge_rejections(&self.announced.clone(), "the workload");
        (0..self.application.spaces.len()).for_each(|space| self.find_duplicates(space));
    }

    fn write_rounds(&mut self, rounds: i64) {
        let Application { tables, shards, .. } = self.application;
        for _ in 0..rounds {
            for (index, table) in tables.iter().enumerate() {
                for shard in 0..*shards {
                    self.operator.workload.write(shard, index, Write::Insert);
                    if table.audit.is_some() || self.rng.u8(..8) == 0 {
                        self.operator.workload.write(shard, index, Write::Update);
                    }
                }
            }
        }
    }

    /// At first, a busy target may issue more IDs than a large pool or the partitions can hold.
    fn allocate_in_bulk(&mut self, entry: &Entry) {
        if self.reserved.contains_key(&entry.name) {
            return;
        }
        let (application, spaces) = (self.application, self.application.spaces_of(entry));
        if spaces.windows(2).any(|pair| application.share_counter(pair[0], pair[1])) {
            self.features.insert("several counter rows");
        }
        if spaces.iter().any(|space| application.step(*space) == LARGE_POOL) {
            self.features.insert("large pool");
            self.allocate(entry, LARGE_POOL);
        }
        let tables = spaces.iter().flat_map(|space| application.tables_of(*space));
        let bounded: Vec<_> = tables.filter(|table| table.is_bounded).collect();
        if !bounded.is_empty() && bounded.iter().all(|table| table.is_in(entry)) {
            self.features.insert("last partition");
            self.allocate(entry, PARTITION_END);
            if self.operator.rows == Rows::Stay
                && let Err(errors) = self.verify()
            {
                self.faults.insert(format!("refusal: verify failed with a busy target: {errors}"));
            }
        }
    }

    /// Takes IDs from the target: `count` of them, or as many as its sequence has left.
    fn allocate(&mut self, entry: &Entry, mut count: i64) -> Option<RangeInclusive<i64>> {
        if self.operator.rows != Rows::Move {
            let reserved = self.reserved.get(&entry.name).map_or(entry.start - 1, |last| *last);
            count = count.min(entry.max - reserved);
        }
        if count == 0 {
            return None;
        }
        let alloc = format!("alloc {} --count {count} --range --json", entry.name);
        let reply = self.operator.terminal.run(&alloc);
        if !reply.is_success {
            self.faults.insert(format!("unannounced failure: alloc: {}", reply.stderr));
            return None;
        }
        let range = reply.objects().next().unwrap();
        let [first, last] = ["first", "last"].map(|key| range[key].as_i64().unwrap());
        self.reserved.insert(entry.name.clone(), last);
        for space in self.application.spaces_of(entry) {
            self.target_ids.entry((space, entry.name.clone())).or_default().push(first..=last);
        }
        Some(first..=last)
    }

    fn find_duplicates(&mut self, space: usize) {
        let stored = self.operator.workload.source_ids(space);
        if let Some([(id, one), (_, other)]) = stored.windows(2).find(|ids| ids[0].0 == ids[1].0) {
            self.faults.insert(format!("duplicate: shards {one} and {other} both issued {id}"));
        }
        let source: BTreeSet<i64> = stored.into_iter().map(|(id, _)| id).collect();
        // The target would reach the source's IDs sooner or later.
        for entry in self.announced.entries.clone() {
            if let (Some(source), Some(target)) = (source.last(), self.reserved.get(&entry.name))
                && source > target
                && self.application.feeds(&entry, space)
            {
                self.allocate(&entry, (source - target).min(MAX_CATCH_UP));
            }
        }
        let mut issued: Vec<_> = source.into_iter().map(|id| (id..=id, "the source")).collect();
        for ((_, entry), target) in self.target_ids.iter().filter(|((own, _), _)| *own == space) {
            let shared = issued.iter().find_map(|(ids, issuer)| {
                let overlaps = |own: &&RangeInclusive<i64>| {
                    own.start() <= ids.end() && ids.start() <= own.end()
                };
                target.iter().find(overlaps).map(|own| (own.start().max(ids.start()), issuer))
            });
            if let Some((id, issuer)) = shared {
                self.faults.insert(format!("duplicate: {entry} and {issuer} both issued {id}"));
            }
            issued.extend(target.iter().map(|ids| (ids.clone(), "another sequence")));
        }
    }
}
