//! Runs nodes as containers from the repository's `docker-compose.yml`.
//!
//! An override file applies the Maven backend's Java options and publishes node N on 127.0.0.N, so
//! tests see the same cluster on both backends.

use std::fmt::Write as _;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};

use super::backend::{Backend, Fault, NodeState};
use super::spec::{CQL_PORT, ClusterSpec};
use super::version::Version;
use super::{certs, settings};
use crate::tools::{self, Tool};
use crate::{exec, paths};

/// A separate project name keeps a cluster started with `docker compose up` untouched.
const PROJECT: &str = "lseq-test";
/// Docker keeps the subnet of a stopped project, so this one differs from the default.
const SUBNET: &str = "10.213.79";
/// The number of Cassandra services in `docker-compose.yml`.
pub(crate) const MAX_NODES: u8 = 3;
/// The certificate directory inside a container.
const TLS_DIR: &str = "/tls";
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const COMMAND_TIMEOUT: Duration = Duration::from_secs(60);
/// Allows for pulling the image.
const UP_TIMEOUT: Duration = Duration::from_mins(15);

/// Docker Compose, either the plugin or the standalone binary.
pub(crate) struct Compose {
    program: &'static [&'static str],
}

impl Compose {
    /// Finds Compose. Fails if it is missing or no Docker engine responds.
    pub(crate) fn find() -> anyhow::Result<Self> {
        let mut docker = Command::new("docker");
        docker.args(["version", "--format", "{{.Server.Version}}"]);
        exec::capture(&mut docker, PROBE_TIMEOUT).context("no Docker engine is running")?;
        let programs: [&'static [&'static str]; 2] = [&["docker", "compose"], &["docker-compose"]];
        let succeeds = |program: &&[&str]| {
            let mut command = Command::new(program[0]);
            command.args(&program[1..]).arg("version");
            exec::capture(&mut command, PROBE_TIMEOUT).is_ok()
        };
        let program = programs.into_iter().find(succeeds).context("Docker Compose not found")?;
        Ok(Self { program })
    }

    fn command(&self) -> Command {
        let mut command = Command::new(self.program[0]);
        command
            .args(&self.program[1..])
            .args(["--project-name", PROJECT, "--file", "docker-compose.yml"])
            .env("LSEQ_SUBNET", SUBNET)
            .current_dir(paths::workspace());
        if override_file().exists() {
            command.arg("--file").arg(override_file());
        }
        command
    }

    fn on_node(&self, verb: &[&str], node: u8) -> anyhow::Result<String> {
        exec::capture(self.command().args(verb).arg(service(node)), COMMAND_TIMEOUT)
    }
}

impl Backend for Compose {
    fn prepare(&self, version: Version) -> anyhow::Result<()> {
        tools::require(&[Tool::OpenSsl])?;
        let image = format!("cassandra:{}", version.release());
        let mut inspect = Command::new("docker");
        if exec::capture(inspect.args(["image", "inspect", &image]), COMMAND_TIMEOUT).is_ok() {
            return Ok(());
        }
        exec::run(Command::new("docker").args(["pull", "--quiet", &image]), UP_TIMEOUT)
    }

    fn start_fresh(&self, spec: &ClusterSpec) -> anyhow::Result<()> {
        ensure!(!spec.clocks, "clocks can only be set with `--backend maven`");
        ensure!(spec.datacenters == 1, "multiple datacenters require `--backend maven`");
        if spec.tls {
            certs::generate(spec)?;
        }
        std::fs::write(override_file(), override_text(spec))?;
        let mut up = self.command();
        up.args(["up", "--detach"]).args(spec.numbers().map(service));
        exec::run(&mut up, UP_TIMEOUT)
    }

    fn start(&self, node: u8) -> anyhow::Result<()> {
        self.on_node(&["start"], node).map(drop)
    }

    fn apply_fault(&self, node: u8, fault: Fault) -> anyhow::Result<()> {
        let verb: &[&str] = match (fault, self.node_state(node)?) {
            (_, NodeState::Dead) => {
                bail!("node {node} is dead; run `cargo xtask cluster start {node}`")
            }
            // Pausing and resuming are idempotent, as with signals.
            (Fault::Pause, NodeState::Paused { .. })
            | (Fault::Resume, NodeState::Running { .. }) => return Ok(()),
            (Fault::Kill, _) => &["kill", "-s", "SIGKILL"],
            (Fault::Pause, _) => &["pause"],
            (Fault::Resume, _) => &["unpause"],
        };
        self.on_node(verb, node).map(drop)
    }

