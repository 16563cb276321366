//! Runs nodes as local Java processes.

use std::fs::File;
use std::io;
use std::time::Duration;

use anyhow::{Context as _, bail};
use rustix::process::Signal;

use super::backend::{Backend, Fault, NodeState};
use super::spec::ClusterSpec;
use super::version::Version;
use super::{certs, clock, node_files};
use crate::process::ProcessId;
use crate::tools::{self, Tool};
use crate::{daemon, exec, out, paths};

/// Allows for repairing small tables.
const NODETOOL_TIMEOUT: Duration = Duration::from_secs(180);

/// Cassandra from Maven Central.
pub(crate) struct Local;

impl Backend for Local {
    fn prepare(&self, version: Version) -> anyhow::Result<()> {
        // Some live tests skew a node's clock.
        tools::require(&[Tool::OpenSsl, Tool::FakeTime])?;
        version.install().map(drop)
    }

    fn start_fresh(&self, spec: &ClusterSpec) -> anyhow::Result<()> {
        let installation = spec.version.install()?;
        if spec.tls {
            certs::generate(spec)?;
        }
        if spec.clocks {
            tools::require(&[Tool::FakeTime])?;
        }
        // Also remove the directories of an earlier, larger cluster.
        for dir in (1..=u8::MAX).map(paths::node_dir).take_while(|dir| dir.exists()) {
            std::fs::remove_dir_all(&dir).with_context(|| format!("remove {}", dir.display()))?;
        }
        for node in spec.numbers() {
            node_files::create(spec, node, &installation)?;
        }
        spec.numbers().try_for_each(spawn)
    }

    fn start(&self, node: u8) -> anyhow::Result<()> {
        spawn(node)
    }

    fn apply_fault(&self, node: u8, fault: Fault) -> anyhow::Result<()> {
        let signal = match fault {
            Fault::Kill => Signal::KILL,
            Fault::Pause => Signal::STOP,
            Fault::Resume => Signal::CONT,
        };
        let dir = paths::node_dir(node);
        let record = record(node);
        if !record.as_ref().map_or(Ok(false), |record| record.signal(&dir, signal))? {
            bail!("node {node} is dead; run `cargo xtask cluster start {node}`");
        }
        let done = |state: Option<char>| match fault {
            Fault::Kill => state.is_none(),
            Fault::Pause => state.is_none_or(is_stopped),
            Fault::Resume => state.is_none_or(|state| !is_stopped(state)),
        };
        exec::wait_until(daemon::KILL_TIMEOUT, || {
            done(record.as_ref().and_then(|record| record.state(&dir)))
        })
        .with_context(|| format!("node {node} does not react to {signal:?}"))
    }

    fn node_state(&self, node: u8) -> anyhow::Result<NodeState> {
        let record = record(node);
        let state = record.as_ref().and_then(|record| record.state(&paths::node_dir(node)));
        Ok(match (record, state) {
            (Some(ProcessId { pid, .. }), Some(state)) if is_stopped(state) => {
                NodeState::Paused { pid }
            }
            (Some(ProcessId { pid, .. }), Some(_)) => NodeState::Running { pid },
            _ => NodeState::Dead,
        })
    }

    fn print_log(&self, node: u8) -> anyhow::Result<()> {
        let path = daemon::log_file(&paths::node_dir(node));
        let mut log = File::open(&path).with_context(|| format!("open {}", path.display()))?;
        match io::copy(&mut log, &mut io::stdout()) {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(()),
        }
    }

    fn log_tail(&self, node: u8) -> String {
        daemon::log_tail(&paths::node_dir(node))
    }

    fn nodetool(&self, spec: &ClusterSpec, node: u8, arguments: &[String]) -> anyhow::Result<()> {
        let dir = paths::node_dir(node);
        let mut java = node_files::java(node)?;
        // Reuse the node's options with a smaller heap, and keep nodetool's history out of the
        // user's home directory.
        java.args(["-Xms32m", "-Xmx128m"])
            .arg(format!("-Duser.home={}", dir.join("tmp").display()))
            .args(["org.apache.cassandra.tools.NodeTool", "-h", "127.0.0.1", "-p"])
            .arg(spec.jmx_port(node).to_string())
            .args(arguments);
        exec::run(&mut java, NODETOOL_TIMEOUT)
    }

    fn stop_all(&self) -> anyhow::Result<usize> {
        // Every cluster starts with empty data, so a clean shutdown is unnecessary.
        daemon::stop_all(&paths::cluster_dir(), Signal::KILL)
    }
}

fn is_stopped(state: char) -> bool {
    matches!(state, 'T' | 't')
}

fn record(node: u8) -> Option<ProcessId> {
    daemon::record(&paths::node_dir(node))
}

/// Starts a node as a daemon.
fn spawn(node: u8) -> anyhow::Result<()> {
    let dir = paths::node_dir(node);
    let mut java = node_files::java(node)?;
    java.arg("org.apache.cassandra.service.CassandraDaemon").envs(clock::environment(node)?);
    let pid = daemon::start(&dir, &java).with_context(|| format!("node {node}"))?;
    out::note(format_args!("node {node}: process {pid}"));
    Ok(())
}
