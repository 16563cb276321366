//! Allocation through `lseq alloc` and `lseq serve`.

use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use super::Event;
use super::deployment::Host;
use super::oracle::{Client, Counter, sequence_of};
use super::scenario::{Operator, REFUNDS, TICKETS, counters};

/// The documented 5 s. Counting requests instead of time allows for a busy machine.
pub(super) const SERVER_POLLS: usize = 50;
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Operator {
    pub(super) fn allocate(&mut self, counter: Counter) -> Result<()> {
        // Some ranges are larger than the default margin of a key.
        let (host, count) = (self.any_host(), self.rng.choice([1, 3, 20, 250]).unwrap());
        let command = format!("alloc {counter} --range --count {count}");
        match self.attempt(host, sequence_of(counter), &command)? {
            Some(range) => self.record_range(host, counter, &range).map(drop),
            None => Ok(()),
        }
    }

    /// Allocates on all hosts at once. Nothing may refuse.
    pub(super) fn allocate_everywhere(&mut self, counter: Counter) -> Result<()> {
        self.history.note_use(sequence_of(counter));
        let command = format!("alloc {counter} --range --count 20");
        let hosts = self.deployment.hosts.clone();
        let commands: Vec<_> = hosts.iter().map(|&host| (host, command.as_str())).collect();
        for (host, output) in hosts.into_iter().zip(self.deployment.run_at_once(&commands)?) {
            ensure!(output.is_success, "false alarm: {counter} was refused on {host}");
            self.record_range(host, counter, &output.stdout)?;
        }
        Ok(())
    }

    /// Allocates one ID, following the advice of any refusal.
    pub(super) fn probe(&mut self, host: Host, counter: Counter) -> Result<i64> {
        let range = self.insist(host, sequence_of(counter), &format!("alloc {counter} --range"))?;
        self.record_range(host, counter, &range)
    }

    /// Asks for an ID during an unfinished change, which may refuse it but must not repeat one.
    pub(super) fn try_to_allocate(&mut self, counter: Counter, options: &str) -> Result<()> {
        self.history.note_use(sequence_of(counter));
        let (host, command) = (self.any_host(), format!("alloc {counter} --range {options}"));
        match self.deployment.try_briefly(host, &command)? {
            Some(range) => self.record_range(host, counter, &range).map(drop),
            None => Ok(()),
        }
    }

    /// Records the output of `lseq alloc --range`, and returns its last ID.
    pub(super) fn record_range(
        &mut self,
        host: Host,
        counter: Counter,
        range: &str,
    ) -> Result<i64> {
        let mut numbers = range.split_whitespace().map(str::parse::<i64>);
        let mut next = || anyhow::Ok(numbers.next().context("the range is incomplete")??);
        let (first, last) = (next()?, next()?);
        for id in (first.min(last)..=first.max(last)).step_by(step(counter).try_into()?) {
            self.record(Client::Command(host), counter, id)?;
        }
        Ok(last)
    }

    pub(super) fn record(&mut self, client: Client, counter: Counter, id: i64) -> Result<()> {
        self.oracle.issue(client, counter, id)?;
        let is_stopped = self.are_keys_stopped && sequence_of(counter) == TICKETS;
        ensure!(!is_stopped, "{client:?} issued {counter} {id} after another client had stopped");
        Ok(())
    }

    /// Reads a position, which must not be behind the host's evidence.
    pub(super) fn inspect(&mut self, counter: Counter) -> Result<()> {
        let (host, command) = (self.any_host(), format!("status {counter} --json"));
        let Some(status) = self.attempt(host, sequence_of(counter), &command)? else {
            return Ok(());
        };
        let status: Value = serde_json::from_str(&status)?;
        if status["retired"] == true {
            return Ok(());
        }
        self.oracle.check_position(host, counter, status["value"].as_i64().context("no value")?)
    }

    pub(super) fn allocate_from_server(&mut self, counter: Counter) -> Result<()> {
        let Some(host) = self.rng.choice(self.deployment.serving()) else { return Ok(()) };
        for _ in 0..self.rng.usize(1..8) {
            if self.deployment.claims() {
                self.wait_for_server(host, counter)?;
                continue;
            }
            match self.request(host, counter) {
                Ok(id) => self.record(Client::Server(host), counter, id)?,
                // A server waits for a missing row to appear.
                Err(reply) if reply.contains("timed out") && self.deployment.has_missing_rows => {}
                Err(reply) => {
                    self.events.push(Event::ServerRefused);
                    return self.react(host, sequence_of(counter), &reply).map(drop);
                }
            }
        }
        Ok(())
    }

    /// Checks that a recovered sequence works on the command line and on every server.
    pub(super) fn confirm_service(&mut self, sequence: &'static str) -> Result<()> {
        self.damaged.remove(sequence);
        for counter in counters(sequence) {
            let (host, last) = (self.any_host(), self.oracle.last_id(counter));
            let id = self.probe(host, counter)?;
            // An ID in a gap is no duplicate yet, but the sequence is heading for one.
            ensure!(id.abs() > last.abs(), "{counter} resumed at {id}, behind the issued {last}");
            if let Some(last) = self.history.take_gapless(counter) {
                ensure!(
                    (id - last).abs() == step(counter),
                    "gap: {counter} went from {last} to {id}"
                );
            }
            for host in self.deployment.serving() {
                self.wait_for_server(host, counter)?;
            }
        }
        Ok(())
    }

    /// Requests IDs until a server has resumed.
    fn wait_for_server(&mut self, host: Host, counter: Counter) -> Result<()> {
        let sequence = sequence_of(counter);
        for _ in 0..SERVER_POLLS {
            match self.request(host, counter) {
                Ok(id) => return self.record(Client::Server(host), counter, id),
                Err(reply) if self.is_exhausted(sequence, &reply)? => self.widen(host, sequence)?,
                Err(_) => {}
            }
            std::thread::sleep(POLL_INTERVAL);
        }
        bail!("the server on {host} did not resume {counter}")
    }

    pub(super) fn request(&mut self, host: Host, counter: Counter) -> Result<i64, String> {
        self.history.note_served(sequence_of(counter));
        self.deployment.request(host, counter)
    }
}

/// Returns the distance between consecutive IDs.
fn step(counter: Counter) -> i64 {
    if counter == REFUNDS { 2 } else { 1 }
}
