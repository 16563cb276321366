//! `lseq bench`

mod page;
mod per_key;
mod worker;

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use clap::ArgAction;
use lamport_seq::SequenceName;
use lamport_seq_bench::{Error, Mode, Outcome, Plan, Row, Subjects, table};
use serde_json::Value;

use self::page::{Page, facts};
use crate::connection::Connection;
use crate::context::Context;
use crate::duration;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::progress::Progress;
use crate::report::Diagnostic;

/// The largest block size that the library accepts.
const MAX_BLOCK: u64 = 1 << 30;
const PROGRESS: &str = "{bar:32} {msg}, {eta} left";

/// Measure ID throughput, latency and store load
///
/// Runs a trial of each mode and client count in every round, and prints the medians. Creates a
/// temporary sequence for each mode and drops them afterward. Exits with 1 if any ID is duplicated
/// or out of order, or if a result is 0 IDs per second. docs/guides/benchmarking.md explains the
/// results.
#[derive(Debug, clap::Args)]
#[command(after_help = AFTER_HELP)]
#[expect(clippy::struct_excessive_bools, reason = "command-line flags")]
pub(crate) struct Args {
    /// Name of the sequence to create [default: bench- with a random suffix]
    name: Option<String>,
    /// Modes to measure; the first is the baseline for comparisons
    #[arg(long, value_name = "MODE,...", value_delimiter = ',', action = ArgAction::Set)]
    #[arg(default_value = "reserve,buffered")]
    mode: Vec<Mode>,
    /// Numbers of concurrent clients to measure; each client has its own generator
    #[arg(long, value_name = "N,...", value_delimiter = ',', action = ArgAction::Set)]
    // Limited because each client may need a process and a connection.
    #[arg(default_value = "1", value_parser = at_most(1000))]
    clients: Vec<u64>,
    /// Numbers of tasks per client to measure
    #[arg(long, value_name = "N,...", value_delimiter = ',', action = ArgAction::Set)]
    #[arg(default_value = "1", value_parser = at_most(Plan::CALLERS))]
    #[arg(default_value_if("per_key", "true", "64"))]
    callers: Vec<u64>,
    /// Run each client in its own process
    #[arg(long)]
    processes: bool,
    /// Unmeasured time at the start of each trial
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = duration::parse)]
    #[arg(hide_short_help = true)]
    warm_up: Duration,
    /// Measured time of each trial
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    duration: Duration,
    /// Number of rounds
    #[arg(long, value_name = "N", default_value = "3", value_parser = super::count)]
    repeat: u64,
    /// Total calls per second; latency counts from when a call was due [default: unlimited]
    #[arg(long, value_name = "N", value_parser = at_most(1_000_000_000))]
    rate: Option<u64>,
    /// IDs per reservation, except in strict mode [default: 1 in reserve and naive modes, otherwise
    /// adaptive]
    #[arg(long, value_name = "N", value_parser = at_most(MAX_BLOCK))]
    block: Option<u64>,
    /// Maximum adaptive block size [default: 1048576]
    #[arg(long, value_name = "N", value_parser = at_most(MAX_BLOCK), conflicts_with = "block")]
    #[arg(hide_short_help = true)]
    ceiling: Option<u64>,
    /// Use an existing sequence, permanently consuming up to millions of its IDs per second
    #[arg(long, requires = "name")]
    existing: bool,
    /// Also write a self-contained HTML report with plots
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Compare a per-key sequence with a hand-written counter on warm keys, new keys and one hot
    /// key; --callers then defaults to 64
    #[arg(long, conflicts_with_all = ["name", "mode", "clients", "processes", "rate"])]
    #[arg(conflicts_with_all = ["block", "ceiling", "existing", "html"])]
    per_key: bool,
    /// Number of warm keys
    #[arg(long, value_name = "N", default_value = "1000", requires = "per_key")]
    #[arg(value_parser = at_most(100_000))]
    keys: u64,
    /// Run as a worker process
    #[arg(long, hide = true)]
    measure: bool,
}

