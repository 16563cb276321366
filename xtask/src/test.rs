//! `cargo xtask test`: every check that plain `cargo test` does not run.

mod code_size;
mod coverage;
mod lints;
mod live;

use std::panic::resume_unwind;
use std::process::Command;
use std::thread;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use anyhow::Context as _;
use clap::ValueEnum;

use self::coverage::{Coverage, named_tests};
pub(crate) use self::live::{OTHER_LIVE_SUITES, XTASK};
use crate::cluster::{self, BackendOptions};
use crate::compatibility::matrix;
use crate::databases::Databases;
use crate::tools::{self, Tool};
use crate::{cargo, clients, interrupt, out, step};

/// These languages cover all three protocols. `cargo xtask check clients` runs the rest.
const LANGUAGES: [&str; 3] = ["shell", "python", "java"];

/// The programs that the `tools` suite runs.
const CLIENT_TOOLS: [Tool; 5] =
    [Tool::Curl, Tool::OpenSsl, Tool::Psql, Tool::RedisCli, Tool::Sqlite3];

/// The path of the `lseq` that the tests of the CLI run.
const BINARY: &str = "LSEQ_TEST_BINARY";

#[derive(clap::Args)]
#[command(after_help = "\
Servers are started and stopped as needed. To use your own, set LSEQ_TEST_CASSANDRA to a
comma-separated list of contact points, or set the variables that `cargo xtask databases up`
prints. Suites that need a local cluster are skipped on an external cluster.")]
pub(crate) struct Options {
    /// Suites to run in full [default: one case of every kind of test, as in the gate]
    #[arg(value_enum, value_name = "SUITE")]
    suites: Vec<Suite>,
    /// Skip the suites that need Cassandra or a SQL server
    #[arg(long)]
    no_cluster: bool,
    /// Run every suite in full
    #[arg(long, conflicts_with = "no_cluster")]
    long: bool,
    /// Leave the last cluster running for debugging
    #[arg(long)]
    keep: bool,
    #[command(flatten)]
    cluster: BackendOptions,
}

impl Options {
    fn coverage(&self) -> Coverage {
        if self.suites.is_empty() && !self.long { Coverage::Short } else { Coverage::Full }
    }
}

/// The suites. `Sources` and all later suites need servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Suite {
    /// Clippy, rustdoc, and builds of the benchmarks and fuzz targets
    Lints,
    /// Builds of single features
    Features,
    /// The tests of `lseq alloc` and of concurrent commands, on optimized code
    Optimized,
    /// All workspace tests and the simulation with new seeds, which needs another optimized build
    OptimizedAll,
    /// A limit on the size of the generated code
    CodeSize,
    /// The model checker, and deterministic simulation with fixed seeds, on optimized code
    Simulation,
    /// Races between processes, and other tests that depend on the clock
    RealTime,
    /// Repetitions of the quick tests with more seeds and larger inputs
    Exhaustive,
    /// The random operator, with enough seeds to meet every kind of incident
    Operator,
    /// Tests that need programs such as psql and redis-cli
    Tools,
    /// Tests that need root
    Privileged,
    /// Migration tests on PostgreSQL, MariaDB and MySQL, and the comparison of casts
    Sources,
    /// Tests on a cluster with authentication and TLS
    Secured,
    /// Crashes, power losses and restores of up to five nodes with default durability settings
    Crashes,
    /// Restores and node changes of three such nodes, with a watermark store in SQL
    DataLoss,
    /// Changes of such nodes, their replication and their datacenters, without a watermark store
    NodeChanges,
    /// The guides' move from PostgreSQL and MySQL to three such nodes, and a recovery from the rows
    MovingRows,
    /// Basic tests on one Cassandra 4.1 node with default durability settings
    Compat,
    /// Tests that kill and pause nodes
    Nodes,
    /// Slow tests that rebuild nodes, check documented timings or run whole recoveries
    Long,
    /// Two minutes of fault injection into nodes with default settings, on optimized code
    Soak,
    /// Tests on a healthy cluster
    Live,
    /// Our Python and Java clients, and other shell, Python and Java clients of `lseq serve`
    Clients,
}

/// The suites that are too slow for the gate. The `long` job of .github/workflows/ci.yml runs them.
const LONG: [Suite; 10] = [
    Suite::Features,
    Suite::OptimizedAll,
    Suite::Exhaustive,
    Suite::Operator,
    Suite::Secured,
    Suite::DataLoss,
    Suite::NodeChanges,
    Suite::MovingRows,
    Suite::Compat,
    Suite::Long,
];

/// These suites use the processor time that the others leave. They need no server, do not depend on
/// timing, and do not hold Cargo's lock on the build of the tests.
const BACKGROUND: [Suite; 2] = [Suite::Simulation, Suite::Lints];

impl Suite {
    /// Returns the suite's name on the command line.
    fn name(self) -> String {
        self.to_possible_value().map_or_default(|value| value.get_name().to_owned())
    }

