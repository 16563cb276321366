//! Runs one migration of random tables, with concurrent writes and occasional operator mistakes.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fastrand::Rng;
use lamport_seq::__private::open_sequence;
use lamport_seq::StoreHandle;
use lamport_seq::testing::MemoryStore;
use lamport_seq_migrate::{
    Change, Cutover, Decisions, Discover, Discovery, Error, Fence, Plan, Planned, Seed, Source,
    SourceOptions, cutover, discover_with, fence, rollback, seed, verify,
};
use tokio::runtime::Builder;

use super::kinds::Kind;
use crate::env::StopOnDrop;
use crate::migrate::driver::Outcome;
use crate::migrate::engine::Fixture;
use crate::migrate::server::Session;

/// How many IDs each side tries to issue after `verify`.
const IDS: u64 = 120;
const TIMEOUT: Duration = Duration::from_secs(10);

/// A table and the IDs that the source has generated for it.
struct Table {
    name: String,
    kind: &'static Kind,
    generated: Mutex<BTreeSet<i64>>,
}

impl Table {
    fn sql(&self, text: &str, rng: &mut Rng) -> String {
        text.replace("{t}", &self.name).replace("{r}", &rng.u8(..50).to_string())
    }

    /// Inserts a row as the application would, and returns whether the source accepted it.
    fn insert(&self, session: &mut Session, rng: &mut Rng) -> bool {
        let Ok(ids) = session.try_ids(&self.sql(self.kind.insert, rng)) else { return false };
        self.generated.lock().unwrap().extend(ids);
        true
    }

    /// Randomly deletes all rows or inserts an explicit ID beyond the others. Never does both,
    /// since a deleted explicit ID leaves no trace.
    fn add_history(&self, session: &mut Session, rng: &mut Rng) {
        if rng.bool() && self.kind.remembers_deleted_ids() {
            session.run(&format!("DELETE FROM {}", self.name)).unwrap();
        } else if rng.bool() && self.kind.keeps_explicit_ids() {
            let last = self.generated.lock().unwrap().last().copied().unwrap_or(0);
            // `verify` rightly fails if the next ID is taken.
            let id = last + i64::from(rng.u8(1..30).max(2));
            let insert = format!("INSERT INTO {} (id, x) VALUES ({id}, 1)", self.name);
            if session.run(&insert).is_ok() {
                self.generated.lock().unwrap().insert(id);
            }
        }
    }

    fn is_fed_by(&self, planned: &Planned) -> bool {
        // A non-integer column appears in the plan only through its counter.
        let own = format!("{}_s", self.name);
        planned.supply.counter.iter().any(|[_, counter]| *counter == own)
            || planned.supply.columns.iter().any(|[_, table, _]| *table == self.name)
    }
}

