//! `cargo xtask scylladb`: runs live tests on three ScyllaDB containers.

use std::fmt;
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;
use clap::ValueEnum;

use super::subset::Subset;
use crate::cluster::{self, BackendKind, ClusterSpec, Network};
use crate::interrupt::CleanupGuard;
use crate::{cargo, exec, interrupt, out, paths, step};

const COMPOSE_FILE: &str = "xtask/scylladb/compose.yml";
const PROJECT: &str = "lseq-scylladb";
/// Allows for pulling the image and starting the nodes one after another.
const TIMEOUT: Duration = Duration::from_secs(1200);

#[derive(clap::Args)]
#[command(after_help = "\
Requires Docker with Compose v2 and 5 GB of memory. Starts three nodes in three racks on
127.0.0.1-3, runs the live tests of `cargo xtask matrix` and removes the containers. Set
SCYLLA_IMAGE to test another image.")]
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
    let docker = || Command::new("docker");
    // An earlier run may have been killed.
    remove(docker()).context("this command requires a running Docker engine and Compose v2")?;
    // The containers use the same addresses as a Cassandra test cluster.
    let addresses = ClusterSpec::plain(BackendKind::Docker, Network::DEFAULT, 3);
    cluster::check_ports(&addresses)?;
    cargo::build_tests()?;
    let tests = Subset::full()?;
    let modes = if options.modes.is_empty() { Mode::value_variants() } else { &options.modes };
    super::test_each(modes, |mode| {
        let mut command = tests.command(&addresses.contact_points(), &mode.to_string());
        command.env("LSEQ_TEST_NODETOOL", format!("docker exec {PROJECT}-{{node}} nodetool"));
        with_nodes(docker, mode, || step::run_tests(&mut command))
    })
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
        "ScyllaDB did not start; if its log mentions AIO, run `sysctl -w fs.aio-max-nr=1048576`",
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
    fn compose_file_matches_the_command_and_the_development_image() {
        let read = |file: &str| std::fs::read_to_string(paths::workspace().join(file)).unwrap();
        let (suite, development) = (read(COMPOSE_FILE), read("docker-compose.yml"));
        let image = development.split_whitespace().find(|word| word.starts_with("scylladb/"));
        assert!(suite.contains(&format!(":-{}}}", image.unwrap())));
        for node in 1..=3 {
            assert!(suite.contains(&format!("container_name: {PROJECT}-{node}\n")));
            assert!(suite.contains(&format!("--broadcast-rpc-address=127.0.0.{node}\n")));
            assert!(suite.contains(&format!("./rack{node}.properties:")));
            let rack = read(&format!("xtask/scylladb/rack{node}.properties"));
            assert!(rack.contains(&format!("rack=rack{node}\n")));
        }
    }
}
