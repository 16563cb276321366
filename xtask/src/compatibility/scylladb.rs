//! `cargo xtask check scylladb`: runs the live tests on ScyllaDB.

use std::fmt;
use std::process::Command;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use clap::ValueEnum;

use crate::cluster::{self, BackendKind, CONTACT_POINTS, ClusterSpec, Network};
use crate::databases::Databases;
use crate::interrupt::CleanupGuard;
use crate::test::OTHER_LIVE_SUITES;
use crate::{cargo, exec, interrupt, out, paths, step};

const COMPOSE_FILE: &str = "xtask/scylladb/compose.yml";
const PROJECT: &str = "lseq-scylladb";
/// Allows for pulling the image and starting the nodes one after another.
const TIMEOUT: Duration = Duration::from_mins(20);
/// The shell command through which the tests run repairs.
const NODETOOL: &str = "LSEQ_TEST_NODETOOL";
/// Marks the names of the tests that rely on behavior that only Cassandra has.
const CASSANDRA_ONLY: &str = "cassandra_only";

#[derive(clap::Args)]
#[command(after_help = "\
Runs every live test for a healthy cluster, except those with `cassandra_only` in their name. Some
tests also need the servers of `cargo xtask databases`, which are started unless the environment
names them.

By default, starts three nodes in three racks on 127.0.0.1-3 and removes them afterward. That
requires Docker with Compose v2 and 5 GB of memory. Set SCYLLA_IMAGE to test another image.

To use an existing cluster instead, list its three nodes in LSEQ_TEST_CASSANDRA, set
LSEQ_TEST_NODETOOL to a command such as `ssh db{node} nodetool`, and pass the MODE that the cluster
gives to new keyspaces.")]
pub(crate) struct Options {
    /// How keyspaces distribute their data [default: both, in turn]
    #[arg(value_enum, value_name = "MODE")]
    modes: Vec<Mode>,
}

#[derive(Clone, Copy, PartialEq, Eq, ValueEnum)]
enum Mode {
    Tablets,
    Vnodes,
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self.to_possible_value().ok_or(fmt::Error)?.get_name())
    }
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    match cluster::external() {
        Some(hosts) => on_existing_cluster(&hosts, &options.modes),
        None if options.modes.is_empty() => in_containers(Mode::value_variants()),
        None => in_containers(&options.modes),
    }
}

fn on_existing_cluster(hosts: &str, modes: &[Mode]) -> anyhow::Result<()> {
    if modes.len() != 1 {
        bail!(
            "{CONTACT_POINTS} names an existing cluster, so exactly one mode is required; run \
             `cargo xtask check scylladb tablets` or `cargo xtask check scylladb vnodes`, \
             whichever the cluster gives to new keyspaces"
        );
    }
    ensure!(
        std::env::var_os(NODETOOL).is_some(),
        "the tests run repairs; set {NODETOOL} to a command such as `ssh db{{node}} nodetool`"
    );
    cargo::build_tests()?;
    // The cluster outlives the run, so the tests must drop their keyspaces.
    super::test_each(modes, |mode| run_tests(tests(hosts, mode).env("LSEQ_TEST_TIDY", "1")))
}

fn in_containers(modes: &[Mode]) -> anyhow::Result<()> {
    let docker = || Command::new("docker");
    // An earlier run may have been killed.
    remove(docker()).with_context(|| {
        format!("start a Docker engine with Compose v2, or name a cluster in {CONTACT_POINTS}")
    })?;
    // The containers use the same addresses as a Cassandra test cluster.
    let addresses = ClusterSpec::plain(BackendKind::Docker, Network::DEFAULT, 3);
    cluster::check_ports(&addresses)?;
    cargo::build_tests()?;
    super::test_each(modes, |mode| {
        let mut command = tests(&addresses.contact_points(), mode);
        command.env(NODETOOL, format!("docker exec {PROJECT}-{{node}} nodetool"));
        with_nodes(docker, mode, || run_tests(&mut command))
    })
}

