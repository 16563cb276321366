//! The live tests that must pass on every supported server.

use std::collections::BTreeSet;
use std::process::Command;

use anyhow::ensure;

use crate::cluster::CONTACT_POINTS;
use crate::test::OTHER_LIVE_SUITES;
use crate::{cargo, exec};

/// Checks the findings of `lseq doctor` against the server's version and configuration.
pub(super) const ADVICE: &str = "live_doctor_advice_matches_the_server";

/// Filters for the tests that also pass on a single node.
pub(super) const BASIC: &[&str] = &[
    ADVICE,
    "live_cassandra_passes_the_conformance_suite",
    "live_sequence_lifecycle",
    "live_eight_processes_share_one_sequence",
    "live_lease_run_excludes_other_clients",
    "live_doctor_fixes_rows",
    "live_s18_watermarks_only_move_forward",
];

/// Filters for the additional tests of a three-node cluster.
const EXTENDED: &[&str] = &[
    "live_adopts_an_existing_table",
    // The proxy needs loopback addresses that only Linux has by default.
    #[cfg(target_os = "linux")]
    "live_s1_s3_",
    #[cfg(target_os = "linux")]
    "live_s2_s8_",
    "live_s7_",
    "live_scan_reads_every_kind_of_integer_column",
    "live_all_columns_of_a_free_lease_expire",
    "live_doctor_fixes_a_single_replica",
    "live_recovery_uses_records_data_and_watermarks",
    "per_key",
];

/// The full names of some live tests.
#[derive(Debug)]
pub(super) struct Subset(BTreeSet<String>);

impl Subset {
    /// Finds the tests for a three-node cluster.
    pub(super) fn full() -> anyhow::Result<Self> {
        Self::find(&[BASIC, EXTENDED].concat())
    }

    /// Finds the built tests whose names contain a filter. Fails if a filter matches none.
    pub(super) fn find(filters: &[&str]) -> anyhow::Result<Self> {
        let mut tests = cargo::ignored_tests("live", 1);
        Self::select(&exec::capture(tests.arg("--list"), cargo::BUILD_TIMEOUT)?, filters)
    }

    fn select(list: &str, filters: &[&str]) -> anyhow::Result<Self> {
        let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
        let names =
            names.filter(|name| !OTHER_LIVE_SUITES.iter().any(|suite| name.contains(suite)));
        let mut selected = BTreeSet::new();
        for filter in filters {
            let matching: Vec<_> = names.clone().filter(|name| name.contains(filter)).collect();
            ensure!(!matching.is_empty(), "no live test matches `{filter}`; update {}", file!());
            selected.extend(matching.into_iter().map(str::to_owned));
        }
        Ok(Self(selected))
    }

    /// Returns a command that runs the tests. `profile` tells them how the nodes are configured.
    pub(super) fn command(&self, contact_points: &str, profile: &str) -> Command {
        let mut command = cargo::test();
        command.args(["--tests", "--", "--ignored", "--test-threads=2", "--exact"]).args(&self.0);
        command.env(CONTACT_POINTS, contact_points).env("LSEQ_TEST_PROFILE", profile);
        command
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIST: &str = "a::live_one: test\nper_key::live_two: test\n\
        per_key::live_nodes_crash: test\n\n3 tests, 0 benchmarks\n";

    #[test]
    fn selects_only_tests_for_a_healthy_cluster() {
        let subset = Subset::select(LIST, &["per_key", "two"]).unwrap();
        assert_eq!(Vec::from_iter(subset.0), ["per_key::live_two"]);
    }

    #[test]
    fn every_filter_must_match() {
        for filter in ["renamed", "crash", "benchmarks"] {
            let error = Subset::select(LIST, &["one", filter]).unwrap_err();
            assert!(error.to_string().contains(&format!("matches `{filter}`")), "{error}");
        }
    }
}
