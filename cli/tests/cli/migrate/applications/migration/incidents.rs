//! What disturbs a migration: killed steps, a second operator and counter resets.
//!
//! No incident excuses a duplicate. It excuses a failed write only while `verify` fails.

use std::collections::BTreeSet;

use super::{CUTOVER, EXCESS, EXHAUSTED, Migration, ROLLBACK, VERIFY};
use crate::migrate::applications::application::Space;
use crate::migrate::applications::terminal::Reply;
use crate::migrate::applications::workload::Traffic;
use crate::migrate::engine::Engine;

/// How many writes the application makes before the operator repeats a step.
const UNATTENDED_WRITES: usize = 30;

impl Migration<'_> {
    /// Like [`Self::step_and`], but the step may be killed, or run by two operators at once.
    pub(super) fn change(&mut self, step: &str, note: impl Fn(&mut Self, &Reply)) -> Reply {
        // The IDs left in a nearly full column are known only from the output of every step.
        if self.application.near_limit.is_some() {
            return self.step_and(step, note);
        }
        match self.rng.u8(..8) {
            0 | 1 => self.kill(step),
            2 => {
                let before = self.announced.clone();
                let [one, other] = self.run_together([step, step]);
                note(self, &one);
                note(self, &other);
                self.judge_rejections(&before, "simultaneous steps");
                if one.is_success && other.is_success {
                    return one;
                }
            }
            _ => return self.step_and(step, note),
        }
        self.write_unattended(|migration| {
            (0..UNATTENDED_WRITES).for_each(|_| migration.operator.workload.write_during_step());
        });
        self.step_and(step, note)
    }

    /// Kills a step after a random time, or during a random one of its changes to the source.
    fn kill(&mut self, step: &str) {
        let (terminal, workload) = (&mut self.operator.terminal, &mut self.operator.workload);
        workload.discard_caches();
        let is_killed = if self.application.engine == Engine::Sqlite || self.rng.u8(..4) == 0 {
            let moment = 0.4 + self.rng.f64();
            terminal.kill_step(step, |progress| progress >= moment)
        } else {
            let shard = self.rng.usize(..self.application.shards);
            let (changes, mut seen) = (self.rng.usize(1..=5), BTreeSet::new());
            terminal.kill_step(step, |_| {
                seen.extend(workload.running_changes(shard));
                seen.len() >= changes
            })
        };
        self.features.extend(is_killed.then_some("killed step"));
    }

    fn run_together(&mut self, steps: [&str; 2]) -> [Reply; 2] {
        self.features.insert("two operators");
        self.operator.workload.discard_caches();
        self.operator.steps(steps)
    }

    /// Lets the application write after an incident. Returns whether `verify` passed beforehand.
    fn write_unattended(&mut self, write: impl FnOnce(&mut Self)) -> bool {
        let [verified] = self.operator.terminal.run_steps([VERIFY], || {});
        write(self);
        if !verified.is_success {
            self.operator.workload.rejections.clear();
        }
        verified.is_success
    }

    /// One operator cuts over while another rolls back. Either may be refused.
    pub(super) fn cut_over_during_rollback(&mut self) {
        let workload = &mut self.operator.workload;
        workload.target_ids.iter_mut().for_each(Vec::clear);
        workload.restart();
        workload.traffic.idle = (0..self.application.spaces.len()).collect();
        let [cutover, rollback] = self.run_together([CUTOVER, ROLLBACK]);
        self.note_cutover(&cutover);
        self.note_rollback(&rollback);
        self.operator.workload.traffic = Traffic::default();
    }

    /// Deletes a row of a counter table for a moment. `verify` must report it in every shard.
    pub(super) fn verify_without_a_counter_row(&mut self) {
        let entries = self.announced.entries.iter().filter(|entry| entry.counter.is_some());
        let spaces: Vec<_> = entries.flat_map(|own| self.application.spaces_of(own)).collect();
        let space = self.rng.choice(spaces).map(|space| &self.application.spaces[space]);
        let Some(Space::CounterTable { table, row, .. }) = space else { return };
        self.features.insert("deleted counter row");
        self.operator.workload.run_in_all_shards(&format!(
            "CREATE TEMPORARY TABLE saved AS SELECT * FROM {table} WHERE {row};
             DELETE FROM {table} WHERE {row}"
        ));
        let [Reply { stderr, .. }] = self.operator.terminal.run_steps([VERIFY], || {});
        let reports = ["rows that it had", EXHAUSTED].map(|text| stderr.matches(text).count());
        if reports.iter().sum::<usize>() < self.application.shards {
            self.faults.insert(format!("verify missed a deleted row of {table}: {stderr}"));
        }
        self.operator
            .workload
            .run_in_all_shards(&format!("INSERT INTO {table} SELECT * FROM saved"));
    }

    /// Resets a counter with a chance of one in `odds`, and then follows the advice of `verify`.
    pub(super) fn reset_counter(&mut self, odds: u8) {
        let entries = self.announced.entries.iter();
        let mut spaces: Vec<_> = entries.flat_map(|own| self.application.spaces_of(own)).collect();
        spaces.retain(|space| self.operator.is_counted(*space) && self.can_move(*space));
        // With or without a migration, a reset takes a shard out of its part of the ID space.
        let is_due = self.application.shards == 1 && self.rng.u8(..odds) == 0;
        let Some(space) = self.rng.choice(spaces).filter(|_| is_due) else { return };
        self.features.insert("reset");
        self.find_duplicates(space);
        let note = self.operator.workload.reset(space);
        self.operator.terminal.note(&note);
        if self.write_unattended(|migration| migration.write_rounds(EXCESS)) {
            return self.judge_rejections(&self.announced.clone(), "the writes after a reset");
        }
        self.operator.workload.traffic.idle.insert(space);
        let reply = self.step(&format!("{VERIFY} --json"));
        let mut entries = self.announced.entries.clone();
        entries.retain(|entry| self.application.feeds(entry, space));
        for entry in entries {
            if let Some(ids) = reply.numbers_after(&entry.name, "only restart it with ") {
                let largest = ids[0] - self.application.step(space);
                let note = self.operator.workload.set_counter(space, Some(largest));
                self.operator.terminal.note(&note);
                self.extend(Some(&entry));
            } else if reply.says(&entry.name, "migrate extend") {
                self.extend(Some(&entry));
            } else if reply.says(&entry.name, "advance the counter past them") {
                let ids = reply.numbers_after(&entry.name, "its IDs have reached ");
                let note = self.operator.workload.set_counter(space, Some(ids.unwrap()[0]));
                self.operator.terminal.note(&note);
            }
        }
        self.operator.workload.traffic = Traffic::default();
        if let Err(errors) = self.verify() {
            self.faults.insert(format!("refusal: verify failed after a reset: {errors}"));
        }
    }
}
