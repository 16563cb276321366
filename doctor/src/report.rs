//! The report of one run, and its verdict.

use std::collections::BTreeSet;

use lamport_seq::__private::server::Product;
use lamport_seq::__private::text::visible_name;
use lamport_seq::store::Listed;
use serde::Serialize;

use crate::checks::{CHECKS, DATA_AHEAD, PREREQUISITES, UNTESTED_SERVER};
use crate::facts::{ColumnScan, Counters, Facts, Node};
use crate::finding::{Finding, Level};
use crate::format::{count, join_names};

/// Limits the number of sequences with usage metrics, to bound the number of time series.
const MAX_USAGE_SERIES: usize = 10;

/// The result of [`examine()`](crate::examine()).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Report {
    /// A description of the store, such as `Cassandra 5.0.9, 3 nodes in dc1, 2 sequences`.
    pub subject: String,
    /// One line per node, such as `10.0.0.1: Cassandra 5.0.9 in dc1, clock +0.4 ms`.
    pub nodes: Vec<String>,
    /// One line per completed scan, such as `shop.orders.id for orders: 9 rows, IDs from 1 to 9`.
    pub scans: Vec<String>,
    /// The configured columns whose rows were not read.
    pub unscanned: Vec<String>,
    /// The findings, most severe first, excluding [accepted](Self::accept) ones.
    pub findings: Vec<Finding>,
    /// The findings that the operator has accepted.
    pub accepted: Vec<Finding>,
    /// The ten sequences with the highest [`Usage::used_ratio`].
    pub fullest: Vec<Usage>,
    /// The ten sequences with the highest [`Usage::full_ratio`].
    pub fullest_columns: Vec<Usage>,
    /// The ID and default level of every check that applies to this store.
    pub checks: Vec<(&'static str, Level)>,
}

/// How full a sequence is.
#[derive(Clone, Debug, PartialEq)]
#[non_exhaustive]
pub struct Usage {
    /// The sequence name.
    pub sequence: String,
    /// The reserved fraction of the range from the start value to the limit, from 0 to 1.
    pub used_ratio: f64,
    /// How full the ID column is, from 0 to 1, counting the values before the start as used.
    pub full_ratio: f64,
}

/// A summary of a report. Serializes to the last line of `lseq doctor --json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[non_exhaustive]
pub struct Verdict {
    /// The most severe level found, or `healthy`.
    pub verdict: &'static str,
    /// The number of [`Level::Danger`] findings.
    pub danger: usize,
    /// The number of [`Level::Outage`] findings.
    pub outage: usize,
    /// The number of checks that could not run completely.
    pub unseen: usize,
    /// The number of [`Level::Advice`] findings.
    pub advice: usize,
    /// The checks whose findings are accepted.
    pub accepted: Vec<&'static str>,
    /// The number of checks that apply to this store.
    pub checks: usize,
}

impl Report {
    /// Runs every check that applies to the store, and builds the report from the findings.
    pub(crate) fn of(facts: &Facts) -> Self {
        let mut findings = Vec::new();
        let mut checks = Vec::new();
        for check in &CHECKS {
            if let Some(found) = check.run(facts) {
                checks.push((check.id, check.level));
                findings.extend(found);
            }
        }
        // The stable sort keeps the order of the checks within each level.
        findings.sort_by_key(|finding| finding.level);

        let nodes = facts.cluster.iter().flat_map(|cluster| {
            cluster.nodes.iter().map(|node| describe_node(cluster.product, node))
        });
        Self {
            subject: subject(facts),
            nodes: nodes.collect(),
            scans: facts.scans.iter().filter_map(describe_scan).collect(),
            unscanned: facts.unscanned.iter().map(|entry| entry.column.to_string()).collect(),
            findings,
            accepted: Vec::new(),
            fullest: fullest(facts, |usage| usage.used_ratio),
            fullest_columns: fullest(facts, |usage| usage.full_ratio),
            checks,
        }
    }

    /// Moves the findings with these IDs to [`Self::accepted`], except for incomplete scans.
    pub fn accept<T: AsRef<str>>(&mut self, ids: &[T]) {
        let is_known = |finding: &mut Finding| {
            ids.iter().any(|id| id.as_ref() == finding.id) && !is_incomplete_scan(finding)
        };
        self.accepted.extend(self.findings.extract_if(.., is_known));
    }

    /// Returns whether any finding that is not accepted is at least as severe as `level`.
    pub fn has(&self, level: Level) -> bool {
        self.findings.iter().any(|finding| finding.level <= level)
    }

    /// Returns whether a requested column was not fully compared with its sequence.
    pub fn has_incomplete_scan(&self) -> bool {
        self.findings.iter().any(is_incomplete_scan)
    }

