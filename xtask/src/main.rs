//! Development tasks, run as `cargo xtask <command>`: test servers, checks and benchmarks.

mod caller;
mod cargo;
mod clients;
mod cluster;
mod compatibility;
mod conda;
mod containers;
mod daemon;
mod databases;
mod exec;
mod fleet_bench;
mod interrupt;
mod key_bench;
mod load;
mod lock;
mod maven;
mod mutations;
mod out;
mod packages;
mod partition;
mod paths;
mod process;
mod regions;
mod scan_bench;
mod scripts;
mod server;
mod soak;
mod step;
mod test;
mod tools;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

#[derive(Parser)]
#[command(name = "xtask", bin_name = "cargo xtask", about, disable_help_subcommand = true)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Manage a local Cassandra cluster
    #[command(subcommand)]
    Cluster(cluster::Command),
    /// Manage local PostgreSQL, MariaDB and MySQL servers
    #[command(subcommand)]
    Databases(databases::Command),
    /// Run the lints, the optimized tests and the tests that need servers
    Test(test::Options),
    /// Run one check that needs more time or other tools than the test suites
    #[command(subcommand)]
    Check(Check),
    /// Run a workload on a cluster under injected faults
    #[command(subcommand)]
    Soak(Soak),
    /// Run a benchmark
    #[command(subcommand)]
    Bench(Bench),
    /// Run the job that a `soak ids --leases` client executes under its lease
    #[command(hide = true)]
    SoakWork(soak::work::Work),
    /// Run the client of `soak ids` that uses the library
    #[command(hide = true)]
    SoakLibrary(soak::library::Options),
    /// Run the caller of `bench events` that uses the library
    #[command(hide = true)]
    Caller(caller::Options),
    /// Build the optimized code of the test suites at the lowest priority
    #[command(hide = true)]
    Prebuild,
    /// Detach, write a PID file and execute a server
    #[command(hide = true)]
    ExecDaemon(daemon::Exec),
}

#[derive(Subcommand)]
enum Check {
    /// Apply each mutation in turn and check that the tests catch it
    Mutations(mutations::Options),
    /// Run live tests and a short soak on each Cassandra version
    Matrix(compatibility::matrix::Options),
    /// Upgrade a cluster from Cassandra 4.1 to 5.0 under load
    Upgrade(compatibility::upgrade::Options),
    /// Continue the stores and files that each earlier release has written
    Releases(compatibility::releases::Options),
    /// Run the live tests on ScyllaDB, in Docker or on an existing cluster
    Scylladb(compatibility::scylladb::Options),
    /// Check that clients keep working while two datacenters are partitioned
    Regions(regions::Options),
    /// Run the commands of docs/guides/containers.md; requires Docker and their ports
    Containers,
    /// Test `lseq serve` with client libraries in several languages
    Clients(clients::Options),
    /// Build the crates, the wheel and the JARs, and take an ID through each outside the checkout
    Packages(packages::Options),
    #[command(flatten)]
    Script(scripts::Check),
}

#[derive(Subcommand)]
enum Soak {
    /// Allocate IDs or hold leases under faults and check the recorded histories
    Ids(soak::Options),
    /// Request IDs for many keys from three servers under faults and check the responses
    Keys(soak::keys::Options),
}

#[derive(Subcommand)]
enum Bench {
    /// Start many clients at once, on one sequence and on one each
    Fleet(fleet_bench::Options),
    /// Measure the memory, speed and metrics of a server under many keys; requires Linux
    Keys(key_bench::Options),
    /// Compare the data scan of `lseq doctor` with `SELECT max(id)`; requires GNU time
    Scan(scan_bench::Options),
    #[command(flatten)]
    Script(scripts::Bench),
}

/// The conventional exit code after SIGINT.
const EXIT_INTERRUPTED: u8 = 130;

fn main() -> ExitCode {
    let cli = Cli::parse();
    let result = match cli.command {
        Command::Cluster(command) => cluster::run(command),
        Command::Databases(command) => databases::run(command),
        Command::Test(options) => test::run(&options),
        Command::Check(command) => check(command),
        Command::Soak(Soak::Ids(options)) => soak::run(&options),
        Command::Soak(Soak::Keys(options)) => soak::keys::run(&options),
        Command::Bench(Bench::Fleet(options)) => fleet_bench::run(&options),
        Command::Bench(Bench::Keys(options)) => key_bench::run(&options),
        Command::Bench(Bench::Scan(options)) => scan_bench::run(&options),
        Command::Bench(Bench::Script(script)) => scripts::run(script.command()),
        Command::SoakWork(work) => return soak::work::exit_code(&work),
        Command::SoakLibrary(options) => return soak::library::exit_code(&options),
        Command::Caller(options) => caller::run(&options),
        Command::Prebuild => interrupt::install().and_then(|()| cargo::prebuild()),
        Command::ExecDaemon(command) => daemon::exec(&command),
    };

    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            out::note(format_args!("error: {error:#}"));
            if interrupt::requested() {
                ExitCode::from(EXIT_INTERRUPTED)
            } else {
                ExitCode::FAILURE
            }
        }
    }
}

fn check(command: Check) -> anyhow::Result<()> {
    match command {
        Check::Mutations(options) => mutations::run(&options),
        Check::Matrix(options) => compatibility::matrix::run(&options),
        Check::Upgrade(options) => compatibility::upgrade::run(&options),
        Check::Releases(options) => compatibility::releases::run(&options),
        Check::Scylladb(options) => compatibility::scylladb::run(&options),
        Check::Regions(options) => regions::run(&options),
        Check::Containers => containers::run(),
        Check::Clients(options) => clients::run(&options),
        Check::Packages(options) => packages::run(&options),
        Check::Script(script) => scripts::run(script.command()),
    }
}
