//! `lseq check`

use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::history::{self, HistoryError, Options, Report, Source, check};
use lamport_seq::__private::text::visible;
use serde_json::json;

use super::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_report::counted;
use crate::printer::Printer;
use crate::progress::Progress;

/// Check recorded histories for duplicate IDs and other violations
///
/// Treats all files as one history of one store. Prints each violation with the lines involved,
/// then a summary. Exits with 1 if there is a violation, and with 2 if a file is unreadable or
/// invalid or if a clean result cannot be printed.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq check web-1.jsonl web-2.jsonl

With --json: {\"violations\":[{\"property\":..,\"sequence\":..,\"problem\":..,
\"operations\":[{\"operation\":..,\"client\":..,\"generator\":..,\"file\":..,\"line\":..}]}],
\"found\":{..},\"torn\":[..],\"unlocated\":[..],\"summary\":{..}}.
`found` counts all violations of each property; only the first 100 of each are listed.
`line` is null if the file could not be reread to find it; `unlocated` gives the reason.")]
pub(crate) struct Args {
    /// History files written by --history or by an application's recorder
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Accept stops without a recorded cause, for services that do not record faults
    #[arg(long)]
    allow_unexplained_stops: bool,
}

impl Args {
    /// Checks the recorded histories for violations, such as duplicate IDs, and prints the report.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let sources: Vec<_> = self.files.iter().map(Source::file).collect();
        let printer = context.printer;
        let report =
            self.check_with_progress(&sources, printer).map_err(|error| to_failure(&error))?;
        if report.summary.events == 0 {
            let message = "nothing to check: the files contain no events";
            return Err(Failure::usage(message).hint(recording_hint()).into());
        }

        for empty in sources.iter().filter(|source| is_empty(source)) {
            printer.note(&format!("{} is empty", empty.name()));
        }
        for torn in &report.torn {
            printer.note(&format!("{}:{} was truncated by a crash; skipped", torn.file, torn.line));
        }
        for file in &report.unlocated {
            printer
                .note(&format!("cannot determine all line numbers in {}: {}", file.file, file.why));
        }

        let output = printer.answer(text(&report), &json!(report));
        let is_clean = report.is_clean();
        let found = if is_clean { "no violations were found" } else { "violations were found" };
        super::verdict(output, is_clean, found)
    }

    fn check_with_progress(
        &self,
        sources: &[Source],
        printer: Printer,
    ) -> Result<Report, HistoryError> {
        let template = "{bar:32} {binary_bytes} of {binary_total_bytes}, {msg} events, {eta} left";
        let mut bar = Progress::new(printer, template);
        let mut advance =
            |at: history::Progress| bar.update(at.bytes, at.total, at.events.to_string());

        let mut options = Options::default().progress(&mut advance);
        if self.allow_unexplained_stops {
            options = options.allow_unexplained_stops();
        }
        check(sources, options)
    }
}

fn is_empty(source: &Source) -> bool {
    std::fs::metadata(source.name()).is_ok_and(|file| file.len() == 0)
}

fn recording_hint() -> String {
    format!("record a history with {} or an application's recorder", Suggestion::RecordHistory)
}

/// Converts a read error to a usage failure, whose exit code differs from both verdicts.
fn to_failure(error: &HistoryError) -> anyhow::Error {
    let message = error.to_string();
    let failure = match error {
        HistoryError::Unreadable { source, .. } => {
            let hint = match source.kind() {
                io::ErrorKind::IsADirectory => {
                    "pass the files in it, for example `DIRECTORY/*.jsonl`"
                }
                io::ErrorKind::NotSeekable => "save the stream to a file and check that file",
                _ => &recording_hint(),
            };
            Failure::usage(message).source(source.to_string()).hint(hint)
        }
        HistoryError::Twice { .. } => Failure::usage(message).hint("pass each file only once"),
        HistoryError::Malformed { line: 1, .. } => Failure::usage(message).hint(recording_hint()),
        _ => Failure::usage(message).hint(
            "only the last line of a run may be truncated; check whether the file was edited or \
             written by two processes",
        ),
    };
    failure.into()
}

/// Formats the violations, followed by a summary of what the histories contain.
fn text(report: &Report) -> String {
    let mut lines = String::new();
    // Writing to a string does not fail.
    for violation in &report.violations {
        // Escape the text, since a client name may contain a line break.
        let _ = writeln!(lines, "{}", visible(&violation.to_string()));
    }
    let found: u64 = report.found.values().sum();
    let unlisted = found.saturating_sub(report.violations.len() as u64);
    if unlisted > 0 {
        let _ = writeln!(lines, "and {unlisted} more");
    }

    let summary = &report.summary;
    let faults: u64 = summary.faults.values().sum();
    let _ = writeln!(
        lines,
        "{} of {}: {} of {} issued by {}",
        counted(summary.events, "event"),
        counted(summary.processes, "run"),
        counted(summary.ids, "ID"),
        counted(summary.sequences, "sequence"),
        counted(summary.generators, "generator")
    );
    let _ = writeln!(
        lines,
        "{}, {} failed, {} unknown; {}, {}",
        counted(summary.reserved, "reservation"),
        summary.failed,
        summary.unknown,
        counted(faults, "fault"),
        counted(summary.stops, "stop")
    );

    if summary.unplaced > 0 {
        let unplaced = counted(summary.unplaced, "reservation");
        let why = "because they may overlap a restore";
        let _ = writeln!(lines, "excluded from overlap checks {why}: {unplaced}");
    }
    lines + &counted(found, "violation")
}
