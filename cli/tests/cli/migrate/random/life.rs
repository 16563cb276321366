//! One migration, from tables that chance has made to ids on both sides.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use fastrand::Rng;
use lamport_seq::testing::MemoryStore;
use lamport_seq::{Sequence, StoreHandle};
use lamport_seq_migrate::{
    Change, Cutover, Discover, Error, Fence, Plan, Planned, Seed, Source, SourceOptions, cutover,
    discover, fence, rollback, seed, verify,
};
use tokio::runtime::Builder;

use super::super::server::Session;
use super::Place;
use super::kinds::Kind;

/// How many ids each side gives after `verify`: more than any head-room.
const IDS: u64 = 120;
const PATIENCE: Duration = Duration::from_secs(10);

/// What a migration came to.
pub(super) enum End {
    /// `verify` was content, and no id was on both sides.
    Verified,
    /// A step refused, or `verify` found something.
    Refused(String),
}

/// A table, and the ids that its database has made.
struct Table {
    name: String,
    kind: &'static Kind,
    made: Mutex<BTreeSet<i64>>,
}

impl Table {
    fn sql(&self, text: &str, rng: &mut Rng) -> String {
        text.replace("{t}", &self.name).replace("{r}", &rng.u8(..50).to_string())
    }

    /// A row as the application writes it; whether the database took it.
    fn insert(&self, session: &mut Session, rng: &mut Rng) -> bool {
        let Ok(ids) = session.try_ids(&self.sql(self.kind.insert, rng)) else { return false };
        self.made.lock().unwrap().extend(ids);
        true
    }

    /// What happens to tables: all rows are deleted, or somebody writes one by hand, beyond all others. Nothing remembers
    /// one that was written by hand and deleted.
    fn age(&self, session: &mut Session, rng: &mut Rng) {
        if rng.bool() && self.kind.remembers() {
            session.run(&format!("DELETE FROM {}", self.name)).unwrap();
        } else if rng.bool() && self.kind.takes_ids() {
            let last = self.made.lock().unwrap().last().copied().unwrap_or(0);
            let id = last + i64::from(rng.u8(1..30));
            let insert = format!("INSERT INTO {} (id, x) VALUES ({id}, 1)", self.name);
            if session.run(&insert).is_ok() {
                self.made.lock().unwrap().insert(id);
            }
        }
    }

    fn is_fed_by(&self, planned: &Planned) -> bool {
        // A column that holds no whole numbers is known by its counter alone.
        let own = format!("{}_s", self.name);
        planned.supply.counter.iter().any(|[_, counter]| *counter == own)
            || planned.supply.columns.iter().any(|[_, table, _]| *table == self.name)
    }
}