    /// Returns the IDs of the checks that passed. A check does not pass while `read-balancing` or
    /// `paxos-state` reports that its input is incomplete, even if that finding is accepted.
    pub fn passed(&self) -> impl Iterator<Item = &'static str> {
        let ids = self.checks.iter().map(|(id, _)| *id);
        ids.filter(|id| self.findings_of(id).next().is_none() && self.is_complete(id))
    }

    /// Returns whether a check could read all of its input.
    pub(crate) fn is_complete(&self, id: &str) -> bool {
        let mut prerequisites = PREREQUISITES.iter().filter(|(check, _)| *check == id);
        prerequisites.all(|(_, prerequisite)| self.findings_of(prerequisite).next().is_none())
            && self.findings_of(id).all(|finding| finding.level != Level::Unseen)
    }

    /// Returns the findings of a check, including the accepted ones.
    fn findings_of(&self, id: &str) -> impl Iterator<Item = &Finding> {
        self.findings.iter().chain(&self.accepted).filter(move |finding| finding.id == id)
    }

    /// Summarizes the report.
    pub fn verdict(&self) -> Verdict {
        let count = |level| self.findings.iter().filter(|found| found.level == level).count();
        // Accepting an untested server silences the finding, but does not make the store healthy.
        let untested = self.accepted.iter().filter(|found| found.id == UNTESTED_SERVER);
        let open = self.findings.iter().chain(untested);
        let unseen = open.clone().filter(|found| found.level == Level::Unseen);
        let accepted: BTreeSet<_> = self.accepted.iter().map(|finding| finding.id).collect();
        Verdict {
            verdict: open.map(|found| found.level).min().map_or("healthy", Level::as_str),
            danger: count(Level::Danger),
            outage: count(Level::Outage),
            unseen: unseen.map(|finding| finding.id).collect::<BTreeSet<_>>().len(),
            advice: count(Level::Advice),
            accepted: accepted.into_iter().collect(),
            checks: self.checks.len(),
        }
    }
}

impl std::fmt::Display for Verdict {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { danger, outage, unseen, advice, accepted, checks, .. } = self;
        let found = [(*danger, "danger"), (*outage, "outage"), (*advice, "recommendation")];
        let found = found.into_iter().filter(|(number, _)| *number > 0);
        let found: Vec<_> = found.map(|(number, noun)| count(number, noun)).collect();
        let skipped = format!("{unseen} of {checks} checks could not run");
        match (&found[..], unseen) {
            ([], 0) => write!(f, "healthy: all {checks} checks ran")?,
            ([], _) => write!(f, "nothing found, but {skipped}")?,
            (found, 0) => write!(f, "{}; all {checks} checks ran", found.join(", "))?,
            (found, _) => write!(f, "{}; {skipped}", found.join(", "))?,
        }
        if accepted.is_empty() { Ok(()) } else { write!(f, "; accepted: {}", accepted.join(", ")) }
    }
}

fn is_incomplete_scan(finding: &Finding) -> bool {
    finding.id == DATA_AHEAD && finding.level == Level::Unseen
}

fn describe_scan(ColumnScan { sequence, column, result }: &ColumnScan) -> Option<String> {
    let (summary, counters) = result.as_ref().ok()?;
    let keys = match counters {
        Counters::Keys(keys, _) => format!("; keys: {keys}"),
        Counters::Row(_) => String::new(),
    };
    Some(format!("{column} for {}: {summary}{keys}", visible_name(sequence.as_str())))
}

fn subject(facts: &Facts) -> String {
    let sequences = facts.rows.as_ref().ok().map(|rows| {
        let used = rows.iter().filter(|listed| !listed.row.as_ref().is_ok_and(|row| row.retired));
        count(used.count(), "sequence")
    });

    let cluster = facts.cluster.as_ref().map(|cluster| {
        let versions = cluster.nodes.iter().filter_map(|node| node.version.as_ref().ok());
        let versions: BTreeSet<_> = versions.map(|version| version.text.as_str()).collect();
        let datacenters: BTreeSet<_> =
            cluster.nodes.iter().map(|node| node.datacenter.as_str()).collect();
        let nodes = count(cluster.nodes.len(), "node");
        let product = format!("{} {}", cluster.product, join_names(&versions));
        format!("{}, {nodes} in {}", product.trim_end(), join_names(&datacenters))
    });

    cluster.into_iter().chain(sequences).collect::<Vec<_>>().join(", ")
}

fn describe_node(product: Product, node: &Node) -> String {
    let Node { name, datacenter, is_connected, version, clock_offset_us, .. } = node;
    if !is_connected {
        return format!("{name}: unreachable, in {datacenter}");
    }
    let version = version.as_ref().map_or("of unknown version", |version| version.text.as_str());
    #[expect(clippy::cast_precision_loss, reason = "the value is rounded for display")]
    let clock = match clock_offset_us {
        Ok(ahead) => format!("clock {:+.1} ms", *ahead as f64 / 1000.0),
        Err(_) => "clock unknown".to_owned(),
    };
    format!("{name}: {product} {version} in {datacenter}, {clock}")
}

fn fullest(facts: &Facts, ratio: fn(&Usage) -> f64) -> Vec<Usage> {
    let usage = |listed: &Listed| {
        let row = listed.row.as_ref().ok().filter(|row| !row.retired && !row.is_per_key())?;
        let definition = row.definition();
        let remaining = definition.remaining(row.timestamp.value);
        Some(Usage {
            sequence: listed.name.as_str().to_owned(),
            used_ratio: definition.used_percent(remaining) / 100.0,
            full_ratio: definition.full_percent(remaining) / 100.0,
        })
    };
    let mut all: Vec<_> = facts.rows.iter().flatten().filter_map(usage).collect();
    all.sort_by(|a, b| ratio(b).total_cmp(&ratio(a)).then_with(|| a.sequence.cmp(&b.sequence)));
    all.truncate(MAX_USAGE_SERIES);
    all
}
