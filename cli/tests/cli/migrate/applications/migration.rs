//! Takes one application through every step of a migration, and judges what happens.

use std::collections::{BTreeMap, BTreeSet};

use fastrand::Rng;

use super::application::{Application, Dialect, Insert, Table};
use super::operator::Operator;
use super::terminal::{Entry, Reply, Terminal};
use super::workload::{Rejection, Workload, Write};
use crate::env::{TestEnv, ids};
use crate::migrate::server::Session;

const FENCE: &str = "migrate fence plan.toml --measure 1ms --execute --lock-timeout 2m --json";
const CUTOVER: &str = "migrate cutover plan.toml --measure 1ms --execute --lock-timeout 2m --json";
const ROLLBACK: &str = "migrate rollback plan.toml --execute --lock-timeout 2m --json";
const VERIFY: &str = "migrate verify plan.toml";

/// How many rounds of writes go beyond the headroom.
const EXCESS: i64 = 6;
/// The most IDs that the target issues to catch up with a source that has passed it.
const MAX_CATCH_UP: i64 = 10_000;

pub(super) struct Outcome {
    /// The error of a step that ended the migration early.
    pub(super) refusal: Option<String>,
    /// What went wrong after `verify` had passed.
    pub(super) faults: BTreeSet<String>,
    pub(super) transcript: String,
}

pub(super) fn migrate(
    application: &Application,
    env: &TestEnv,
    session: Session,
    mut rng: Rng,
) -> Outcome {
    let mut migration = Migration {
        application,
        workload: Workload::install(application, session, &mut rng),
        operator: Operator { application, terminal: Terminal::new(env), rng: rng.fork() },
        headroom: [8, 16][rng.usize(..2)],
        rng,
        entries: Vec::new(),
        fenced: Announcement::new(),
        closed: Announcement::new(),
        target_ids: BTreeMap::new(),
        faults: BTreeSet::new(),
    };
    let refusal = migration.prepare().and_then(|()| migration.complete()).err();
    let transcript = migration.operator.terminal.transcript();
    Outcome { refusal, faults: migration.faults, transcript }
}

/// The tables whose inserts a step said will fail, by plan entry.
type Announcement = BTreeMap<String, Vec<String>>;

fn announcement(reply: &Reply) -> Announcement {
    let limited = reply.objects().filter(|object| object["filled_by"].is_null());
    let entries = limited.map(|object| {
        let tables = object["tables"].as_array().into_iter().flatten();
        let names = tables.map(|table| table.as_str().unwrap().rsplit('.').next().unwrap());
        (object["sequence"].as_str().unwrap().to_owned(), names.map(str::to_owned).collect())
    });
    entries.collect()
}

struct Migration<'a> {
    application: &'a Application,
    workload: Workload<'a>,
    operator: Operator<'a>,
    rng: Rng,
    headroom: i64,
    /// The plan entries that have not been rolled back.
    entries: Vec<Entry>,
    fenced: Announcement,
    closed: Announcement,
    /// The IDs that the target has issued, by ID space and plan entry.
    target_ids: BTreeMap<(usize, String), BTreeSet<i64>>,
    faults: BTreeSet<String>,
}

