//! The procedures of `docs/guides/recovery.md`.

use std::collections::BTreeMap;

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Event;
use super::deployment::{Host, IS_CURRENT};
use super::recover::{Answer, Run};
use super::scenario::{KEYS, Operator, TICKETS, counters};
use crate::env::lock_schema;

impl Operator {
    /// Writes a backup. That may be refused only after a loss.
    pub(super) fn back_up(&mut self) -> Result<()> {
        let (host, file) = (self.any_host(), format!("backup{}", self.history.number()));
        let command = if *IS_CURRENT { format!("backup {file}") } else { "--json list".to_owned() };
        let output = self.deployment.lseq(host, &command)?;
        if !*IS_CURRENT {
            self.deployment.redirect(&output, &file);
        }
        ensure!(output.is_success || !self.damaged.is_empty(), "false alarm: the backup failed");
        self.history.backups.extend(output.is_success.then_some(file));
        Ok(())
    }

    /// Follows the procedure after an unplanned loss of data.
    pub(super) fn follow_procedure(&mut self) -> Result<()> {
        self.deployment.log("# The recovery procedure".to_owned());
        let host = self.any_host();
        let servers = if self.rng.bool() { self.stop_servers() } else { Vec::new() };
        self.drop_again(host)?;
        if !self.deployment.has_independent_store {
            for host in self.deployment.hosts.clone() {
                self.publish(host)?;
            }
        }
        let mut run = Run::new(host, self.answer(true));
        if self.rng.u8(..4) > 0 {
            run.backup = self.rng.choice(&self.history.backups).cloned();
        }
        // A lost host is a reason for `--incomplete` even if the command finds no loss.
        run.is_answered = run.answer == Answer::Incomplete || self.rng.bool();
        self.recover(&mut run)?;
        self.conclude(&run)?;
        self.start_servers(&servers);
        self.resume(host)
    }

    /// Recovers from the latest backup, which was written after all clients had stopped.
    pub(super) fn recover_from_final_backup(&mut self) -> Result<()> {
        if !*IS_CURRENT {
            return self.follow_procedure();
        }
        let mut run = Run::new(self.any_host(), Answer::Complete);
        (run.backup, run.is_answered) = (self.history.backups.last().cloned(), true);
        self.drop_again(run.host)?;
        self.recover(&mut run)?;
        self.conclude(&run)?;
        self.resume(run.host)
    }

    /// Runs the `lseq recover` command that a refusal of `sequence` recommends. The other hosts have
    /// not published.
    pub(super) fn recover_as_advised(
        &mut self,
        host: Host,
        sequence: &'static str,
        command: &str,
    ) -> Result<()> {
        let mut run = Run::new(host, self.answer(false));
        let arguments = command.split(' ').skip(1).filter(|word| *word != "--execute");
        run.arguments = arguments.map(str::to_owned).collect();
        self.recover(&mut run)?;
        self.oracle.publish(host, sequence);
        let is_whole = run.arguments.iter().all(|word| word.starts_with("--"));
        if is_whole && (run.is_answered || self.deployment.has_independent_store) {
            self.conclude(&run)?;
            self.resume(host)?;
        } else if self.deployment.has_independent_store && self.live.contains(sequence) {
            self.confirm_service(sequence)?;
        }
        Ok(())
    }

    /// Returns a truthful answer to whether the evidence is complete.
    fn answer(&self, have_hosts_published: bool) -> Answer {
        let is_complete = have_hosts_published && !self.history.has_lost_host;
        if is_complete || self.deployment.has_independent_store {
            Answer::Complete
        } else {
            Answer::Incomplete
        }
    }

    /// Recovers from any loss and stops all servers. Returns their hosts.
    pub(super) fn prepare_planned_change(&mut self) -> Result<Vec<Host>> {
        let hosts = self.stop_servers();
        if !self.damaged.is_empty() {
            self.follow_procedure()?;
        }
        Ok(hosts)
    }

    /// Uses a key, which must continue without a gap if the next recovery has complete evidence.
    pub(super) fn expect_gapless_key(&mut self) -> Result<()> {
        if *IS_CURRENT && self.damaged.is_empty() && self.live.contains(TICKETS) {
            let (host, key) = (self.any_host(), self.rng.choice(KEYS).unwrap());
            self.history.gapless = Some((key, self.probe(host, key)?));
        }
        Ok(())
    }

