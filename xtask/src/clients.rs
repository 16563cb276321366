//! `cargo xtask clients`: tests `lseq serve` with real client libraries.
//!
//! Each directory in `xtask/clients/` holds one language's test programs and package list.

mod keys;
mod language;
mod program;

use std::collections::HashMap;

use anyhow::{Context as _, bail};

use self::language::LANGUAGES;
use self::program::Program;
use crate::cluster::{self, BackendOptions, Connection, Consistency, Guard};
use crate::server::{Server, lseq};
use crate::{cargo, interrupt, out, paths};

/// Clients that this command does not test, with the reason.
const UNTESTED: [(&str, &str); 2] = [
    ("Npgsql", "needs a .NET SDK and NuGet"),
    ("StackExchange.Redis", "needs a .NET SDK and NuGet"),
];

const STORE: &str = "sqlite:ids.db";

#[derive(clap::Args)]
#[command(after_help = "\
Installs the clients into target/clients with each language's package manager, and starts a server
on loopback. Each client runs in two concurrent processes, and every ID must be unique. The
Cassandra recipes start a local cluster.

A client that cannot be installed is reported as skipped.")]
pub(crate) struct Options {
    /// Clients or languages, as in `psycopg java` [default: all]
    #[arg(value_name = "NAME")]
    only: Vec<String>,
    #[command(flatten)]
    cluster: BackendOptions,
}

/// The default Redis, PostgreSQL and HTTP ports, which the manual's examples use.
const DEFAULT_PORTS: [&str; 3] = ["7379", "7432", "7080"];

/// Replaces the default ports in a program with `ports`.
fn replace_ports(text: &str, ports: [u16; 3]) -> String {
    let ports = DEFAULT_PORTS.iter().zip(ports);
    ports.fold(text.to_owned(), |text, (default, own)| text.replace(default, &own.to_string()))
}

/// The clients that passed or were skipped.
#[derive(Default)]
pub(crate) struct Summary {
    pub(crate) passed: usize,
    /// The name of each skipped client, with the reason.
    pub(crate) skipped: Vec<String>,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    cargo::build_tests()?;
    let only: Vec<&str> = options.only.iter().map(String::as_str).collect();
    run_clients(&only, &mut Guard::new(&options.cluster, false)?)?;
    if only.is_empty() {
        for (client, reason) in UNTESTED {
            row(client, "", "", 0, &format!("skipped: {reason}"));
        }
    }
    Ok(())
}

/// Creates the table that the Cassandra recipes write to, and returns a node's address.
fn prepare_cassandra(cluster: &mut Guard) -> anyhow::Result<String> {
    let spec = cluster.up_without_faults()?;
    let node = Connection::open(&spec, 1)?;
    let replication = "{'class': 'SimpleStrategy', 'replication_factor': 1}";
    let keyspace = format!("CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {replication}");
    let table = "CREATE TABLE IF NOT EXISTS shop.orders (id bigint PRIMARY KEY, item text)";
    node.run(&keyspace, Consistency::One)?;
    node.run(table, Consistency::One)?;
    cluster::wait_until_ready(&spec)?;
    Ok(spec.address(1).to_string())
}

/// Runs the named clients or languages (all if `only` is empty) and prints a table row for each.
///
/// Fails if a client fails or receives a duplicate ID. `lseq` must already be built.
pub(crate) fn run_clients(only: &[&str], cluster: &mut Guard) -> anyhow::Result<Summary> {
    let dir = paths::clients_dir();
    std::fs::create_dir_all(&dir)?;
    let options = ["--create", "orders", "--view", "orders_seq=orders:50"];
    keys::create(STORE, &dir)?;
    let mut lseq = lseq(STORE);
    let server = Server::start(lseq.current_dir(&dir), &options, &dir.join("server.log"))?;
    let mut summary = Summary::default();
    let mut failed = Vec::new();
    let mut issued = IssuedIds::default();
    out::result(format_args!(
        "| Client | Packages | Scenario | IDs | Result |\n|---|---|---|---|---|"
    ));
    for language in &LANGUAGES {
        let is_wanted = |program: &Program| {
            only.is_empty() || only.contains(&language.name) || only.contains(&&*program.name)
        };
        let mut programs = program::all(language)?;
        programs.retain(is_wanted);
        if programs.is_empty() {
            continue;
        }
        let needs_cassandra = programs.iter().any(|it| it.description.contains("Cassandra"));
        let node = if needs_cassandra { prepare_cassandra(cluster)? } else { String::new() };
        program::write(language, |text| {
            replace_ports(text, server.ports).replace("cassandra-1", &node)
        })?;
        let packages = language.install();
        for program in programs {
            interrupt::check()?;
            let Program { name, description, .. } = &program;
            let packages = match &packages {
                Ok(packages) => program.versions(packages),
                Err(error) => {
                    let reason = format!("{error:#}");
                    let reason = reason.lines().next().unwrap_or_default();
                    row(name, "", description, 0, &format!("skipped: {reason}"));
                    summary.skipped.push(format!("{name} ({reason})"));
                    continue;
                }
            };
            let result = language.run(&program).and_then(|printed| {
                if name.ends_with("-keys") {
                    keys::check(&printed)?;
                }
                issued.add(name, &printed)
            });
            match result {
                Ok(ids) => {
                    row(name, &packages, description, ids, "passed");
                    summary.passed += 1;
                }
                Err(error) => {
                    row(name, &packages, description, 0, "**failed**");
                    out::note(format_args!("{name}: {error:#}"));
                    failed.push(program.name);
                }
            }
        }
    }
    if !failed.is_empty() {
        bail!("these clients failed: {}", failed.join(", "));
    }
    if summary.passed + summary.skipped.len() == 0 {
        bail!("unknown client or language: {}", only.join(", "));
    }
    Ok(summary)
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
            let id = line.trim().parse().with_context(|| format!("{line:?} is not an ID"))?;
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
        assert_eq!(issued.add("psql", "1\n2\n").unwrap(), 2);
        let error = issued.add("redis-cli", "3\n2\n").unwrap_err().to_string();
        assert_eq!(error, "duplicate ID 2, first issued to psql");
    }

    #[test]
    fn rejects_empty_or_non_integer_output() {
        assert!(IssuedIds::default().add("psql", "").is_err());
        assert!(IssuedIds::default().add("psql", "1\n1.5\n").is_err());
    }
}
