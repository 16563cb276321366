//! Formats the `lseq explain` report as text or JSON.

use std::fmt::Write as _;

use lamport_seq::__private::Suggestion;
use lamport_seq::store::RecordKind;
use lamport_seq::{IdRange, IdStatus};
use serde_json::{Value, json};

use super::finding::Finding;
use super::time::{between, rfc3339, utc};

/// Formats the report for a single ID.
pub(super) fn sentences(findings: &[Finding]) -> String {
    let line = |found: &Finding| {
        let has_time =
            !matches!(found.part.fate, IdStatus::NotReserved | IdStatus::Unrecorded(None));
        let zone = if has_time { " (UTC)" } else { "" };
        format!("{}: {}{zone}", ids(found.part.ids), why(found))
    };
    findings.iter().map(line).collect::<Vec<_>>().join("\n")
}

/// Formats the report for a range: a table and a summary line.
pub(super) fn table(findings: &[Finding], count: u64, has_list: bool) -> String {
    let ranges: Vec<_> = findings.iter().map(|finding| ids(finding.part.ids)).collect();
    let width = ranges.iter().map(String::len).max().unwrap_or(0).max(3);

    let mut lines = String::new();
    // Writing to a string does not fail.
    if !findings.is_empty() {
        let _ = writeln!(lines, "{:<width$} {:>9}  STATUS (UTC)", "IDS", "COUNT");
    }
    for (range, finding) in ranges.iter().zip(findings) {
        let _ = writeln!(lines, "{range:<width$} {:>9}  {}", finding.part.ids.len(), why(finding));
    }
    lines + &verdict(findings, count, has_list)
}

/// Summarizes the findings for `count` IDs in one line. `has_list` tells whether `--used` supplied
/// the IDs that are in the application's data.
fn verdict(findings: &[Finding], count: u64, has_list: bool) -> String {
    let count_ids = |wanted: &dyn Fn(&Finding) -> bool| {
        findings.iter().filter(|found| wanted(found)).map(|found| found.part.ids.len()).sum::<u64>()
    };
    let is_issued_twice = |found: &Finding| matches!(found.part.fate, IdStatus::Twice(_));
    let twice = count_ids(&is_issued_twice);
    let repeated = count_ids(&Finding::is_repeated);
    // IDs that were issued twice are unexplained too, but are shown separately.
    let unexplained = count_ids(&|found| !found.is_explained()) - twice;
    // `uses` is how often an ID occurs in the list, or `None` if there is no list. Without
    // one, the findings for a range already omit the IDs that were issued normally.
    let missing =
        count_ids(&|found| matches!(found.uses, None | Some(0)) && !is_issued_twice(found));

    let missing = match missing {
        0 if has_list => "none missing".to_owned(),
        0 => "all issued".to_owned(),
        _ if has_list => format!("{missing} missing"),
        _ => format!("{missing} not known to be issued"),
    };

    let mut text = format!("{count} {}, {missing}", if count == 1 { "ID" } else { "IDs" });
    if twice > 0 {
        let _ = write!(text, "; {twice} ISSUED TWICE");
    }
    if repeated > 0 {
        let _ = write!(text, "; {repeated} USED MORE THAN ONCE");
    }
    if unexplained > 0 {
        let _ = write!(text, "; {unexplained} unexplained");
    } else if twice == 0 && !findings.is_empty() {
        text.push_str("; all explained");
    }
    text
}

fn ids(ids: IdRange) -> String {
    match (ids.len(), ids.increment()) {
        (1, _) => ids.first().to_string(),
        (_, 1 | -1) => format!("{}..{}", ids.first(), ids.last()),
        (_, step) => format!("{}..{} by {step}", ids.first(), ids.last()),
    }
}

