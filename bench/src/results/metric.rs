//! The metrics of a trial: their JSON keys, column headings, formulas and formats.

use crate::process::Report;

pub(crate) struct Metric {
    pub(crate) name: &'static str,
    pub(crate) heading: &'static str,
    /// Computes the value from a report and its duration in seconds.
    pub(crate) compute: fn(&Report, f64) -> f64,
    pub(crate) show: fn(f64) -> String,
    pub(crate) hide_if_zero: bool,
}

/// All metrics in display order. Modes are compared by the first.
pub(crate) const METRICS: [Metric; 13] = [
    plain("ids_per_second", "IDS/S", |report, seconds| count(report.tally.ids) / seconds),
    plain("reservations_per_second", "RESERVED/S", |report, seconds| {
        count(report.reservations.applied) / seconds
    }),
    plain("conflicts", "CONFLICTS", |report, _| count(report.reservations.conflicts)),
    plain("unknown", "UNKNOWN", |report, _| count(report.reservations.unknown)),
    plain("waits", "WAITS", |report, _| count(report.tally.waits)),
    optional("failed", "FAILED", |report, _| count(report.tally.failed)),
    optional("late", "LATE", |report, _| count(report.tally.late)),
    Metric { show: share, ..plain("slowest_share", "SLOWEST", slowest) },
    time("p50_ns", "P50", |report, _| report.tally.latency.percentile(50.0)),
    time("p99_ns", "P99", |report, _| report.tally.latency.percentile(99.0)),
    time("p999_ns", "P99.9", |report, _| report.tally.latency.percentile(99.9)),
    time("max_ns", "MAX", |report, _| report.tally.latency.percentile(100.0)),
    time("initial_wait_ns", "START", |report, _| report.initial_wait.as_secs_f64() * 1e9),
];

type Formula = fn(&Report, f64) -> f64;

const fn plain(name: &'static str, heading: &'static str, compute: Formula) -> Metric {
    Metric { name, heading, compute, show: amount, hide_if_zero: false }
}

const fn optional(name: &'static str, heading: &'static str, compute: Formula) -> Metric {
    Metric { name, heading, compute, show: amount, hide_if_zero: true }
}

const fn time(name: &'static str, heading: &'static str, compute: Formula) -> Metric {
    Metric { name, heading, compute, show: duration, hide_if_zero: false }
}

#[expect(clippy::cast_precision_loss, reason = "the results are rounded for display")]
pub(crate) fn count(n: u64) -> f64 {
    n as f64
}

/// Divides `part` by `whole`, returning 0 if `whole` is 0.
pub(crate) fn ratio(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole } else { 0.0 }
}

/// Returns the slowest client's ID count as a fraction of the mean.
fn slowest(report: &Report, _: f64) -> f64 {
    let fewest = report.shares.iter().min().copied().unwrap_or_default();
    let clients = report.shares.len() as u64;
    ratio(count(fewest) * count(clients), count(report.tally.ids))
}

/// Formats a number with three significant digits, such as `12.3k`.
pub(crate) fn amount(value: f64) -> String {
    scaled(value, &[(1e9, "G"), (1e6, "M"), (1e3, "k"), (1.0, "")])
}

/// Formats a ratio, such as `12.3` or `1/456`.
pub(crate) fn times(ratio: f64) -> String {
    match ratio {
        0.0 => "0".to_owned(),
        ..0.1 => format!("1/{}", amount(1.0 / ratio)),
        ..0.9995 => format!("{ratio:.2}"),
        _ => amount(ratio),
    }
}

/// Formats nanoseconds, such as `12.3ms`.
pub(crate) fn duration(nanos: f64) -> String {
    scaled(nanos, &[(1e9, "s"), (1e6, "ms"), (1e3, "µs"), (1.0, "ns")])
}

fn share(part: f64) -> String {
    format!("{:.0}%", part * 100.0)
}

/// Formats `value` with three significant digits in the largest unit that fits.
fn scaled(value: f64, units: &[(f64, &str)]) -> String {
    let fits = |unit: &&(f64, &str)| value >= unit.0 * 0.9995;
    let (size, unit) = *units.iter().find(fits).or(units.last()).unwrap_or(&(1.0, ""));
    let value = value / size;
    let digits = match value {
        // Unscaled integers need no decimals.
        _ if size <= 1.0 && value.fract() == 0.0 => 0,
        ..9.995 => 2,
        ..99.95 => 1,
        _ => 0,
    };
    format!("{value:.digits$}{unit}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_have_three_significant_digits() {
        for (value, shown) in [
            (0.0, "0"),
            (7.0, "7"),
            (43.81, "43.8"),
            (999.4, "999"),
            (999.6, "1.00k"),
            (12_345.0, "12.3k"),
            (312_000_000.0, "312M"),
            (9.996, "10.0"),
            (1.8e13, "18000G"),
        ] {
            assert_eq!(amount(value), shown, "{value}");
        }
        for (ratio, shown) in [
            (0.0, "0"),
            (0.001_9, "1/526"),
            (0.25, "0.25"),
            (1.0, "1"),
            (24.61, "24.6"),
            (540.4, "540"),
        ] {
            assert_eq!(times(ratio), shown, "{ratio}");
        }
        assert_eq!(duration(850.0), "850ns");
        assert_eq!(duration(12_345_678.0), "12.3ms");
    }
}
