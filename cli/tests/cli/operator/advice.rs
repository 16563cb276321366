//! Judges refusals, and does what their messages say.

use anyhow::{Result, bail, ensure};

use super::Event;
use super::deployment::Host;
use super::scenario::{INVOICES, Operator, TICKETS};

/// How often the operator follows advice before one command must succeed.
pub(super) const MAX_ROUNDS: usize = 6;

/// Returns the arguments of the `lseq` command that a message recommends.
fn recommended_command(message: &str) -> Option<&str> {
    // Advice to create a sequence is for one that never existed. The operator knows better.
    const REMEDIES: [&str; 3] = ["recover", "alter", "migrate seed"];
    let pieces: Vec<_> = message.split('`').collect();
    let commands = pieces.as_chunks::<2>().0.iter().filter_map(|pair| {
        let command = pair[1].strip_prefix("lseq ")?;
        let is_imperative = pair[0].to_lowercase().ends_with("run ");
        REMEDIES.iter().any(|name| command.starts_with(name)).then_some((command, is_imperative))
    });
    commands.min_by_key(|(_, is_imperative)| !is_imperative).map(|(command, _)| command)
}

impl Operator {
    /// Runs a command, and returns its standard output unless the operator ignores a refusal.
    pub(super) fn attempt(
        &mut self,
        host: Host,
        sequence: &'static str,
        command: &str,
    ) -> Result<Option<String>> {
        match self.run_once(host, sequence, command)? {
            Ok(stdout) => Ok(Some(stdout)),
            Err(message) if self.react(host, sequence, &message)? => {
                self.insist(host, sequence, command).map(Some)
            }
            Err(_) => Ok(None),
        }
    }

    /// Follows the message of each refusal until a command succeeds, and returns its standard
    /// output.
    pub(super) fn insist(
        &mut self,
        host: Host,
        sequence: &'static str,
        command: &str,
    ) -> Result<String> {
        for _ in 0..MAX_ROUNDS {
            match self.run_once(host, sequence, command)? {
                Ok(stdout) => return Ok(stdout),
                Err(message) => {
                    self.check_refusal(sequence, &message)?;
                    self.follow(host, sequence, &message)?;
                }
            }
        }
        bail!("dead end: the advice does not make `lseq {command}` succeed")
    }

    /// Returns a command's standard output, or the message with which it refuses.
    pub(super) fn run_once(
        &mut self,
        host: Host,
        sequence: &'static str,
        command: &str,
    ) -> Result<Result<String, String>> {
        self.history.note_use(sequence);
        let output = self.deployment.lseq(host, command)?;
        // A recovery since the first attempt may have widened the bounds even further.
        let is_wider = output.text.contains("can only be widened")
            && output.text.contains(&format!(" {}", self.bound(sequence)));
        if output.is_success && command.starts_with("alter") {
            self.confirm_widening(sequence, command);
        }
        if output.is_success || is_wider {
            return Ok(Ok(output.stdout));
        }
        self.events.push(Event::CommandRefused);
        if self.deployment.claims() && command.starts_with("alloc") && !self.is_reviving {
            let is_exhausted = self.is_exhausted(sequence, &output.text)?;
            ensure!(is_exhausted, "no service: {sequence} needs an operator despite claims");
        }
        // A client that detects a rollback must make the other clients refuse too (S19, S23).
        if command.starts_with("alloc") && output.text.contains("was a backup restored?") {
            if sequence == TICKETS {
                self.are_keys_stopped = true;
                if output.text.contains("the row of `tickets:") {
                    self.events.push(Event::KeyRollbackDetected);
                }
            } else {
                self.oracle.publish(host, sequence);
            }
        }
        Ok(Err(output.text))
    }

    /// Fails unless the operator has given the sequence a reason to refuse.
    fn check_refusal(&self, sequence: &str, message: &str) -> Result<()> {
        let is_at_limit = self.is_bounded(sequence) && message.contains("`lseq alter");
        let is_about_plan =
            sequence == INVOICES && self.migration.may_be_outdated && message.contains("plan");
        // `--incomplete` adds its margin to a rolled-back sequence too, so the source must pass that.
        let is_about_margin = sequence == INVOICES
            && self.migration.may_be_past_source
            && message.contains("advance the source past");
        ensure!(
            self.damaged.contains(sequence) || is_at_limit || is_about_plan || is_about_margin,
            "false alarm: {sequence} was refused although no data was lost"
        );
        Ok(())
    }

    /// Ignores a refusal, follows its message or follows the recovery procedure. Returns whether
    /// the operator did anything.
    pub(super) fn react(
        &mut self,
        host: Host,
        sequence: &'static str,
        message: &str,
    ) -> Result<bool> {
        self.check_refusal(sequence, message)?;
        match self.rng.u8(..4) {
            0 => return Ok(false),
            1 if self.damaged.contains(sequence) => self.follow_procedure()?,
            _ => self.follow(host, sequence, message)?,
        }
        Ok(true)
    }

    /// Runs the command that a message recommends, on the host that printed it.
    fn follow(&mut self, host: Host, sequence: &'static str, message: &str) -> Result<()> {
        if message.contains("advance the source past") {
            return self.advance_source(host, message);
        }
        if message.contains("set `store = ") {
            self.update_plan(message)?;
        }
        let Some(command) = recommended_command(message) else {
            ensure!(self.damaged.contains(sequence), "dead end: the message has no command");
            return self.follow_procedure();
        };
        ensure!(
            !(self.dropped.contains(sequence) && command.contains("--revive")),
            "dangerous advice: `lseq {command}` revives a sequence that must stay dropped"
        );
        self.events.push(Event::MessageFollowed);
        if command.starts_with("alter") {
            let command = command.replace(" N ", &format!(" {} ", self.extend_bound(sequence)));
            self.insist(host, sequence, &command).map(drop)
        } else if command.starts_with("recover") {
            self.recover_as_advised(host, sequence, command)
        } else {
            let output = self.deployment.lseq(host, command)?;
            if output.is_success {
                return Ok(());
            }
            ensure!(
                output.text.contains("follow docs/guides/recovery.md"),
                "`lseq {command}` failed"
            );
            self.follow_procedure()
        }
    }
}
