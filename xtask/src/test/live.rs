//! The test suites that need a Cassandra cluster.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::ensure;

use super::BINARY;
use super::coverage::{Coverage, named_tests};
use crate::cluster::{self, BackendKind, CONTACT_POINTS, ClusterSpec, Guard};
use crate::databases::Databases;
use crate::soak::Soak;
use crate::tools::{self, Tool};
use crate::{cargo, paths, step};

/// The path of xtask, through which tests kill, pause and restart nodes.
pub(crate) const XTASK: &str = "LSEQ_TEST_XTASK";
/// Name fragments of the live tests that need more than a healthy, unsecured cluster.
pub(crate) const OTHER_LIVE_SUITES: [&str; 4] = ["live_nodes", "live_long", "sources_", "secured"];
/// Each test creates tables, and a schema change takes longer with every table in the cluster. After
/// about this many tests, starting a new cluster is faster than going on.
const TESTS_PER_CLUSTER: usize = 35;
/// The tests on one default node that may stop it, or change its files.
const STOCK_FILES: &str = "::stock_files_";
/// The test of the `crashes` suite that the gate runs on three nodes.
const POWER_LOSS: &str = "::three_nodes_files_a_power_loss_after";

/// Runs the tests that need a healthy cluster.
pub(super) fn healthy(
    cluster: &mut Guard,
    coverage: Coverage,
    skipped: &mut Vec<String>,
) -> anyhow::Result<usize> {
    let databases = Databases::find()?;
    let mut excluded = OTHER_LIVE_SUITES.to_vec();
    excluded.extend(unsupported_tests(cluster, "live", skipped));
    let names = coverage.find_tests("::live_", &excluded)?;

    let mut passed = 0;
    for batch in names.chunks(TESTS_PER_CLUSTER) {
        let mut command = named_tests(batch, 4);
        command.env(XTASK, std::env::current_exe()?).envs(databases.variables.clone());
        if let Some(hosts) = cluster::external() {
            // The cluster outlives the run, so the tests must drop their keyspaces.
            command.env(CONTACT_POINTS, hosts).env("LSEQ_TEST_TIDY", "1");
        } else {
            cluster::down()?;
            command.env(CONTACT_POINTS, cluster.up_without_faults()?.contact_points());
        }
        passed += step::run_tests(&mut command)?;
    }
    Ok(passed)
}

/// Runs tests that kill or pause nodes, one at a time.
pub(super) fn with_node_faults(
    cluster: &mut Guard,
    filter: &str,
    coverage: Coverage,
    skipped: &mut Vec<String>,
) -> anyhow::Result<usize> {
    let excluded = unsupported_tests(cluster, filter, skipped);
    let mut command = named_tests(&coverage.find_tests(filter, excluded.as_slice())?, 1);

    let spec = cluster.plain.clone();
    cluster.up(&spec)?;
    command.env(XTASK, std::env::current_exe()?).env(CONTACT_POINTS, spec.contact_points());
    let passed = step::run_tests(&mut command)?;

    for (node, node_state) in cluster::node_states(&spec)? {
        ensure!(node_state.is_running(), "the tests left node {node} in state {node_state:?}");
    }
    Ok(passed)
}

/// Injects faults into one node with default durability settings, then into three, and in a full run
/// into five.
pub(super) fn crashes(cluster: &mut Guard, coverage: Coverage) -> anyhow::Result<usize> {
    let (on_one_node, on_three_nodes): (&[&str], &[&str]) = match coverage {
        Coverage::Short => (&[STOCK_FILES], &[POWER_LOSS]),
        Coverage::Full => {
            tools::require(&[Tool::Nftables])?;
            (
                &[STOCK_FILES, "::one_node_"],
                &["_s13_quorum_reads", "::stock_files_crash", "::power_loss::"],
            )
        }
    };

    // These leave the node running and mostly wait for its disk, so they run at the same time.
    let harmless = named_tests(&coverage.find_tests("::stock_", &[STOCK_FILES])?, 4);
    let mut passed = on_stock_nodes(cluster, 1, harmless, &cargo::tested_lseq())?;

    // Some tests on one node run `lseq bench`, which the optimized build lacks.
    let parts = [(1, on_one_node, cargo::tested_lseq()), (3, on_three_nodes, optimized_lseq()?)];
    for (nodes, filters, lseq) in parts {
        for filter in filters {
            let tests = named_tests(&coverage.find_tests(filter, &[])?, 1);
            passed += on_stock_nodes(cluster, nodes, tests, &lseq)?;
        }
    }

    if coverage == Coverage::Full {
        let tests = named_tests(&coverage.find_tests("::five_nodes_", &[])?, 1);
        passed += on_stock_nodes(cluster, 5, tests, &optimized_lseq()?)?;
    }
    Ok(passed)
}

