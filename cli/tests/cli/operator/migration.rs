//! Migrates the table `invoices` from a SQLite source, rolls back, and migrates it again.

use anyhow::{Context as _, Result, ensure};

use super::Event;
use super::deployment::{Host, SOURCE};
use super::oracle::Client;
use super::scenario::{INVOICES, Operator};

pub(super) const HEADROOM: i64 = 100;
const STORE_KEY: &str = "store = ";

#[derive(Clone, Copy, Default, PartialEq)]
enum Phase {
    #[default]
    NoPlan,
    Fenced,
    CutOver,
}

#[derive(Default)]
pub(super) struct Migration {
    phase: Phase,
    plans: usize,
    /// Whether the store has lost data or moved since the plan was seeded.
    pub(super) may_be_outdated: bool,
    /// Whether a recovery has added its margin since the rollback, and the source has yet to pass it.
    pub(super) may_be_past_source: bool,
}

impl Migration {
    pub(super) fn is_rolled_back(&self) -> bool {
        self.plans > 0 && self.phase == Phase::NoPlan
    }

    fn plan(&self) -> String {
        format!("plan{}.toml", self.plans)
    }

    fn command(&self, step: &str) -> String {
        format!("migrate {step} {} --execute", self.plan())
    }
}

impl Operator {
    /// Takes the next step of the migration, between two inserts at the source.
    pub(super) fn migrate(&mut self) -> Result<()> {
        if self.migration.plans == 0 {
            let table = format!("CREATE TABLE {INVOICES} (id INTEGER PRIMARY KEY AUTOINCREMENT)");
            self.deployment.sql(SOURCE, &table)?;
        }
        self.insert()?;
        let host = self.any_host();
        match (self.migration.phase, self.rng.u8(..3)) {
            (Phase::NoPlan, _) => self.seed_and_fence(host),
            (_, 0) => self.verify(host),
            (Phase::Fenced, 1) => self.cut_over(host),
            _ => self.roll_back(host),
        }?;
        self.insert()
    }

    fn insert(&mut self) -> Result<()> {
        let insert = format!("INSERT INTO {INVOICES} DEFAULT VALUES RETURNING id");
        match self.deployment.sql(SOURCE, &insert) {
            Ok(id) => self.oracle.issue(Client::Source, INVOICES, id.context("no ID")?),
            Err(error) => {
                ensure!(self.migration.phase == Phase::CutOver, "the source refuses: {error}");
                Ok(())
            }
        }
    }

    fn discover(&mut self, host: Host) -> Result<()> {
        let command =
            format!("migrate discover --headroom {HEADROOM} -o {}", self.migration.plan());
        self.deployment.succeed(host, &command).map(drop)
    }

    /// Moves the source past the IDs that a message names, and replaces the unseeded plan.
    pub(super) fn advance_source(&mut self, host: Host, message: &str) -> Result<()> {
        let (before, _) = message.split_once(", but the source").context("no IDs are named")?;
        let last: i64 = before.rsplit(' ').next().unwrap().parse()?;
        self.deployment.sql(SOURCE, &format!("UPDATE sqlite_sequence SET seq = {last}"))?;
        self.migration.may_be_past_source = false;
        self.deployment.remove(&self.migration.plan())?;
        self.discover(host)
    }

    /// Copies the `store` line that a message quotes into the plan.
    pub(super) fn update_plan(&mut self, message: &str) -> Result<()> {
        let line = message.split('`').find(|quoted| quoted.starts_with(STORE_KEY)).unwrap();
        self.deployment.replace_line(&self.migration.plan(), STORE_KEY, line)
    }

    fn seed_and_fence(&mut self, host: Host) -> Result<()> {
        self.migration.plans += 1;
        self.discover(host)?;
        let seeded = self.insist(host, INVOICES, &self.migration.command("seed"))?;
        let (_, start) = seeded.split_once("starts at ").context("no start is named")?;
        let start: i64 = start.split(';').next().unwrap().parse()?;
        self.oracle.leave_to_source(host, INVOICES, start - HEADROOM..start);
        self.oracle.hand_over(INVOICES, Client::Source, Client::Command(host));
        self.return_to_service(INVOICES);
        // `docs/guides/migration.md` says to restart the clients of a sequence that is seeded
        // again.
        if self.migration.plans > 1 {
            let hosts = self.stop_servers();
            self.start_servers(&hosts);
        }
        self.insist(host, INVOICES, &self.migration.command("fence --measure 1ms"))?;
        self.migration.may_be_past_source = false;
        self.migration.phase = Phase::Fenced;
        Ok(())
    }

    fn verify(&mut self, host: Host) -> Result<()> {
        let command = format!("migrate verify {}", self.migration.plan());
        self.attempt(host, INVOICES, &command).map(drop)
    }

    fn cut_over(&mut self, host: Host) -> Result<()> {
        let command = self.migration.command("cutover --measure 1ms");
        if self.attempt(host, INVOICES, &command)?.is_some() {
            self.events.push(Event::Cutover);
            self.migration.phase = Phase::CutOver;
        }
        Ok(())
    }

    fn roll_back(&mut self, host: Host) -> Result<()> {
        // `docs/reference/migration-reference.md`: other hosts may hold evidence that this one
        // cannot see.
        if self.damaged.contains(INVOICES) && !self.deployment.has_independent_store() {
            self.follow_procedure()?;
        }
        self.insist(host, INVOICES, &self.migration.command("rollback"))?;
        self.events.push(Event::MigrationRolledBack);
        self.oracle.hand_over(INVOICES, Client::Command(host), Client::Source);
        self.migration.phase = Phase::NoPlan;
        self.retire(host, INVOICES);
        Ok(())
    }
}
