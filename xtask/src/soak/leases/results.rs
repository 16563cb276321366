//! Results and pass criteria for the clients that hold leases.

use anyhow::Context as _;
use serde_json::Value;

use super::log::Log;
use super::{TTL, work};
use crate::cluster::{ClusterSpec, Connection};
use crate::soak::progress::Stall;
use crate::soak::{RunLog, Soak};

/// The results of the lease workload.
pub(crate) struct LeaseResults {
    log: Log,
    /// The longest time without an update after a fault.
    after_heal: Option<Stall>,
}

impl LeaseResults {
    /// Reads the client logs and the final value of each row.
    pub(crate) fn read(soak: &Soak, spec: &ClusterSpec, run_log: &RunLog) -> anyhow::Result<Self> {
        let mut log = Log::default();
        for client in soak.reserving() + 1..=soak.clients {
            log.read(&super::log::path(&soak.dir, client))?;
        }
        let node = Connection::open(spec, 1)?;
        for row in 1..=soak.rows() {
            log.end(row, work::updates(&node, row).context("cannot read the final value")?);
        }
        let after_heal = log.progress().longest_after(&run_log.injected.healed, run_log.end);
        Ok(Self { log, after_heal })
    }

    /// Returns the violations found and the coverage requirements missed.
    pub(crate) fn problems(&self) -> Vec<String> {
        let mut problems: Vec<String> = self.log.violations().into_iter().take(10).collect();
        if self.log.acquisitions() == 0 {
            problems.push("no client acquired a lease".to_owned());
        }
        problems.extend(self.after_heal.as_ref().and_then(|stall| stall.problem(2 * TTL)));
        problems
    }

    pub(crate) fn lines(&self) -> Vec<(&'static str, String)> {
        vec![
            ("leases held", self.log.acquisitions().to_string()),
            ("updates", self.log.updates().to_string()),
            ("updates in doubt", self.log.in_doubt().to_string()),
            ("refused tokens", self.log.fenced.to_string()),
            ("longest recovery", Stall::text(self.after_heal.as_ref())),
            ("violations", self.log.violations().len().to_string()),
        ]
    }

    pub(crate) fn json(&self) -> Value {
        let lines = self.lines().into_iter();
        lines.map(|(name, value)| (name.replace(' ', "_"), Value::from(value))).collect()
    }
}
