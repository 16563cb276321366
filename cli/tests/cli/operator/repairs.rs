//! With claims, lets the two databases lose data in turn and repair each other.

use std::time::Duration;

use anyhow::{Result, bail, ensure};

use super::Event;
use super::oracle::{Counter, sequence_of};
use super::scenario::Operator;

/// How often `lseq doctor` runs before the servers must have repaired a loss.
const DOCTOR_POLLS: usize = 20;
const DOCTOR_INTERVAL: Duration = Duration::from_secs(4);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Database {
    Store,
    Independent,
}

impl Operator {
    /// Repairs the other database, because the guarantee does not cover a loss in both.
    pub(super) fn prepare_loss(&mut self, database: Database) -> Result<()> {
        if self.history.behind.is_some_and(|behind| behind != database) {
            self.events.push(Event::LossesInTurn);
            self.reconcile()?;
        }
        self.history.behind = self.deployment.claims().then_some(database);
        Ok(())
    }

    /// Runs `lseq init`, which must repair either database. No client helps it by using a sequence.
    pub(super) fn reconcile(&mut self) -> Result<()> {
        let host = self.any_host();
        if !self.interrupt(host, "init", Event::CommandKilled)? {
            self.deployment.succeed(host, "init")?;
        }
        self.note_reconciled();
        Ok(())
    }

    /// Records that neither database lacks anything.
    pub(super) fn note_reconciled(&mut self) {
        for sequence in std::mem::take(&mut self.damaged) {
            self.history.note_use(sequence);
        }
        self.history.behind = None;
        self.deployment.has_missing_rows = false;
        self.oracle.reconcile(self.deployment.has_independent_store());
    }

    pub(super) fn take_independent_snapshot(&mut self) -> Result<String> {
        let file = format!("snapshot{}.db", self.history.number());
        self.deployment.copy(&self.deployment.independent_file(), &file)?;
        self.history.independent_snapshots.push(file.clone());
        Ok(file)
    }

    /// Sets the watermark store back to one of its snapshots.
    pub(super) fn restore_independent_store(&mut self) -> Result<()> {
        self.prepare_loss(Database::Independent)?;
        self.events.push(Event::IndependentStoreRestored);
        let snapshot = self.rng.choice(&self.history.independent_snapshots).unwrap();
        self.deployment.restore(&self.deployment.independent_file(), snapshot)?;
        self.watch_servers()
    }

    /// Deletes the watermark store. Clients must refuse until `lseq init` has filled a new one.
    pub(super) fn lose_independent_store(&mut self, counter: Counter) -> Result<()> {
        self.prepare_loss(Database::Independent)?;
        self.events.push(Event::IndependentStoreLost);
        let (servers, host) = (self.stop_servers(), self.any_host());
        self.deployment.remove_database(&self.deployment.independent_file())?;
        let output = self.deployment.lseq(host, &format!("alloc {counter}"))?;
        ensure!(!output.is_success, "{counter} is issued without the watermark store");
        self.reconcile()?;
        self.restart_independent_snapshots()?;
        self.start_servers(&servers);
        Ok(())
    }

    /// Discards the snapshots of the previous watermark store, and takes one of the current one.
    pub(super) fn restart_independent_snapshots(&mut self) -> Result<()> {
        self.history.independent_snapshots.clear();
        if self.deployment.claims() {
            self.take_independent_snapshot()?;
        }
        Ok(())
    }

    /// Lets either database lose only the last command, as a failover would.
    pub(super) fn lose_last_command(&mut self, counter: Counter) -> Result<()> {
        self.events.push(Event::ShortLoss);
        if self.rng.bool() {
            self.prepare_loss(Database::Store)?;
            let snapshot = self.copy_store()?;
            self.change_sequence(counter)?;
            self.restore_online(&snapshot)?;
        } else {
            self.prepare_loss(Database::Independent)?;
            let snapshot = self.take_independent_snapshot()?;
            self.change_sequence(counter)?;
            self.prepare_loss(Database::Independent)?;
            self.deployment.restore(&self.deployment.independent_file(), &snapshot)?;
        }
        self.watch_servers()
    }

    fn change_sequence(&mut self, counter: Counter) -> Result<()> {
        let sequence = sequence_of(counter);
        match self.rng.u8(..6) {
            0 => self.drop_sequence(sequence),
            1 => self.advance(counter),
            2 | 3 if self.is_bounded(sequence) => self.alter(sequence),
            _ => self.allocate(counter),
        }
    }

    /// Sometimes checks that the running servers repair a loss by themselves.
    pub(super) fn watch_servers(&mut self) -> Result<()> {
        if !self.deployment.claims() || self.deployment.serving().is_empty() || self.rng.bool() {
            return Ok(());
        }
        let host = self.any_host();
        for _ in 0..DOCTOR_POLLS {
            self.deployment.sleep(DOCTOR_INTERVAL);
            if self.deployment.lseq(host, "doctor")?.is_success {
                self.events.push(Event::RepairedByServer);
                return Ok(());
            }
        }
        bail!("no repair: the servers have left {:?} behind", self.history.behind)
    }
}