impl Migration<'_> {
    fn lseq(&mut self, arguments: &str) -> Reply {
        self.operator.terminal.run(arguments)
    }

    /// Runs every step up to a passing `verify`.
    fn prepare(&mut self) -> Result<(), String> {
        self.operator.plan(self.headroom)?;
        self.workload.set_headroom(self.headroom);
        let lifts_first = self.rng.bool();
        if lifts_first {
            self.operator.lift_table_fences();
        }
        self.lseq("migrate seed plan.toml --execute").ok()?;
        self.fenced = announcement(&self.lseq(FENCE).ok()?);
        if !lifts_first && self.operator.lift_table_fences() {
            self.lseq(FENCE).ok()?;
        }
        self.entries = self.operator.terminal.entries();
        self.deploy_and_verify(FENCE)
    }

    /// Perhaps deploys, then verifies. If that fails, repeats the last `step`, as `verify` advises.
    fn deploy_and_verify(&mut self, step: &str) -> Result<(), String> {
        if self.rng.bool() {
            self.operator.terminal.note("deployed: every trigger was created again");
            self.workload.deploy();
        }
        if !self.lseq(VERIFY).is_success {
            self.lseq(step).ok()?;
            self.lseq(VERIFY).ok()?;
        }
        Ok(())
    }

    /// Runs the workload side by side with the target, after cutover and after rollback.
    fn complete(&mut self) -> Result<(), String> {
        let past_boundary = self.headroom + EXCESS;
        let rounds = if self.rng.bool() { past_boundary } else { 1 };
        self.work(rounds);
        if self.rng.u8(..4) > 0 {
            let cutover = format!("{CUTOVER} {}", self.operator.choose_entries(&self.entries));
            // The guide says to stop old instances first, because they hold pools of IDs.
            self.workload.restart();
            let reply = self.lseq(&cutover);
            self.closed = announcement(&reply);
            if !reply.is_success {
                self.faults.insert("refusal: cutover failed after a passing verify".to_owned());
            }
            self.deploy_and_verify(&cutover)?;
            self.work(past_boundary);
        } else if rounds < past_boundary {
            self.work(past_boundary);
        }
        if self.rng.bool() {
            self.roll_back();
            self.work(EXCESS);
        }
        Ok(())
    }

    fn roll_back(&mut self) {
        let mut replies = vec![self.lseq(ROLLBACK)];
        if self.operator.confirm_rollback(&replies[0].stderr) {
            replies.push(self.lseq(ROLLBACK));
        }
        for object in replies.iter().flat_map(Reply::objects) {
            let name = object["sequence"].as_str().unwrap();
            self.entries.retain(|entry| entry.name != name);
        }
        // Only a generator that `rollback` cannot advance may keep its entry from returning.
        for (index, space) in self.application.spaces.iter().enumerate() {
            let entry = self.entries.iter().find(|entry| self.application.feeds(entry, index));
            if let Some(entry) = entry.filter(|_| space.is_counted()) {
                self.faults.insert(format!("refusal: {} was not rolled back", entry.name));
            }
        }
    }

    /// Writes to every table with both releases of the application, then looks for duplicates.
    fn work(&mut self, rounds: i64) {
        self.operator.terminal.note(&format!("workload: {rounds} rounds"));
        let tables = &self.application.tables;
        for entry in self.entries.clone() {
            let issued = self.allocate(&entry, i64::try_from(tables.len()).unwrap());
            for (table, id) in issued.into_iter().enumerate() {
                if tables[table].is_in(&entry) && self.rng.bool() {
                    self.write(table, Write::InsertTargetId(id));
                }
            }
        }
        for _ in 0..rounds {
            for (index, table) in tables.iter().enumerate() {
                self.write(index, Write::Insert);
                if table.audit.is_some() || self.rng.u8(..8) == 0 {
                    self.write(index, Write::Update);
                }
            }
        }
        (0..self.application.spaces.len()).for_each(|space| self.find_duplicates(space));
    }

    fn allocate(&mut self, entry: &Entry, count: i64) -> Vec<i64> {
        let reply = self.lseq(&format!("alloc {} --count {count}", entry.name)).ok().unwrap();
        let issued = ids(reply.stdout.as_bytes());
        let spaces = 0..self.application.spaces.len();
        for space in spaces.filter(|space| self.application.feeds(entry, *space)) {
            self.target_ids.entry((space, entry.name.clone())).or_default().extend(&issued);
        }
        issued
    }

    fn find_duplicates(&mut self, space: usize) {
        let mut issued = self.workload.source_ids(space).clone();
        // The target would reach the source's IDs sooner or later.
        for entry in self.entries.clone() {
            let target = self.target_ids.get(&(space, entry.name.clone()));
            if let (Some(source), Some(target)) = (issued.last(), target.and_then(BTreeSet::last))
                && source > target
            {
                self.allocate(&entry, (source - target).min(MAX_CATCH_UP));
            }
        }
        let source = issued.clone();
        for ((_, entry), target) in self.target_ids.iter().filter(|((own, _), _)| *own == space) {
            let both = target.intersection(&source).next().map(|id| (id, "the source"));
            let other = || target.intersection(&issued).next().map(|id| (id, "another sequence"));
            if let Some((id, issuer)) = both.or_else(other) {
                self.faults.insert(format!("duplicate: {entry} and {issuer} both issued {id}"));
            }
            issued.extend(target);
        }
    }

    fn write(&mut self, index: usize, write: Write) {
        let Err(Rejection { error, needed }) = self.workload.write(index, write) else { return };
        let table = &self.application.tables[index];
        let is_announced = needed.iter().any(|table| self.may_lack_ids(*table))
            || matches!(write, Write::InsertTargetId(_)) && self.may_reject_target_ids(table);
        if !is_announced {
            let fault = format!("unannounced failure: {write:?} on {}: {error}", table.name);
            self.faults.insert(fault);
        }
    }

    /// Returns whether the source was said to stop issuing IDs for a table by now.
    fn may_lack_ids(&self, index: usize) -> bool {
        let table = &self.application.tables[index];
        let is_in = |announcement: &Announcement| {
            self.entries.iter().any(|entry| {
                let Some(names) = announcement.get(&entry.name) else { return false };
                // For a table that `lseq` cannot connect to a counter, naming the counter must do.
                let is_unknown = table.has_hidden_origin && !table.is_in(entry);
                names.contains(&table.name)
                    || is_unknown && self.application.feeds(entry, table.space)
            })
        };
        // An audit log must stay open, whatever is announced.
        table.insert != Insert::Never && is_in(&self.closed)
            || self.workload.is_out_of_headroom(table.space) && is_in(&self.fenced)
    }

    /// Returns whether the guide says that a table rejects explicit target IDs at this point.
    fn may_reject_target_ids(&self, table: &Table) -> bool {
        self.entries.iter().filter(|entry| table.is_in(entry)).any(|entry| {
            let is_closed = self.closed.contains_key(&entry.name);
            entry.has_table_fence || self.application.dialect != Dialect::Postgres && !is_closed
        })
    }
}
