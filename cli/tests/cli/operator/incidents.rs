//! The ways in which a deployment loses data.

use std::collections::BTreeSet;

use anyhow::Result;
use rustix::process::Signal;

use super::Event;
use super::bounds::Bounds;
use super::deployment::Host;
use super::oracle::{Counter, Evidence, sequence_of};
use super::repairs::Database;
use super::scenario::{INVOICES, ORDINARY, Operator, TICKETS};

/// A copy of the whole store.
#[derive(Clone)]
pub(super) struct Snapshot {
    pub(super) file: String,
    evidence: Evidence,
    /// The sequences that may have been written since.
    changed: BTreeSet<&'static str>,
}

/// What has happened to the store and the hosts.
#[derive(Default)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct History {
    snapshots: Vec<Snapshot>,
    /// Copies of the declared watermark store.
    pub(super) independent_snapshots: Vec<String>,
    /// With claims, the database that has lost data since the last `lseq init`.
    pub(super) behind: Option<Database>,
    /// Whether a dropped sequence has the name of a key, and that drop cannot have been lost.
    pub(super) has_reserved_name: bool,
    /// The sequences that a server may reserve from in the background.
    served: BTreeSet<&'static str>,
    /// The files that `lseq backup` has written, oldest first.
    pub(super) backups: Vec<String>,
    /// Whether a host has lost its watermarks for the current store.
    pub(super) has_lost_host: bool,
    /// The sequences that were revived in the current store.
    pub(super) revived: BTreeSet<&'static str>,
    /// Whether the current store has had its watermark store registered.
    pub(super) is_registered: bool,
    /// A counter that must continue without a gap, and its last ID.
    pub(super) gapless: Option<(Counter, i64)>,
    /// Whether two hosts have run an incomplete recovery of the current store at once.
    pub(super) may_repeat_margin: bool,
    /// The IDs of the unfinished recoveries that a restore has followed.
    pub(super) abandoned: BTreeSet<String>,
    last_number: u32,
}

impl History {
    /// Returns a number that makes a name unique.
    pub(super) fn number(&mut self) -> u32 {
        self.last_number += 1;
        self.last_number
    }

    pub(super) fn note_use(&mut self, sequence: &'static str) {
        for snapshot in &mut self.snapshots {
            snapshot.changed.insert(sequence);
        }
    }

    pub(super) fn note_served(&mut self, sequence: &'static str) {
        self.served.insert(sequence);
        self.note_use(sequence);
    }

    pub(super) fn take_gapless(&mut self, counter: Counter) -> Option<i64> {
        self.gapless.take_if(|(gapless, _)| *gapless == counter).map(|(_, id)| id)
    }
}

impl Operator {
    /// Returns a snapshot that is not tracked, so any sequence counts as changed since.
    pub(super) fn copy_store(&mut self) -> Result<Snapshot> {
        let file = format!("snapshot{}.db", self.history.number());
        self.deployment.copy_store(&file)?;
        Ok(Snapshot { file, evidence: self.oracle.stored(), changed: self.sequences() })
    }

    /// Keeps a snapshot of each database that can be restored later.
    pub(super) fn take_snapshot(&mut self) -> Result<()> {
        let changed = &self.history.served | &self.damaged;
        let snapshot = Snapshot { changed, ..self.copy_store()? };
        self.history.snapshots.push(snapshot);
        if self.deployment.claims() {
            self.take_independent_snapshot()?;
        }
        Ok(())
    }

    /// Discards the snapshots of the previous store or tables, and takes a new one.
    pub(super) fn restart_snapshots(&mut self) -> Result<()> {
        self.history.snapshots.clear();
        self.history.independent_snapshots.clear();
        self.take_snapshot()
    }

    pub(super) fn any_snapshot(&mut self) -> Snapshot {
        self.rng.choice(&self.history.snapshots).unwrap().clone()
    }

    /// Records that the store has only `evidence` left, and may have lost writes to `changed`.
    pub(super) fn note_loss(&mut self, evidence: &Evidence, changed: &BTreeSet<&'static str>) {
        self.oracle.restore(evidence);
        self.forget_unprotected_decisions();
        let is_drop_lost = self.dropped.iter().any(|name| self.oracle.is_drop_lost(name));
        self.events.extend(is_drop_lost.then_some(Event::DropLost));
        for host in self.deployment.serving() {
            for sequence in ORDINARY {
                self.oracle.set_stale(host, sequence);
            }
        }
        for sequence in changed {
            self.history.note_use(sequence);
        }
        self.damaged.extend(changed);
        self.are_keys_stopped &= !changed.contains(TICKETS);
        self.migration.may_be_outdated = true;
    }

