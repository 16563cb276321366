//! Runs `lseq recover`, and settles its blockers with what a person could know.

use anyhow::{Context as _, Result, bail, ensure};
use serde_json::Value;

use super::Event;
use super::advice::MAX_ROUNDS;
use super::deployment::{Host, Output};
use super::drops::RESERVED;
use super::migration::HEADROOM;
use super::oracle::{Client, Counter, sequence_of};
use super::scenario::{KEYS, ORDINARY, Operator, TICKETS};
use crate::recover::unfinished::offered_id;

/// The application's data lacks at most this many of a counter's last IDs.
const MAX_UNSTORED: i64 = 40;
const DEFAULT_MARGIN: i64 = 1_000_000_000;
const KEY_LIST: &str = "data.csv";
const CONSENTS: [&str; 3] = ["--all-watermarks", "--yes", "--ignore-unreadable"];
const START_OVER: &str = " --start-over";

/// Whether the evidence is complete.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Answer {
    Complete,
    Incomplete,
}

/// A `lseq recover` command, to which the operator adds options until it succeeds.
#[derive(Clone)]
pub(super) struct Run {
    pub(super) host: Host,
    pub(super) arguments: Vec<String>,
    pub(super) backup: Option<String>,
    /// The truth, which the command is told only if `is_answered`.
    pub(super) answer: Answer,
    pub(super) is_answered: bool,
    /// Whether the command has asked for `--margin`.
    needs_margin: bool,
    /// Whether the operator answers for keys with `--key-margin`.
    has_key_margin: bool,
}

impl Run {
    pub(super) fn new(host: Host, answer: Answer) -> Self {
        let (arguments, backup, is_answered, needs_margin, has_key_margin) = Default::default();
        Self { host, arguments, backup, answer, is_answered, needs_margin, has_key_margin }
    }

    /// Returns this command for one sequence, with more options.
    pub(super) fn only(&self, sequence: &str, options: &str) -> Self {
        let mut run = self.clone();
        if !self.has(sequence) {
            // The other arguments describe another sequence.
            run.arguments.retain(|given| CONSENTS.contains(&given.as_str()));
            run.arguments.insert(0, sequence.to_owned());
        }
        if !options.is_empty() {
            run.add(options);
        }
        run
    }

    fn has(&self, argument: &str) -> bool {
        self.arguments
            .iter()
            .any(|given| given == argument || given.split(' ').any(|word| word == argument))
    }

    fn add(&mut self, option: &str) {
        if !self.has(option) {
            self.arguments.push(option.to_owned());
        }
    }
}

struct Blocker {
    sequence: &'static str,
    id: String,
    message: String,
}

/// How the operator settles a blocker.
enum Remedy {
    /// Runs the command again, since it or the store has changed.
    Repeat,
    /// Runs the command for the blocked sequence alone, with these options.
    ByName(String),
}

