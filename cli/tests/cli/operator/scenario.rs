//! The operator's state, and the random steps of one seed.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use fastrand::Rng;
use rustix::process::Signal;

use super::Event;
use super::bounds::Bounds;
use super::deployment::{Deployment, Host, Protection, SetUp};
use super::incidents::History;
use super::migration::Migration;
use super::oracle::{Counter, Oracle, sequence_of};

const STEPS: usize = 25;
const FIRST_BOUND: i64 = 1000;
const FIRST_KEY_BOUND: i64 = 200;

/// Bounded, so that it is exhausted and altered.
pub(super) const ORDERS: &str = "orders";
/// Bounded and descending.
pub(super) const CREDITS: &str = "credits";
/// Descending.
pub(super) const REFUNDS: &str = "refunds";
/// Per-key, and bounded in some seeds.
pub(super) const TICKETS: &str = "tickets";
/// Migrated from the source's table of that name.
pub(super) const INVOICES: &str = "invoices";
pub(super) const ORDINARY: [&str; 4] = [ORDERS, CREDITS, REFUNDS, INVOICES];
pub(super) const KEYS: [Counter; 3] = ["tickets:acme", "tickets:globex", "tickets:initech"];

pub(super) fn counters(sequence: &'static str) -> Vec<Counter> {
    if sequence == TICKETS { KEYS.to_vec() } else { vec![sequence] }
}

/// Returns -1 for a descending sequence, and 1 for an ascending one.
pub(super) fn direction(sequence: &str) -> i64 {
    if [CREDITS, REFUNDS].contains(&sequence) { -1 } else { 1 }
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
    /// Whether the operator expects a refusal, to learn how to revive a sequence.
    pub(super) is_reviving: bool,
    /// Whether a key was lost while its sequence was dropped, so that no recovery has asked for it.
    pub(super) has_unlisted_keys: bool,
    pub(super) bounds: BTreeMap<&'static str, Bounds>,
    pub(super) migration: Migration,
    pub(super) events: Vec<Event>,
    pub(super) history: History,
}