    /// Without claims, a loss may undo widenings and free the reserved name.
    fn forget_unprotected_decisions(&mut self) {
        if !self.deployment.claims() {
            self.bounds.values_mut().for_each(Bounds::forget_widenings);
            self.history.has_reserved_name = false;
        }
    }

    /// Returns every sequence of the application.
    pub(super) fn sequences(&self) -> BTreeSet<&'static str> {
        &self.live | &self.dropped
    }

    /// Sets the store back to one of its snapshots.
    pub(super) fn restore(&mut self) -> Result<()> {
        if self.rng.u8(..3) > 0 {
            let snapshot = self.any_snapshot();
            self.restore_online(&snapshot)?;
        } else {
            self.prepare_loss(Database::Store)?;
            self.events.push(Event::FileReplaced);
            let (hosts, snapshot) = (self.stop_servers(), self.any_snapshot());
            self.deployment.replace_file(&snapshot.file)?;
            self.note_loss(&snapshot.evidence, &snapshot.changed);
            self.start_servers(&hosts);
        }
        self.check_reserved_name()
    }

    /// Sets the store back while the servers run.
    pub(super) fn restore_online(&mut self, snapshot: &Snapshot) -> Result<()> {
        self.prepare_loss(Database::Store)?;
        self.events.push(Event::OnlineRestore);
        self.deployment.restore_online(&snapshot.file)?;
        self.note_loss(&snapshot.evidence, &snapshot.changed);
        Ok(())
    }

    /// Restores a snapshot after all clients have stopped and a backup was written.
    pub(super) fn restore_as_planned(&mut self) -> Result<()> {
        self.events.push(Event::PlannedRestore);
        let hosts = self.prepare_planned_change()?;
        self.expect_gapless_key()?;
        self.back_up()?;
        self.restore()?;
        self.recover_from_final_backup()?;
        self.start_servers(&hosts);
        Ok(())
    }

    /// Restores a snapshot into new tables.
    pub(super) fn replace_tables(&mut self) -> Result<()> {
        self.prepare_loss(Database::Store)?;
        self.events.push(Event::TablesReplaced);
        let (hosts, snapshot) = (self.stop_servers(), self.any_snapshot());
        self.expect_gapless_key()?;
        self.deployment.replace_file(&snapshot.file)?;
        self.deployment.relabel_watermarks(self.history.number())?;
        self.recover_new_tables(&snapshot.evidence, &hosts)
    }

    /// Replaces the store with an empty one.
    pub(super) fn lose_store(&mut self) -> Result<()> {
        self.prepare_loss(Database::Store)?;
        self.events.push(Event::StoreLost);
        let hosts = self.stop_servers();
        self.expect_gapless_key()?;
        self.deployment.remove_database(&self.deployment.store_file())?;
        self.deployment.relabel_watermarks(self.history.number())?;
        self.deployment.initialize()?;
        self.history.is_registered = self.deployment.claims();
        self.recover_new_tables(&Evidence::default(), &hosts)
    }

    /// Recovers tables that have only `evidence`, and then starts the servers on `hosts`.
    fn recover_new_tables(&mut self, evidence: &Evidence, hosts: &[Host]) -> Result<()> {
        self.note_loss(evidence, &self.sequences());
        if self.deployment.claims() {
            // The guarantee requires this command after a dropped keyspace.
            self.reconcile()?;
        }
        self.follow_procedure()?;
        self.oracle.forget_drops();
        self.start_servers(hosts);
        self.restart_snapshots()
    }

    pub(super) fn lose_host(&mut self) -> Result<()> {
        let host = self.any_host();
        self.replace_host(host)?;
        self.start_servers(&[host]);
        Ok(())
    }

    /// Replaces a host, together with its watermarks and the memory of its server.
    pub(super) fn replace_host(&mut self, host: Host) -> Result<()> {
        self.events.push(Event::HostLost);
        self.deployment.stop_server(host, Signal::KILL);
        self.deployment.replace_directory(host)?;
        self.oracle.lose_host(host);
        self.history.has_lost_host = true;
        Ok(())
    }

    /// Deletes the row of a sequence or a key, or all rows.
    pub(super) fn lose_row(&mut self, counter: Counter) -> Result<()> {
        self.prepare_loss(Database::Store)?;
        self.events.push(Event::RowLost);
        let sequence = sequence_of(counter);
        let condition = match self.rng.choice([Some(counter), Some(sequence), None]).unwrap() {
            Some(name) => format!(" WHERE name = '{name}'"),
            None => {
                self.damaged.extend(self.sequences());
                String::new()
            }
        };
        self.damaged.insert(sequence);
        self.forget_unprotected_decisions();
        self.migration.may_be_outdated |= self.damaged.contains(INVOICES);
        self.deployment.has_missing_rows = true;
        let store = self.deployment.store_file();
        self.deployment.sql(&store, &format!("DELETE FROM counters{condition}"))?;
        Ok(())
    }
}
