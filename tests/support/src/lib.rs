//! Helpers shared by the integration tests of the workspace.

#![expect(clippy::missing_panics_doc, reason = "test helpers fail by panicking")]

pub mod faulty;
mod interceptor;
pub mod mock_cql;
pub mod outage;
pub mod panicking;
pub mod per_key;
mod topology;
pub mod watermarks;

use std::fmt::Debug;
use std::io;
use std::path::PathBuf;
use std::process::Command;
use std::sync::{Arc, Mutex, OnceLock};
use std::thread::panicking;

use lamport_seq::{Error, Sequence, StopCause};
use tracing::Level;
use tracing::subscriber::DefaultGuard;
use tracing_subscriber::fmt::format::FmtSpan;

pub use self::interceptor::{Intercepted, Interceptor, StoreResult};
pub use self::topology::{Topology, node_addresses, replicas, replication, topology};

/// Asserts that the `Display` output of a value contains every given substring.
#[macro_export]
macro_rules! assert_contains {
    ($value:expr, $($expected:expr),+ $(,)?) => {{
        let text = $value.to_string();
        $(assert!(text.contains($expected), "expected {:?} in:\n{text}", $expected);)+
    }};
}

/// Asserts that a value matches a pattern, and prints the value if it does not.
#[macro_export]
macro_rules! assert_matches {
    ($value:expr, $pattern:pat $(,)?) => {
        match &$value {
            $pattern => {}
            other => panic!("{other:?} does not match {}", stringify!($pattern)),
        }
    };
}

/// Asserts that a call failed because its sequence stopped, and returns the cause.
#[track_caller]
pub fn stop_cause<T: Debug>(result: Result<T, Error>) -> StopCause {
    let error = result.unwrap_err();
    let Some(stop) = error.stop() else { panic!("expected a stop: {error:?}") };
    stop.cause.clone()
}

/// Returns the path of a PEM file written by `certificates/generate.sh`.
pub fn certificate(name: &str) -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join(format!("certificates/{name}.pem"))
}

/// Returns the path of a compiled example.
///
/// `cargo test` builds the examples only if no target is selected, so this builds a missing one.
pub fn example(name: &str) -> PathBuf {
    let test = std::env::current_exe().unwrap();
    // Cargo puts a test in `OUTPUT/build/PACKAGE/HASH/out`.
    let output = test.ancestors().nth(5).unwrap();
    let example = output.join("examples").join(name);
    if !example.exists() {
        let directory = output.file_name().unwrap().to_str().unwrap();
        let profile = if directory == "debug" { "test" } else { directory };
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["build", "--quiet", "--package", "lamport-seq", "--example", name]);
        cargo.args(["--profile", profile, "--target-dir"]).arg(output.parent().unwrap());
        assert!(cargo.status().unwrap().success(), "cannot build the example `{name}`");
    }
    example
}

/// Runs an example in an empty directory, asserts that it succeeds, and returns its output.
pub fn run_example(name: &str, environment: &[(&str, &str)]) -> String {
    let directory = tempfile::tempdir().unwrap();
    let output = Command::new(example(name))
        .current_dir(&directory)
        .env_remove("LSEQ_STORE")
        .env("XDG_STATE_HOME", directory.path())
        .envs(environment.iter().copied())
        .output()
        .unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{name}: {}\n{errors}", output.status);
    String::from_utf8(output.stdout).unwrap()
}

/// Returns whether tests must drop their keyspaces because the cluster outlives the test run.
///
/// Dropping a table makes every node flush all other tables, which adds about a quarter to the run
/// time, so disposable clusters skip it.
pub fn should_drop_keyspaces() -> bool {
    std::env::var_os("LSEQ_TEST_TIDY").is_some()
}

/// Returns the comma-separated node addresses of the test cluster.
///
/// # Panics
///
/// Panics if `LSEQ_TEST_CASSANDRA` is unset: a live test must not pass without a cluster.
pub fn contact_points() -> String {
    std::env::var("LSEQ_TEST_CASSANDRA")
        .expect("LSEQ_TEST_CASSANDRA names the nodes of a test cluster; `cargo xtask test` sets it")
}

/// Returns a `cargo xtask cluster` command that controls the test cluster.
///
/// # Panics
///
/// Panics if `LSEQ_TEST_XTASK` is unset.
pub fn cluster() -> Command {
    let xtask = std::env::var("LSEQ_TEST_XTASK")
        .expect("LSEQ_TEST_XTASK must name the xtask binary; `cargo xtask test` sets it");
    let mut command = Command::new(xtask);
    command.arg("cluster");
    command
}

