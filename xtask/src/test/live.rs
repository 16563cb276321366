//! The test suites that need a Cassandra cluster.

use std::path::Path;
use std::process::Command;

use anyhow::ensure;

use super::BINARY;
use crate::cluster::{self, BackendKind, CONTACT_POINTS, ClusterSpec, Guard};
use crate::compatibility::subset::Subset;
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
const TESTS_PER_CLUSTER: usize = 25;

/// Runs the tests that need a healthy cluster.
pub(super) fn healthy(cluster: &mut Guard, skipped: &mut Vec<String>) -> anyhow::Result<usize> {
    let databases = Databases::find()?;
    let all = Subset::listed_by(tests(cluster, "live", 1, skipped)?, &["live"])?;
    let mut passed = 0;
    for batch in all.into_names().chunks(TESTS_PER_CLUSTER) {
        let mut command = cargo::ignored_tests("--exact", 4);
        command.args(batch).env(XTASK, std::env::current_exe()?).envs(databases.variables.clone());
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
    skipped: &mut Vec<String>,
) -> anyhow::Result<usize> {
    let spec = cluster.plain.clone();
    cluster.up(&spec)?;
    let mut command = tests(cluster, filter, 1, skipped)?;
    let passed = step::run_tests(command.env(CONTACT_POINTS, spec.contact_points()))?;
    for (node, node_state) in cluster::node_states(&spec)? {
        ensure!(node_state.is_running(), "the tests left node {node} in state {node_state:?}");
    }
    Ok(passed)
}

/// Runs tests on `nodes` nodes with default durability settings, one at a time, with the binary
/// `lseq`.
pub(super) fn stock(
    cluster: &mut Guard,
    nodes: u8,
    filters: &[&str],
    lseq: &Path,
) -> anyhow::Result<usize> {
    // The tests access the nodes' processes and files, which containers hide.
    let spec = ClusterSpec { kind: BackendKind::Maven, nodes, stock: true, ..cluster.plain };
    let mut passed = 0;
    for filter in filters {
        cluster.up(&spec)?;
        let mut command = cargo::ignored_tests(filter, 1);
        command.env(XTASK, std::env::current_exe()?).env(BINARY, lseq);
        command.arg("--show-output").env(CONTACT_POINTS, spec.contact_points());
        passed += step::run_tests(&mut command)?;
    }
    Ok(passed)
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
    let lseq = cargo::build_optimized("lseq")?;
    let spec = cluster.plain.clone();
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

fn tests(
    cluster: &Guard,
    filter: &str,
    threads: u8,
    skipped: &mut Vec<String>,
) -> anyhow::Result<Command> {
    let mut command = cargo::ignored_tests(filter, threads);
    command.env(XTASK, std::env::current_exe()?);
    if cluster.plain.kind == BackendKind::Docker {
        command.args(["--skip", "_files_"]);
        skipped.push(format!("{filter} tests that access node files (need --backend maven)"));
    }
    Ok(command)
}