    /// Returns whether the suite runs after the others, during which the gate builds optimized code.
    /// `Crashes` shares its cluster with `Soak`.
    fn is_late(self) -> bool {
        (Self::Optimized..=Self::Simulation).contains(&self)
            || matches!(self, Self::Crashes | Self::Soak)
    }

    /// Returns why the suite cannot or should not run.
    fn skip_reason(self, options: &Options) -> Option<&'static str> {
        match self {
            _ if options.no_cluster && self >= Self::Sources => Some("--no-cluster"),
            _ if options.coverage() == Coverage::Short && LONG.contains(&self) => {
                Some("needs --long")
            }
            Self::CodeSize if !code_size::IS_SUPPORTED => Some("needs Linux on x86-64"),
            Self::Privileged if !rustix::process::geteuid().is_root() => Some("needs root"),
            Self::MovingRows => None,
            _ if (Self::Secured..=Self::Soak).contains(&self) => {
                cluster::external().map(|_| "external cluster")
            }
            _ => None,
        }
    }
}

/// A summary of each suite that has passed, and of everything that was skipped.
#[derive(Debug, Default)]
struct Report {
    passed: Vec<String>,
    skipped: Vec<String>,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let mut suites = options.suites.clone();
    if suites.is_empty() {
        suites.extend(Suite::value_variants());
        suites.sort_by_key(|suite| suite.is_late());
    }
    if suites.iter().any(|suite| *suite >= Suite::Optimized) {
        cargo::build_tests()?;
    }

    let (mut background, foreground): (Vec<_>, Vec<_>) =
        suites.into_iter().partition(|suite| BACKGROUND.contains(suite));
    // The simulation comes first, because later suites need its optimized build.
    background.sort_by_key(|suite| *suite != Suite::Simulation);

    let (second, mut report) =
        run_beside(|| run_suites(options, &background), || run_suites(options, &foreground))?;
    report.passed.extend(second.passed);
    report.skipped.extend(second.skipped);
    out::result(format_args!("\n{}", report.line()));
    Ok(())
}

fn run_suites(options: &Options, suites: &[Suite]) -> anyhow::Result<Report> {
    let mut runner = Runner::new(options)?;
    suites.iter().try_for_each(|suite| runner.run(*suite))?;
    Ok(runner.report)
}

/// Calls `foreground`, and meanwhile `background` at the lowest priority. Fails if either does.
fn run_beside<T: Send>(
    background: impl FnOnce() -> anyhow::Result<T> + Send,
    foreground: impl FnOnce() -> anyhow::Result<T>,
) -> anyhow::Result<(T, T)> {
    thread::scope(|scope| {
        let background = scope.spawn(|| {
            // On Linux, this affects only the current thread and the processes that it starts.
            if cfg!(target_os = "linux") {
                rustix::process::setpriority_process(None, 19)?;
            }
            background()
        });
        let result = foreground()?;
        Ok((background.join().unwrap_or_else(|panic| resume_unwind(panic))?, result))
    })
}

/// Runs suites one after another, so that they can share a cluster.
struct Runner<'a> {
    options: &'a Options,
    cluster: cluster::Guard,
    report: Report,
}

impl<'a> Runner<'a> {
    fn new(options: &'a Options) -> anyhow::Result<Self> {
        let cluster = cluster::Guard::new(&options.cluster, options.keep)?;
        Ok(Self { options, cluster, report: Report::default() })
    }

    /// Runs or skips a suite, and adds it to the report.
    fn run(&mut self, suite: Suite) -> anyhow::Result<()> {
        let name = suite.name();
        if let Some(reason) = suite.skip_reason(self.options) {
            self.report.skipped.push(format!("{name} ({reason})"));
            return Ok(());
        }

        // Even idle nodes take processor time from a suite that needs none.
        if suite <= Suite::Sources {
            self.cluster.release();
        }

        let started = Instant::now();
        let count =
            self.check(suite).with_context(|| format!("`cargo xtask test {name}` failed"))?;
        let summary = format!("{name} ({count} in {} s)", started.elapsed().as_secs());
        out::result(format_args!("\nsuite passed: {summary}"));
        self.report.passed.push(summary);
        Ok(())
    }

    /// Runs the checks of a suite, and returns their number.
    fn check(&mut self, suite: Suite) -> anyhow::Result<usize> {
        let coverage = self.options.coverage();
        let cluster = &mut self.cluster;
        let skipped = &mut self.report.skipped;
        let run_ignored =
            |filter, threads| step::run_tests(&mut cargo::ignored_tests(filter, threads));

        match suite {
            Suite::Lints => lints::run(),
            Suite::Features => lints::features(),
            Suite::Optimized => optimized(),
            Suite::OptimizedAll => optimized_all(),
            Suite::CodeSize => code_size::run(),
            Suite::Simulation => simulate(coverage),
            Suite::RealTime => run_ignored("::real_time", 6),
            Suite::Exhaustive => run_ignored("::exhaustive", 4),
            Suite::Operator => run_ignored("::operator_meets_every", 1),
            Suite::Tools => {
                tools::require(&CLIENT_TOOLS)?;
                run_ignored("::tools_", 4)
            }
            Suite::Privileged => run_ignored("::privileged_", 1),
            Suite::Sources => sources(coverage),
            Suite::Secured => live::secured(cluster),
            Suite::Crashes => live::crashes(cluster, coverage),
            Suite::DataLoss => live::data_loss(cluster),
            Suite::NodeChanges => live::node_changes(cluster),
            Suite::MovingRows => live::moving_rows(cluster),
            Suite::Compat => matrix::single_node(cluster),
            Suite::Nodes => live::with_node_faults(cluster, "live_nodes", coverage, skipped),
            Suite::Long => live::with_node_faults(cluster, "live_long", coverage, skipped),
            Suite::Soak => live::soak(cluster).map(|()| 1),
            Suite::Live => live::healthy(cluster, coverage, skipped),
            Suite::Clients => {
                let summary = clients::run_clients(&LANGUAGES, &cargo::tested_lseq(), cluster)?;
                skipped.extend(summary.skipped);
                Ok(summary.passed)
            }
        }
    }
}

