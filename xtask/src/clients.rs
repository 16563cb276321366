//! `cargo xtask check clients`: tests `lseq serve` with real client libraries.
//!
//! Each directory in `xtask/clients/` holds one language's test programs and package list. Our own
//! clients, in `clients/`, each have a `check` script.

mod keys;
mod keyspace;
mod language;
mod placeholders;
mod program;
mod servers;

use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, bail, ensure};

pub(crate) use self::keyspace::Keyspace;
use self::language::{LANGUAGES, Language};
use self::placeholders::Placeholders;
use self::program::Program;
use self::servers::{FIRST_ID, Servers};
use crate::cluster::{self, BackendOptions, CONTACT_POINTS, Guard};
use crate::databases::Databases;
use crate::tools::{self, Tool};
use crate::{cargo, interrupt, out, paths, step};

/// Clients that this command does not test, with the reason.
const UNTESTED: [(&str, &str); 2] = [
    ("Npgsql", "needs a .NET SDK and NuGet"),
    ("StackExchange.Redis", "needs a .NET SDK and NuGet"),
];

/// Our own clients, with the tools that their `check` scripts need.
const OWN_CLIENTS: [(&str, &[Tool]); 2] =
    [("python", &[Tool::PythonVenv, Tool::OpenSsl]), ("java", &[Tool::Jdk, Tool::Maven])];

#[derive(clap::Args)]
#[command(after_help = "\
Installs the clients into target/clients with each language's package manager, and starts a server
on loopback. Each client runs in two concurrent processes, and every ID must be unique. `python` and
`java` also run the `check` script of our own client. Tests that need Cassandra start a local
cluster, unless LSEQ_TEST_CASSANDRA is set.

A third-party client that cannot be installed is reported as skipped.")]
pub(crate) struct Options {
    /// Clients or languages, as in `psycopg java` [default: all]
    #[arg(value_name = "NAME")]
    only: Vec<String>,
    /// Use this `lseq` binary instead of building one
    #[arg(long, value_name = "FILE", value_parser = paths::existing_file)]
    binary: Option<PathBuf>,
    #[command(flatten)]
    cluster: BackendOptions,
}

/// The clients that passed, failed or were skipped.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) passed: usize,
    /// The name of each skipped client, with the reason.
    pub(crate) skipped: Vec<String>,
    failed: Vec<String>,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    if options.binary.is_none() {
        cargo::build_tests()?;
    }
    let lseq = options.binary.clone().unwrap_or_else(cargo::tested_lseq);
    let only: Vec<&str> = options.only.iter().map(String::as_str).collect();
    let keep_running = false;
    run_clients(&only, &lseq, &mut Guard::new(&options.cluster, keep_running)?)?;
    Ok(())
}

/// Runs the named clients or languages (all if `only` is empty) against the binary `lseq`.
///
/// Fails if a client fails or receives a duplicate ID.
pub(crate) fn run_clients(
    only: &[&str],
    lseq: &Path,
    cluster: &mut Guard,
) -> anyhow::Result<Summary> {
    let is_wanted = |name: &str| only.is_empty() || only.contains(&name);
    tools::require(&[Tool::RedisServer])?;
    let mut run = Run {
        servers: Servers::start(lseq)?,
        issued: IssuedIds::default(),
        summary: Summary::default(),
    };

    out::result(format_args!(
        "| Client | Packages | Scenario | IDs | Result |\n|---|---|---|---|---|"
    ));
    for language in &LANGUAGES {
        let mut programs = program::all(language)?;
        programs.retain(|program| is_wanted(language.name) || is_wanted(&program.name));
        if !programs.is_empty() {
            run.language(language, &programs, cluster)?;
        }
    }
    if only.is_empty() {
        for (client, reason) in UNTESTED {
            row(client, "", "", 0, &format!("skipped: {reason}"));
        }
    }

    let mut summary = run.summary;
    ensure!(summary.failed.is_empty(), "these clients failed: {}", summary.failed.join(", "));

    for (name, needed) in OWN_CLIENTS.into_iter().filter(|(name, _)| is_wanted(name)) {
        tools::require(needed)?;
        check_own_client(name, lseq, cluster)?;
        summary.passed += 1;
    }

    if summary.passed + summary.skipped.len() == 0 {
        bail!("unknown client or language: {}", only.join(", "));
    }
    Ok(summary)
}

