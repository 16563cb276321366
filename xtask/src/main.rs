//! Development tasks, run as `cargo xtask <command>`: test servers, checks and benchmarks.

mod cargo;
mod clients;
mod cluster;
mod compatibility;
mod conda;
mod containers;
mod daemon;
mod databases;
mod exec;
mod interrupt;
mod key_bench;
mod load;
mod lock;
mod maven;
mod mutations;
mod out;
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
    /// Test `lseq serve` with client libraries in several languages
    Clients(clients::Options),
    /// Run the lints, the optimized tests and the tests that need servers
    Test(test::Options),
    /// Run live tests and a short soak on each Cassandra version
    Matrix(compatibility::matrix::Options),
    /// Upgrade a cluster from Cassandra 4.1 to 5.0 under load
    Upgrade(compatibility::upgrade::Options),
    /// Run the live tests on ScyllaDB, in Docker or on an existing cluster
    Scylladb(compatibility::scylladb::Options),
    /// Check that clients keep working while two datacenters are partitioned
    Regions(regions::Options),
    /// Apply each mutation in turn and check that the tests catch it
    #[command(alias = "planted-bugs")]
    Mutations(mutations::Options),
    /// Allocate IDs under injected faults and check the recorded histories
    Soak(soak::Options),
    /// Request IDs for many keys from three servers under faults and check the responses
    KeySoak(soak::keys::Options),
    /// Run the commands of docs/guides/containers.md; requires Docker and their ports
    Containers,
    #[command(flatten)]
    Script(scripts::Script),
    /// Compare the data scan of `lseq doctor` with `SELECT max(id)`; requires GNU time
    ScanBench(scan_bench::Options),
    /// Measure the memory, speed and metrics of a server under many keys; requires Linux
    KeyBench(key_bench::Options),
    /// Run the job that a `soak --leases` client executes under its lease
    #[command(hide = true)]
    SoakWork(soak::work::Work),
    /// Detach, write a PID file and execute a server
    #[command(hide = true)]
    ExecDaemon(daemon::Exec),
}

/// The conventional exit code after SIGINT.
const EXIT_INTERRUPTED: u8 = 130;

fn main() -> ExitCode {
    let cli = Cli::parse();
    let result = match cli.command {
        Command::Cluster(command) => cluster::run(command),
        Command::Databases(command) => databases::run(command),
        Command::Clients(options) => clients::run(&options),
        Command::Test(options) => test::run(&options),
        Command::Matrix(options) => compatibility::matrix::run(&options),
        Command::Upgrade(options) => compatibility::upgrade::run(&options),
        Command::Scylladb(options) => compatibility::scylladb::run(&options),
        Command::Regions(options) => regions::run(&options),
        Command::ScanBench(options) => scan_bench::run(&options),
        Command::KeyBench(options) => key_bench::run(&options),
        Command::Containers => containers::run(),
        Command::Script(script) => script.run(),
        Command::Mutations(options) => mutations::run(&options),
        Command::Soak(options) => soak::run(&options),
        Command::KeySoak(options) => soak::keys::run(&options),
        Command::SoakWork(work) => return soak::work::exit_code(&work),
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
