//! What a step says of each sequence, and how it ends.

use std::fmt::Display;

use lamport_seq_migrate::Problem;
use serde_json::Value;

use crate::commands::check_output;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};

/// What every step says that has only shown what it would do.
const DRY_RUN: &str = "nothing was changed: this was a dry run, and --execute does it";

pub(super) struct Outcome {
    printer: Printer,
    /// Whether the step changes anything.
    acts: bool,
    failed: usize,
    unknown: bool,
    /// Once it has failed, nothing more is printed.
    output: Result<(), OutputError>,
}

impl Outcome {
    pub(super) fn new(printer: Printer, acts: bool) -> Self {
        Self { printer, acts, failed: 0, unknown: false, output: Ok(()) }
    }

    /// Prints whole lines, or an answer in the way of [`Printer::answer`].
    pub(super) fn print(&mut self, print: impl FnOnce() -> Result<(), OutputError>) {
        if self.output.is_ok() {
            self.output = print();
        }
    }

    pub(super) fn answer(&mut self, text: impl Display, object: &Value) {
        let printer = self.printer;
        self.print(|| printer.answer(text, object));
    }

    pub(super) fn error(&mut self, problem: &str) {
        self.failed += 1;
        self.printer.error(problem, &[], &[], Exit::Refused.code());
    }

    pub(super) fn problems(&mut self, problems: &[Problem]) {
        for problem in problems {
            self.unknown |= problem.is_unknown;
            self.error(&problem.to_string());
        }
    }

    /// Says that nothing was changed, if that is so.
    pub(super) fn note_dry_run(&self) {
        if !self.acts {
            self.printer.note(DRY_RUN);
        }
    }

    /// `what`: as in "not seeded".
    pub(super) fn exit(self, what: &str, hint: &str) -> anyhow::Result<Exit> {
        if self.failed > 0 {
            let exit = if self.unknown { Exit::Unknown } else { Exit::Refused };
            return Err(Failure::new(exit, format!("{what}: {}", self.failed)).hint(hint).into());
        }
        check_output(self.output, self.acts)?;
        Ok(Exit::Done)
    }
}
