//! Starts many clients of one sequence at the same moment, and compares that with giving each
//! a sequence of its own.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::{Duration, Instant};
use std::{fs, io};

use anyhow::{Context as _, ensure};
use clap::value_parser;
use scylla::client::session_builder::SessionBuilder;

use crate::{exec, interrupt, out};

const SHARED: &str = "orders";
const ALLOC: [&str; 4] = ["alloc", "--range", "--count", "1000"];
const SETUP_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(clap::Args)]
pub(crate) struct Options {
    /// The lseq binary to measure
    #[arg(long, value_name = "FILE")]
    lseq: PathBuf,
    /// Another release of lseq, which is measured alone and in a mixed fleet
    #[arg(long, value_name = "FILE")]
    baseline: Option<PathBuf>,
    /// A build of examples/readme.rs, to measure the library too
    #[arg(long, value_name = "FILE")]
    example: Option<PathBuf>,
    /// The contact points of a test cluster of three nodes, in which a temporary keyspace is created
    #[arg(long, env = "LSEQ_TEST_CASSANDRA")]
    hosts: String,
    /// Protect the store with this watermark store instead of skip-ahead
    #[arg(long, value_name = "URL")]
    watermark_store: Option<String>,
    /// The number of processes
    #[arg(long, default_value_t = 128, value_parser = value_parser!(u16).range(1..=1024))]
    clients: u16,
    /// The number of rounds, in each of which every fleet starts once
    #[arg(long, default_value_t = 5, value_parser = value_parser!(u16).range(1..=100))]
    rounds: u16,
}

/// The sequence that each client uses.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Target {
    Shared,
    Own,
}

impl Target {
    fn sequence(self, host: u16) -> String {
        match self {
            Self::Shared => SHARED.to_owned(),
            Self::Own => format!("{SHARED}_{host}"),
        }
    }
}

/// One row of the results.
struct Fleet<'a> {
    label: &'static str,
    target: Target,
    /// The clients are divided equally among these.
    programs: Vec<&'a Path>,
    arguments: Vec<&'static str>,
    times: Vec<Duration>,
    issued: Vec<RangeInclusive<i64>>,
}

struct Bench<'a> {
    options: &'a Options,
    keyspace: String,
    /// Holds a state directory for each client, as if each had its own host.
    directory: PathBuf,
}

pub(crate) fn run(options: &Options) -> anyhow::Result<()> {
    interrupt::install()?;
    let keyspace = format!("fleet_bench_{:016x}", fastrand::u64(..));
    let directory = std::env::temp_dir().join(&keyspace);
    fs::create_dir(&directory)?;

    let bench = Bench { options, keyspace, directory };
    let measured = bench.measure();
    measured.and(bench.clean_up())
}

fn fleets(options: &Options) -> Vec<Fleet<'_>> {
    let fleet = |label, target, programs, arguments: &[&'static str]| Fleet {
        label,
        target,
        programs,
        arguments: arguments.to_vec(),
        times: Vec::new(),
        issued: Vec::new(),
    };

    let lseq = options.lseq.as_path();
    let create = [&ALLOC[..], &["--create"]].concat();
    let mut fleets = vec![
        fleet("`lseq alloc`", Target::Own, vec![lseq], &ALLOC),
        fleet("`lseq alloc`", Target::Shared, vec![lseq], &ALLOC),
        fleet("`lseq alloc --create`", Target::Shared, vec![lseq], &create),
    ];
    if let Some(example) = options.example.as_deref() {
        fleets.push(fleet("`Client`", Target::Shared, vec![example], &[]));
    }
    if let Some(baseline) = options.baseline.as_deref() {
        fleets.push(fleet("Baseline", Target::Shared, vec![baseline], &ALLOC));
        fleets.push(fleet("Both releases", Target::Shared, vec![lseq, baseline], &ALLOC));
    }
    fleets
}

