//! Changes the store's protection, as `docs/reference/lost-writes.md` describes.

use std::time::{Duration, Instant};

use anyhow::{Result, ensure};

use super::Event;
use super::deployment::{Host, Protection, SetUp};
use super::oracle::{Client, Counter, sequence_of};
use super::repairs::Database;
use super::scenario::Operator;

/// No change of a declared watermark store takes effect sooner (S34).
const SUSPENSION: Duration = Duration::from_secs(2);

/// A `lseq init` command, and the set-up to which it leads.
struct Change {
    command: String,
    result: SetUp,
    event: Event,
}

impl Operator {
    /// Changes the protection while the servers run, and then restarts them.
    pub(super) fn change_protection(&mut self, counter: Counter) -> Result<()> {
        // With claims, the command itself must repair what either database has lost.
        if !self.deployment.claims() && !self.damaged.is_empty() {
            self.follow_procedure()?;
        }
        let (host, change) = (self.any_host(), self.choose_change());
        if change.event == Event::LostIndependentStoreReplaced {
            self.prepare_loss(Database::Independent)?;
        }
        if self.rng.u8(..3) == 0 && self.kill_change(host, &change, counter)? {
            return Ok(());
        }
        self.deployment.succeed(host, &change.command)?;
        self.events.push(change.event);
        for host in self.deployment.serving() {
            if let Ok(id) = self.request(host, counter) {
                self.record(Client::Server(host), counter, id)?;
            }
        }
        self.adopt(change.result)?;
        for host in self.deployment.hosts.clone() {
            self.probe(host, counter)?;
        }
        Ok(())
    }

    fn choose_change(&mut self) -> Change {
        let new = format!("independent{}.db", self.history.number());
        let alone = self.rng.choice([Protection::Off, Protection::Skip]).unwrap();
        let change = |options: &str, protection, independent, event| Change {
            command: format!("init {options}"),
            result: SetUp { protection, independent },
            event,
        };
        let declare = |protection: Protection, independent| {
            change(protection.option(), protection, independent, Event::ProtectionDeclared)
        };
        let switch = |options: &str, event| {
            let options = format!("--watermark-store sqlite:{new} {options}");
            change(&options, Protection::Independent, Some(new.clone()), event)
        };
        let SetUp { protection, independent } = self.deployment.set_up.clone();
        match (protection, independent, self.rng.u8(..8)) {
            (Protection::Off, None, 0 | 1) => declare(Protection::Skip, None),
            (_, None, 0 | 1) => declare(Protection::Off, None),
            (_, None, _) => switch(Protection::Independent.option(), Event::IndependentStoreAdded),
            (_, Some(_), 0..3) => {
                let options = format!("--watermark-store off {}", alone.option());
                change(&options, alone, None, Event::IndependentStoreRemoved)
            }
            (Protection::Independent, old, 3) => declare(Protection::Off, old),
            (Protection::Independent, _, 4) => {
                switch("--replace-watermark-store lost", Event::LostIndependentStoreReplaced)
            }
            (Protection::Independent, Some(old), _) => {
                let options = format!("--replace-watermark-store sqlite:{old}");
                switch(&options, Event::IndependentStoreReplaced)
            }
            (_, old, _) => declare(Protection::Independent, old),
        }
    }

    /// Starts a change and kills it. Returns whether the operator has then canceled it.
    fn kill_change(&mut self, host: Host, change: &Change, counter: Counter) -> Result<bool> {
        // The command writes at its start and after each wait.
        let waits = self.rng.choice([0.0, 0.5, 0.5, 1.0, 1.5]).unwrap();
        let (delay, start) = (SUSPENSION.mul_f64(waits) + self.any_delay(), Instant::now());
        if self.deployment.kill(host, &change.command, delay)?.is_some() {
            return Ok(false);
        }
        self.events.push(Event::ChangeKilled);
        let can_cancel = self.deployment.claims()
            && change.event != Event::LostIndependentStoreReplaced
            && start.elapsed() < SUSPENSION;
        if change.event == Event::IndependentStoreReplaced
            && self.history.behind != Some(Database::Independent)
            && self.rng.bool()
        {
            let snapshot = self.any_snapshot();
            self.restore_online(&snapshot)?;
        }
        self.try_to_allocate(counter, "")?;
        if !can_cancel || self.rng.bool() {
            return Ok(false);
        }
        // The snapshots of both databases must stay usable.
        self.events.push(Event::ChangeCanceled);
        self.deployment.succeed(host, &format!("init {}", Protection::Independent.option()))?;
        self.note_reconciled();
        Ok(true)
    }

    /// Restarts the clients with the settings of a finished change.
    fn adopt(&mut self, set_up: SetUp) -> Result<()> {
        let (servers, had_independent_store) =
            (self.stop_servers(), self.deployment.has_independent_store());
        self.deployment.set_up = set_up;
        self.deployment.configure(self.deployment.store.clone());
        self.note_reconciled();
        self.history.is_registered = self.deployment.claims();
        self.restart_independent_snapshots()?;
        if had_independent_store && !self.deployment.claims() {
            // An earlier snapshot would require the watermark store again.
            self.restart_snapshots()?;
        }
        self.start_servers(&servers);
        Ok(())
    }

    /// Answers a stop by changing the protection, instead of recovering. The stop must hold.
    pub(super) fn change_instead_of_recovering(&mut self, counter: Counter) -> Result<()> {
        let snapshot = self.copy_store()?;
        for host in self.deployment.hosts.clone() {
            self.probe(host, counter)?;
        }
        self.restore_online(&snapshot)?;
        let (host, allocate) = (self.any_host(), format!("alloc {counter} --range"));
        match self.run_once(host, sequence_of(counter), &allocate)? {
            Ok(range) => return self.record_range(host, counter, &range).map(drop),
            Err(message) if !message.contains("was a backup restored?") => return Ok(()),
            Err(_) => self.events.push(Event::ChangeDuringStop),
        }
        let Change { command, result, .. } = self.choose_change();
        if self.deployment.lseq(host, &command)?.is_success {
            self.deployment.set_up = result;
            self.deployment.configure(self.deployment.store.clone());
        }
        let output = self.deployment.lseq(host, &allocate)?;
        ensure!(!output.is_success, "ended stop: {counter} is issued after `lseq {command}`");
        // Only a recovery can give a watermark store the evidence of the other hosts.
        ensure!(!self.deployment.claims(), "`lseq {command}` accepts a store that has lost writes");
        Ok(())
    }
}