const AFTER_HELP: &str = "\
With --json: one object for each mode and number of clients:
{\"mode\":..,\"clients\":..,\"callers\":..,\"ids_per_second\":..,\"reservations_per_second\":..,
\"conflicts\":..,\"unknown\":..,\"waits\":..,\"failed\":..,\"late\":..,\"slowest_share\":..,
\"p50_ns\":..,\"p99_ns\":..,\"p999_ns\":..,\"max_ns\":..,\"ratio_to_first_mode\":..,
\"ratio_to_first_size\":..,\"turns\":[{..}]}. `turns` holds the same metrics for each round.

With --per-key --json: {\"workload\":..,\"callers\":..,\"ids_per_second\":..,\"failed\":..,
\"baseline_ids_per_second\":..,\"baseline_failed\":..,\"ratio\":..,\"ratios\":[..]}.

An interrupted run leaves its sequence behind; find it with `lseq list --prefix bench-`.";

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        if self.measure {
            return worker::measure(context);
        }
        if self.per_key {
            return per_key::run(context, self.plan(), self.keys);
        }
        let name = self.name.as_deref().map(super::name).transpose()?;
        let mut plan = self.plan();
        plan.check().map_err(explain)?;
        let page = self.html.as_deref().map(Page::create).transpose()?;
        let connection = self.connect(context)?;
        let mut subjects = Subjects::default();
        if let Some(connection) = &connection {
            plan.timeout = connection.timeout();
            subjects = self.subjects(connection, name)?;
        }
        let outcome = measure(&plan, &mut subjects, context);
        let facts = page.is_some().then(|| facts(connection.as_ref()));
        if let Some(connection) = &connection {
            finish(subjects, connection, context.printer);
        }
        let outcome = outcome?;
        let printed =
            print(context.printer, &table(&outcome.rows), outcome.rows.iter().map(Row::object));
        check_ids(outcome.twice, outcome.backwards)?;
        page.map_or(Ok(()), |page| page.write(&outcome, &facts.unwrap_or_default()))?;
        check_issued(outcome.rows.iter().map(Row::object))?;
        // Handle output errors last: a closed pipe must not hide duplicates or skip the report.
        printed?;
        Ok(())
    }

    fn plan(&self) -> Plan {
        Plan {
            modes: self.mode.clone(),
            clients: self.clients.clone(),
            callers: self.callers.clone(),
            processes: self.processes,
            rounds: self.repeat,
            warm_up: self.warm_up,
            duration: self.duration,
            timeout: crate::context::TIMEOUT,
            rate: self.rate,
            block: self.block,
            ceiling: self.ceiling,
        }
    }

    /// Connects to the store if any mode needs one.
    fn connect(&self, context: &Context) -> anyhow::Result<Option<Connection>> {
        if !self.mode.iter().any(|mode| mode.is_shared()) {
            return Ok(None);
        }
        let settings = context.settings()?;
        if self.mode.contains(&Mode::Naive) && settings.url.starts_with("sqlite:") {
            let message = "mode naive does not support SQLite stores";
            let hint = "use --store cassandra://HOST/KEYSPACE, or choose another mode";
            return Err(Failure::usage(message).hint(hint).into());
        }
        context.connect_with(settings, !self.existing).map(Some)
    }

    fn subjects(
        &self,
        connection: &Connection,
        name: Option<SequenceName>,
    ) -> anyhow::Result<Subjects> {
        let catalog = connection.catalog();
        let subjects = match name {
            Some(name) if self.existing => {
                connection.wait(Subjects::existing(&catalog, name, &self.mode))
            }
            name => connection.wait(Subjects::create(&catalog, name, &self.mode)),
        };
        subjects.map_err(explain)
    }
}

