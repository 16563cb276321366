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

/// Returns the names `s1`, `s2` and so on.
pub(super) fn sequence_names(count: u16) -> impl Iterator<Item = String> + Clone {
    (1..=count).map(|number| format!("s{number}"))
}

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

    /// Returns the same binary on another host, which has its own watermarks.
    pub(super) fn on_host(&self, host: &str) -> Self {
        Self { state: self.state.join(host), ..self.clone() }
    }

    /// Returns a command for the soak's store.
    pub(super) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        self.configure(&mut command);
        command.args(arguments);
        command
    }

    /// Gives a client the soak's store and this host, instead of the user's configuration.
    pub(super) fn configure(&self, command: &mut Command) {
        command.env_remove("LSEQ_STORE").env_remove("LSEQ_CONFIG");
        // With a watermark store, `lseq init` would choose another protection.
        command.env_remove("LSEQ_WATERMARK_STORE");
        command.env("XDG_STATE_HOME", &self.state).args(["--store", &self.store]);
    }

    /// Creates the store with three replicas and `skip-ahead`, and its sequences.
    pub(super) fn prepare(&self, sequences: u16) -> anyhow::Result<()> {
        exec::capture(&mut self.command(&["init", "--rf=3"]), COMMAND_TIMEOUT)?;

        if sequences > 0 {
            // A single command waits for the disks only once.
            let mut create = self.command(&["--timeout", "60s", "create", "--if-not-exists"]);
            exec::capture(create.args(sequence_names(sequences)), COMMAND_TIMEOUT)?;
        }
        Ok(())
    }

    pub(super) fn create_per_key(&self, name: &str) -> anyhow::Result<()> {
        let mut command = self.command(&["--timeout", "60s", "create", name, "--per-key"]);
        exec::capture(&mut command, COMMAND_TIMEOUT).map(drop)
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
