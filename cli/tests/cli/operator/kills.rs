//! Kills commands at random moments.

use std::time::Duration;

use anyhow::{Result, ensure};

use super::Event;
use super::deployment::Host;
use super::oracle::{Counter, sequence_of};
use super::scenario::Operator;

impl Operator {
    /// Returns a time after which a command is likely to be at work.
    pub(super) fn any_delay(&mut self) -> Duration {
        self.deployment.last_duration.mul_f64(0.3 + 1.5 * self.rng.f64())
    }

    /// Sometimes starts a command and kills it. Returns whether it succeeded before that.
    pub(super) fn interrupt(&mut self, host: Host, command: &str, event: Event) -> Result<bool> {
        Ok(self.rng.bool() && self.kill(host, command, event)?.is_some())
    }

    /// Starts a command and kills it. Returns its standard output if it succeeded before that.
    fn kill(&mut self, host: Host, command: &str, event: Event) -> Result<Option<String>> {
        let delay = self.any_delay();
        let output = self.deployment.kill(host, command, delay)?;
        self.events.extend(output.is_none().then_some(event));
        Ok(output.filter(|output| output.is_success).map(|output| output.stdout))
    }

    /// Kills a command that changes a sequence, and then repeats it.
    pub(super) fn kill_command(&mut self, counter: Counter) -> Result<()> {
        let (host, sequence) = (self.any_host(), sequence_of(counter));
        self.history.note_use(sequence);
        match self.rng.u8(..4) {
            0 => {
                let command = format!("drop {sequence} --yes");
                self.kill(host, &command, Event::CommandKilled)?;
                let output = self.deployment.lseq(host, &command)?;
                let is_dropped = output.is_success || output.text.contains("it was dropped");
                ensure!(is_dropped, "dead end: `lseq {command}` cannot be repeated");
                self.retire(host, sequence);
            }
            1 | 2 if self.is_bounded(sequence) => {
                let command = self.alter_command(sequence);
                self.kill(host, &command, Event::CommandKilled)?;
                self.insist(host, sequence, &command)?;
            }
            _ => {
                let command = format!("alloc {counter} --range");
                if let Some(range) = self.kill(host, &command, Event::CommandKilled)? {
                    self.record_range(host, counter, &range)?;
                }
                self.probe(host, counter)?;
            }
        }
        Ok(())
    }
}