impl Operator {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        let set_up = match seed % 8 {
            1 | 5 => SetUp::new(Protection::Off, false),
            3 => SetUp::new(Protection::Off, true),
            7 => SetUp::new(Protection::Skip, false),
            _ => SetUp::new(Protection::Independent, true),
        };
        let hosts = ('a'..=rng.char('b'..='c')).collect();
        Self::of(Deployment::new(hosts, set_up, "sqlite:ids.db".to_owned()), rng)
    }

    pub(super) fn of(deployment: Deployment, rng: Rng) -> Self {
        Self {
            oracle: Oracle::new(deployment.has_independent_store()),
            deployment,
            rng,
            live: BTreeSet::new(),
            dropped: BTreeSet::new(),
            damaged: BTreeSet::new(),
            are_keys_stopped: false,
            is_reviving: false,
            has_unlisted_keys: false,
            bounds: [ORDERS, CREDITS].map(|name| (name, Bounds::new(FIRST_BOUND))).into(),
            migration: Migration::default(),
            events: Vec::new(),
            history: History::default(),
        }
    }

    pub(super) fn run(&mut self) -> Result<()> {
        self.deployment.install()?;
        if self.deployment.claims() {
            self.history.is_registered = true;
            self.take_snapshot()?;
            if self.rng.bool() {
                self.bounds.insert(TICKETS, Bounds::new(FIRST_KEY_BOUND));
            }
            if self.rng.u8(..3) == 0 {
                self.reserve_name()?;
            }
        }
        // Two sequences collide with each failure more often than four would.
        let other = self.rng.choice([ORDERS, CREDITS, REFUNDS, INVOICES, INVOICES]).unwrap();
        if self.is_bounded(other) {
            self.deployment.succeed('a', &format!("create {other} {}", self.definition(other)))?;
            self.live.insert(other);
            self.history.note_use(other);
        }
        if self.rng.u8(..4) > 0 {
            self.create(TICKETS)?;
        }
        self.take_snapshot()?;
        self.restart_server();
        // A generator for each step keeps one server's timing from changing all later steps.
        for rng in std::iter::repeat_with(|| self.rng.fork()).take(STEPS).collect::<Vec<_>>() {
            self.rng = rng;
            self.step(other)?;
        }
        if !self.damaged.is_empty() {
            self.follow_procedure()?;
        }
        Ok(())
    }

    fn step(&mut self, other: &'static str) -> Result<()> {
        let sequence = if self.rng.bool() { TICKETS } else { other };
        let counter = self.rng.choice(counters(sequence)).unwrap();
        let is_live = self.live.contains(sequence);
        let (claims, is_intact) = (self.deployment.claims(), self.damaged.is_empty());
        match self.rng.u8(..if claims { 150 } else { 130 }) {
            0..6 if self.deployment.has_missing_rows => Ok(()),
            0..6 => self.take_snapshot(),
            6..15 => self.restore().and_then(|()| self.watch_servers()),
            130..138 => self.restore_independent_store(),
            15..21 | 98..109 if self.live.is_empty() => Ok(()),
            15..17 => self.restore_as_planned(),
            17..19 | 98..100 => self.move_to_new_file(),
            19..21 => self.replace_tables(),
            100..103 => self.lose_store(),
            103..109 => self.back_up(),
            109..114 => self.lose_host(),
            21..27 => {
                self.restart_server();
                Ok(())
            }
            59..78 if self.dropped.contains(sequence) => self.use_dropped(sequence),
            27..55 if sequence == INVOICES => self.migrate(),
            _ if sequence == INVOICES && !is_live => self.migrate(),
            _ if self.dropped.contains(sequence) => self.revive(sequence),
            _ if !is_live => self.create(sequence),
            27..30 => self.drop_sequence(sequence),
            30..33 if self.is_bounded(sequence) => self.alter(sequence),
            30..33 => self.create(sequence),
            33..37 => self.advance(counter),
            37..41 if sequence == TICKETS => self.import(),
            41..49 if self.deployment.has_independent_store() => self.use_wrong_settings(counter),
            55..59 => self.lose_row(counter),
            59..78 => self.allocate_from_server(counter),
            78..82 => self.inspect(counter),
            82..86 if (claims || is_intact) && !self.is_bounded(sequence) => {
                self.allocate_everywhere(counter)
            }
            86..90 if sequence != INVOICES => self.lose_drop(sequence),
            90..98 if !self.deployment.has_independent_store() => self.abandon_recovery(counter),
            114..122 => self.change_protection(counter),
            122..126 if is_intact && !self.deployment.has_independent_store() => {
                self.change_instead_of_recovering(counter)
            }
            122..130 if sequence != INVOICES && (claims || is_intact) => self.kill_command(counter),
            138..141 => self.lose_independent_store(counter),
            141..150 if sequence != INVOICES => self.lose_last_command(counter),
            _ => self.allocate(counter),
        }
    }

    pub(super) fn any_host(&mut self) -> Host {
        *self.rng.choice(&self.deployment.hosts).unwrap()
    }

    /// Creates a sequence as a deployment script would, whether or not it exists.
    pub(super) fn create(&mut self, sequence: &'static str) -> Result<()> {
        let definition = self.definition(sequence);
        self.live.insert(sequence);
        let host = self.any_host();
        self.insist(host, sequence, &format!("create {sequence} {definition} --if-not-exists"))?;
        Ok(())
    }

    /// Returns the options that define a sequence.
    pub(super) fn definition(&self, sequence: &str) -> String {
        match sequence {
            TICKETS if self.is_bounded(TICKETS) => format!("--per-key --{}", self.bound(TICKETS)),
            TICKETS => "--per-key".to_owned(),
            ORDERS => format!("--{}", self.bound(sequence)),
            CREDITS => format!("--increment -1 --{}", self.bound(sequence)),
            REFUNDS => "--increment -2".to_owned(),
            _ => "--increment 1".to_owned(),
        }
    }

    pub(super) fn advance(&mut self, counter: Counter) -> Result<()> {
        let (host, last) = (self.any_host(), self.oracle.last_id(counter));
        let above = last + direction(counter) * self.rng.i64(1..200);
        if !self.fits(counter, above) {
            return self.alter(sequence_of(counter));
        }
        let command = format!("advance {counter} --above {above}");
        let is_advanced = self.attempt(host, sequence_of(counter), &command)?.is_some();
        // A server issues buffered IDs until it notices the change.
        if is_advanced && (KEYS.contains(&counter) || self.deployment.serving().is_empty()) {
            let ids = if above < last { above..=last - 1 } else { last + 1..=above };
            self.oracle.skip(counter, ids);
        }
        Ok(())
    }

    fn import(&mut self) -> Result<()> {
        let (host, distance) = (self.any_host(), self.rng.i64(1..200));
        let last_ids = KEYS.map(|key| self.oracle.last_id(key));
        if last_ids.iter().any(|last| !self.fits(TICKETS, last + distance)) {
            return self.alter(TICKETS);
        }
        self.write_keys("import.csv", KEYS.map(|key| (key, self.oracle.last_id(key) + distance)));
        if self.attempt(host, TICKETS, &format!("import {TICKETS} import.csv"))?.is_some() {
            for (key, last) in KEYS.into_iter().zip(last_ids) {
                self.oracle.skip(key, last + 1..=last + distance);
            }
        }
        Ok(())
    }

    /// Writes a key list.
    pub(super) fn write_keys(
        &mut self,
        file: &str,
        keys: impl IntoIterator<Item = (Counter, i64)>,
    ) {
        let line = |(key, id): (Counter, i64)| format!("{},{id}\n", key.split_once(':').unwrap().1);
        self.deployment.write(file, &keys.into_iter().map(line).collect::<String>());
    }

    fn restart_server(&mut self) {
        let (host, signal) = (self.any_host(), self.rng.choice([Signal::TERM, Signal::KILL]));
        self.deployment.stop_server(host, signal.unwrap());
        self.start_servers(&[host]);
    }

    pub(super) fn start_servers(&mut self, hosts: &[Host]) {
        for &host in hosts {
            self.deployment.start_server(host);
            self.oracle.start_server(host);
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
}
