//! The interface shared by the Docker Compose and Maven backends.

use serde::{Deserialize, Serialize};

use super::spec::ClusterSpec;
use super::version::Version;

/// How nodes are run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum BackendKind {
    Docker,
    Maven,
}

/// The values of `--backend`.
#[derive(Clone, Copy, clap::ValueEnum)]
pub(crate) enum BackendChoice {
    /// Docker if an engine is available, otherwise Maven
    Auto,
    /// Docker Compose
    Docker,
    /// Cassandra from Maven Central, as local Java processes
    Maven,
}

/// A fault to apply to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    Kill,
    Pause,
    Resume,
}

/// The state of a node's process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeState {
    Running { pid: i32 },
    Paused { pid: i32 },
    Dead,
}

impl NodeState {
    pub(crate) fn is_running(self) -> bool {
        matches!(self, Self::Running { .. })
    }
}

/// Starts and controls nodes. Nodes are numbered from 1 and outlive this process.
pub(crate) trait Backend {
    /// Installs or downloads the prerequisites of `start_fresh`.
    fn prepare(&self, version: Version) -> anyhow::Result<()>;
    /// Starts all nodes with empty data directories, without waiting for readiness.
    fn start_fresh(&self, spec: &ClusterSpec) -> anyhow::Result<()>;
    /// Restarts a dead node with its data, without waiting for readiness.
    fn start(&self, node: u8) -> anyhow::Result<()>;
    fn apply_fault(&self, node: u8, fault: Fault) -> anyhow::Result<()>;
    fn node_state(&self, node: u8) -> anyhow::Result<NodeState>;
    /// Prints the whole log of a node on stdout.
    fn print_log(&self, node: u8) -> anyhow::Result<()>;
    /// Returns the last lines of a node's log.
    fn log_tail(&self, node: u8) -> String;
    fn nodetool(&self, spec: &ClusterSpec, node: u8, arguments: &[String]) -> anyhow::Result<()>;
    /// Stops every node that this backend started, and no other process. Returns their count.
    fn stop_all(&self) -> anyhow::Result<usize>;
}