pub(super) fn live(kinds: &'static [Kind], place: &Place<'_>, number: u64) -> End {
    let mut rng = Rng::with_seed(number);
    let mut session = (place.session)();
    let tables: Vec<Table> = (0..rng.usize(1..5))
        .map(|index| {
            let kind = &kinds[rng.usize(..kinds.len())];
            let table = Table { name: format!("t{index}"), kind, made: Mutex::default() };
            session.run(&table.sql(kind.create, &mut rng)).unwrap();
            for _ in 0..rng.usize(..20) {
                table.insert(&mut session, &mut rng);
            }
            table.age(&mut session, &mut rng);
            table
        })
        .collect();
    let told = tables.iter().map(|table| table.kind.name).collect::<Vec<_>>().join(", ");
    let is_over = AtomicBool::new(false);
    let writes = rng.bool();
    let end = std::thread::scope(|scope| {
        let mut own = rng.fork();
        let (tables, is_over) = (&tables, &is_over);
        scope.spawn(move || {
            let mut session = (place.session)();
            while writes && !is_over.load(Ordering::Relaxed) {
                tables[own.usize(..tables.len())].insert(&mut session, &mut own);
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        // Also when this panics.
        let _over = Over(is_over);
        carry_out(place, tables, writes, &mut rng)
    });
    match end {
        Ok(()) => End::Verified,
        Err(why) => End::Refused(format!("{told}: {why}")),
    }
}

/// Ends the writer.
struct Over<'a>(&'a AtomicBool);

impl Drop for Over<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// All steps, and then both sides give ids. The error says what kept it from that.
fn carry_out(
    place: &Place<'_>,
    tables: &[Table],
    writes: bool,
    rng: &mut Rng,
) -> Result<(), String> {
    let told = |error: Error| error.in_one_line();
    let runtime = Builder::new_multi_thread().worker_threads(1).enable_all().build().unwrap();
    let store = StoreHandle::new(MemoryStore::new());
    let mut source =
        runtime.block_on(Source::connect(&place.url, SourceOptions::default())).map_err(told)?;
    // Where nobody writes meanwhile, the line can be drawn right behind the source.
    let head_room = if writes { [60, 4000][rng.usize(..2)] } else { 5 };
    let options = Discover { head_room: Some(head_room), ..Discover::default() };
    let found = runtime.block_on(discover(&mut source, options)).map_err(told)?;
    let file = place.env.path("plan.toml");
    let mut text = found.to_toml() + &by_hand(&found.plan, tables, rng);
    if rng.u8(..6) == 0 {
        // As in a plan of the first release, which knew counters alone.
        text = text.replace(", fence = \"table\"", "");
    }
    std::fs::write(&file, text).unwrap();
    let mut plan = Plan::read(&file, PATIENCE).map_err(told)?;
    let change = Change { execute: true, ..Change::default() };
    let consent = Seed { execute: true, ..Seed::default() };
    let report = runtime.block_on(seed(&mut plan, &mut source, &store, consent)).map_err(told)?;
    let not_seeded = report.problems.first().map(|problem| format!("; seed: {problem}"));
    // Before there is a fence, the source may come to the line.
    if rng.u8(..4) == 0 {
        let mut session = (place.session)();
        for table in tables {
            for _ in 0..10 {
                table.insert(&mut session, rng);
            }
        }
    }
    // Some forget it, and `verify` has to notice.
    if rng.u8(..6) > 0 {
        runtime
            .block_on(fence(&plan, &mut source, &store, change, Duration::ZERO))
            .map_err(told)?;
    }
    let report = runtime.block_on(verify(&plan, &mut source, &store)).map_err(told)?;
    if let Some(problem) = report.problems.first() {
        return Err(format!("{problem}{}", not_seeded.unwrap_or_default()));
    }
    let fed = tables.iter().map(|table| {
        let planned = plan.sequences.iter().find(|planned| table.is_fed_by(planned));
        let planned = planned
            .unwrap_or_else(|| panic!("`verify` is content, and {} was left out", table.kind.name));
        (table, planned)
    });
    let fed: Vec<(&Table, &Planned)> = fed.collect();
    let is_brought = |table: &Table, planned: &Planned| {
        planned.fence == Fence::Counter && table.kind.takes_ids()
    };
    let only = fed.iter().filter(|(table, planned)| is_brought(table, planned));
    let only: Vec<_> = only.map(|(_, planned)| planned.name.clone()).collect();
    let stays = rng.bool();
    // PostgreSQL takes such rows side by side with its own.
    if stays && !only.is_empty() && plan.source.kind != "postgresql" {
        let options = Cutover { over: Duration::ZERO, in_use: true, only };
        let report = runtime
            .block_on(cutover(&plan, &mut source, &store, change, &options))
            .map_err(told)?;
        let problems = report.map_or_else(|open| open, |report| report.problems);
        assert!(problems.is_empty(), "`verify` was content: {problems:?}");
    }
    let mut session = (place.session)();
    for (table, planned) in fed {
        let given = runtime.block_on(reserve(&store, planned));
        if stays && is_brought(table, planned) {
            bring(table, &given, &mut session);
        }
        // The source gives all that it can, and tries again where it is refused.
        for _ in 0..IDS {
            table.insert(&mut session, rng);
        }
        check(table, &given);
    }
    if rng.bool() {
        let report =
            runtime.block_on(rollback(&plan, &mut source, &store, change, &[])).map_err(told)?;
        for table in tables {
            let planned = plan.sequences.iter().find(|planned| table.is_fed_by(planned)).unwrap();
            let back = report.done.iter().find(|returned| returned.sequence == planned.name);
            if let Some(back) = back.filter(|_| !stays && table.kind.goes_on()) {
                table.insert(&mut session, rng);
                check_back(table, planned, back.reserved);
            }
        }
    }
    Ok(())
}

/// What an operator writes into the plan for tables that it does not know, if he sees to them.
fn by_hand(plan: &Plan, tables: &[Table], rng: &mut Rng) -> String {
    let mut text = String::new();
    for table in tables {
        let is_known = plan.sequences.iter().any(|planned| table.is_fed_by(planned));
        if is_known || rng.u8(..4) == 0 {
            continue;
        }
        let furthest = table.made.lock().unwrap().last().copied().unwrap_or(0);
        let schema = match &*plan.source.kind {
            "postgresql" => "public".to_owned(),
            "sqlite" => "main".to_owned(),
            _ => plan.source.identity.rsplit('/').next().unwrap().to_owned(),
        };
        let _ = writeln!(
            text,
            "own-{name} = {{ start_value = {start}, furthest = {furthest}, columns = [[\"{schema}\", \"{name}\", \"id\"]], fence = \"table\" }}",
            name = table.name,
            start = furthest + [200, 5000, 1 << 40][rng.usize(..3)],
        );
    }
    text
}

/// Ids of the new side.
async fn reserve(store: &StoreHandle, planned: &Planned) -> BTreeSet<i64> {
    let sequence = Sequence::open(store, planned.name.clone()).await.unwrap();
    let mut given = BTreeSet::new();
    for _ in 0..IDS {
        given.extend(sequence.next_id().await);
    }
    given
}

/// Rows of the new side whose table stays where it is: they bring their ids.
fn bring(table: &Table, given: &BTreeSet<i64>, session: &mut Session) {
    for id in given.iter().take(20) {
        let insert = format!("INSERT INTO {} (id, x) VALUES ({id}, 1)", table.name);
        while let Err(problem) = session.run(&insert) {
            // Of two that wait for each other's row, InnoDB stops one and tells it to begin anew.
            let is_stopped = problem.contains("try restarting transaction");
            assert!(
                is_stopped,
                "a row of the new side is refused in {}: {problem}",
                table.kind.name
            );
        }
    }
}

fn check(table: &Table, given: &BTreeSet<i64>) {
    let made = table.made.lock().unwrap();
    let both: Vec<&i64> = made.intersection(given).take(5).collect();
    assert!(both.is_empty(), "{}: on both sides: {both:?}", table.kind.name);
}

/// The source goes on beyond all that was reserved.
fn check_back(table: &Table, planned: &Planned, reserved: i64) {
    let made = table.made.lock().unwrap();
    let first = planned.definition.start_value();
    let between = first.min(reserved)..=first.max(reserved);
    let again: Vec<&i64> = made.range(between).take(5).collect();
    assert!(again.is_empty(), "{}: again after the way back: {again:?}", table.kind.name);
}
