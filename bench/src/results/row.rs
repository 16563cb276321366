//! Aggregates the trials of a case into medians and ratios.

use std::time::Duration;

use serde_json::{Map, Value, json};

use super::metric::{METRICS, Metric, ratio};
use crate::mode::Mode;
use crate::process::Report;
use crate::workload::Latency;

/// One combination of mode, client count and callers per client.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Case {
    pub(crate) mode: Mode,
    pub(crate) clients: u64,
    pub(crate) callers: u64,
}

/// One trial's value for each of [`METRICS`].
type Trial = [f64; METRICS.len()];

/// The results of all rounds for one mode, client count and caller count.
#[derive(Debug)]
pub struct Row {
    pub(crate) case: Case,
    trials: Vec<Trial>,
    /// The latencies of all trials combined.
    pub(crate) latency: Latency,
    /// The [`Report::blocks`] of the last trial.
    pub(crate) blocks: Vec<(f64, u64)>,
    /// Throughput relative to the first mode with the same client and caller counts.
    pub(crate) to_first_mode: f64,
    /// Throughput relative to the first row of the same mode.
    pub(crate) to_first_size: f64,
}

impl Row {
    pub(crate) fn new(case: Case) -> Self {
        Self {
            case,
            trials: Vec::new(),
            latency: Latency::default(),
            blocks: Vec::new(),
            to_first_mode: 1.0,
            to_first_size: 1.0,
        }
    }

    pub(crate) fn add(&mut self, report: Report, duration: Duration) {
        self.trials.push(METRICS.map(|metric| (metric.compute)(&report, duration.as_secs_f64())));
        self.latency.merge(&report.tally.latency);
        self.blocks = report.blocks;
    }

    /// Returns the number of rounds that have been measured.
    pub(crate) fn rounds(&self) -> u64 {
        self.trials.len() as u64
    }

    /// Counts the rounds in which no client completed a reservation.
    pub(crate) fn rounds_without_reservation(&self) -> usize {
        let [_, reservations, ..] = &METRICS;
        self.values(reservations).filter(|rate| *rate == 0.0).count()
    }

    /// Returns the median IDs per second.
    pub(crate) fn ids(&self) -> f64 {
        self.median(&METRICS[0])
    }

    pub(crate) fn median(&self, metric: &Metric) -> f64 {
        median(self.values(metric))
    }

    fn values(&self, metric: &Metric) -> impl Iterator<Item = f64> {
        let index = METRICS.iter().position(|other| other.name == metric.name).unwrap_or_default();
        self.trials.iter().map(move |trial| trial[index])
    }

    /// Returns the range of throughput across trials as a fraction of the median.
    pub(crate) fn spread(&self) -> f64 {
        let (min, max) = self
            .values(&METRICS[0])
            .fold((f64::INFINITY, 0.0_f64), |(min, max), ids| (min.min(ids), max.max(ids)));
        ratio(max - min, self.ids())
    }

    /// Returns the median of the per-round throughput ratios, so that a slow round cancels out.
    /// A round in which `other` issued nothing has no ratio, and the result is 0 if none has one.
    fn against(&self, other: &Self) -> f64 {
        let pairs = self.values(&METRICS[0]).zip(other.values(&METRICS[0]));
        median(pairs.filter(|(_, others)| *others > 0.0).map(|(own, others)| own / others))
    }

    /// Returns the row and its trials as JSON. `lseq bench --help` lists the keys.
    pub fn object(&self) -> Value {
        let Case { mode, clients, callers } = self.case;
        let mut object = json!({ "mode": mode, "clients": clients, "callers": callers });
        let medians = METRICS.each_ref().map(|metric| self.median(metric));
        if let Some(members) = object.as_object_mut() {
            members.extend(named(&medians));
            members.insert("ratio_to_first_mode".to_owned(), number(self.to_first_mode));
            members.insert("ratio_to_first_size".to_owned(), number(self.to_first_size));
            let trials = self.trials.iter().map(|trial| Value::Object(named(trial)));
            members.insert("turns".to_owned(), trials.collect());
        }
        object
    }
}

