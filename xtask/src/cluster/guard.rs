//! A cluster that is started on demand and stopped on drop.

use super::{BackendOptions, ClusterSpec};
use crate::out;

/// The variable that holds the contact points of the cluster under test.
pub(crate) const CONTACT_POINTS: &str = "LSEQ_TEST_CASSANDRA";

/// Returns the contact points of a cluster supplied by the user.
pub(crate) fn external() -> Option<String> {
    std::env::var(CONTACT_POINTS).ok().filter(|hosts| !hosts.trim().is_empty())
}

/// Owns the local cluster for the duration of a command.
pub(crate) struct Guard {
    /// Three nodes without authentication, on the selected backend and network.
    pub(crate) plain: ClusterSpec,
    started: bool,
    keep: bool,
}

impl Guard {
    /// Starts nothing yet. With `keep`, a started cluster is left running on drop.
    pub(crate) fn new(options: &BackendOptions, keep: bool) -> anyhow::Result<Self> {
        let (kind, network) = options.resolve()?;
        Ok(Self { plain: ClusterSpec::plain(kind, network, 3), started: false, keep })
    }

    /// Starts a cluster, or reuses the running one if it is healthy and matches `spec`.
    pub(crate) fn up(&mut self, spec: &ClusterSpec) -> anyhow::Result<()> {
        super::prepare(spec)?;
        self.started = true;
        super::up(spec)
    }

    /// Starts a cluster with fast schema changes, for tests that do not kill nodes.
    pub(crate) fn up_without_faults(&mut self) -> anyhow::Result<ClusterSpec> {
        let spec = ClusterSpec { skip_schema_flush: true, ..self.plain };
        self.up(&spec).map(|()| spec)
    }

    /// Stops the cluster that this guard has started, unless it is to be kept.
    pub(crate) fn release(&mut self) {
        if !std::mem::take(&mut self.started) {
            return;
        }
        if self.keep {
            out::note(format_args!("the cluster is still running; run `cargo xtask cluster down`"));
        } else if let Err(error) = super::down() {
            out::note(format_args!("error: cannot stop the cluster: {error:#}"));
        }
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        self.release();
    }
}