/// Runs the `check` script of one of the clients in this repository.
fn check_own_client(name: &str, lseq: &Path, cluster: &mut Guard) -> anyhow::Result<()> {
    let mut check = Command::new(paths::workspace().join("clients").join(name).join("check"));
    let databases = Databases::find()?;
    check.arg(lseq).current_dir(paths::workspace()).envs(databases.variables.clone());
    step::run(check.env(CONTACT_POINTS, contact_points(cluster)?))?;
    Ok(())
}

/// Returns the nodes of the user's cluster, or else starts a local one.
fn contact_points(cluster: &mut Guard) -> anyhow::Result<String> {
    match cluster::external() {
        Some(hosts) => Ok(hosts),
        None => Ok(cluster.up_without_faults()?.contact_points()),
    }
}

/// One run of the programs in `xtask/clients/`.
struct Run {
    servers: Servers,
    issued: IssuedIds,
    summary: Summary,
}

impl Run {
    /// Installs a language's packages, and prints a table row for each of `programs`.
    fn language(
        &mut self,
        language: &Language,
        programs: &[Program],
        cluster: &mut Guard,
    ) -> anyhow::Result<()> {
        let needs_cassandra = programs.iter().any(Program::needs_cassandra);
        let keyspace =
            if needs_cassandra { Some(Keyspace::create(&contact_points(cluster)?)?) } else { None };
        let values = Placeholders::new(&self.servers, keyspace.as_ref());

        // Go installs only the packages that some program imports.
        for program in program::all(language)? {
            program.write(language, &values)?;
        }

        let packages = language.install();
        for program in programs {
            interrupt::check()?;
            let Program { name, description, .. } = program;
            let packages = match &packages {
                Ok(packages) => program.versions(packages),
                Err(error) => {
                    let reason = format!("{error:#}");
                    let reason = reason.lines().next().unwrap_or_default();
                    row(name, "", description, 0, &format!("skipped: {reason}"));
                    self.summary.skipped.push(format!("{name} ({reason})"));
                    continue;
                }
            };

            match self.program(language, program, &values) {
                Ok(ids) => {
                    row(name, &packages, description, ids, "passed");
                    self.summary.passed += 1;
                }
                Err(error) => {
                    row(name, &packages, description, 0, "**failed**");
                    out::note(format_args!("{name}: {error:#}"));
                    self.summary.failed.push(name.clone());
                }
            }
        }
        Ok(())
    }

    /// Tests one program and returns the number of IDs that it received.
    fn program(
        &mut self,
        language: &Language,
        program: &Program,
        values: &Placeholders,
    ) -> anyhow::Result<usize> {
        let printed = language.run(program)?;
        if program.name.ends_with("-keys") {
            keys::check(&printed)?;
        }
        if program.is_recipe() {
            for (server, port) in self.servers.wrong_ports()? {
                program.write(language, &values.with_id_server([port; 3]))?;
                language.expect_failure(program).with_context(|| format!("against {server}"))?;
            }
        }
        self.issued.add(&program.name, &printed)
    }
}

fn row(client: &str, packages: &str, description: &str, ids: usize, result: &str) {
    out::result(format_args!("| {client} | {packages} | {description} | {ids} | {result} |"));
}

/// Maps each issued ID to the client that received it.
#[derive(Default)]
struct IssuedIds(HashMap<i64, String>);

impl IssuedIds {
    /// Records the IDs that a client printed, one per line, and returns their count.
    fn add(&mut self, client: &str, printed: &str) -> anyhow::Result<usize> {
        for line in printed.lines() {
            let id: i64 = line.trim().parse().with_context(|| format!("{line:?} is not an ID"))?;
            ensure!(id >= FIRST_ID, "ID {id} did not come from the sequence");
            if let Some(other) = self.0.insert(id, client.to_owned()) {
                bail!("duplicate ID {id}, first issued to {other}");
            }
        }
        match printed.lines().count() {
            0 => bail!("the client printed no IDs"),
            ids => Ok(ids),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn detects_duplicates_across_clients() {
        let mut issued = IssuedIds::default();
        assert_eq!(issued.add("psql", "5001\n5002\n").unwrap(), 2);
        let error = issued.add("redis-cli", "5003\n5002\n").unwrap_err().to_string();
        assert_eq!(error, "duplicate ID 5002, first issued to psql");
    }

    #[test]
    fn rejects_a_counter_that_started_again() {
        assert!(IssuedIds::default().add("psql", "1\n").is_err());
    }

    #[test]
    fn rejects_empty_or_non_integer_output() {
        assert!(IssuedIds::default().add("psql", "").is_err());
        assert!(IssuedIds::default().add("psql", "5001\n5001.5\n").is_err());
    }
}
