//! The operator's state, and the random steps of one seed.

use std::collections::BTreeSet;

use anyhow::Result;
use fastrand::Rng;
use rustix::process::Signal;

use super::Event;
use super::deployment::{Deployment, Host};
use super::migration::Migration;
use super::oracle::{Counter, Oracle, Snapshot, sequence_of};

const STEPS: usize = 25;

/// Bounded, so that it is exhausted and altered.
pub(super) const ORDERS: &str = "orders";
/// Descending.
pub(super) const REFUNDS: &str = "refunds";
/// Per-key.
pub(super) const TICKETS: &str = "tickets";
/// Migrated from the source's table of that name.
pub(super) const INVOICES: &str = "invoices";
pub(super) const KEYS: [Counter; 3] = ["tickets:acme", "tickets:globex", "tickets:initech"];

pub(super) fn counters(sequence: &'static str) -> Vec<Counter> {
    if sequence == TICKETS { KEYS.to_vec() } else { vec![sequence] }
}

#[derive(Clone)]
struct Backup {
    file: String,
    evidence: Snapshot,
}

pub(super) struct Operator {
    pub(super) deployment: Deployment,
    pub(super) oracle: Oracle,
    pub(super) rng: Rng,
    /// The sequences that are meant to be in service.
    pub(super) live: BTreeSet<&'static str>,
    /// The sequences that are meant to be dropped.
    pub(super) dropped: BTreeSet<&'static str>,
    /// The sequences that may have lost data since they were last recovered.
    pub(super) damaged: BTreeSet<&'static str>,
    /// Whether a client has detected a rollback of `tickets` that is not yet recovered.
    pub(super) are_keys_stopped: bool,
    /// The last maximum that `orders` was given.
    pub(super) max_order: i64,
    pub(super) migration: Migration,
    pub(super) events: Vec<Event>,
    backups: Vec<Backup>,
}

