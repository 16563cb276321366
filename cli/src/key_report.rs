//! Output shared by the commands that work on many keys.

use std::io::{self, IsTerminal as _};
use std::time::{Duration, Instant};

use lamport_seq::__private::recovery::{Input, KeyChange, KeyReport};
use serde_json::{Value, json};

use crate::printer::Printer;
use crate::progress::Progress;

/// How often progress is reported if standard error is not a terminal.
const NOTE_INTERVAL: Duration = Duration::from_secs(10);

/// Returns a callback that reports progress until it is dropped. While keys are only being read,
/// none of them are done.
pub(crate) fn progress_bar(printer: Printer) -> impl FnMut(u64, u64) + Send {
    let mut bar = Progress::new(printer, "{bar:32} {human_pos} of {human_len} {msg}, {eta} left");
    let is_logged = !io::stderr().is_terminal();
    let mut noted = Instant::now();

    move |done, total| {
        bar.update(done, total, "keys");
        if is_logged && noted.elapsed() >= NOTE_INTERVAL {
            let count = if done == 0 { "read".to_owned() } else { format!("{done} of") };
            printer.note(&format!("{count} {total} keys"));
            noted = Instant::now();
        }
    }
}

/// Shows the progress of a recovery or a move, and supplies no evidence.
pub(crate) struct Console(pub(crate) Printer);

impl Input for Console {
    fn progress(&self) -> Box<dyn FnMut(u64, u64) + Send> {
        Box::new(progress_bar(self.0))
    }

    fn waiting(&self, time: Duration) {
        self.0.note_once(&format!("waiting {time:?} for running servers"));
    }
}

/// Returns `1 key` or `2 keys`.
pub(crate) fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns one line per example, and one that counts the omitted keys.
pub(crate) fn examples(report: &KeyReport) -> impl Iterator<Item = String> {
    let lines = report.examples.iter().map(|KeyChange { key, before, after, .. }| {
        let before = before.map_or("no row".to_owned(), |value| value.to_string());
        format!("{key}: {before} -> {after}")
    });
    let omitted = report.outdated() - report.examples.len() as u64;
    lines.chain((omitted > 0).then(|| format!("and {omitted} more")))
}

/// Converts a report to JSON.
pub(crate) fn object(report: &KeyReport) -> Value {
    let examples = report.examples.iter().map(|KeyChange { key, before, evidence, after, .. }| {
        json!({ "key": key.as_str(), "before": before, "evidence": evidence, "after": after })
    });
    json!({
        "total": report.total,
        "missing": report.missing,
        "behind": report.behind,
        "failed": report.failed,
        "examples": examples.collect::<Value>(),
        "errors": report.errors,
    })
}
