//! Chooses the tests of a suite that the gate runs. It keeps one case of every kind.

mod further_cases;

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use anyhow::ensure;

use self::further_cases::FURTHER_CASES;
use crate::{cargo, exec};

/// The words that name a SQL server in the name of a test.
const SQL_SERVERS: [&str; 4] = ["postgresql", "postgres", "mariadb", "mysql"];

/// How much of a suite runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    /// One case of every kind of test, as in the gate.
    Short,
    /// Every case, on every server.
    Full,
}

impl Coverage {
    /// Returns the names of the ignored tests that contain `filter`, but none of `excluded`.
    pub(super) fn find_tests(self, filter: &str, excluded: &[&str]) -> anyhow::Result<Vec<String>> {
        let mut list = cargo::test();
        list.args(["--tests", "--", "--ignored", "--list"]);
        let list = exec::capture(&mut list, cargo::BUILD_TIMEOUT)?;

        for case in FURTHER_CASES {
            ensure!(list.contains(case), "no test matches `{case}`; update FURTHER_CASES");
        }
        self.select(&list, filter, excluded)
    }

    fn select(self, list: &str, filter: &str, excluded: &[&str]) -> anyhow::Result<Vec<String>> {
        let mut names: BTreeSet<&str> = list
            .lines()
            .filter_map(|line| line.strip_suffix(": test"))
            // A filter that starts with `::` also matches a test outside any module.
            .filter(|name| format!("::{name}").contains(filter))
            .filter(|name| !contains_any(name, excluded))
            .collect();

        if self == Self::Short {
            names.retain(|name| !contains_any(name, FURTHER_CASES));
            names = one_server_each(names);
        }

        // Without any name, the test programs would run all of their ignored tests.
        ensure!(!names.is_empty(), "no test matches `{filter}`");
        Ok(names.into_iter().map(str::to_owned).collect())
    }

    /// Returns how many of a simulation's seeds to run.
    pub(super) fn seeds(self, all: usize) -> usize {
        match self {
            Self::Short => all / 4,
            Self::Full => all,
        }
    }
}

/// Returns a command that runs exactly these ignored tests.
pub(super) fn named_tests(names: &[String], threads: u8) -> Command {
    let mut command = cargo::ignored_tests("--exact", threads);
    command.args(names);
    command
}

fn contains_any(name: &str, fragments: &[&str]) -> bool {
    fragments.iter().any(|fragment| name.contains(fragment))
}

/// Keeps one of the tests whose names differ only in the SQL server. The servers take turns, so
/// that each is still tested.
fn one_server_each(names: BTreeSet<&str>) -> BTreeSet<&str> {
    let mut scenarios = BTreeMap::<String, Vec<&str>>::new();
    for name in names {
        let mut scenario = name.to_owned();
        for server in SQL_SERVERS {
            scenario = scenario.replace(server, "SERVER");
        }
        scenarios.entry(scenario).or_default().push(name);
    }

    scenarios.values().enumerate().map(|(turn, tests)| tests[turn % tests.len()]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIST: &str = "\
        a::live_in_mysql: test\n\
        a::live_in_postgres: test\n\
        b::live_mariadb_fence: test\n\
        b::live_postgresql_fence: test\n\
        c::live_only_in_mysql: test\n\
        c::live_nodes_crash: test\n\
        hints::live_future_write: test\n\
        \n\
        7 tests, 0 benchmarks\n";

    #[test]
    fn short_run_keeps_every_scenario_on_one_server() {
        let names = Coverage::Short.select(LIST, "live", &["live_nodes"]).unwrap();
        assert_eq!(
            names,
            ["a::live_in_mysql", "b::live_postgresql_fence", "c::live_only_in_mysql"]
        );
    }

    #[test]
    fn full_run_keeps_every_test() {
        assert_eq!(Coverage::Full.select(LIST, "live", &[]).unwrap().len(), 7);
    }

    #[test]
    fn empty_selection_is_an_error() {
        Coverage::Short.select(LIST, "hints::", &[]).unwrap_err();
    }
}
