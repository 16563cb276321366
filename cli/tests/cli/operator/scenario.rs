//! The operator's state, and the random steps of one seed.

use std::collections::BTreeSet;

use anyhow::Result;
use fastrand::Rng;
use rustix::process::Signal;

use super::Event;
use super::deployment::{Deployment, Host, IS_CURRENT};
use super::incidents::History;
use super::migration::Migration;
use super::oracle::{Counter, Oracle, sequence_of};

const STEPS: usize = 25;
const FIRST_BOUND: i64 = 1000;

/// Bounded, so that it is exhausted and altered.
pub(super) const ORDERS: &str = "orders";
/// Bounded and descending.
pub(super) const CREDITS: &str = "credits";
/// Descending.
pub(super) const REFUNDS: &str = "refunds";
/// Per-key.
pub(super) const TICKETS: &str = "tickets";
/// Migrated from the source's table of that name.
pub(super) const INVOICES: &str = "invoices";
pub(super) const ORDINARY: [&str; 4] = [ORDERS, CREDITS, REFUNDS, INVOICES];
pub(super) const KEYS: [Counter; 3] = ["tickets:acme", "tickets:globex", "tickets:initech"];

pub(super) fn counters(sequence: &'static str) -> Vec<Counter> {
    if sequence == TICKETS { KEYS.to_vec() } else { vec![sequence] }
}

pub(super) fn is_bounded(sequence: &str) -> bool {
    [ORDERS, CREDITS].contains(&sequence)
}

/// Returns -1 for a descending sequence, and 1 for an ascending one.
fn direction(sequence: &str) -> i64 {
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
    /// The distance from zero of the last bound that the bounded sequence was given.
    bound: i64,
    pub(super) migration: Migration,
    pub(super) events: Vec<Event>,
    pub(super) history: History,
}

impl Operator {
    pub(super) fn new(seed: u64) -> Self {
        let mut rng = Rng::with_seed(seed);
        // The evidence can be incomplete only without an independent store.
        let (hosts, has_independent_store) =
            (('a'..=rng.char('b'..='c')).collect(), rng.u8(..3) == 0);
        Self::of(Deployment::new(hosts, has_independent_store, "sqlite:ids.db".to_owned()), rng)
    }

    pub(super) fn of(deployment: Deployment, rng: Rng) -> Self {
        Self {
            oracle: Oracle::new(deployment.has_independent_store),
            deployment,
            rng,
            live: BTreeSet::new(),
            dropped: BTreeSet::new(),
            damaged: BTreeSet::new(),
            are_keys_stopped: false,
            bound: FIRST_BOUND,
            migration: Migration::default(),
            events: Vec::new(),
            history: History::default(),
        }
    }

    pub(super) fn run(&mut self) -> Result<()> {
        self.deployment.install()?;
        // Two sequences collide with each failure more often than four would.
        let other = self.rng.choice([ORDERS, CREDITS, REFUNDS, INVOICES, INVOICES]).unwrap();
        if is_bounded(other) {
            self.deployment.succeed('a', &format!("create {other} {}", self.definition(other)))?;
            self.live.insert(other);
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
        match self.rng.u8(..114) {
            0..6 if self.deployment.has_missing_rows => Ok(()),
            0..6 => self.take_snapshot(),
            6..15 => self.restore(),
            15..21 | 98..109 if self.live.is_empty() => Ok(()),
            15..17 => self.restore_as_planned(),
            17..21 | 98..100 if !*IS_CURRENT => Ok(()),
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
            30..33 if is_bounded(sequence) => self.alter(sequence),
            30..33 => self.create(sequence),
            33..37 => self.advance(counter),
            37..41 if sequence == TICKETS => self.import(),
            41..49 if self.deployment.has_independent_store => self.use_wrong_settings(counter),
            55..59 => self.lose_row(counter),
            59..78 => self.allocate_from_server(counter),
            78..82 => self.inspect(counter),
            82..86 if self.damaged.is_empty() && !is_bounded(sequence) => {
                self.allocate_everywhere(counter)
            }
            86..90 if sequence != INVOICES => self.lose_drop(sequence),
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
            TICKETS => "--per-key".to_owned(),
            ORDERS => format!("--{}", self.bound(sequence)),
            CREDITS => format!("--increment -1 --{}", self.bound(sequence)),
            REFUNDS => "--increment -2".to_owned(),
            _ => "--increment 1".to_owned(),
        }
    }

    /// Returns the last bound that a bounded sequence was given, such as `max 1000`.
    pub(super) fn bound(&self, sequence: &str) -> String {
        let name = if direction(sequence) < 0 { "min" } else { "max" };
        format!("{name} {}", direction(sequence) * self.bound)
    }

    /// Chooses and returns a new bound, which leaves room for any margin.
    pub(super) fn extend_bound(&mut self, sequence: &'static str) -> i64 {
        self.events.extend((sequence == CREDITS).then_some(Event::DescendingBoundWidened));
        self.bound += 1000 + self.oracle.last_id(sequence).abs();
        direction(sequence) * self.bound
    }

    /// Returns a command that gives a bounded sequence a new bound.
    pub(super) fn alter_command(&mut self, sequence: &'static str) -> String {
        self.extend_bound(sequence);
        format!("alter {sequence} --{}", self.bound(sequence))
    }

    fn alter(&mut self, sequence: &'static str) -> Result<()> {
        let (host, command) = (self.any_host(), self.alter_command(sequence));
        self.attempt(host, sequence, &command).map(drop)
    }

    fn advance(&mut self, counter: Counter) -> Result<()> {
        let (host, last) = (self.any_host(), self.oracle.last_id(counter));
        let above = last + direction(counter) * self.rng.i64(1..200);
        // A loss may have undone a widening.
        let bound = if self.damaged.contains(counter) { FIRST_BOUND } else { self.bound };
        if is_bounded(counter) && above.abs() > bound {
            return self.alter(counter);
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
            self.deployment.start_server(host, "");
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
