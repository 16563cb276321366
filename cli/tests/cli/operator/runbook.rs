//! The procedure of `docs/recovery.md`.

use std::collections::BTreeSet;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::{Value, from_str};

use super::Event;
use super::advice::MAX_ROUNDS;
use super::deployment::Host;
use super::scenario::{Operator, TICKETS, counters};

const LIST: &str = "sequences.json";
const KEY_LIST: &str = "tickets.csv";

impl Operator {
    /// Follows the procedure after an unplanned loss of data.
    pub(super) fn recover_from_crash(&mut self) -> Result<()> {
        self.deployment.log("# The procedure after a crash".to_owned());
        let host = self.any_host();
        self.drop_again(host)?;
        // The evidence will be complete, so the margin must not be what prevents duplicates.
        let options = if self.rng.bool() { " --margin 0" } else { "" };
        self.publish()?;
        self.recover(host, &format!("recover{options}"))?;
        self.resume(host)
    }

    /// Follows the procedure for a planned restore.
    pub(super) fn restore_as_planned(&mut self) -> Result<()> {
        self.events.push(Event::PlannedRestore);
        self.deployment.log("# The procedure for a planned restore".to_owned());
        let (host, servers) = (self.any_host(), self.stop_servers());
        let mut listed = self.save_lists(host)?;
        if listed.is_none() {
            ensure!(!self.damaged.is_empty(), "false alarm: the lists cannot be saved");
            self.publish()?;
            self.recover(host, "recover")?;
            listed = self.save_lists(host)?;
        }
        let listed = listed.context("dead end: the lists cannot be saved")?;
        self.restore()?;
        self.drop_again(host)?;
        self.publish()?;
        if listed.contains(TICKETS) {
            self.recover(host, &format!("recover {TICKETS} --from {LIST} --keys {KEY_LIST}"))?;
        }
        let options = if listed.is_empty() { String::new() } else { format!(" --from {LIST}") };
        self.recover(host, &format!("recover{options}"))?;
        self.start_servers(&servers);
        self.resume(host)
    }

    /// Follows the procedure for a move.
    pub(super) fn move_store(&mut self) -> Result<()> {
        self.events.push(Event::Move);
        self.deployment.log("# The procedure for a move".to_owned());
        let (host, servers) = (self.any_host(), self.stop_servers());
        self.drop_again(host)?;
        self.publish()?;
        self.recover(host, "recover")?;
        for name in self.live.clone() {
            self.deployment.succeed(host, &format!("drop {name} --yes"))?;
        }
        let listed = self.save_lists(host)?.context("dead end: the lists cannot be saved")?;
        self.deployment.switch_to_new_store()?;
        for name in listed {
            let keys = if name == TICKETS { format!(" --keys {KEY_LIST}") } else { String::new() };
            self.recover(host, &format!("recover {name} --from {LIST}{keys} --revive --margin 0"))?;
        }
        self.drop_again(host)?;
        self.migration.may_be_outdated = true;
        self.start_servers(&servers);
        self.resume(host)
    }

    /// Saves the sequences and the keys, and returns the listed names unless a command refuses.
    fn save_lists(&mut self, host: Host) -> Result<Option<BTreeSet<String>>> {
        let list = self.deployment.lseq(host, "--json list")?;
        self.deployment.redirect(&list, LIST);
        let name = |line| Some(from_str::<Value>(line).ok()?["sequence"].as_str()?.to_owned());
        let names: BTreeSet<_> = list.stdout.lines().filter_map(name).collect();
        if list.is_success && names.contains(TICKETS) {
            let keys = self.deployment.lseq(host, &format!("keys {TICKETS}"))?;
            self.deployment.redirect(&keys, KEY_LIST);
            return Ok(keys.is_success.then_some(names));
        }
        Ok(list.is_success.then_some(names))
    }

    /// Repeats each drop. This is refused if the drop has survived or the row is missing.
    fn drop_again(&mut self, host: Host) -> Result<()> {
        for name in self.dropped.clone() {
            self.deployment.lseq(host, &format!("drop {name} --yes"))?;
        }
        Ok(())
    }

    fn publish(&mut self) -> Result<()> {
        if !self.deployment.has_independent_store {
            for host in self.deployment.hosts.clone() {
                self.deployment.succeed(host, "recover --publish")?;
            }
        }
        Ok(())
    }