impl Operator {
    /// Runs `lseq recover` until it exits with 0 for every sequence.
    pub(super) fn recover(&mut self, run: &mut Run) -> Result<()> {
        for sequence in self.sequences() {
            self.history.note_use(sequence);
        }
        // A dry run finds the blockers without waiting for servers.
        let mut is_dry = self.wait() != "0s" || self.rng.bool();
        // The option that the last run has offered for continuing its recovery, if any.
        let mut choice = String::new();
        for _ in 0..2 * MAX_ROUNDS {
            let mut command = self.command(run);
            if !is_dry {
                command.push_str(" --execute");
                self.note_execution(run);
                let hurried = format!("{command}{choice} --wait 0s");
                if self.wait() == "0s" && self.disturb(run.host, &hurried)? {
                    self.note_recovered(run);
                    return Ok(());
                }
                command = format!("{command} --wait {}", self.wait());
            }
            let output = self.run_or_continue(run.host, &command, &mut choice)?;
            if choice == START_OVER && output.text.contains("has the unfinished recovery") {
                (run.answer, run.is_answered) = (Answer::Incomplete, true);
                continue;
            }
            let blockers = blockers(&output.stdout)?;
            if output.is_success && !is_dry {
                self.note_recovered(run);
                return Ok(());
            }
            if !output.is_success && blockers.is_empty() {
                // No source knows a sequence, or the named one is dropped.
                let is_idle = output.text.contains("found no sequences")
                    || output.stdout.contains(r#""action":"skip""#);
                ensure!(is_idle, "dead end: `lseq {command}` fails without a blocker");
                return Ok(());
            }
            let (mut is_repeated, mut by_name) = (false, Vec::new());
            for blocker in blockers {
                match self.settle(run, &blocker)? {
                    Remedy::Repeat => is_repeated = true,
                    Remedy::ByName(options) => by_name.push((blocker.sequence, options)),
                }
            }
            by_name.dedup_by_key(|(sequence, _)| *sequence);
            match &by_name[..] {
                _ if is_repeated => {}
                [(sequence, options)] if run.has(sequence) => run.add(options),
                _ if is_dry => is_dry = false,
                _ => {
                    // The command has recovered the sequences that were not blocked.
                    let mut runs = by_name.iter().map(|(name, options)| run.only(name, options));
                    return runs.try_for_each(|mut run| self.recover(&mut run));
                }
            }
        }
        bail!("dead end: the advice does not make `lseq {}` succeed", self.command(run))
    }

    /// Runs a recovery, and runs it again if it is refused for its `choice`. The operator continues
    /// an unfinished one unless a restore has followed it. Starting over needs another answer too,
    /// so that is left to the caller.
    fn run_or_continue(
        &mut self,
        host: Host,
        command: &str,
        choice: &mut String,
    ) -> Result<Output> {
        let mut is_repeated = false;
        loop {
            let output = self.deployment.lseq(host, &format!("{command}{choice}"))?;
            match offered_id(&output.text) {
                Some(id) if self.history.abandoned.contains(id) => START_OVER.clone_into(choice),
                Some(id) => *choice = format!(" --continue {id}"),
                None if choice == START_OVER && !command.contains("--execute") => {}
                None => choice.clear(),
            }

            let refusals = ["has the unfinished recovery", "has no unfinished recovery"];
            let is_refused = refusals.iter().any(|text| output.text.contains(text));
            if !is_refused || choice == START_OVER || std::mem::replace(&mut is_repeated, true) {
                return Ok(output);
            }
        }
    }

    /// Restores the store, runs a recovery once or twice whatever its result, and uses a counter.
    /// Then restores the store to just before that use, and follows the procedure.
    pub(super) fn abandon_recovery(&mut self, counter: Counter) -> Result<()> {
        self.restore()?;
        let run = Run { is_answered: true, ..Run::new(self.any_host(), Answer::Incomplete) };
        let command = format!("{} --execute --wait 0s{START_OVER}", self.command(&run));
        self.note_execution(&run);
        for _ in 0..self.rng.u8(1..=2) {
            if !self.interrupt(run.host, &command, Event::RecoveryKilled)? && self.rng.u8(..4) > 0 {
                self.deployment.lseq(run.host, &command)?;
            }
        }

        let snapshot = self.copy_store()?;
        let host = self.any_host();
        let used =
            self.run_once(host, sequence_of(counter), &format!("alloc {counter} --range"))?;
        if let Ok(range) = used {
            self.record_range(host, counter, &range)?;
        }
        self.restore_online(&snapshot)?;

        let question = self.deployment.lseq(run.host, "recover")?.text;
        if let Some(id) = offered_id(&question) {
            self.events.push(Event::RecoveryAbandoned);
            self.history.abandoned.insert(id.to_owned());
        }
        self.follow_procedure()
    }

    /// Sometimes runs a recovery that is killed, or that a second operator runs at the same time.
    /// Returns whether it has succeeded, for both operators if there are two.
    fn disturb(&mut self, host: Host, command: &str) -> Result<bool> {
        if self.rng.u8(..5) > 0 {
            return self.interrupt(host, command, Event::RecoveryKilled);
        }
        self.events.push(Event::SimultaneousRecoveries);
        let other = self.any_host();
        self.history.may_repeat_margin |= other != host && command.contains("--incomplete");
        let commands = [(host, command), (other, command)];
        Ok(self.deployment.run_at_once(&commands)?.iter().all(|output| output.is_success))
    }

    /// Returns the time that running servers get, which is the default on a cluster.
    fn wait(&self) -> &'static str {
        let is_idle =
            self.deployment.has_independent_store() || self.deployment.serving().is_empty();
        if is_idle { "0s" } else { "5s" }
    }