    /// Moves all sequences to the store `target`.
    pub(super) fn move_store(&mut self, target: String) -> Result<()> {
        self.events.push(Event::Move);
        let (servers, host) = (self.prepare_planned_change()?, self.any_host());
        let sequence = *self.rng.choice(&self.live).unwrap();
        let counter = self.rng.choice(counters(sequence)).unwrap();
        self.history.gapless = Some((counter, self.probe(host, counter)?));
        let command = format!("move --to {target}{}", self.deployment.creation_options());
        let schema_lock = self.deployment.is_cluster().then(lock_schema);
        self.deployment.succeed(host, &command)?;
        let command = format!("{command} --execute --wait 0s");
        if !self.interrupt(host, &command, Event::MoveKilled)? {
            self.deployment.succeed(host, &command)?;
        }
        drop(schema_lock);
        let other = self.any_host();
        let output = self.deployment.lseq(other, &format!("alloc {counter}"))?;
        ensure!(!output.is_success, "the old store still issues {counter}");
        self.deployment.configure(target);
        self.history.has_lost_host = false;
        self.migration.may_be_outdated = true;
        // The other hosts' watermarks belong to the old store.
        for other in self.deployment.hosts.clone().into_iter().filter(|other| *other != host) {
            self.oracle.lose_host(other);
        }
        self.start_servers(&servers);
        self.resume(host)
    }

    /// Repeats each drop. This is refused if the drop has survived or the row is missing.
    fn drop_again(&mut self, host: Host) -> Result<()> {
        for name in self.dropped.clone() {
            self.deployment.lseq(host, &format!("drop {name} --yes"))?;
        }
        Ok(())
    }

    fn publish(&mut self, host: Host) -> Result<()> {
        let output = self.deployment.lseq(host, "recover --publish")?;
        if !output.is_success {
            ensure!(output.text.contains("--all-watermarks"), "dead end: {host} cannot publish");
            self.deployment.succeed(host, "recover --publish --all-watermarks")?;
        }
        Ok(())
    }

    /// Compares the recovered sequences with those that the application has, and corrects them.
    fn conclude(&mut self, run: &Run) -> Result<()> {
        let mut is_dropped = BTreeMap::new();
        for line in self.deployment.succeed(run.host, "--json list")?.lines() {
            let row: Value = serde_json::from_str(line)?;
            let name = row["sequence"].as_str().context("no name")?;
            is_dropped.insert(name.to_owned(), row["retired"] == true);
        }
        for name in self.sequences() {
            match is_dropped.get(name) {
                None => {
                    let arguments = self.describe(name);
                    self.recover(&mut run.only(name, &arguments))?;
                }
                Some(true) if self.live.contains(name) => {
                    self.recover(&mut run.only(name, "--revive"))?;
                }
                Some(_) => {}
            }
        }
        self.drop_again(run.host)
    }

    /// Returns the options that restore a sequence that no source knows.
    pub(super) fn describe(&mut self, sequence: &'static str) -> String {
        let definition = self.definition(sequence);
        if sequence == TICKETS {
            format!("{definition} --increment 1 {}", self.list_keys())
        } else {
            format!("{definition} --above {}", self.stored_id(sequence))
        }
    }

    /// Checks the final conditions of a procedure, and that every client works again.
    fn resume(&mut self, host: Host) -> Result<()> {
        self.deployment.has_missing_rows = false;
        self.deployment.succeed(host, "list")?;
        for name in self.dropped.clone() {
            let output = self.deployment.lseq(host, &format!("alloc {}", counters(name)[0]))?;
            ensure!(!output.is_success, "{name} is in service although it was dropped");
        }
        // On a cluster, `doctor` also judges the servers' settings.
        if !self.deployment.is_cluster() {
            self.deployment.succeed(host, "doctor")?;
        }
        self.events.push(Event::ProcedureFollowed);
        self.oracle.complete_recovery();
        self.damaged.clear();
        self.live.clone().into_iter().try_for_each(|sequence| self.confirm_service(sequence))
    }
}
