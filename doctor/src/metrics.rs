//! Renders a report as Prometheus metrics.

use std::collections::BTreeMap;
use std::time::SystemTime;

use crate::finding::Finding;
use crate::prometheus::gauge;
use crate::report::Report;

/// The metrics to publish when no node responds, so that a failed run does not look healthy.
pub const NO_ANSWER: &str = "\
# HELP lamport_seq_doctor_up Whether the store could be examined.
# TYPE lamport_seq_doctor_up gauge
lamport_seq_doctor_up 0
";

impl Report {
    /// Renders the report in the Prometheus text format, with `now` as the time of the run.
    ///
    /// A passed check has a sample of 0, so that its alert resolves. An incomplete check has the
    /// level `unseen`, and an accepted finding the level `accepted`. Samples carry no timestamps.
    pub fn metrics(&self, now: SystemTime) -> String {
        let now = now.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs();
        // `NO_ANSWER` contains only the `up` gauge. Reuse it, with the value for a successful run.
        let mut text = NO_ANSWER.replace("doctor_up 0", "doctor_up 1");

        let help = "When the store was examined.";
        gauge(&mut text, "lamport_seq_doctor_run_timestamp_seconds", help, [([], now)]);

        gauge(
            &mut text,
            "lamport_seq_doctor_findings",
            "Findings of each check; docs/reference/doctor.md explains them.",
            self.samples().into_iter().map(|((id, level), n)| ([("id", id), ("level", level)], n)),
        );

        gauge(
            &mut text,
            "lamport_seq_used_ratio",
            "The reserved share of a sequence's IDs, for the ten fullest sequences.",
            self.fullest.iter().map(|usage| ([("sequence", &*usage.sequence)], usage.used_ratio)),
        );
        gauge(
            &mut text,
            "lamport_seq_full_ratio",
            "How full the ID column is, including values before the start, for the top ten.",
            self.fullest_columns
                .iter()
                .map(|usage| ([("sequence", &*usage.sequence)], usage.full_ratio)),
        );
        text
    }

    fn samples(&self) -> BTreeMap<(&'static str, &'static str), usize> {
        let made = self.checks.iter().filter(|(id, _)| self.is_complete(id));
        let mut samples: BTreeMap<_, _> =
            made.map(|(id, level)| ((*id, level.as_str()), 0)).collect();
        let mut add =
            |finding: &Finding, level| *samples.entry((finding.id, level)).or_insert(0) += 1;
        self.findings.iter().for_each(|finding| add(finding, finding.level.as_str()));
        self.accepted.iter().for_each(|finding| add(finding, "accepted"));
        samples
    }
}
