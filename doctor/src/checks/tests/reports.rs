//! Regression tests for mistakes reported in other monitoring tools.

use std::time::{Duration, SystemTime};

use lamport_seq::Definition;

use super::{denied, healthy};
use crate::facts::Unreadable;
use crate::finding::Level::{self, Danger, Outage};
use crate::metrics::NO_ANSWER;
use crate::report::Report;

fn metrics(report: &Report) -> String {
    report.metrics(SystemTime::UNIX_EPOCH + Duration::from_secs(1_797_757_115))
}

/// Drakon-Systems-Ltd/ShieldCortex#132: a check passed when it could not read its input.
#[test]
fn unreadable_input_never_passes() {
    let mut facts = healthy();
    facts.rows = Err(denied("the sequences", "SELECT ON shop.counters"));
    facts.creations = Some(Err(denied("the creation records", "SELECT ON shop.sequences")));
    let mut report = Report::of(&facts);
    assert_eq!(report.verdict().verdict, "unseen");
    assert!(report.passed().all(|id| !id.ends_with("-row") || id == "expiring-row"));
    let ids: Vec<_> = report.findings.iter().map(|finding| finding.id).collect();
    report.accept(&ids);
    let actual = report.verdict().to_string();
    assert!(
        actual.ends_with(
            "; accepted: corrupt-row, exhaustion, future-write, missing-row, other-writers, \
             repair-old, unborn-row"
        ),
        "{actual}"
    );
}

/// flutter/flutter#13816: an irrelevant finding masked all others.
#[test]
fn accepted_finding_is_listed_but_does_not_fail() {
    let mut facts = healthy();
    facts.set(1, "commitlog_sync", "periodic");
    let mut report = Report::of(&facts);
    assert!(report.has(Outage) && report.has(Danger));
    report.accept(&["commitlog-periodic"]);
    assert!(!report.has(Level::Advice));
    let actual = report.verdict().to_string();
    assert_eq!(actual, "healthy: all 36 checks ran; accepted: commitlog-periodic");
    let samples = metrics(&report);
    assert!(samples.contains("{id=\"commitlog-periodic\",level=\"accepted\"} 1\n"), "{samples}");
}

/// npm/npm#16733: an unexpected error in one check aborted the others.
#[test]
fn error_in_one_check_does_not_abort_others() {
    let mut facts = healthy();
    facts.set(2, "commit_failure_policy", "ignore");
    facts.cluster().replicas = Err(Unreadable::new("cannot read the sequences: server error"));
    let findings = facts.findings();
    assert_eq!((findings[0].id, findings[0].level), ("disk-errors-ignored", Danger));
    assert!(findings[1..].iter().all(|found| found.level == Level::Unseen), "{findings:#?}");
}

/// `prometheus/node_exporter#713` and `#1284`: the collector rejects timestamped samples, so stale
/// results look current.
#[test]
fn run_time_is_a_separate_metric() {
    let mut facts = healthy();
    facts.set(1, "commitlog_sync", "periodic");
    facts.cluster().repairs = Err(denied("the repair history", "SELECT"));
    facts.sequence("o\"dd\\", Definition::builder().max_value(1_000_000).build().unwrap(), 250);
    facts.keyspace().changed_us = Some(super::NOW);
    let text = metrics(&Report::of(&facts));
    for line in [
        "lamport_seq_doctor_up 1",
        "lamport_seq_doctor_run_timestamp_seconds 1797757115",
        "lamport_seq_doctor_findings{id=\"commitlog-periodic\",level=\"danger\"} 1",
        "lamport_seq_doctor_findings{id=\"paxos-v1\",level=\"advice\"} 0",
        "lamport_seq_doctor_findings{id=\"repair-old\",level=\"unseen\"} 1",
        "lamport_seq_used_ratio{sequence=\"o\\\"dd\\\\\"} 0.00025",
    ] {
        assert!(text.lines().any(|found| found == line), "{line} is not in\n{text}");
    }
    assert!(!text.contains("{id=\"repair-old\",level=\"advice\"}"), "{text}");
    let samples = text.lines().filter(|line| !line.starts_with('#'));
    for sample in samples {
        let value =
            sample.rsplit_once("} ").map_or_else(|| sample.split_once(' ').unwrap().1, |(_, v)| v);
        assert!(value.parse::<f64>().is_ok(), "unexpected text after the value: {sample}");
    }
    assert!(NO_ANSWER.ends_with("\nlamport_seq_doctor_up 0\n"));
}

/// `OPMDG/check_pgactivity#145`: a sequence with a large start value was reported as full.
#[test]
fn used_ratio_counts_from_the_start_value() {
    let definition = Definition::builder()
        .start_value(111_110_000_000_000_001)
        .min_value(111_110_000_000_000_001)
        .max_value(111_119_999_999_999_999);
    let mut facts = healthy();
    facts.sequence("regional", definition.build().unwrap(), 111_110_000_000_000_101);
    let report = Report::of(&facts);
    assert_eq!(report.findings, []);
    assert!(report.fullest[0].used_ratio < 1e-9, "{:?}", report.fullest);
}

/// CrunchyData/pgmonitor#77: thousands of sequences produced one time series each.
#[test]
fn usage_metrics_are_limited_to_ten_series() {
    let mut facts = healthy();
    for number in 0..10_000 {
        facts.sequence(&format!("s{number}"), Definition::default(), number);
    }
    let text = metrics(&Report::of(&facts));
    assert_eq!(text.matches("\nlamport_seq_used_ratio{").count(), 10);
    assert!(text.contains("{sequence=\"s9999\"}"), "the fullest: {text}");
}

/// scylladb/scylladb#8631: transactions failed on a node without NTP, with no hint of clock skew.
#[test]
fn node_without_ntp_is_reported() {
    let mut facts = healthy();
    facts.scylladb("2026.1.11");
    facts.cluster().nodes[0].clock_offset_us = Ok(-30 * super::SECOND);
    facts.assert_finding(
        "clocks",
        Outage,
        "the clock of 10.0.0.1 is 30.0 s behind the others",
        "makestep",
    );
}

/// scylladb/scylladb#12776: raising replication without a repair made rows vanish intermittently.
#[test]
fn unrepaired_new_replicas_are_reported() {
    let mut facts = healthy();
    facts.scylladb("2026.1.11");
    facts.sequence("orders", Definition::default(), 100);
    for node in [2, 3] {
        facts.on_replica("orders", node, |row| *row = None);
    }
    let nodes: Vec<_> = facts.findings().into_iter().flat_map(|found| found.nodes).collect();
    assert_eq!(nodes, ["10.0.0.2", "10.0.0.3"]);
}