    fn note_execution(&mut self, run: &Run) {
        self.events.extend(run.backup.is_some().then_some(Event::BackupUsed));
        self.events.extend(run.is_answered.then_some(match run.answer {
            Answer::Complete => Event::AnsweredComplete,
            Answer::Incomplete => Event::AnsweredIncomplete,
        }));
        if run.has_key_margin {
            self.history.gapless = None;
        }
        if run.answer == Answer::Incomplete {
            self.history.gapless = None;
            self.migration.may_be_past_source |= run.is_answered && self.migration.is_rolled_back();
        }
    }

    fn note_recovered(&mut self, run: &Run) {
        let is_other = ORDINARY.iter().any(|name| run.has(name));
        self.are_keys_stopped &= is_other && !run.is_answered;
    }

    fn command(&self, run: &Run) -> String {
        let mut words = vec!["--json recover".to_owned()];
        words.extend(run.arguments.iter().cloned());
        words.extend(run.backup.iter().map(|file| format!("--from {file}")));
        let margin = self.sufficient_margin(&ORDINARY) + HEADROOM;
        let mut has_key_margin = run.has_key_margin;
        match run.is_answered.then_some(run.answer) {
            None => {}
            Some(Answer::Complete) => words.push("--complete".to_owned()),
            Some(Answer::Incomplete) => {
                words.push("--incomplete".to_owned());
                let has_margin = run.needs_margin || margin > DEFAULT_MARGIN;
                words.extend(has_margin.then(|| format!("--margin {margin}")));
                has_key_margin |= has_margin;
            }
        }
        let key_margin = self.sufficient_margin(&KEYS);
        words.extend(has_key_margin.then(|| format!("--key-margin {key_margin}")));
        words.join(" ")
    }

