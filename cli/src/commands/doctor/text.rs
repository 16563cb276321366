//! Human-readable output of `lseq doctor`.

use lamport_seq_doctor::{Finding, Report};

use super::Context;
use crate::report::on_the_same_store;

/// Adds this invocation's store options to suggested `lseq` commands, so they can be pasted.
pub(super) fn add_store_options(report: &mut Report, context: &Context) {
    // Commands are recognized by a leading backtick, which a bare command line lacks.
    let command = |line: &str| on_the_same_store(&format!("`{line}"), context).split_off(1);
    for finding in report.findings.iter_mut().chain(&mut report.accepted) {
        finding.how = finding.how.lines().map(command).collect::<Vec<_>>().join("\n");
        finding.mend.iter_mut().for_each(|line| *line = command(line));
    }
}

/// Renders the report. `quiet` keeps only findings; `verbose` adds nodes and passed checks.
pub(super) fn render(report: &Report, quiet: bool, verbose: bool) -> String {
    let mut lines = Vec::new();
    if !quiet {
        lines.extend(report.scans.iter().map(|scan| format!("scanned {scan}")));
    }
    if verbose {
        lines.extend(report.nodes.iter().map(|node| format!("node    {node}")));
        let passed: Vec<_> = report.passed().collect();
        lines.extend(passed.chunks(6).map(|ids| format!("passed  {}", ids.join(", "))));
    }

    for (finding, ids) in grouped(&report.findings) {
        lines.push(format!("{}  {}: {}", finding.level, ids.join(", "), finding.problem));
        lines.extend(finding.how.lines().map(|line| format!("        {line}")));
    }

    if !quiet {
        lines.extend(not_scanned(report));
        lines.push(report.verdict().to_string());
    }
    lines.join("\n")
}

/// Says which configured columns the verdict does not cover.
pub(super) fn not_scanned(report: &Report) -> Option<String> {
    if report.unscanned.is_empty() {
        return None;
    }

    let advice = if report.nodes.is_empty() {
        "a scan needs a store in the same cluster"
    } else {
        "add --scan to check that new IDs cannot overwrite them"
    };
    Some(format!("the rows of {} were not read; {advice}", report.unscanned.join(", ")))
}

/// Groups identical findings, since one failed read can block several checks.
fn grouped(findings: &[Finding]) -> Vec<(&Finding, Vec<&str>)> {
    let mut grouped: Vec<(&Finding, Vec<&str>)> = Vec::new();
    for finding in findings {
        let is_same = |first: &Finding| {
            (first.level, &first.problem, &first.how)
                == (finding.level, &finding.problem, &finding.how)
        };
        match grouped.iter_mut().find(|(first, _)| is_same(first)) {
            Some((_, ids)) => ids.push(finding.id),
            None => grouped.push((finding, vec![finding.id])),
        }
    }
    grouped
}
