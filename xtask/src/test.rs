//! `cargo xtask test`: every check that plain `cargo test` does not run.

mod code_size;
mod lints;
mod live;

use std::panic::resume_unwind;
use std::process::Command;
use std::thread;
use std::time::{Instant, SystemTime, UNIX_EPOCH};

use clap::ValueEnum;

pub(crate) use self::live::{OTHER_LIVE_SUITES, XTASK};
use crate::cluster::{self, BackendOptions};
use crate::compatibility::matrix;
use crate::databases::Databases;
use crate::tools::{self, Tool};
use crate::{cargo, clients, interrupt, out, step};

/// These languages cover all three protocols. `cargo xtask check clients` runs the rest.
const LANGUAGES: [&str; 3] = ["shell", "python", "java"];

/// The path of the `lseq` that the tests of the CLI run.
const BINARY: &str = "LSEQ_TEST_BINARY";

#[derive(clap::Args)]
#[command(after_help = "\
Servers are started and stopped as needed. To use your own, set LSEQ_TEST_CASSANDRA to a
comma-separated list of contact points, or set the variables that `cargo xtask databases up`
prints. Suites that need a local cluster are skipped on an external cluster.")]
pub(crate) struct Options {
    /// Suites to run [default: all except those of --long]
    #[arg(value_enum, value_name = "SUITE")]
    suites: Vec<Suite>,
    /// Skip the suites that need Cassandra or a SQL server
    #[arg(long)]
    no_cluster: bool,
    /// Also run the `features`, `optimized-all`, `secured`, `crashes`, `data-loss`, `moving-rows`,
    /// `compat` and `long` suites
    #[arg(long, conflicts_with = "no_cluster")]
    long: bool,
    /// Leave the last cluster running for debugging
    #[arg(long)]
    keep: bool,
    #[command(flatten)]
    cluster: BackendOptions,
}

impl Options {
    /// Returns whether to leave out the slow tests, as the gate does.
    fn is_short(&self) -> bool {
        self.suites.is_empty() && !self.long
    }
}

/// The suites. `Sources` and all later suites need servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
enum Suite {
    /// Clippy, rustdoc and a search for rule numbers in the API documentation
    Lints,
    /// Builds of single features, the packaged library and the fuzz targets
    Features,
    /// The tests of the safety rules, the history checker and `lseq alloc`, on optimized code
    Optimized,
    /// All workspace tests and the simulation with new seeds, which needs another optimized build
    OptimizedAll,
    /// A limit on the size of the generated code
    CodeSize,
    /// The model checker, and deterministic simulation with fixed seeds, on optimized code
    Simulation,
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
    /// Crashes and restores of one node with default durability settings
    Stock,
    /// Automatic recovery from a power loss of three such nodes, on optimized code
    PowerLoss,
    /// A crash after each kind of command, and pauses, restarts and power losses of three such nodes
    Crashes,
    /// Restores and node changes of three such nodes, with a watermark store in SQL
    DataLoss,
    /// The guides' move from PostgreSQL and MySQL to three such nodes, and a recovery from the rows
    MovingRows,
    /// Basic tests on one Cassandra 4.1 node with default durability settings
    Compat,
    /// Tests that kill and pause nodes
    Nodes,
    /// Slow tests that rebuild nodes, check documented timings or run whole recoveries
    Long,
    /// Two minutes of fault injection, on optimized code
    Soak,
    /// Tests on a healthy cluster
    Live,
    /// Our Python and Java clients, and other shell, Python and Java clients of `lseq serve`
    Clients,
}

/// The suites that are too slow for the gate. The `long` job of .github/workflows/ci.yml runs them.
const LONG: [Suite; 8] = [
    Suite::Features,
    Suite::OptimizedAll,
    Suite::Secured,
    Suite::Crashes,
    Suite::DataLoss,
    Suite::MovingRows,
    Suite::Compat,
    Suite::Long,
];

/// A suite that needs no server and does not depend on timing, with the function that runs it.
type Computation = (Suite, fn() -> anyhow::Result<usize>);