    /// Does what a blocker says. Fails unless its message names that remedy.
    fn settle(&mut self, run: &mut Run, blocker: &Blocker) -> Result<Remedy> {
        let Blocker { sequence, id, message } = blocker;
        let (named, remedy) = match id.as_str() {
            "foreign-watermark" => {
                run.add("--all-watermarks");
                ("--all-watermarks", Remedy::Repeat)
            }
            // The operator's margins cover even the loss of all evidence.
            "earlier-input" => {
                run.add("--ignore-unreadable");
                ("--ignore-unreadable", Remedy::Repeat)
            }
            "large-jump" => {
                run.add("--yes");
                ("--yes", Remedy::Repeat)
            }
            "unanswered" | "margin-not-applied" => {
                run.is_answered = true;
                ("--incomplete", Remedy::Repeat)
            }
            "small-margin" if !run.needs_margin => {
                (run.is_answered, run.needs_margin) = (true, true);
                ("--margin", Remedy::Repeat)
            }
            // The margin applies only to the sequences that the command names.
            "small-margin" if !run.has(sequence) => {
                ("name the sequence", Remedy::ByName(String::new()))
            }
            // A recovery that has begun with the margin keeps it, whatever the later answer.
            "small-margin" => {
                let margin = self.sufficient_margin(&[sequence]) + HEADROOM;
                ("--margin", Remedy::ByName(format!("--margin {margin}")))
            }
            "out-of-bounds" | "exhausted" if self.is_bounded(sequence) => {
                if message.contains("`lseq alter") {
                    self.widen(run.host, sequence)?;
                    ("alter", Remedy::Repeat)
                } else {
                    self.extend_bound(sequence);
                    ("definition", Remedy::ByName(self.definition(sequence)))
                }
            }
            "dropped-in-list" if self.live.contains(sequence) => {
                ("--revive", Remedy::ByName("--revive".to_owned()))
            }
            "dropped-in-list" => {
                let is_known = self.oracle.sees_drop(Client::Command(run.host), sequence);
                ensure!(!is_known, "lost drop: the recovery ignores the entry of {sequence}");
                self.deployment.succeed(run.host, &format!("drop {sequence} --yes"))?;
                self.retire(run.host, sequence);
                ("", Remedy::Repeat)
            }
            "no-definition" | "no-evidence" => ("--", Remedy::ByName(self.describe(sequence))),
            "no-key-evidence" => {
                let has_new_keys = KEYS.iter().any(|key| self.oracle.is_unknown_to_store(key));
                let names_all_keys = run.answer == Answer::Complete || !has_new_keys;
                let has_no_list = KEYS.iter().all(|key| self.oracle.last_id(key) == 0);
                if has_no_list || (names_all_keys && !self.has_unlisted_keys && self.rng.bool()) {
                    run.has_key_margin |= message.contains("--key-margin");
                    ("--keys", Remedy::ByName("--without-keys".to_owned()))
                } else {
                    ("--keys", Remedy::ByName(self.list_keys()))
                }
            }
            "keys-without-evidence" => {
                run.has_key_margin = true;
                ("--without-keys", Remedy::ByName("--without-keys".to_owned()))
            }
            _ => bail!("dead end: the operator cannot settle `{id}`: {message}"),
        };
        ensure!(message.contains(named), "the blocker `{id}` does not name {named}");
        Ok(remedy)
    }

    /// Returns the last ID in the application's data, or zero. Later IDs are in queues or in
    /// deleted rows.
    pub(super) fn stored_id(&self, counter: Counter) -> i64 {
        let last = self.oracle.last_id(counter);
        // Keep the first ID, and an even distance for a sequence that counts in twos.
        last - last.signum() * ((last.abs() - 1).max(0) % MAX_UNSTORED / 2 * 2)
    }

    /// Returns a margin that covers the counters even if they have lost everything.
    fn sufficient_margin(&self, counters: &[Counter]) -> i64 {
        counters.iter().map(|counter| self.stored_id(counter).abs()).max().unwrap() + MAX_UNSTORED
    }

    /// Writes a current list of the keys, and returns the option that passes them.
    pub(super) fn list_keys(&mut self) -> String {
        let keys = KEYS.map(|key| (key, self.oracle.last_id(key)));
        if keys.iter().all(|(_, id)| *id == 0) {
            return "--without-keys".to_owned();
        }
        self.write_keys(KEY_LIST, keys.into_iter().filter(|(_, id)| *id != 0));
        format!("--keys {KEY_LIST}")
    }
}

/// Returns the blockers in the output of `lseq --json recover`.
fn blockers(output: &str) -> Result<Vec<Blocker>> {
    let mut blockers = Vec::new();
    for line in output.lines() {
        let plan: Value = serde_json::from_str(line)?;
        // The operator's margins only grow, so they cover those of lost recoveries.
        let is_open = |blocker: &&Value| blocker["id"] != "lost-margins";
        for blocker in plan["blockers"].as_array().into_iter().flatten().filter(is_open) {
            let mut names = ORDINARY.into_iter().chain([TICKETS, RESERVED]);
            let sequence = names.find(|name| plan["sequence"] == *name).context("unknown name")?;
            let text = |key: &str| blocker[key].as_str().map(str::to_owned).context("no text");
            blockers.push(Blocker { sequence, id: text("id")?, message: text("message")? });
        }
    }
    Ok(blockers)
}
