//! The results of the per-key benchmark.

use std::time::Duration;

use serde_json::{Value, json};

use super::Case;
use crate::results::{amount, column, count, lines, median, number, times};

/// The results of a [`KeyPlan`](crate::KeyPlan).
#[derive(Debug, Default)]
pub struct KeyOutcome {
    pub(super) rows: Vec<Comparison>,
    /// The number of IDs that one key issued more than once.
    pub duplicates: u64,
    /// The number of IDs below one that their key had issued before the call began.
    pub out_of_order: u64,
    /// Failures to drop the temporary sequence or table.
    pub warnings: Vec<String>,
}

/// The trials of one case, by round. `baseline` is empty without a cluster.
#[derive(Debug)]
pub(super) struct Comparison {
    pub(super) case: Case,
    pub(super) library: Vec<Trial>,
    pub(super) baseline: Vec<Trial>,
}

#[derive(Debug)]
pub(super) struct Trial {
    pub(super) ids: u64,
    pub(super) failed: u64,
    pub(super) duration: Duration,
}

impl KeyOutcome {
    /// Formats the results as an aligned table with a header line.
    pub fn table(&self) -> String {
        let rows = &self.rows;
        let or_dash = |cell: Option<String>| cell.unwrap_or_else(|| "-".to_owned());
        lines(&[
            column("KEYS", rows, |row| row.case.workload.name().to_owned()),
            column("CALLERS", rows, |row| row.case.callers.to_string()),
            column("IDS/S", rows, |row| or_dash(throughput(&row.library).map(amount))),
            column("FAILED", rows, |row| failed(&row.library).to_string()),
            column("BASELINE IDS/S", rows, |row| or_dash(throughput(&row.baseline).map(amount))),
            column("BASELINE FAILED", rows, |row| failed(&row.baseline).to_string()),
            column("RATIO", rows, |row| or_dash(row.ratio().map(times))),
            column("BY ROUND", rows, |row| {
                or_dash(row.ratios().map(times).reduce(|all, next| format!("{all} {next}")))
            }),
        ])
    }

    /// Returns one JSON object per row of the table. `lseq bench --help` lists the keys.
    pub fn objects(&self) -> impl Iterator<Item = Value> {
        self.rows.iter().map(|row| {
            json!({
                "workload": row.case.workload.name(),
                "callers": row.case.callers,
                "ids_per_second": throughput(&row.library).map(number),
                "failed": failed(&row.library),
                "baseline_ids_per_second": throughput(&row.baseline).map(number),
                "baseline_failed": failed(&row.baseline),
                "ratio": row.ratio().map(number),
                "ratios": row.ratios().map(number).collect::<Value>(),
            })
        })
    }
}

impl Comparison {
    /// Returns the throughput ratio of each round in which the baseline issued an ID.
    fn ratios(&self) -> impl Iterator<Item = f64> {
        let rounds = self.library.iter().zip(&self.baseline).filter(|(_, other)| other.ids > 0);
        rounds.map(|(library, baseline)| count(library.ids) / count(baseline.ids))
    }

    fn ratio(&self) -> Option<f64> {
        self.ratios().next().map(|_| median(self.ratios()))
    }
}

/// Returns the median IDs per second.
fn throughput(trials: &[Trial]) -> Option<f64> {
    let rates = trials.iter().map(|trial| count(trial.ids) / trial.duration.as_secs_f64());
    (!trials.is_empty()).then(|| median(rates))
}

fn failed(trials: &[Trial]) -> u64 {
    trials.iter().map(|trial| trial.failed).sum()
}
