//! Allocation through `lseq alloc` and `lseq serve`.

use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Event;
use super::deployment::Host;
use super::oracle::{Client, Counter, sequence_of};
use super::scenario::{Operator, REFUNDS, TICKETS, counters};

/// Far more than the documented 5 s, so that a busy machine does not fail the test.
const SERVER_DEADLINE: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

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

    /// Allocates one ID, following the advice of any refusal.
    pub(super) fn probe(&mut self, host: Host, counter: Counter) -> Result<i64> {
        let range = self.insist(host, sequence_of(counter), &format!("alloc {counter} --range"))?;
        self.record_range(host, counter, &range)
    }

    /// Records the output of `lseq alloc --range`, and returns its last ID.
    fn record_range(&mut self, host: Host, counter: Counter, range: &str) -> Result<i64> {
        let mut numbers = range.split_whitespace().map(str::parse::<i64>);
        let mut next = || anyhow::Ok(numbers.next().context("the range is incomplete")??);
        let (first, last) = (next()?, next()?);
        let step = if counter == REFUNDS { 2 } else { 1 };
        for id in (first.min(last)..=first.max(last)).step_by(step) {
            self.record(Client::Command(host), counter, id)?;
        }
        Ok(last)
    }

    fn record(&mut self, client: Client, counter: Counter, id: i64) -> Result<()> {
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
        let host = self.rng.choice(self.deployment.serving()).unwrap();
        for _ in 0..self.rng.usize(1..8) {
            match self.deployment.request(host, counter) {
                Ok(id) => self.record(Client::Server(host), counter, id)?,
                Err(reply) if reply.contains("timed out") => {}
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
            let host = self.any_host();
            let id = self.probe(host, counter)?;
            for host in self.deployment.serving() {
                self.wait_for_server(host, counter, id)?;
                self.oracle.set_stale(host, sequence, false);
            }
        }
        Ok(())
    }

    /// Requests IDs until a server has resumed, and has used up or burned all IDs before `id`.
    fn wait_for_server(&mut self, host: Host, counter: Counter, id: i64) -> Result<()> {
        let deadline = Instant::now() + SERVER_DEADLINE;
        loop {
            match self.deployment.request(host, counter) {
                Ok(issued) => {
                    self.record(Client::Server(host), counter, issued)?;
                    if issued.abs() > id.abs() {
                        return Ok(());
                    }
                }
                Err(reply) if reply.contains("is exhausted") => self.widen(host)?,
                Err(_) => {}
            }
            ensure!(Instant::now() < deadline, "the server on {host} did not resume {counter}");
            std::thread::sleep(POLL_INTERVAL);
        }
    }
}