impl Bench<'_> {
    fn measure(&self) -> anyhow::Result<()> {
        let Options { lseq, clients, rounds, .. } = self.options;
        exec::capture(self.command(lseq, 0).args(["init", "--rf", "3"]), SETUP_TIMEOUT)?;
        exec::capture(self.command(lseq, 0).args(["create", SHARED]), SETUP_TIMEOUT)?;
        // Each creation waits for the disks, so they run together.
        let create = ["create", "--timeout", "5m"];
        for output in self.run_together(&[lseq], &create, Target::Own)?.0 {
            ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        }

        let mut fleets = fleets(self.options);
        for round in 1..=*rounds {
            out::note(format_args!("round {round} of {rounds}"));
            for fleet in &mut fleets {
                interrupt::check()?;
                self.run_round(fleet)?;
            }
        }

        out::result(format_args!("| Clients | Sequences | Succeeded | Median time | Range |"));
        out::result(format_args!("|---|---|--:|--:|--:|"));
        for fleet in &mut fleets {
            fleet.print(usize::from(*clients));
        }
        fleets.retain(|fleet| fleet.target == Target::Shared);
        check_unique(fleets.into_iter().flat_map(|fleet| fleet.issued).collect())
    }

    /// Runs every client of `fleet` once. A client's failure is a result, not an error.
    fn run_round(&self, fleet: &mut Fleet<'_>) -> anyhow::Result<()> {
        let (outputs, took) = self.run_together(&fleet.programs, &fleet.arguments, fleet.target)?;
        fleet.times.push(took);

        if let Some(failed) = outputs.iter().find(|output| !output.status.success()) {
            out::note(format_args!("{}: {}", fleet.label, String::from_utf8_lossy(&failed.stderr)));
        }
        for output in outputs.iter().filter(|output| output.status.success()) {
            let text = std::str::from_utf8(&output.stdout)?.trim();
            let (first, last) = text.split_once(' ').unwrap_or((text, text));
            fleet.issued.push(first.parse()?..=last.parse()?);
        }
        Ok(())
    }

    /// Releases all clients at the same moment. Returns their output, and the time of the slowest.
    fn run_together(
        &self,
        programs: &[&Path],
        arguments: &[&str],
        target: Target,
    ) -> anyhow::Result<(Vec<Output>, Duration)> {
        // Each process waits for its input to close.
        let (input, release) = io::pipe()?;
        let mut children = Vec::new();
        for (program, host) in programs.iter().cycle().zip(0..self.options.clients) {
            let mut command = self.command(Path::new("sh"), host);
            command.args(["-c", r#"read _; exec "$@""#, "sh"]).arg(program);
            command.args(arguments).arg(target.sequence(host));
            command.stdin(input.try_clone()?).stdout(Stdio::piped()).stderr(Stdio::piped());
            children.push(command.spawn().context("cannot start a client")?);
        }

        let began = Instant::now();
        drop(release);
        let outputs =
            children.into_iter().map(Child::wait_with_output).collect::<Result<_, _>>()?;
        Ok((outputs, began.elapsed()))
    }

    fn command(&self, program: &Path, host: u16) -> Command {
        let mut command = Command::new(program);
        command.env("LSEQ_STORE", format!("cassandra://{}/{}", self.options.hosts, self.keyspace));
        command.env("XDG_STATE_HOME", self.directory.join(host.to_string()));
        command.env_remove("LSEQ_CONFIG").env_remove("LSEQ_WATERMARK_STORE");
        if let Some(url) = &self.options.watermark_store {
            command.env("LSEQ_WATERMARK_STORE", url);
        }
        command
    }

    fn clean_up(&self) -> anyhow::Result<()> {
        fs::remove_dir_all(&self.directory)?;
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let hosts = self.options.hosts.split(',');
            let session = SessionBuilder::new().known_nodes(hosts).build().await?;
            let cql = format!("DROP KEYSPACE IF EXISTS {}", self.keyspace);
            session.query_unpaged(cql.as_str(), ()).await.map(drop).context(cql)
        })
    }
}

impl Fleet<'_> {
    fn print(&mut self, clients: usize) {
        self.times.sort();
        let rounds = self.times.len();
        let seconds = |index: usize| self.times[index].as_secs_f64();
        let sequences = if self.target == Target::Own { clients } else { 1 };
        out::result(format_args!(
            "| {} | {sequences} | {} of {} | {:.1} s | {:.1} to {:.1} s |",
            self.label,
            self.issued.len(),
            clients * rounds,
            seconds((rounds - 1) / 2).midpoint(seconds(rounds / 2)),
            seconds(0),
            seconds(rounds - 1),
        ));
    }
}

fn check_unique(mut ranges: Vec<RangeInclusive<i64>>) -> anyhow::Result<()> {
    ranges.sort_by_key(|range| *range.start());
    for pair in ranges.windows(2) {
        ensure!(pair[0].end() < pair[1].start(), "ID {} was issued twice", pair[1].start());
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_may_be_adjacent_but_not_overlap() {
        check_unique(vec![11..=20, 1..=10]).unwrap();
        check_unique(vec![10..=10, 21..=30, 1..=10]).unwrap_err();
    }
}
