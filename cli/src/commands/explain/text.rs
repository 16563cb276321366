//! Formats the `lseq explain` report as text or JSON.

use std::fmt::Write as _;
use std::time::Duration;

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

fn verdict(findings: &[Finding], count: u64, has_list: bool) -> String {
    let sum = |wanted: &dyn Fn(&Finding) -> bool| {
        findings.iter().filter(|found| wanted(found)).map(|found| found.part.ids.len()).sum::<u64>()
    };
    let twice = sum(&|found| matches!(found.part.fate, IdStatus::Twice(_)));
    let unexplained = sum(&|found| !found.is_explained()) - twice;
    let missing =
        sum(&|found| found.uses <= Some(0) && !matches!(found.part.fate, IdStatus::Twice(_)));
    let missing = match (has_list, missing) {
        (true, 0) => "none missing".to_owned(),
        (true, some) => format!("{some} missing"),
        (false, 0) => "all issued".to_owned(),
        (false, some) => format!("{some} not known to be issued"),
    };
    let mut text = format!("{count} {}, {missing}", if count == 1 { "ID" } else { "IDs" });
    if twice > 0 {
        let _ = write!(text, "; {twice} ISSUED TWICE");
    }
    let repeated = sum(&Finding::is_repeated);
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
            let at = |time: Option<Duration>| time.unwrap_or_default();
            let times = || by.iter().map(|by| by.at);
            let when = between(at(times().min()), at(times().max()));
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
    let (word, by, until) = match &finding.part.fate {
        IdStatus::Twice(by) => ("twice", by.as_slice(), None),
        IdStatus::Given { by, until } => ("given", std::slice::from_ref(by), Some(*until)),
        IdStatus::GivenAmong(by) => ("given-among", by.as_slice(), None),
        IdStatus::Silent(by) => ("silent", std::slice::from_ref(by), None),
        IdStatus::Unused { by, why } => (why.as_str(), std::slice::from_ref(by), None),
        IdStatus::Passed(by) => ("passed", std::slice::from_ref(by), None),
        IdStatus::Doubt(by) => ("doubt", std::slice::from_ref(by), None),
        IdStatus::Unrecorded(by) => ("unrecorded", by.as_slice(), None),
        IdStatus::NotReserved => ("not-reserved", &[][..], None),
        _ => ("unknown", &[][..], None),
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
