//! Runs `lseq` commands against the soak's keyspace.

use std::path::PathBuf;
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, bail};
use serde_json::Value;

use crate::cluster::ClusterSpec;
use crate::exec::{self, Group};

const COMMAND_TIMEOUT: Duration = Duration::from_secs(150);
/// Allows for ten times the events of a run of several hours.
const CHECK_TIMEOUT: Duration = Duration::from_secs(600);

const KEYSPACE: &str = "soak";
/// The table and column that ID clients write.
pub(super) const VALUES: (&str, &str) = ("soak.counters", "value");

/// The `lseq` binary and its store URL.
#[derive(Clone)]
pub(super) struct Lseq {
    pub(super) program: PathBuf,
    /// The state directory, which holds the host watermarks.
    state: PathBuf,
    store: String,
}

impl Lseq {
    pub(super) fn new(program: PathBuf, spec: &ClusterSpec, state: PathBuf) -> Self {
        let store = format!("cassandra://{}/{KEYSPACE}", spec.contact_points());
        Self { program, state, store }
    }

    /// Returns a command for the soak's store, ignoring the user's configuration variables.
    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command
            .env_remove("LSEQ_STORE")
            .env_remove("LSEQ_CONFIG")
            .env("XDG_STATE_HOME", &self.state);
        command.args(["--store", &self.store]).args(arguments);
        command
    }

    /// Creates the keyspace with three replicas and the sequences `s1`, `s2`, ...
    pub(super) fn prepare(&self, sequences: u16) -> anyhow::Result<()> {
        exec::capture(&mut self.command(&["init", "--rf", "3"]), COMMAND_TIMEOUT)?;
        for number in 1..=sequences {
            let name = format!("s{number}");
            let arguments = ["--timeout", "60s", "create", &name, "--if-not-exists"];
            exec::capture(&mut self.command(&arguments), COMMAND_TIMEOUT)?;
        }
        Ok(())
    }

    pub(super) fn create_per_key(&self, name: &str) -> anyhow::Result<()> {
        let mut command = self.command(&["--timeout", "60s", "create", name, "--per-key"]);
        exec::capture(&mut command, COMMAND_TIMEOUT).map(drop)
    }

    /// Returns the number of IDs reserved across all sequences.
    pub(super) fn reserved(&self, sequences: u16) -> anyhow::Result<u64> {
        let mut sum = 0_u64;
        for number in 1..=sequences {
            let name = format!("s{number}");
            let mut command = self.command(&["--json", "--timeout", "60s", "status", &name]);
            let text = exec::capture(&mut command, COMMAND_TIMEOUT)?;
            let status: Value = serde_json::from_str(text.trim())
                .with_context(|| format!("invalid `lseq status` output: {text}"))?;
            sum += status["value"].as_u64().context("`lseq status` printed no value")?;
        }
        Ok(sum)
    }

    /// Runs `lseq check --json` on `files`, saves its report to `output` and returns it.
    pub(super) fn check(&self, files: &[PathBuf], output: &PathBuf) -> anyhow::Result<Value> {
        let mut command = Command::new(&self.program);
        let out = std::fs::File::create(output)?;
        command.args(["check", "--json"]).args(files).stdout(Stdio::from(out));
        let status = Group::spawn(&mut command)?.wait(CHECK_TIMEOUT)?;
        // Exit code 1 means that the report lists violations. Other failures produce no report.
        if !matches!(status.code(), Some(0 | 1)) {
            bail!("`lseq check` failed with {status}");
        }
        let text = std::fs::read(output)?;
        serde_json::from_slice(&text).context("invalid `lseq check` output")
    }
}