impl Operator {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let (hosts, has_independent_store) = (('a'..=rng.char('b'..='c')).collect(), rng.bool());
        Self {
            deployment: Deployment::new(hosts, has_independent_store),
            oracle: Oracle::new(has_independent_store),
            rng,
            live: BTreeSet::new(),
            dropped: BTreeSet::new(),
            damaged: BTreeSet::new(),
            are_keys_stopped: false,
            max_order: 1000,
            migration: Migration::default(),
            events: Vec::new(),
            backups: Vec::new(),
        }
    }

    pub(super) fn run(&mut self) -> Result<()> {
        self.deployment.install()?;
        // Two sequences collide with each failure more often than four would.
        let other = self.rng.choice([ORDERS, ORDERS, REFUNDS, INVOICES, INVOICES]).unwrap();
        if other == ORDERS {
            self.deployment.succeed('a', &format!("create {ORDERS} --max {}", self.max_order))?;
            self.live.insert(ORDERS);
        }
        if self.rng.u8(..4) > 0 {
            self.create(TICKETS)?;
        }
        self.back_up()?;
        self.restart_server();
        // A generator for each step keeps one server's timing from changing all later steps.
        for rng in std::iter::repeat_with(|| self.rng.fork()).take(STEPS).collect::<Vec<_>>() {
            self.rng = rng;
            self.step(other)?;
        }
        if !self.damaged.is_empty() {
            self.recover_from_crash()?;
        }
        Ok(())
    }

    fn step(&mut self, other: &'static str) -> Result<()> {
        let sequence = if self.rng.bool() { TICKETS } else { other };
        let counter = self.rng.choice(counters(sequence)).unwrap();
        let is_live = self.live.contains(sequence);
        match self.rng.u8(..100) {
            0..7 if self.deployment.has_missing_rows => Ok(()),
            0..7 => self.back_up(),
            7..17 => self.restore(),
            17..21 if self.live.is_empty() => Ok(()),
            17..19 => self.restore_as_planned(),
            19..21 => {
                self.move_store()?;
                self.backups.clear();
                self.back_up()
            }
            21..27 => {
                self.restart_server();
                Ok(())
            }
            27..55 if sequence == INVOICES => self.migrate(),
            _ if sequence == INVOICES && !is_live => self.migrate(),
            _ if self.dropped.contains(sequence) => self.revive(sequence),
            _ if !is_live => self.create(sequence),
            27..30 => self.drop_sequence(sequence),
            30..33 if sequence == ORDERS => self.alter(),
            30..33 => self.create(sequence),
            33..37 => self.advance(counter),
            37..41 if sequence == TICKETS => self.import(),
            55..59 => self.lose_row(counter),
            59..78 => self.allocate_from_server(counter),
            78..82 => self.inspect(counter),
            _ => self.allocate(counter),
        }
    }

    pub(super) fn any_host(&mut self) -> Host {
        *self.rng.choice(&self.deployment.hosts).unwrap()
    }

    /// Creates a sequence as a deployment script would, whether or not it exists.
    fn create(&mut self, sequence: &'static str) -> Result<()> {
        let definition = if sequence == TICKETS { "--per-key" } else { "--increment -2" };
        self.live.insert(sequence);
        let host = self.any_host();
        self.insist(host, sequence, &format!("create {sequence} {definition} --if-not-exists"))?;
        Ok(())
    }

    fn alter(&mut self) -> Result<()> {
        self.max_order += 1000;
        let host = self.any_host();
        self.attempt(host, ORDERS, &format!("alter {ORDERS} --max {}", self.max_order)).map(drop)
    }

    fn advance(&mut self, counter: Counter) -> Result<()> {
        let (host, last) = (self.any_host(), self.oracle.last_id(counter));
        let distance = self.rng.i64(1..200);
        let above = if counter == REFUNDS { last - distance } else { last + distance };
        let command = format!("advance {counter} --above {above}");
        let is_advanced = self.attempt(host, sequence_of(counter), &command)?.is_some();
        // A server issues buffered IDs until it notices the change.
        if is_advanced && (KEYS.contains(&counter) || self.deployment.serving().is_empty()) {
            let ids = if counter == REFUNDS { above..=last - 1 } else { last + 1..=above };
            self.oracle.skip(counter, ids);
        }
        Ok(())
    }

    fn import(&mut self) -> Result<()> {
        let (host, distance) = (self.any_host(), self.rng.i64(1..200));
        let last_ids = KEYS.map(|key| self.oracle.last_id(key));
        self.write_keys("import.csv", distance);
        if self.attempt(host, TICKETS, &format!("import {TICKETS} import.csv"))?.is_some() {
            for (key, last) in KEYS.into_iter().zip(last_ids) {
                self.oracle.skip(key, last + 1..=last + distance);
            }
        }
        Ok(())
    }

    /// Writes a key list in which each key is `distance` past its last ID.
    pub(super) fn write_keys(&mut self, file: &str, distance: i64) {
        let line = |counter: Counter| {
            let key = counter.split_once(':').unwrap().1;
            format!("{key},{}\n", self.oracle.last_id(counter) + distance)
        };
        self.deployment.write(file, &KEYS.map(line).concat());
    }

    fn drop_sequence(&mut self, sequence: &'static str) -> Result<()> {
        let host = self.any_host();
        if self.attempt(host, sequence, &format!("drop {sequence} --yes"))?.is_some() {
            self.events.push(Event::Drop);
            self.live.remove(sequence);
            self.dropped.insert(sequence);
        }
        Ok(())
    }

    /// Brings a dropped sequence back by following the message that refuses it.
    fn revive(&mut self, sequence: &'static str) -> Result<()> {
        let (host, counter) = (self.any_host(), counters(sequence)[0]);
        if self.damaged.contains(sequence) {
            // Step 2: a server that saw the drop does not accept a restore as its revival.
            self.deployment.lseq(host, &format!("drop {sequence} --yes"))?;
        }
        self.dropped.remove(sequence);
        self.live.insert(sequence);
        let was_damaged = !self.damaged.insert(sequence);
        self.probe(host, counter)?;
        if was_damaged { Ok(()) } else { self.confirm_service(sequence) }
    }

    fn restart_server(&mut self) {
        let (host, signal) = (self.any_host(), self.rng.choice([Signal::TERM, Signal::KILL]));
        self.deployment.stop_server(host, signal.unwrap());
        self.start_servers(&[host]);
    }

    pub(super) fn start_servers(&mut self, hosts: &[Host]) {
        for &host in hosts {
            self.deployment.start_server(host);
            for sequence in [ORDERS, REFUNDS, INVOICES] {
                self.oracle.set_stale(host, sequence, false);
            }
        }
    }

    /// Stops all servers, and returns their hosts.
    pub(super) fn stop_servers(&mut self) -> Vec<Host> {
        let hosts = self.deployment.serving();
        for &host in &hosts {
            self.deployment.stop_server(host, Signal::TERM);
        }
        hosts
    }

    fn back_up(&mut self) -> Result<()> {
        let file = format!("backup{}-{}", self.backups.len() + 1, self.deployment.store);
        self.deployment.back_up(&file)?;
        self.backups.push(Backup { file, evidence: self.oracle.back_up() });
        Ok(())
    }

    /// Sets the store back to one of its backups.
    pub(super) fn restore(&mut self) -> Result<()> {
        let backup = self.rng.choice(&self.backups).unwrap().clone();
        if self.rng.u8(..3) == 0 {
            self.events.push(Event::FileReplaced);
            let hosts = self.stop_servers();
            self.deployment.replace_file(&backup.file)?;
            self.start_servers(&hosts);
        } else {
            self.events.push(Event::OnlineRestore);
            self.deployment.restore_online(&backup.file)?;
            for host in self.deployment.serving() {
                for sequence in [ORDERS, REFUNDS, INVOICES] {
                    self.oracle.set_stale(host, sequence, true);
                }
            }
        }
        self.oracle.restore(&backup.evidence);
        self.damaged.extend(self.live.union(&self.dropped));
        self.are_keys_stopped = false;
        self.migration.may_be_outdated = true;
        Ok(())
    }

    /// Deletes the row of a sequence or a key, or all rows.
    fn lose_row(&mut self, counter: Counter) -> Result<()> {
        self.events.push(Event::RowLost);
        let sequence = sequence_of(counter);
        let condition = match self.rng.choice([Some(counter), Some(sequence), None]).unwrap() {
            Some(name) => format!(" WHERE name = '{name}'"),
            None => {
                self.damaged.extend(self.live.union(&self.dropped));
                String::new()
            }
        };
        self.damaged.insert(sequence);
        self.migration.may_be_outdated |= self.damaged.contains(INVOICES);
        self.deployment.has_missing_rows = true;
        let store = self.deployment.store.clone();
        self.deployment.sql(&store, &format!("DELETE FROM counters{condition}"))?;
        Ok(())
    }
}