/// Returns the `lseq` that the user has selected, or else builds an optimized one.
fn optimized_lseq() -> anyhow::Result<PathBuf> {
    std::env::var_os(BINARY).map_or_else(|| cargo::build_optimized("lseq"), |path| Ok(path.into()))
}

/// Runs `tests` with the binary `lseq`, on nodes with default durability settings.
fn on_stock_nodes(
    cluster: &mut Guard,
    nodes: u8,
    mut tests: Command,
    lseq: &Path,
) -> anyhow::Result<usize> {
    // The tests access the nodes' processes and files, which containers hide.
    let spec = ClusterSpec { kind: BackendKind::Maven, nodes, stock: true, ..cluster.plain };
    cluster.up(&spec)?;

    tests.env(XTASK, std::env::current_exe()?).env(BINARY, lseq);
    step::run_tests(tests.arg("--show-output").env(CONTACT_POINTS, spec.contact_points()))
}

/// Runs the test in which the cluster and the watermark store lose data in turn.
pub(super) fn data_loss(cluster: &mut Guard) -> anyhow::Result<usize> {
    let databases = Databases::find()?;
    let spec = ClusterSpec { kind: BackendKind::Maven, stock: true, ..cluster.plain };
    cluster.up(&spec)?;
    let mut command = cargo::ignored_tests("::data_loss::", 1);
    command.env(XTASK, std::env::current_exe()?).envs(databases.variables.clone());
    step::run_tests(command.arg("--nocapture").env(CONTACT_POINTS, spec.contact_points()))
}

/// Runs the test in which an operator changes the cluster under running clients.
pub(super) fn node_changes(cluster: &mut Guard) -> anyhow::Result<usize> {
    let spec = ClusterSpec { kind: BackendKind::Maven, stock: true, ..cluster.plain };
    cluster.up(&spec)?;
    let mut command = cargo::ignored_tests("serve::node_changes::", 1);
    command.env(XTASK, std::env::current_exe()?).env(CONTACT_POINTS, spec.contact_points());
    step::run_tests(command.arg("--nocapture"))
}

/// Follows the guides from each SQL server to the cluster. The tests mostly wait, so they run at once.
pub(super) fn moving_rows(cluster: &mut Guard) -> anyhow::Result<usize> {
    let databases = Databases::find()?;
    let mut command = cargo::ignored_tests("::moving_rows::", 2);
    command.arg("--show-output").envs(databases.variables.clone());

    if let Some(hosts) = cluster::external() {
        command.env(CONTACT_POINTS, hosts).env("LSEQ_TEST_TIDY", "1");
    } else {
        let spec = ClusterSpec { kind: BackendKind::Maven, stock: true, ..cluster.plain };
        cluster.up(&spec)?;
        command.env(CONTACT_POINTS, spec.contact_points());
    }

    step::run_tests(&mut command)
}

pub(super) fn soak(cluster: &mut Guard) -> anyhow::Result<()> {
    let lseq = optimized_lseq()?;
    let spec = ClusterSpec { stock: true, ..cluster.plain };
    cluster.up(&spec)?;
    Soak::brief(lseq)?.run_on(&spec)
}

/// Runs the tests that need authentication, TLS and client certificates.
pub(super) fn secured(cluster: &mut Guard) -> anyhow::Result<usize> {
    tools::require(&[Tool::Psql, Tool::RedisCli])?;
    let spec = ClusterSpec::secured(cluster.plain.kind, cluster.plain.network);
    cluster.up(&spec)?;
    step::run_tests(
        cargo::ignored_tests("secured", 1)
            .env("LSEQ_TEST_SECURED", spec.address(1).to_string())
            .env("LSEQ_TEST_TLS_DIR", paths::tls_dir())
            .env(XTASK, std::env::current_exe()?),
    )
}

/// Returns the name fragment of the tests that the cluster's backend cannot run, and adds them to
/// `skipped`.
fn unsupported_tests(
    cluster: &Guard,
    suite: &str,
    skipped: &mut Vec<String>,
) -> Option<&'static str> {
    if cluster.plain.kind != BackendKind::Docker {
        return None;
    }
    skipped.push(format!("{suite} tests that access node files (need --backend maven)"));
    Some("_files_")
}