/// Runs the tests that need SQL servers.
fn sources(coverage: Coverage) -> anyhow::Result<usize> {
    let names = coverage.find_tests("::sources_", &[])?;
    let databases = Databases::find()?;
    step::run_tests(named_tests(&names, 4).envs(databases.variables.clone()))
}

/// Tests the optimized `lseq`, because a compiler bug can make it issue duplicates.
/// See "Compiler bugs" in verification/README.md.
fn optimized() -> anyhow::Result<usize> {
    let lseq = cargo::build_optimized("lseq")?;
    // These tests only start `lseq`, so their debug build suffices.
    let mut cli = cargo::test();
    cli.args(["--test=cli", "--", "--include-ignored", "alloc::", "concurrency::"]);
    step::run_tests(cli.env(BINARY, lseq))
}

/// Runs all tests on optimized code. Unlike the gate, this draws seeds that differ on every run.
fn optimized_all() -> anyhow::Result<usize> {
    let seed = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() * 1_000_000;
    out::note(format_args!("the property tests use PROPTEST_RNG_SEED={seed}"));

    let tests = || {
        let mut command = cargo::test();
        command.args(["--tests", "--profile", cargo::OPTIMIZED]);
        command.env("PROPTEST_RNG_SEED", seed.to_string());
        command
    };
    let mut passed = step::run_tests(&mut tests())?;
    passed += step::run_tests(tests().args(["--", "--ignored", "::real_time", "::exhaustive"]))?;

    let mut simulator = Command::new(cargo::build_optimized("lamport-seq-simulate")?);
    step::run(simulator.args(["--from", &seed.to_string(), "--seeds", "2000"]))?;
    Ok(passed)
}

/// Checks the model, and simulates fixed seeds. Returns the number of seeds.
fn simulate(coverage: Coverage) -> anyhow::Result<usize> {
    // In the background, the build can take longer than `cargo::build_optimized` allows.
    step::run(&mut cargo::optimized_build())?;
    step::run_tests(&mut cargo::model_tests())?;
    let simulator = cargo::program(cargo::OPTIMIZED, "lamport-seq-simulate");

    let mut total = 0;
    // Each seed of the default scenario also runs that of `--rollbacks`.
    for (scenario, seeds) in [
        (None, 10_000),
        (Some("--keys"), 500),
        (Some("--crashes"), 300),
        (Some("--claims"), 2_000),
        (Some("--leases"), 100),
    ] {
        let seeds = coverage.seeds(seeds);
        let mut command = Command::new(&simulator);
        command.args(scenario).args(["--from", "0", "--seeds", &seeds.to_string()]);
        step::run(&mut command)?;
        total += seeds;
    }
    Ok(total)
}

impl Report {
    fn line(&self) -> String {
        let skipped = self.skipped.iter().map(|suite| format!("; SKIPPED: {suite}"));
        format!("passed: {}{}", self.passed.join(", "), skipped.collect::<String>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_workflow_runs_every_suite_that_the_gate_skips() {
        let workflow = crate::paths::workspace().join(".github/workflows/ci.yml");
        let suites = format!("suite: [{}]", LONG.map(Suite::name).join(", "));
        assert!(std::fs::read_to_string(workflow).unwrap().contains(&suites), "expected {suites}");
    }

    #[test]
    fn a_suite_in_the_background_is_reported_and_can_fail_the_run() {
        let priority = || rustix::process::getpriority_process(None).unwrap();
        let before = priority();
        assert_eq!(run_beside(|| Ok(4), || Ok(5)).unwrap(), (4, 5));

        let error = run_beside::<()>(|| anyhow::bail!("a warning"), || Ok(())).unwrap_err();
        assert_eq!(error.to_string(), "a warning");
        assert_eq!(priority(), before);
    }

    #[test]
    fn summary_names_skipped_suites() {
        let report = Report {
            passed: vec!["a (1)".to_owned(), "b".to_owned()],
            skipped: vec!["live (--no-cluster)".to_owned()],
        };
        assert_eq!(report.line(), "passed: a (1), b; SKIPPED: live (--no-cluster)");
    }
}