/// Migrates tables of some of these kinds, and panics if an ID is duplicated.
pub(super) fn migrate(kinds: &'static [Kind], fixture: &Fixture, number: u64) -> Outcome {
    let mut rng = Rng::with_seed(number);
    let mut session = fixture.session();
    let tables: Vec<Table> = (0..rng.usize(1..5))
        .map(|index| {
            let kind = &kinds[rng.usize(..kinds.len())];
            let table = Table { name: format!("t{index}"), kind, generated: Mutex::default() };
            session.run(&table.sql(kind.create, &mut rng)).unwrap();
            for _ in 0..rng.usize(..20) {
                table.insert(&mut session, &mut rng);
            }
            table.add_history(&mut session, &mut rng);
            table
        })
        .collect();
    let features = tables.iter().map(|table| table.kind.name).collect();
    let stop = AtomicBool::new(false);
    let writes = rng.bool();
    let end = std::thread::scope(|scope| {
        let mut own = rng.fork();
        let (tables, stop) = (&tables, &stop);
        scope.spawn(move || {
            let mut session = fixture.session();
            while writes && !stop.load(Ordering::Relaxed) {
                tables[own.usize(..tables.len())].insert(&mut session, &mut own);
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        // Stops the writer even if the migration panics.
        let _stop = StopOnDrop(stop);
        run_steps(fixture, tables, writes, &mut rng)
    });
    Outcome { refusal: end.err(), features, ..Outcome::default() }
}

/// Runs the migration steps and then issues IDs on both sides.
fn run_steps(
    fixture: &Fixture,
    tables: &[Table],
    writes: bool,
    rng: &mut Rng,
) -> Result<(), String> {
    let describe = |error: Error| error.in_one_line();
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let store = StoreHandle::new(MemoryStore::new());
    let mut source = runtime
        .block_on(Source::connect(&fixture.url(), SourceOptions::default()))
        .map_err(describe)?;
    // Without concurrent writes, the boundary can be very close.
    let head_room = if writes { [60, 4000][rng.usize(..2)] } else { 5 };
    let options = Discover { head_room: Some(head_room), ..Discover::default() };
    let found = runtime.block_on(discover(&mut source, &options)).map_err(describe)?;
    let file = fixture.env().path("plan.toml");
    let mut text = found.to_toml() + &manual_entries(&found.plan, tables, rng);
    let mut may_fail = !found.missing().is_empty();
    if rng.u8(..6) == 0 {
        may_fail = true;
        // Plans of the first release had only counter fences.
        text = text.replace(", fence = \"table\"", "");
    }
    std::fs::write(&file, text).unwrap();
    let mut plan = Plan::read(&file, TIMEOUT).map_err(describe)?;
    let change = Change { execute: true, ..Change::default() };
    let seed_options = Seed { execute: true, ..Seed::default() };
    let report =
        runtime.block_on(seed(&mut plan, &mut source, &store, seed_options)).map_err(describe)?;
    let not_seeded = report.problems.first().map(|problem| format!("; seed: {problem}"));
    // The source may cross the boundary before it is fenced.
    if rng.u8(..4) == 0 {
        may_fail = true;
        let mut session = fixture.session();
        for table in tables {
            for _ in 0..10 {
                table.insert(&mut session, rng);
            }
        }
    }
    // `verify` must notice a skipped fence step.
    if rng.u8(..6) == 0 {
        may_fail = true;
    } else {
        let _ = runtime
            .block_on(fence(&plan, &mut source, &store, change, Duration::ZERO))
            .map_err(describe)?;
    }
    let report = runtime.block_on(verify(&plan, &mut source, &store)).map_err(describe)?;
    if let Some(problem) = report.problems.first() {
        assert!(may_fail || writes, "a correct migration was refused: {problem}");
        return Err(format!("{problem}{}", not_seeded.unwrap_or_default()));
    }
    let fed = tables.iter().map(|table| {
        let planned = plan.sequences.iter().find(|planned| table.is_fed_by(planned));
        let planned =
            planned.unwrap_or_else(|| panic!("the verified plan omits {}", table.kind.name));
        (table, planned)
    });
    let fed: Vec<(&Table, &Planned)> = fed.collect();
    let allows_explicit = |table: &Table, planned: &Planned| {
        planned.fence == Fence::Counter && table.kind.keeps_explicit_ids()
    };
    let only = fed.iter().filter(|(table, planned)| allows_explicit(table, planned));
    let only: Vec<_> = only.map(|(_, planned)| planned.name.clone()).collect();
    let keeps_tables = rng.bool();
    // Only PostgreSQL accepts target IDs before cutover.
    if keeps_tables && !only.is_empty() && plan.source.kind != "postgresql" {
        let options = Cutover { over: Duration::ZERO, in_use: true, only };
        let report = runtime
            .block_on(cutover(&plan, &mut source, &store, change, &options))
            .map_err(describe)?;
        let problems = report.map_or_else(|open| open, |report| report.problems);
        assert!(problems.is_empty(), "cutover failed after verification: {problems:?}");
    }
    let mut session = fixture.session();
    for (table, planned) in fed {
        let issued = runtime.block_on(reserve(&store, planned));
        if keeps_tables && allows_explicit(table, planned) {
            insert_target_ids(table, &issued, &mut session);
        }
        // Keep inserting even after the fence rejects a row.
        for _ in 0..IDS {
            table.insert(&mut session, rng);
        }
        check(table, &issued);
    }
    if rng.bool() {
        let report = runtime
            .block_on(rollback(&plan, &mut source, &store, change, &[]))
            .map_err(describe)?;
        for table in tables {
            let planned = plan.sequences.iter().find(|planned| table.is_fed_by(planned)).unwrap();
            let back = report.done.iter().find(|returned| returned.sequence == planned.name);
            if let Some(back) =
                back.filter(|_| !keeps_tables && table.kind.resumes_after_rollback())
            {
                table.insert(&mut session, rng);
                check_rollback(table, planned, back.reserved);
            }
        }
    }
    Ok(())
}

/// Returns the entries that an operator might add for tables missing from the plan.
fn manual_entries(plan: &Plan, tables: &[Table], rng: &mut Rng) -> String {
    let mut text = String::new();
    for table in tables {
        let is_known = plan.sequences.iter().any(|planned| table.is_fed_by(planned));
        if is_known || rng.u8(..4) == 0 {
            continue;
        }
        let furthest = table.generated.lock().unwrap().last().copied().unwrap_or(0);
        let schema = match &*plan.source.kind {
            "postgresql" => "public".to_owned(),
            "sqlite" => "main".to_owned(),
            _ => plan.source.identity.rsplit('/').next().unwrap().to_owned(),
        };
        let _ = writeln!(
            text,
            "own-{name} = {{ start_value = {start}, furthest = {furthest}, columns = \
             [[\"{schema}\", \"{name}\", \"id\"]], fence = \"table\" }}",
            name = table.name,
            start = furthest + [200, 5000, 1 << 40][rng.usize(..3)],
        );
    }
    text
}

/// Allocates IDs from the target sequence.
async fn reserve(store: &StoreHandle, planned: &Planned) -> BTreeSet<i64> {
    let sequence = open_sequence(store, planned.name.clone()).await.unwrap();
    let mut issued = BTreeSet::new();
    for _ in 0..IDS {
        issued.extend(sequence.next_id().await);
    }
    issued
}

/// Inserts rows with target IDs into the source table.
fn insert_target_ids(table: &Table, issued: &BTreeSet<i64>, session: &mut Session) {
    for id in issued.iter().take(20) {
        let insert = format!("INSERT INTO {} (id, x) VALUES ({id}, 1)", table.name);
        while let Err(problem) = session.run(&insert) {
            // InnoDB resolves a deadlock by aborting one transaction, which must be retried.
            let is_deadlock = problem.contains("try restarting transaction");
            assert!(is_deadlock, "a target ID was rejected in {}: {problem}", table.kind.name);
        }
    }
}

fn check(table: &Table, issued: &BTreeSet<i64>) {
    let generated = table.generated.lock().unwrap();
    let both: Vec<&i64> = generated.intersection(issued).take(5).collect();
    assert!(both.is_empty(), "{}: duplicate IDs: {both:?}", table.kind.name);
}

/// Asserts that the source resumed beyond every reserved ID.
fn check_rollback(table: &Table, planned: &Planned, reserved: i64) {
    let generated = table.generated.lock().unwrap();
    let first = planned.definition.start_value();
    let between = first.min(reserved)..=first.max(reserved);
    let again: Vec<&i64> = generated.range(between).take(5).collect();
    assert!(again.is_empty(), "{}: reissued after rollback: {again:?}", table.kind.name);
}

/// Proposes a plan, and asks for a sequence for each counter that has no known column.
async fn discover(source: &mut Source, options: &Discover) -> Result<Discovery, Error> {
    let mut decisions = Decisions::default();
    let found = discover_with(source, options, &decisions).await?;
    let plan = found.to_toml();
    let undecided = plan.lines().filter_map(|line| line.strip_prefix("# UNDECIDED: "));
    let counters = undecided.filter(|path| path.split('.').count() == 2);
    decisions.independent.extend(counters.map(str::to_owned));
    if decisions.independent.is_empty() {
        return Ok(found);
    }
    discover_with(source, options, &decisions).await
}