    /// Runs `lseq recover` with `--execute`, and resolves what it reports until it succeeds.
    pub(super) fn recover(&mut self, host: Host, command: &str) -> Result<()> {
        let mut command = command.to_owned();
        for _ in 0..MAX_ROUNDS {
            // To save time, the operator usually skips the dry run.
            if self.rng.u8(..4) == 0 {
                self.deployment.lseq(host, &command)?;
            }
            let output = self.deployment.lseq(host, &format!("{command} --execute"))?;
            // Step 4: a sequence that stays dropped is skipped unless a key is behind.
            let is_skipped = output.stdout.starts_with(&format!("{TICKETS}: skipped"))
                && command.contains(KEY_LIST)
                && self.dropped.contains(TICKETS);
            let mut is_done = output.is_success || is_skipped;
            for (sequence, concern) in concerns(&output.stdout) {
                // An old list still shows the drop of a sequence that has just been revived.
                let is_intact = output.stdout.contains(&format!("{sequence}: no rollback found"));
                if is_intact && concern.contains("saved list") && self.live.contains(sequence) {
                    continue;
                }
                is_done &= !self.resolve(host, sequence, concern, &mut command)?;
            }
            if output.stdout.contains(&format!("{TICKETS}: ")) {
                self.are_keys_stopped &= !is_done;
            }
            if is_done {
                return Ok(());
            }
        }
        bail!("dead end: the advice does not make `lseq {command}` succeed")
    }

    /// Does what a blocker or a warning says. Returns whether `command` must run again.
    fn resolve(
        &mut self,
        host: Host,
        sequence: &str,
        concern: &str,
        command: &mut String,
    ) -> Result<bool> {
        let is_blocker = concern.starts_with("blocker");
        let is_named = command.split(' ').any(|word| word == sequence);
        let flags = if concern.contains("`lseq alter`") {
            self.widen(host)?;
            return Ok(true);
        } else if concern.contains("--revive") && self.live.contains(sequence) {
            "--revive"
        } else if concern.contains("`lseq drop`") && self.dropped.contains(sequence) {
            // This is refused as long as a blocker keeps the row from being restored.
            self.deployment.lseq(host, &format!("drop {sequence} --yes"))?;
            return Ok(false);
        } else if !is_blocker {
            return Ok(false);
        } else if concern.contains("--revive") {
            self.deployment.succeed(host, &format!("drop {sequence} --yes"))?;
            return Ok(true);
        } else if concern.contains("--without-keys") && self.rng.bool() {
            "--without-keys"
        } else if concern.contains("--keys") {
            self.write_keys("data.csv", 0);
            "--keys data.csv"
        } else if concern.contains("--yes") {
            "--yes"
        } else {
            bail!("dead end: the operator cannot resolve `{concern}`");
        };
        if is_named || matches!(flags, "--without-keys" | "--yes") {
            command.extend([" ", flags]);
        } else {
            let options = command.strip_prefix("recover").unwrap();
            self.recover(host, &format!("recover {sequence}{options} {flags}"))?;
        }
        Ok(true)
    }

    /// Checks the final conditions of the procedure, and that every client works again.
    fn resume(&mut self, host: Host) -> Result<()> {
        self.deployment.has_missing_rows = false;
        self.deployment.succeed(host, "list")?;
        for name in self.dropped.clone() {
            let output = self.deployment.lseq(host, &format!("alloc {}", counters(name)[0]))?;
            ensure!(!output.is_success, "{name} is in service although it was dropped");
        }
        self.deployment.succeed(host, "doctor")?;
        self.events.push(Event::ProcedureFollowed);
        self.oracle.complete_recovery();
        // Step 6: until its next poll, a server may issue what it reserved from a rolled-back row.
        for host in self.deployment.serving() {
            for sequence in self.live.iter().filter(|name| **name != TICKETS) {
                self.oracle.set_stale(host, sequence, true);
            }
        }
        self.damaged.clear();
        self.live.clone().into_iter().try_for_each(|sequence| self.confirm_service(sequence))
    }
}

/// Returns each blocker and warning in the output of `lseq recover`, with its sequence.
fn concerns(output: &str) -> Vec<(&str, &str)> {
    let (mut sequence, mut concerns) = ("", Vec::new());
    for line in output.lines() {
        match line.strip_prefix("  ") {
            None => sequence = line.split(':').next().unwrap(),
            Some(detail) if detail.starts_with("blocker") || detail.starts_with("warning") => {
                concerns.push((sequence, detail));
            }
            Some(_) => {}
        }
    }
    concerns
}