/// A fault injected into a cluster node. Dropping the guard reverts it, even if the test panics.
#[derive(Debug)]
#[must_use = "dropping the guard reverts the fault"]
pub struct Fault {
    node: usize,
    undo: &'static str,
}

impl Fault {
    /// Pauses the node until the guard is dropped.
    pub fn pause(node: usize) -> Self {
        Self::new("pause", node, "resume")
    }

    /// Kills the node, and restarts it when the guard is dropped.
    pub fn kill(node: usize) -> Self {
        Self::new("kill", node, "start")
    }

    fn new(verb: &str, node: usize, undo: &'static str) -> Self {
        let fault = Self { node, undo };
        fault.run(verb);
        fault
    }

    fn run(&self, verb: &str) {
        let status = cluster().args([verb, &self.node.to_string()]).status().unwrap();
        assert!(status.success() || panicking(), "cluster {verb} {}: {status}", self.node);
    }
}

impl Drop for Fault {
    fn drop(&mut self) {
        self.run(self.undo);
    }
}

/// Allocates `count` IDs, one at a time.
///
/// # Panics
///
/// Panics if an allocation fails.
pub async fn take(sequence: &Sequence, count: usize) -> Vec<i64> {
    let mut ids = Vec::with_capacity(count);
    for _ in 0..count {
        ids.push(sequence.next_id().await.unwrap());
    }
    ids
}

/// Asserts that `ids` contains no duplicates.
///
/// # Panics
///
/// Panics with the first few duplicates.
pub fn assert_distinct<T: Ord + Debug>(mut ids: Vec<T>) {
    ids.sort_unstable();
    let duplicates: Vec<_> = ids.windows(2).filter(|pair| pair[0] == pair[1]).take(5).collect();
    assert!(duplicates.is_empty(), "duplicates among {} IDs: {duplicates:?}", ids.len());
}

/// Installs `log` as this thread's subscriber until the guard is dropped.
pub fn listen(log: impl tracing::Subscriber + Send + Sync) -> DefaultGuard {
    // With a single subscriber in the process, `tracing` caches callsite interest from the first
    // thread to reach the callsite, which may have no subscriber. A second one prevents that.
    static OTHER: OnceLock<tracing::Dispatch> = OnceLock::new();
    OTHER.get_or_init(|| tracing::Dispatch::new(tracing_subscriber::registry()));
    tracing::subscriber::set_default(log)
}

/// An in-memory writer whose clones share one buffer.
#[derive(Clone, Debug, Default)]
pub struct SharedBuffer(Arc<Mutex<Vec<u8>>>);

impl SharedBuffer {
    /// Captures this thread's logs at `INFO` and above until the guard is dropped.
    pub fn listen(&self) -> DefaultGuard {
        self.listen_to(Level::INFO)
    }

    /// Captures this thread's logs and new spans at `level` and above until the guard is dropped.
    pub fn listen_to(&self, level: Level) -> DefaultGuard {
        let buffer = self.clone();
        let log = tracing_subscriber::fmt().with_max_level(level).with_span_events(FmtSpan::NEW);
        listen(log.with_ansi(false).with_writer(move || buffer.clone()).finish())
    }

    /// Returns everything written so far.
    ///
    /// # Panics
    ///
    /// Panics if the contents are not UTF-8.
    pub fn text(&self) -> String {
        String::from_utf8(self.0.lock().unwrap().clone()).unwrap()
    }
}

impl io::Write for SharedBuffer {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.lock().unwrap().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Runs `nodetool` on a node of the test cluster.
///
/// For a cluster that `cargo xtask cluster` does not manage, set `LSEQ_TEST_NODETOOL` to a shell
/// command in which `{node}` stands for the node number.
///
/// # Panics
///
/// Panics if the command fails.
pub fn nodetool<'a>(node: &str, arguments: impl IntoIterator<Item = &'a str>) {
    let mut command;
    if let Ok(template) = std::env::var("LSEQ_TEST_NODETOOL") {
        command = Command::new("sh");
        command.args(["-c", &format!("{} \"$@\"", template.replace("{node}", node)), "sh"]);
    } else {
        command = cluster();
        command.args(["nodetool", node]);
    }
    let output = command.args(arguments).output().unwrap();
    assert!(output.status.success(), "nodetool: {}", String::from_utf8_lossy(&output.stderr));
}