/// Returns a command that runs the tests for a healthy cluster.
fn tests(hosts: &str, mode: Mode) -> Command {
    let mut command = cargo::ignored_tests("live", 2);
    for fragment in OTHER_LIVE_SUITES.into_iter().chain([CASSANDRA_ONLY]) {
        command.args(["--skip", fragment]);
    }
    command.env(CONTACT_POINTS, hosts).env("LSEQ_TEST_PROFILE", mode.to_string());
    command
}

fn run_tests(tests: &mut Command) -> anyhow::Result<usize> {
    let databases = Databases::find()?;
    step::run_tests(tests.envs(databases.variables.clone()))
}

/// Starts the nodes, runs `test` and removes them. Prints their logs after a failure.
fn with_nodes(
    docker: impl Fn() -> Command,
    mode: Mode,
    test: impl FnOnce() -> anyhow::Result<usize>,
) -> anyhow::Result<usize> {
    let mut up = compose(docker(), &["up", "--detach", "--wait"]);
    up.env("TABLETS_MODE", if mode == Mode::Tablets { "enabled" } else { "disabled" });
    let started = exec::run(&mut up, TIMEOUT).context(
        "ScyllaDB did not start; see its log above. If it mentions memory, give Docker at least \
         5 GB; if it mentions AIO, run `sudo sysctl -w fs.aio-max-nr=1048576`",
    );
    let result = started.and_then(|()| test());
    if result.is_err()
        && let Err(error) = exec::run(&mut compose(docker(), &["logs", "--tail=40"]), TIMEOUT)
    {
        out::note(format_args!("cannot print the logs: {error:#}"));
    }
    let removed = remove(docker());
    result.and_then(|passed| removed.map(|()| passed))
}

fn remove(docker: Command) -> anyhow::Result<()> {
    let _cleaning = CleanupGuard::start();
    exec::run(&mut compose(docker, &["down", "--volumes", "--timeout=0"]), TIMEOUT)
}

fn compose(mut docker: Command, arguments: &[&str]) -> Command {
    docker.args(["compose", "--project-name", PROJECT, "--file", COMPOSE_FILE]);
    docker.args(arguments).current_dir(paths::workspace());
    docker
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Simulates a run in which the step `failing` fails. Returns its success and its steps.
    fn simulate(mode: Mode, failing: &str) -> (bool, String) {
        let log = tempfile::NamedTempFile::new().unwrap();
        let docker = || {
            let mut shell = Command::new("sh");
            let script = r#"echo $6 $TABLETS_MODE >> "$0"; [ "$6" != "$FAILING" ]"#;
            shell.args(["-c", script]).arg(log.path());
            shell.env("FAILING", failing).env_remove("TABLETS_MODE");
            shell
        };
        let test = || exec::run(&mut compose(docker(), &["test"]), TIMEOUT).map(|()| 1);
        let passed = with_nodes(docker, mode, test).is_ok();
        (passed, std::fs::read_to_string(log.path()).unwrap().trim().replace('\n', ", "))
    }

    #[test]
    fn containers_are_always_removed_and_no_failure_is_hidden() {
        for (mode, failing, steps) in [
            (Mode::Tablets, "", "up enabled, test, down"),
            (Mode::Vnodes, "", "up disabled, test, down"),
            (Mode::Tablets, "up", "up enabled, logs, down"),
            (Mode::Tablets, "test", "up enabled, test, logs, down"),
            (Mode::Tablets, "down", "up enabled, test, down"),
        ] {
            assert_eq!(simulate(mode, failing), (failing.is_empty(), steps.to_owned()));
        }
    }

    #[test]
    fn only_other_suites_and_cassandra_only_tests_are_left_out() {
        let line = exec::display(&tests("db1,db2,db3", Mode::Vnodes));
        let skipped = line.split("--skip ").skip(1).map(str::trim);
        assert!(line.contains("--ignored live "), "{line}");
        assert!(skipped.eq(OTHER_LIVE_SUITES.into_iter().chain([CASSANDRA_ONLY])), "{line}");
    }

    #[test]
    fn existing_cluster_has_one_mode() {
        for modes in [&[][..], Mode::value_variants()] {
            let error = on_existing_cluster("db1", modes).unwrap_err();
            assert!(error.to_string().contains("exactly one mode"), "{error}");
        }
    }
}