fn why(finding: &Finding) -> String {
    let fate = fate(&finding.part.fate);
    match finding.uses {
        Some(uses @ 2..) => format!("USED {uses} TIMES: {fate}"),
        Some(1) if finding.part.fate == IdStatus::NotReserved => {
            format!(
                "IN USE but not reserved yet: run {} to prevent duplicates",
                Suggestion::Advance("NAME")
            )
        }
        Some(1) if finding.is_unexpected() => format!("in use but never issued: {fate}"),
        Some(0)
            if matches!(finding.part.fate, IdStatus::Given { .. } | IdStatus::GivenAmong(_)) =>
        {
            format!("{fate}: not stored by the application")
        }
        _ => fate,
    }
}

/// Describes what happened to a range of IDs, with the client and the time if they are known.
fn fate(fate: &IdStatus) -> String {
    match fate {
        IdStatus::Twice(by) => {
            let by = by.iter().map(|by| format!("by {}, {}", by.client, utc(by.at)));
            format!("ISSUED TWICE: {}", by.collect::<Vec<_>>().join("; "))
        }
        IdStatus::Given { by, until } => {
            format!("issued by {}, {}", by.client, between(by.at, *until))
        }
        IdStatus::GivenAmong(by) => {
            let mut clients: Vec<_> = by.iter().map(|by| by.client.as_str()).collect();
            clients.dedup();
            let earliest = by.iter().map(|by| by.at).min().unwrap_or_default();
            let latest = by.iter().map(|by| by.at).max().unwrap_or_default();
            let when = between(earliest, latest);
            format!("issued by {}, about {when}", clients.join(" or "))
        }
        IdStatus::Silent(by) => {
            format!("possibly issued: no record from {} after {}", by.client, utc(by.at))
        }
        IdStatus::Unused { by, why } => {
            let event = match why {
                RecordKind::Closed => "closed",
                RecordKind::Stopped => "stopped",
                _ => "moved on to later IDs",
            };
            format!("unused when {} {event}, {}", by.client, utc(by.at))
        }
        IdStatus::Passed(by) => {
            format!("skipped: {} advanced the sequence, {}", by.client, utc(by.at))
        }
        IdStatus::Doubt(by) => {
            format!("burned by {} after an unknown outcome, {}", by.client, utc(by.at))
        }
        IdStatus::Unrecorded(None) => {
            "no record: lost, expired, or reserved by another program".to_owned()
        }
        IdStatus::Unrecorded(Some(by)) => {
            format!("no record; the last writer in this gap was {}, seen {}", by.client, utc(by.at))
        }
        IdStatus::NotReserved => "not reserved yet".to_owned(),
        _ => "status not recognized by this version of lseq".to_owned(),
    }
}

/// Converts a finding to JSON.
pub(super) fn object(finding: &Finding) -> Value {
    let fate = &finding.part.fate;
    let (word, by) = match fate {
        IdStatus::Twice(by) => ("twice", by.as_slice()),
        IdStatus::Given { by, .. } => ("given", std::slice::from_ref(by)),
        IdStatus::GivenAmong(by) => ("given-among", by.as_slice()),
        IdStatus::Silent(by) => ("silent", std::slice::from_ref(by)),
        IdStatus::Unused { by, why } => (why.as_str(), std::slice::from_ref(by)),
        IdStatus::Passed(by) => ("passed", std::slice::from_ref(by)),
        IdStatus::Doubt(by) => ("doubt", std::slice::from_ref(by)),
        IdStatus::Unrecorded(by) => ("unrecorded", by.as_slice()),
        IdStatus::NotReserved => ("not-reserved", &[][..]),
        _ => ("unknown", &[][..]),
    };
    let until = match fate {
        IdStatus::Given { until, .. } => Some(*until),
        _ => None,
    };

    let clients = by.iter().map(|by| json!({ "client": by.client, "at": rfc3339(by.at) }));
    let ids = finding.part.ids;
    json!({
        "first": ids.first(),
        "last": ids.last(),
        "increment": ids.increment(),
        "count": ids.len(),
        "fate": word,
        "used": finding.uses.map(|uses| uses > 0),
        "clients": clients.collect::<Vec<_>>(),
        "until": until.map(rfc3339),
        "uses": finding.uses,
    })
}
