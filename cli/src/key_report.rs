//! Output shared by `lseq import` and `lseq recover` for operations on many keys.

use lamport_seq::recovery::{KeyChange, KeyReport};
use serde_json::{Value, json};

use crate::printer::Printer;
use crate::progress::Progress;

/// Returns a callback that draws a progress bar until it is dropped.
pub(crate) fn progress_bar(printer: Printer) -> impl FnMut(u64, u64) + Send {
    let mut bar = Progress::new(printer, "{bar:32} {human_pos} of {human_len} {msg}, {eta} left");
    move |done, total| bar.update(done, total, "keys")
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