    fn node_state(&self, node: u8) -> anyhow::Result<NodeState> {
        let id = self.on_node(&["ps", "--all", "--quiet"], node)?;
        let id = id.trim();
        if id.is_empty() {
            return Ok(NodeState::Dead);
        }
        let mut docker = Command::new("docker");
        docker.args(["inspect", "--format", "{{.State.Status}} {{.State.Pid}}", id]);
        let text = exec::capture(&mut docker, COMMAND_TIMEOUT)?;
        let (status, pid) =
            text.trim().split_once(' ').context("invalid `docker inspect` output")?;
        let pid = pid.parse()?;
        Ok(match status {
            "running" => NodeState::Running { pid },
            "paused" => NodeState::Paused { pid },
            _ => NodeState::Dead,
        })
    }

    fn print_log(&self, node: u8) -> anyhow::Result<()> {
        let mut logs = self.command();
        logs.args(["logs", "--no-color"]).arg(service(node));
        let status = logs.status().context("cannot run Compose")?;
        ensure!(status.success(), "`{}` failed with {status}", exec::display(&logs));
        Ok(())
    }

    fn log_tail(&self, node: u8) -> String {
        self.on_node(&["logs", "--no-color", "--tail", "40"], node).unwrap_or_default()
    }

    fn nodetool(&self, _: &ClusterSpec, node: u8, arguments: &[String]) -> anyhow::Result<()> {
        let mut tool = self.command();
        exec::run(
            tool.args(["exec", "-T", &service(node), "nodetool"]).args(arguments),
            COMMAND_TIMEOUT,
        )
    }

    fn stop_all(&self) -> anyhow::Result<usize> {
        let ids = exec::capture(self.command().args(["ps", "--quiet"]), COMMAND_TIMEOUT)?;
        // Paused containers ignore `stop`, and the data is discarded anyway. `kill` fails
        // harmlessly if nothing is running.
        let _ = exec::capture(self.command().arg("kill"), COMMAND_TIMEOUT);
        exec::run(self.command().args(["down", "--volumes"]), COMMAND_TIMEOUT)?;
        Ok(ids.lines().count())
    }
}

fn service(node: u8) -> String {
    format!("cassandra-{node}")
}

fn override_file() -> PathBuf {
    paths::cluster_dir().join("compose.override.yml")
}

fn override_text(spec: &ClusterSpec) -> String {
    let mut text = "services:\n".to_owned();
    for node in spec.numbers() {
        let options = settings::java_options(spec, node, TLS_DIR).join(" ");
        let address = spec.address(node);
        // Writing to a String does not fail.
        let _ = write!(
            text,
            "  {}:\n    environment:\n      JVM_EXTRA_OPTS: \"{options}\"\n      \
             CASSANDRA_BROADCAST_RPC_ADDRESS: \"{address}\"\n",
            service(node)
        );
        // `cluster up` checks readiness itself, because it has the password and certificates.
        text += "    healthcheck: {test: [CMD, \"true\"]}\n";
        // docker-compose.yml already publishes node 1 on its address.
        if node > 1 {
            let _ = writeln!(text, "    ports: [\"{address}:{CQL_PORT}:{CQL_PORT}\"]");
        }
        if spec.tls {
            let tls_dir = paths::tls_dir();
            let _ = writeln!(text, "    volumes: [\"{}:{TLS_DIR}:ro\"]", tls_dir.display());
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::{BackendKind, Network};

    #[test]
    fn certificates_are_mounted_only_with_tls() {
        let spec = |tls| ClusterSpec {
            tls,
            client_certs: tls,
            ..ClusterSpec::plain(BackendKind::Docker, Network::DEFAULT, 2)
        };
        assert!(!override_text(&spec(false)).contains("volumes"));
        let text = override_text(&spec(true));
        assert!(text.contains(":/tls:ro"));
        assert!(text.contains("127.0.0.2:9042:9042"));
        assert!(text.contains("require_client_auth=true"));
    }
}
