//! Results and pass criteria for the clients that allocate IDs.

use std::path::PathBuf;
use std::time::Duration;

use serde_json::{Value, json};

use super::clients::history;
use super::lseq::Lseq;
use super::progress::{Progress, Stall};
use super::{RunLog, Soak};

/// Every sequence must make progress within this time after a fault heals.
pub(super) const PROGRESS_TIMEOUT: Duration = Duration::from_secs(10);

/// The results of the ID workload.
pub(super) struct IdResults {
    pub(super) sequences: u16,
    /// The output of `lseq check --json`.
    pub(super) check: Value,
    pub(super) progress: Progress,
    /// The number of IDs reserved across all sequences.
    pub(super) reserved: u64,
    pub(super) after_heal: Option<Stall>,
}

impl IdResults {
    /// Reads and checks the histories. `before` is the number of IDs reserved before the run.
    pub(super) fn read(
        soak: &Soak,
        lseq: &Lseq,
        before: u64,
        run_log: &RunLog,
    ) -> anyhow::Result<Self> {
        let mut progress = Progress::default();
        let mut files: Vec<PathBuf> =
            (1..=soak.reserving()).map(|number| history(&soak.dir, number)).collect();
        files.retain(|file| file.exists());
        for file in &files {
            progress.read(file)?;
        }
        progress.sort();
        files.push(run_log.faults.clone());
        Ok(Self {
            sequences: soak.sequences,
            check: lseq.check(&files, &soak.dir.join("check.json"))?,
            reserved: lseq.reserved(soak.sequences)?.saturating_sub(before),
            after_heal: progress.longest_after(&run_log.injected.healed, run_log.end),
            progress,
        })
    }

    fn summary(&self, name: &str) -> u64 {
        self.check["summary"][name].as_u64().unwrap_or(0)
    }

    fn violations(&self) -> u64 {
        let found = self.check["found"].as_object();
        found.map_or(0, |found| found.values().filter_map(Value::as_u64).sum())
    }

    /// Returns the number of IDs that were reserved but never issued.
    pub(super) fn burned(&self) -> u64 {
        self.reserved.saturating_sub(self.summary("ids"))
    }

    fn attempts(&self) -> u64 {
        self.summary("reserved") + self.summary("failed") + self.summary("unknown")
    }

    /// Returns the violations found and the coverage requirements missed.
    pub(super) fn problems(&self) -> Vec<String> {
        let mut problems = Vec::new();
        if self.violations() > 0 {
            problems.push(format!("{} violations", self.violations()));
            let shown = self.check["violations"].as_array().into_iter().flatten().take(5);
            problems.extend(
                shown.map(|violation| {
                    format!("{}: {}", violation["property"], violation["problem"])
                }),
            );
        }
        if self.summary("stops") > 0 {
            let stops = self.summary("stops");
            problems.push(format!("{stops} stops, although no injected fault loses data"));
        }
        if self.summary("unknown") == 0 {
            problems.push("no outcome was unknown: no fault interrupted a write".to_owned());
        }
        let active = self.progress.sequences();
        if active < usize::from(self.sequences) {
            problems.push(format!("only {active} of {} sequences issued IDs", self.sequences));
        }
        problems.extend(self.after_heal.as_ref().and_then(|stall| stall.problem(PROGRESS_TIMEOUT)));
        problems
    }

    pub(super) fn lines(&self) -> Vec<(&'static str, String)> {
        vec![
            ("sequences", self.sequences.to_string()),
            ("events", self.summary("events").to_string()),
            ("attempts", self.attempts().to_string()),
            ("reservations", self.summary("reserved").to_string()),
            ("conflicts", self.progress.conflicts.to_string()),
            ("unknown outcomes", self.summary("unknown").to_string()),
            ("IDs issued", self.summary("ids").to_string()),
            ("IDs burned", self.burned().to_string()),
            ("stops", self.summary("stops").to_string()),
            ("longest recovery", Stall::text(self.after_heal.as_ref())),
            ("longest stall", Stall::text(self.progress.longest().as_ref())),
            ("violations", self.violations().to_string()),
        ]
    }

    pub(super) fn json(&self) -> Value {
        let stall = |stall: &Option<Stall>| {
            stall
                .as_ref()
                .map(|it| json!({"seconds": it.duration.as_secs_f64(), "what": it.description}))
        };
        json!({
            "sequences": self.sequences,
            "attempts": self.attempts(),
            "conflicts": self.progress.conflicts,
            "unknown": self.summary("unknown"),
            "ids": self.summary("ids"),
            "burned": self.burned(),
            "longest_after_heal": stall(&self.after_heal),
            "longest": stall(&self.progress.longest()),
            "violations": self.violations(),
            "check": self.check["summary"],
        })
    }
}
