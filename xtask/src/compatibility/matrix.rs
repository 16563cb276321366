//! `cargo xtask check matrix`: runs live tests and a short soak on each Cassandra version.

use std::path::PathBuf;

use clap::ValueEnum as _;

use super::subset::{ADVICE, BASIC, Subset};
use crate::cluster::{
    self, BackendKind, BackendOptions, CONTACT_POINTS, ClusterSpec, Guard, Version,
};
use crate::soak::Soak;
use crate::test::XTASK;
use crate::{cargo, interrupt, paths, step};

#[derive(clap::Args)]
#[command(after_help = "\
For each version, three nodes with default durability settings run the conformance suite and tests
of the CLI, leases, per-key sequences, `lseq doctor` and restores. Three nodes with the recommended
settings then run `lseq doctor` again, and a soak with crashes and pauses. 6.0 also runs the Accord
tests.")]
pub(crate) struct Options {
    /// Versions to test [default: all]
    #[arg(value_enum, value_name = "VERSION")]
    versions: Vec<Version>,
    /// Run the soak with this `lseq` binary instead of building one
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    binary: Option<PathBuf>,
    #[command(flatten)]
    cluster: BackendOptions,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    cargo::build_tests()?;
    let full = Subset::full()?;
    let advice = Subset::find(&[ADVICE])?;
    let versions =
        if options.versions.is_empty() { Version::value_variants() } else { &options.versions };
    // Do not reuse a cluster with an unknown history.
    cluster::down()?;
    let keep_running = false;
    let mut cluster = Guard::new(&options.cluster, keep_running)?;
    super::test_each(versions, |version| {
        let tuned = cluster.plain.clone().with_version(version);
        let stock = ClusterSpec { stock: true, skip_schema_flush: true, ..tuned };
        let passed = test(&mut cluster, &stock, &full)?
            + restores(&mut cluster, &stock)?
            + test(&mut cluster, &tuned, &advice)?;
        Soak::brief_on(version, options.binary.clone())?.run_on(&tuned)?;
        let specific = if version == Version::V6_0 { cassandra_6(&mut cluster)? } else { 0 };
        Ok(passed + 1 + specific)
    })
}

/// Runs the basic tests on one Cassandra 4.1 node with default durability settings.
pub(crate) fn single_node(cluster: &mut Guard) -> anyhow::Result<usize> {
    // Notice a renamed test now, not at the next run of the matrix.
    Subset::full()?;
    let spec = ClusterSpec { nodes: 1, stock: true, skip_schema_flush: true, ..cluster.plain };
    test(cluster, &spec.with_version(Version::V4_1), &Subset::find(BASIC)?)
}

/// Runs the tests of the signs that a truncation and new tables leave, which differ by version.
fn restores(cluster: &mut Guard, stock: &ClusterSpec) -> anyhow::Result<usize> {
    // The tests access the nodes' files, which containers hide.
    let spec = ClusterSpec { kind: BackendKind::Maven, skip_schema_flush: false, ..*stock };
    cluster.up(&spec)?;
    let mut command = cargo::ignored_tests("_s43_a_truncation_stops_every_client", 1);
    command.arg("_s43_new_tables").env(CONTACT_POINTS, spec.contact_points());
    step::run_tests(command.env(XTASK, std::env::current_exe()?))
}

/// Runs the tests that enable Accord on a node or erase its data.
fn cassandra_6(cluster: &mut Guard) -> anyhow::Result<usize> {
    let spec = ClusterSpec { nodes: 1, ..cluster.plain }.with_version(Version::V6_0);
    cluster.up(&spec)?;
    let mut command = cargo::ignored_tests("::cassandra_6::", 1);
    command.env(CONTACT_POINTS, spec.contact_points());
    step::run_tests(command.env(XTASK, std::env::current_exe()?))
}

fn test(cluster: &mut Guard, spec: &ClusterSpec, tests: &Subset) -> anyhow::Result<usize> {
    cluster.up(spec)?;
    let profile = if spec.stock { "stock" } else { "tuned" };
    let mut command = tests.command(&spec.contact_points(), profile);
    step::run_tests(command.env(XTASK, std::env::current_exe()?))
}
