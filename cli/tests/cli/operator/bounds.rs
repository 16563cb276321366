//! Widens the bounds of sequences, and checks that they stay widened.

use anyhow::{Context as _, Result, ensure};
use serde_json::Value;

use super::Event;
use super::deployment::Host;
use super::oracle::{Counter, sequence_of};
use super::scenario::{CREDITS, Operator, TICKETS, counters, direction};

/// The distances from zero of a sequence's bounds.
pub(super) struct Bounds {
    first: i64,
    /// The last bound that the operator has asked for.
    requested: i64,
    /// The last bound that `lseq alter` has confirmed, and that no loss may have undone.
    confirmed: i64,
}

impl Bounds {
    pub(super) fn new(first: i64) -> Self {
        Self { first, requested: first, confirmed: first }
    }

    /// Records a loss from which the store is not protected.
    pub(super) fn forget_widenings(&mut self) {
        self.confirmed = self.first;
    }
}

impl Operator {
    pub(super) fn is_bounded(&self, sequence: &str) -> bool {
        self.bounds.contains_key(sequence)
    }

    /// Returns whether an ID is certainly within the bounds.
    pub(super) fn fits(&self, counter: Counter, id: i64) -> bool {
        self.bounds.get(sequence_of(counter)).is_none_or(|bounds| id.abs() <= bounds.confirmed)
    }

    /// Returns the last bound that a bounded sequence was given, such as `max 1000`.
    pub(super) fn bound(&self, sequence: &str) -> String {
        let name = if direction(sequence) < 0 { "min" } else { "max" };
        format!("{name} {}", direction(sequence) * self.bounds[sequence].requested)
    }

    /// Chooses and returns a new bound, which leaves room for any margin.
    pub(super) fn extend_bound(&mut self, sequence: &'static str) -> i64 {
        self.events.extend((sequence == CREDITS).then_some(Event::DescendingBoundWidened));
        self.events.extend((sequence == TICKETS).then_some(Event::KeysWidened));
        let last_ids = counters(sequence).into_iter().map(|it| self.oracle.last_id(it).abs());
        let bounds = self.bounds.get_mut(sequence).unwrap();
        bounds.requested += 1000 + last_ids.max().unwrap();
        direction(sequence) * bounds.requested
    }

    /// Returns a command that gives a bounded sequence a new bound.
    pub(super) fn alter_command(&mut self, sequence: &'static str) -> String {
        self.extend_bound(sequence);
        format!("alter {sequence} --{}", self.bound(sequence))
    }

    /// Widens a bounded sequence, unless the operator ignores a refusal.
    pub(super) fn alter(&mut self, sequence: &'static str) -> Result<()> {
        let (host, command) = (self.any_host(), self.alter_command(sequence));
        self.attempt(host, sequence, &command).map(drop)
    }

    /// Widens a bounded sequence. Fails if that is refused.
    pub(super) fn widen(&mut self, host: Host, sequence: &'static str) -> Result<()> {
        self.history.note_use(sequence);
        let command = self.alter_command(sequence);
        self.deployment.succeed(host, &command)?;
        self.confirm_widening(sequence, &command);
        Ok(())
    }

    /// Records that an `alter` command has succeeded.
    pub(super) fn confirm_widening(&mut self, sequence: &str, command: &str) {
        let bound = command.split(' ').find_map(|word| word.parse::<i64>().ok()).unwrap();
        self.bounds.get_mut(sequence).unwrap().confirmed = bound.abs();
    }

    /// Fails if a sequence has lost a widening.
    pub(super) fn check_bound(&mut self, host: Host, sequence: &str) -> Result<()> {
        if self.bounds.get(sequence).is_none_or(|bounds| bounds.confirmed == bounds.first) {
            return Ok(());
        }
        let status = self.deployment.succeed(host, &format!("status {sequence} --json"))?;
        let status: Value = serde_json::from_str(&status)?;
        let field = if direction(sequence) < 0 { "min_value" } else { "max_value" };
        self.check_limit(sequence, status[field].as_i64().context("no bound")?)
    }

    /// Returns whether a refusal reports exhaustion. Fails if it does so at an outdated bound.
    pub(super) fn is_exhausted(&self, sequence: &str, message: &str) -> Result<bool> {
        let Some((_, details)) = message.split_once("is exhausted") else { return Ok(false) };
        let (_, limit) = details.split_once("limit ").context("no limit is named")?;
        let limit = limit.split(|c: char| c != '-' && !c.is_ascii_digit()).next().unwrap();
        self.check_limit(sequence, limit.parse()?).map(|()| true)
    }

    fn check_limit(&self, sequence: &str, limit: i64) -> Result<()> {
        let confirmed = self.bounds[sequence].confirmed;
        ensure!(
            limit.abs() >= confirmed,
            "lost widening: {sequence} ends at {limit} instead of {confirmed}"
        );
        Ok(())
    }
}
