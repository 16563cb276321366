//! Prints a step's per-sequence results and determines its exit code.

use std::fmt::Display;

use lamport_seq_migrate::{Plan, Problem};
use serde_json::Value;

use crate::commands::check_output;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::printer::{OutputError, Printer};
use crate::report::on_the_same_store;

const DRY_RUN: &str = "dry run, nothing was changed; pass --execute to apply";

pub(super) struct Outcome<'a> {
    context: &'a Context,
    /// Whether the step changes anything.
    execute: bool,
    failed: u64,
    unknown: bool,
    /// The first output error, after which nothing more is printed.
    output: Result<(), OutputError>,
}

impl<'a> Outcome<'a> {
    pub(super) fn new(context: &'a Context, execute: bool) -> Self {
        Self { execute, ..Self::read_only(context) }
    }

    /// Starts the outcome of a step that never changes anything.
    pub(super) fn read_only(context: &'a Context) -> Self {
        Self { context, execute: false, failed: 0, unknown: false, output: Ok(()) }
    }

    pub(super) fn is_dry_run(&self) -> bool {
        !self.execute
    }

    /// Calls `print` unless an earlier write has failed.
    pub(super) fn print(&mut self, print: impl FnOnce() -> Result<(), OutputError>) {
        if self.output.is_ok() {
            self.output = print();
        }
    }

    pub(super) fn answer(&mut self, text: impl Display, object: &Value) {
        let printer = self.context.printer;
        self.print(|| printer.answer(text, object));
    }

    pub(super) fn error(&mut self, problem: &str) {
        self.failed += 1;
        let problem = on_the_same_store(problem, self.context);
        self.context.printer.error(&problem, &[], &[], Exit::Refused.code());
    }

    pub(super) fn problems(&mut self, problems: &[Problem]) {
        for problem in problems {
            self.unknown |= problem.is_unknown;
            self.error(&problem.to_string());
        }
    }

    /// Prints a reminder if this was a dry run.
    pub(super) fn note_dry_run(&self) {
        if self.is_dry_run() {
            self.context.printer.note(DRY_RUN);
        }
    }

    /// Prints the last line of a `step` that has succeeded for `done` of the plan's sequences.
    /// With `--json`, the exit code says so instead, and each object still describes a sequence.
    pub(super) fn confirm(&mut self, step: &str, done: usize, plan: &Plan) {
        if self.failed > 0 || self.context.printer.is_json() {
            return;
        }

        let total = plan.sequences.len();
        let part = if done < total { format!("{done} of ") } else { String::new() };
        let line = format!("{step} succeeded for {part}{}\n", counted(total as u64, "sequence"));
        self.print(|| Printer::lines(&line));
    }

    /// Ends the output of a step that prints SQL, with either a reminder that this was a dry run,
    /// or the line of [`confirm`](Self::confirm) as a SQL comment.
    pub(super) fn end_script(&mut self, step: &str, done: usize, plan: &Plan) {
        self.note_dry_run();
        if self.execute {
            self.confirm(&format!("-- {step}"), done, plan);
        }
    }

    /// Finishes the step. If there were problems, fails with `summary` and their count.
    pub(super) fn exit(self, summary: &str, hint: &str) -> anyhow::Result<()> {
        if self.failed > 0 {
            let exit = if self.unknown { Exit::Unknown } else { Exit::Refused };
            let message = format!("{summary}: {}", counted(self.failed, "problem"));
            return Err(Failure::new(exit, message).hint(hint).into());
        }
        check_output(self.output, self.execute)
    }
}