/// Runs the plan in worker processes and shows a progress bar.
fn measure(plan: &Plan, subjects: &mut Subjects, context: &Context) -> anyhow::Result<Outcome> {
    let (program, arguments) = (std::env::current_exe()?, context.arguments());
    let worker = || {
        let mut command = Command::new(&program);
        command.args(["bench", "--measure"]).args(&arguments);
        command
    };
    let mut bar = Progress::new(context.printer, PROGRESS);
    let mut watch = |at: lamport_seq_bench::Progress| {
        let (done, all) = (at.measured.as_secs(), plan.length().as_secs());
        let trial = format!("round {} of {}: {} x {}", at.round, plan.rounds, at.mode, at.clients);
        bar.update(done, all, trial);
    };
    plan.run(subjects, &worker, &mut watch).map_err(explain)
}

/// Drops the temporary sequences.
fn finish(subjects: Subjects, connection: &Connection, printer: Printer) {
    // Allow the full timeout, not what was left of it after connecting.
    let catalog = connection.client().catalog();
    for (name, outcome) in connection.wait(subjects.drop(&catalog)) {
        match outcome {
            Ok(()) => printer
                .note(&format!("dropped temporary sequence {name}; its row remains in the store")),
            Err(error) => {
                printer.warning(&format!("cannot drop temporary sequence {name}: {error}"));
            }
        }
    }
}

fn print(
    printer: Printer,
    table: &str,
    objects: impl Iterator<Item = Value>,
) -> Result<(), OutputError> {
    if printer.is_json() {
        return Printer::objects(objects);
    }
    let (heading, rows) = table.split_once('\n').unwrap_or((table, ""));
    Printer::lines(&format!("{}\n{rows}\n", Printer::heading(heading)))
}

fn check_ids(duplicates: u64, out_of_order: u64) -> Result<(), Failure> {
    if (duplicates, out_of_order) == (0, 0) {
        return Ok(());
    }
    let message = format!("{duplicates} IDs were duplicated, and {out_of_order} were out of order");
    let hint = "please report this as a bug, with the command line and the store's version";
    Err(Failure::refused(message).hint(hint))
}

/// Fails if a row of the results measured nothing.
fn check_issued(rows: impl Iterator<Item = Value>) -> Result<(), Failure> {
    let rates: Vec<_> = rows.map(|row| row["ids_per_second"].as_f64()).collect();
    let empty = rates.iter().filter(|rate| **rate == Some(0.0)).count();
    if empty == 0 {
        return Ok(());
    }
    let message = format!("{empty} of {} results are 0 IDs per second", rates.len());
    let hint = "the store or this machine may be overloaded; reduce --clients or --callers, or \
                increase --duration";
    Err(Failure::refused(message).hint(hint))
}

/// Adds an exit code and a hint to a benchmark error.
fn explain(error: Error) -> anyhow::Error {
    let message = error.to_string();
    let failure = match error {
        Error::Failed(diagnostic) => match serde_json::from_str::<Diagnostic>(&diagnostic) {
            Ok(diagnostic) => return diagnostic.into(),
            Err(_) => Failure::refused(message),
        },
        Error::Sequence(lamport_seq::Error::AlreadyExists { .. }) => Failure::refused(message)
            .hint(
                "omit the name to use a temporary sequence, or pass --existing to consume \
                 millions of this sequence's IDs",
            ),
        Error::Sequence(error) => return error.into(),
        Error::Crowded => Failure::usage(message)
            .hint("reduce --clients or --callers; the total is their product"),
        Error::Unsuited { .. } => {
            Failure::usage(message).hint("omit --existing and the name to use a temporary sequence")
        }
        Error::Start(source) => Failure::refused(message)
            .source(source)
            .hint("reduce --clients, or check the process limit with `ulimit -u`"),
        Error::Gone(_) => Failure::refused(message)
            .hint("the worker may have been killed or run out of memory; try fewer --clients"),
        error => return error.into(),
    };
    failure.into()
}

/// Returns the number of runtime threads: at least two, so a busy caller cannot starve the driver.
fn threads() -> usize {
    std::thread::available_parallelism().map_or(2, |cores| cores.get().max(2))
}

fn at_most(max: u64) -> impl Fn(&str) -> Result<u64, String> + Clone {
    move |text| match super::count(text)? {
        count if count <= max => Ok(count),
        _ => Err(format!("must be at most {max}")),
    }
}