/// These run during `Clients`, which leaves processor time unused and never waits for Cargo's lock.
const BESIDE_CLIENTS: [Computation; 2] =
    [(Suite::Lints, lints::run), (Suite::Simulation, simulate)];

impl Suite {
    /// Returns the suite's name on the command line.
    fn name(self) -> String {
        self.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default()
    }

    /// Returns whether the suite runs after the others, during which the gate builds optimized code.
    /// `Nodes` shares its cluster with `Soak`.
    fn is_late(self) -> bool {
        (Self::Optimized..=Self::Simulation).contains(&self)
            || matches!(self, Self::PowerLoss | Self::Nodes | Self::Long | Self::Soak)
    }

    /// Returns why the suite cannot or should not run.
    fn skip_reason(self, options: &Options) -> Option<&'static str> {
        match self {
            _ if options.no_cluster && self >= Self::Sources => Some("--no-cluster"),
            _ if options.is_short() && LONG.contains(&self) => Some("needs --long"),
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

#[derive(Default)]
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
    let mut cluster = cluster::Guard::new(&options.cluster, options.keep)?;
    let mut report = Report::default();
    let mut beside_clients = Vec::new();
    if suites.contains(&Suite::Clients) && Suite::Clients.skip_reason(options).is_none() {
        beside_clients.extend(BESIDE_CLIENTS.into_iter().filter(|it| suites.contains(&it.0)));
        suites.retain(|suite| beside_clients.iter().all(|it| it.0 != *suite));
    }
    for suite in suites {
        if let Some(reason) = suite.skip_reason(options) {
            report.skipped.push(format!("{} ({reason})", suite.name()));
            continue;
        }
        if suite <= Suite::Sources {
            cluster.release();
        }
        let others = if suite == Suite::Clients { &beside_clients[..] } else { &[] };
        let run = || run_suite(suite, &mut cluster, &mut report.skipped);
        report.passed.extend(run_beside(others, || timed(suite, run))?);
    }
    drop(cluster);
    out::result(format_args!("\n{}", report.line()));
    Ok(())
}

/// Runs a suite, and meanwhile `others` at the lowest priority. Returns the summary of each.
fn run_beside(
    others: &[Computation],
    run: impl FnOnce() -> anyhow::Result<String>,
) -> anyhow::Result<Vec<String>> {
    thread::scope(|scope| {
        let others = scope.spawn(|| -> anyhow::Result<Vec<String>> {
            // On Linux, this affects only the current thread and the processes that it starts.
            if cfg!(target_os = "linux") {
                rustix::process::setpriority_process(None, 19)?;
            }
            others.iter().map(|&(suite, run)| timed(suite, run)).collect()
        });
        let mut passed = vec![run()?];
        passed.extend(others.join().unwrap_or_else(|panic| resume_unwind(panic))?);
        Ok(passed)
    })
}

/// Calls `run`, and returns a summary with the suite's number of checks and its duration.
fn timed(suite: Suite, run: impl FnOnce() -> anyhow::Result<usize>) -> anyhow::Result<String> {
    let (name, started) = (suite.name(), Instant::now());
    let count =
        run().map_err(|error| error.context(format!("`cargo xtask test {name}` failed")))?;
    let passed = format!("{name} ({count} in {} s)", started.elapsed().as_secs());
    out::result(format_args!("\nsuite passed: {passed}"));
    Ok(passed)
}

/// Runs one suite and returns the number of checks that passed.
fn run_suite(
    suite: Suite,
    cluster: &mut cluster::Guard,
    skipped: &mut Vec<String>,
) -> anyhow::Result<usize> {
    match suite {
        Suite::Lints => lints::run(),
        Suite::Features => lints::features(),
        Suite::Optimized => optimized(),
        Suite::OptimizedAll => optimized_all(),
        Suite::CodeSize => code_size::run(),
        Suite::Operator => step::run_tests(&mut cargo::ignored_tests("::operator_meets_every", 1)),
        Suite::Simulation => simulate(),
        Suite::Tools => {
            tools::require(&[
                Tool::Curl,
                Tool::OpenSsl,
                Tool::Psql,
                Tool::RedisCli,
                Tool::Sqlite3,
            ])?;
            step::run_tests(&mut cargo::ignored_tests("::tools_", 4))
        }
        Suite::Privileged => step::run_tests(&mut cargo::ignored_tests("::privileged_", 1)),
        Suite::Sources => {
            let databases = Databases::find()?;
            step::run_tests(cargo::ignored_tests("::sources_", 4).envs(databases.variables.clone()))
        }
        Suite::Secured => live::secured(cluster),
        Suite::Stock => live::stock(cluster, 1, &["::stock_"], &cargo::tested_lseq()),
        Suite::PowerLoss => {
            let lseq = cargo::build_optimized("lseq")?;
            live::stock(cluster, 3, &["::stock_files_sequences_skip_ahead"], &lseq)
        }
        Suite::Crashes => {
            tools::require(&[Tool::Nftables])?;
            let filters = ["_s13_quorum_reads", "::stock_files_crash", "::power_loss::"];
            let lseq = cargo::tested_lseq();
            Ok(live::stock(cluster, 1, &["::one_node_"], &lseq)?
                + live::stock(cluster, 3, &filters, &lseq)?)
        }
        Suite::DataLoss => live::data_loss(cluster),
        Suite::MovingRows => live::moving_rows(cluster),
        Suite::Compat => matrix::single_node(cluster),
        Suite::Nodes => live::with_node_faults(cluster, "live_nodes", skipped),
        Suite::Long => live::with_node_faults(cluster, "live_long", skipped),
        Suite::Soak => live::soak(cluster).map(|()| 1),
        Suite::Live => live::healthy(cluster, skipped),
        Suite::Clients => {
            let summary = clients::run_clients(&LANGUAGES, &cargo::tested_lseq(), cluster)?;
            skipped.extend(summary.skipped);
            Ok(summary.passed)
        }
    }
}

/// Tests the optimized library and `lseq`, because a compiler bug can make them issue duplicates.
/// See "Compiler bugs" in verification/README.md.
fn optimized() -> anyhow::Result<usize> {
    let lseq = cargo::build_optimized("lseq")?;
    // These tests only start `lseq`, so their debug build suffices.
    let mut cli = cargo::test();
    cli.args(["--test=cli", "--", "--include-ignored", "alloc::", "concurrency::"]);
    Ok(step::run_tests(cli.env(BINARY, lseq))? + step::run_tests(&mut cargo::optimized_tests())?)
}

/// Runs all tests on optimized code. Unlike the gate, this draws seeds that differ on every run.
fn optimized_all() -> anyhow::Result<usize> {
    let seed = SystemTime::now().duration_since(UNIX_EPOCH)?.as_secs() * 1_000_000;
    out::note(format_args!("the property tests use PROPTEST_RNG_SEED={seed}"));

    let mut tests = cargo::test();
    tests.args(["--tests", "--profile", cargo::OPTIMIZED]);
    let passed = step::run_tests(tests.env("PROPTEST_RNG_SEED", seed.to_string()))?;

    let mut simulator = Command::new(cargo::build_optimized("lamport-seq-simulate")?);
    step::run(simulator.args(["--from", &seed.to_string(), "--seeds", "2000"]))?;
    Ok(passed)
}

/// Checks the model, and simulates fixed seeds. Returns the number of seeds.
fn simulate() -> anyhow::Result<usize> {
    step::run_tests(&mut cargo::model_tests())?;
    let simulator = cargo::build_optimized("lamport-seq-simulate")?;

    let mut total = 0;
    // Each seed of the default scenario also runs that of `--rollbacks`.
    for (scenario, seeds) in [
        (None, 10_000),
        (Some("--keys"), 500),
        (Some("--crashes"), 300),
        (Some("--claims"), 2_000),
        (Some("--leases"), 100),
    ] {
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
        let (before, run) = (priority(), || Ok("clients".to_owned()));
        assert_eq!(run_beside(&[(Suite::Lints, || Ok(4))], run).unwrap().len(), 2);
        let error = run_beside(&[(Suite::Lints, || anyhow::bail!("a warning"))], run).unwrap_err();
        assert_eq!(format!("{error:#}"), "`cargo xtask test lints` failed: a warning");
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