/// Computes the throughput ratios once all trials have finished.
pub(crate) fn compare(rows: &mut [Row]) {
    for index in 0..rows.len() {
        let Case { mode, clients, callers } = rows[index].case;
        let first = |is_like: &dyn Fn(&Case) -> bool| {
            let first = rows.iter().find(|row| is_like(&row.case));
            first.map_or(1.0, |first| rows[index].against(first))
        };
        let to_first_mode = first(&|case| (case.clients, case.callers) == (clients, callers));
        let to_first_size = first(&|case| case.mode == mode);
        rows[index].to_first_mode = to_first_mode;
        rows[index].to_first_size = to_first_size;
    }
}

/// Describes the numbers of clients and callers of a case.
pub(super) fn size_text((clients, callers): (u64, u64)) -> String {
    let plural = if clients == 1 { "" } else { "s" };
    match callers {
        1 => format!("{clients} client{plural}"),
        _ => format!("{clients} client{plural} x {callers} callers"),
    }
}

fn named(trial: &Trial) -> Map<String, Value> {
    let named = METRICS.iter().zip(trial);
    named.map(|(metric, value)| (metric.name.to_owned(), number(*value))).collect()
}

/// Rounds to an integer from 1000 up, and to four significant digits below that.
pub(crate) fn number(value: f64) -> Value {
    if value >= 1000.0 || value.fract() == 0.0 {
        #[expect(clippy::cast_possible_truncation, reason = "values are far below i64::MAX")]
        return json!(value.round() as i64);
    }
    let scale = 10_f64.powf(3.0 - value.log10().floor());
    json!((value * scale).round() / scale)
}

pub(crate) fn median(values: impl Iterator<Item = f64>) -> f64 {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    match values.len() {
        0 => 0.0,
        odd if odd % 2 == 1 => values[odd / 2],
        even => f64::midpoint(values[even / 2 - 1], values[even / 2]),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn row(mode: Mode, clients: u64, ids: &[f64]) -> Row {
        let mut row = Row::new(Case { mode, clients, callers: 1 });
        row.trials = ids.iter().map(|ids| [*ids; METRICS.len()]).collect();
        row
    }

    #[test]
    fn slow_round_does_not_change_ratios() {
        let mut rows = [
            row(Mode::Naive, 1, &[100.0, 50.0, 10.0]),
            row(Mode::Reserve, 1, &[200.0, 100.0, 20.0]),
            row(Mode::Naive, 4, &[50.0, 25.0, 5.0]),
            row(Mode::Reserve, 4, &[150.0, 75.0, 15.0]),
        ];
        compare(&mut rows);
        let ratios = rows.iter().map(|row| json!([row.to_first_mode, row.to_first_size]));
        let expected = json!([[1.0, 1.0], [2.0, 1.0], [1.0, 0.5], [3.0, 0.75]]);
        assert_eq!(ratios.collect::<Value>(), expected);
        assert_eq!(json!(rows[0].spread()), json!(1.8));
    }

    #[test]
    fn a_round_in_which_the_baseline_issued_nothing_has_no_ratio() {
        let baseline = row(Mode::Naive, 16, &[0.0, 2.0, 0.0]);
        assert_eq!(json!(row(Mode::Reserve, 16, &[40.0; 3]).against(&baseline)), json!(20.0));
    }

    #[test]
    fn numbers_have_four_digits() {
        for (value, shown) in
            [(0.0, "0"), (12_345.6, "12346"), (0.000_123_456, "0.0001235"), (98.765, "98.77")]
        {
            assert_eq!(number(value).to_string(), shown);
        }
    }

    #[test]
    fn medians() {
        for (values, middle) in
            [(&[3.0, 1.0, 2.0][..], 2.0), (&[4.0, 1.0, 2.0, 3.0], 2.5), (&[], 0.0)]
        {
            assert_eq!(json!(median(values.iter().copied())), json!(middle), "{values:?}");
        }
    }
}
