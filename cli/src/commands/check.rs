//! `lseq check`

use std::fmt::Write as _;
use std::io;
use std::path::PathBuf;

use lamport_seq::history::{self, HistoryError, Options, Report, Source, check};
use lamport_seq::text::visible;
use serde_json::json;

use super::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::progress::Progress;

/// Check recorded histories: that no id was given twice, and all else that is promised
///
/// All files are judged as one history of one store. Prints each violation with the lines that show it, and how much
/// there was to judge. Exits with 1 if there is a violation, and with 2 if a file can't be read or is no history,
/// or if it can't print that there is none.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
With --json: {\"violations\":[{\"property\":..,\"sequence\":..,\"problem\":..,\"operations\":[{\"operation\":..,
\"client\":..,\"generator\":..,\"file\":..,\"line\":..}]}],\"found\":{..},\"torn\":[..],\"unlocated\":[..],
\"summary\":{..}}.
found counts all violations of each property, of which the first 100 are described.
A line is null if its file could not be read again to find it; unlocated says why.")]
pub(crate) struct Args {
    /// Histories, as a recorder writes them
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Accept stops of which the history holds no cause, as that of a service, which records no faults
    #[arg(long)]
    allow_unexplained_stops: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let sources: Vec<_> = self.files.iter().map(Source::file).collect();
        let printer = context.printer;
        let template = "{bar:32} {binary_bytes} of {binary_total_bytes}, {msg} events, {eta} left";
        let mut bar = Progress::new(printer, template);
        let mut advance =
            |at: history::Progress| bar.update(at.bytes, at.total, at.events.to_string());
        let mut options = Options::default().progress(&mut advance);
        if self.allow_unexplained_stops {
            options = options.allow_unexplained_stops();
        }
        let checked = check(&sources, options);
        drop(bar);
        let report = checked.map_err(|error| refusal(&error))?;
        if report.summary.events == 0 {
            let message = "there is nothing to check: no event is in any of these files";
            return Err(Failure::usage(message).hint(RECORDED).into());
        }
        for empty in sources.iter().filter(|source| is_empty(source)) {
            printer.note(&format!("{} is empty", empty.name()));
        }
        for torn in &report.torn {
            printer
                .note(&format!("{}:{} was cut off by a crash; not judged", torn.file, torn.line));
        }
        for file in &report.unlocated {
            let (name, why) = (&file.file, &file.why);
            printer
                .note(&format!("not all lines of {name} that show a violation are named: {why}"));
        }
        let told = printer.answer(text(&report), &json!(report));
        let is_clean = report.is_clean();
        let found = if is_clean { "there is no violation" } else { "there are violations" };
        super::verdict(told, is_clean, found)
    }
}

fn is_empty(source: &Source) -> bool {
    std::fs::metadata(source.name()).is_ok_and(|file| file.len() == 0)
}

const RECORDED: &str =
    "a history is what `lseq alloc NAME --history FILE`, or an application's recorder, writes";

/// There is no verdict: that is neither "clean" nor "violated".
fn refusal(error: &HistoryError) -> anyhow::Error {
    let message = error.to_string();
    let failure = match error {
        HistoryError::Unreadable { source, .. } => {
            let hint = match source.kind() {
                io::ErrorKind::IsADirectory => "name the files in it, as in `FOLDER/*.jsonl`",
                io::ErrorKind::NotSeekable => "write what comes through it to a file, and check that",
                _ => RECORDED,
            };
            Failure::usage(message).source(source.to_string()).hint(hint)
        }
        HistoryError::Twice { .. } => Failure::usage(message).hint("name each file once"),
        HistoryError::Malformed { line: 1, .. } => Failure::usage(message).hint(RECORDED),
        _ => Failure::usage(message).hint(
            "only the last line of a run may be cut off: was the file edited, or did two processes write to it?",
        ),
    };
    failure.into()
}

fn text(report: &Report) -> String {
    let mut lines = String::new();
    // Writing to a string does not fail.
    for violation in &report.violations {
        // One line each: the name of a client may hold a line break.
        let _ = writeln!(lines, "{}", visible(&violation.to_string()));
    }
    let found: u64 = report.found.values().sum();
    if let Some(more) = found.checked_sub(report.violations.len() as u64).filter(|more| *more > 0) {
        let _ = writeln!(lines, "and {more} more");
    }
    let it = &report.summary;
    let faults: u64 = it.faults.values().sum();
    let _ = writeln!(
        lines,
        "{} of {}: {} of {} given by {}",
        some(it.events, "event"),
        some(it.processes, "run"),
        some(it.ids, "id"),
        some(it.sequences, "sequence"),
        some(it.generators, "generator")
    );
    let _ = writeln!(
        lines,
        "{}, {} failed, {} unknown; {}, {}",
        some(it.reserved, "reservation"),
        it.failed,
        it.unknown,
        some(faults, "fault"),
        some(it.stops, "stop")
    );
    if it.unplaced > 0 {
        let unplaced = some(it.unplaced, "reservation");
        let why = "because a restore may lie between";
        let _ = writeln!(lines, "not judged against each other, {why}: {unplaced}");
    }
    lines + &some(found, "violation")
}

fn some(count: u64, what: &str) -> String {
    format!("{count} {what}{}", if count == 1 { "" } else { "s" })
}
