//! `lseq bench`

mod environment;
mod page;
mod per_key;
mod worker;

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use clap::ArgAction;
use lamport_seq::__private::admin;
use lamport_seq::__private::text::visible;
use lamport_seq::SequenceName;
use lamport_seq_bench::{Error, Fact, Mode, Outcome, Plan, Row, Subjects, table};
use serde_json::Value;

use self::environment::{caption, facts};
use self::page::Page;
use crate::connection::{Connection, IfMissing};
use crate::context::Context;
use crate::duration;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::progress::Progress;
use crate::report::Diagnostic;

/// The largest block size that the library accepts.
const MAX_BLOCK: u64 = 1 << 30;
const PROGRESS: &str = "{bar:24} {elapsed_precise} {msg}";

/// Measure ID throughput, latency and store load
///
/// Measures each mode and client count in several rounds, and prints the medians. Creates a
/// temporary sequence for each mode and drops them afterward. Exits with 1 if any ID is duplicated
/// or out of order, or if a result is 0 IDs per second, unless contention has stalled the naive
/// baseline. docs/guides/benchmarking.md explains the results.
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
    /// Unmeasured time after the clients have started
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = duration::parse)]
    #[arg(hide_short_help = true)]
    warm_up: Duration,
    /// Measured time of each round [default: 10s]
    ///
    /// The default is halved if the buffered modes must first wait for the cluster's disks.
    #[arg(long, value_name = "TIME", value_parser = duration::parse)]
    duration: Option<Duration>,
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
    /// Maximum adaptive block size [default: none]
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
Examples:
  lseq bench --clients 1,4 --html report.html

With --json: one object for each mode and number of clients:
{\"mode\":..,\"clients\":..,\"callers\":..,\"ids_per_second\":..,\"reservations_per_second\":..,
\"conflicts\":..,\"unknown\":..,\"waits\":..,\"failed\":..,\"late\":..,\"slowest_share\":..,
\"p50_ns\":..,\"p99_ns\":..,\"p999_ns\":..,\"max_ns\":..,\"initial_wait_ns\":..,\"ratio_to_first_mode\":..,
\"ratio_to_first_size\":..,\"turns\":[{..}]}. `turns` holds the same metrics for each round.

With --per-key --json: {\"workload\":..,\"callers\":..,\"ids_per_second\":..,\"failed\":..,
\"baseline_ids_per_second\":..,\"baseline_failed\":..,\"ratio\":..,\"ratios\":[..]}.

An interrupted run leaves its sequence behind; find it with `lseq list --prefix bench-`.";

impl Args {
    /// Runs the benchmark and prints its results. Fails if any ID was duplicated or out of order.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        // The benchmark starts its worker processes by running this command with a hidden flag.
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
        // The subjects are the sequences to measure. Modes that use no store need none.
        let mut subjects = Subjects::default();
        if let Some(connection) = &connection {
            plan.timeout = connection.timeout();
            self.allow_for_waits(&mut plan, connection, context.printer)?;
            subjects = self.subjects(connection, name)?;
        }

        // Hold back any error until `finish` has cleaned up the sequences.
        let outcome = measure(&plan, &mut subjects, context);
        let facts = facts(connection.as_ref());
        if let Some(connection) = &connection {
            finish(subjects, connection, context.printer);
        }

        let outcome = outcome?;
        let objects = || outcome.rows.iter().map(Row::object);
        let printed = print(context.printer, &table(&outcome.rows), &facts, objects());
        check_ids(outcome.twice, outcome.backwards)?;
        if let Some(page) = page {
            page.write(&outcome, &facts)?;
        }
        check_issued(objects())?;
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
            duration: self.duration.unwrap_or(Plan::default().duration),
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

        let if_missing = IfMissing::create_if(!self.existing);
        let settings = context.settings_or(if_missing)?;
        if self.mode.contains(&Mode::Naive) && settings.url.starts_with("sqlite:") {
            let message = "mode naive does not support SQLite stores";
            let hint = "use --store cassandra://HOST/KEYSPACE, or choose another mode";
            return Err(Failure::usage(message).hint(hint).into());
        }
        context.connect_with(settings, if_missing).map(Some)
    }

    /// If the buffered modes will start by waiting for the cluster's disks, explains that delay, and
    /// makes up for it with shorter rounds.
    fn allow_for_waits(
        &self,
        plan: &mut Plan,
        connection: &Connection,
        printer: Printer,
    ) -> anyhow::Result<()> {
        let has_buffer = self.mode.iter().any(|mode| matches!(mode, Mode::Buffered | Mode::Local));
        let wait = connection.wait(admin::disk_wait(&connection.catalog()))?;
        if has_buffer && !wait.is_zero() {
            plan.duration = self.duration.unwrap_or(plan.duration / 2);
            printer.note(&format!(
                "with skip-ahead, a client that reaches the ceiling waits about {} s for the \
                 cluster's disks, so buffered clients are measured once their IDs last that \
                 long; START shows the initial wait",
                wait.as_secs()
            ));
        }
        Ok(())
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
    let program = std::env::current_exe()?;
    let arguments = context.arguments();
    let worker = || {
        let mut command = Command::new(&program);
        command.args(["bench", "--measure"]).args(&arguments);
        command
    };

    let mut bar = Progress::new(context.printer, PROGRESS);
    let mut previous = Duration::ZERO;
    let mut watch = |at: lamport_seq_bench::Progress| {
        let is_starting = at.measured == previous;
        previous = at.measured;

        let phase = if is_starting {
            "waiting for IDs".to_owned()
        } else {
            format!("round {} of {}", at.round, plan.rounds)
        };
        let message = format!("{} x {}: {phase}", at.mode, at.clients);
        bar.update(at.measured.as_secs(), plan.length().as_secs(), message);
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
    facts: &[Fact],
    objects: impl Iterator<Item = Value>,
) -> Result<(), OutputError> {
    if printer.is_json() {
        return Printer::objects(objects);
    }

    let (heading, rows) = table.split_once('\n').unwrap_or((table, ""));
    let caption = caption(facts).map_or_default(|line| format!("\n{}\n", visible(&line)));
    Printer::lines(&format!("{}\n{rows}\n{caption}", Printer::heading(heading)))
}

fn check_ids(duplicates: u64, out_of_order: u64) -> Result<(), Failure> {
    if duplicates == 0 && out_of_order == 0 {
        return Ok(());
    }

    let message = format!("{duplicates} IDs were duplicated, and {out_of_order} were out of order");
    let hint = "please report this as a bug, with the command line and the store's version";
    Err(Failure::refused(message).hint(hint))
}

/// Fails if a row of the results measured nothing.
fn check_issued(rows: impl Iterator<Item = Value>) -> Result<(), Failure> {
    let rows: Vec<_> = rows.collect();
    let empty = rows.iter().filter(|row| has_measured_nothing(row)).count();
    if empty == 0 {
        return Ok(());
    }

    let message = format!("{empty} of {} results are 0 IDs per second", rows.len());
    let hint = "the calls may have waited longer than a round, for an overloaded store or for the \
                cluster's disks; increase --duration, or reduce --clients, --callers or --block";
    Err(Failure::refused(message).hint(hint))
}

fn has_measured_nothing(row: &Value) -> bool {
    // Naive callers can preempt each other until none succeeds, which is a valid result.
    let has_rivals = row["clients"] != 1 || row["callers"] != 1;
    let is_contended_baseline = row["mode"] == "naive" && has_rivals;
    row["ids_per_second"] == 0 && !is_contended_baseline
}

/// Adds an exit code and a hint to a benchmark error.
fn explain(error: Error) -> anyhow::Error {
    let message = error.to_string();
    let failure = match error {
        // A worker process reports its error as JSON, so that it can be passed on unchanged.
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

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_contended_baseline_may_issue_nothing() {
        for (mode, clients, is_valid) in
            [("naive", 16, true), ("naive", 1, false), ("reserve", 16, false)]
        {
            let row =
                json!({ "mode": mode, "clients": clients, "callers": 1, "ids_per_second": 0 });
            assert_eq!(check_issued([row].into_iter()).is_ok(), is_valid, "{mode} x {clients}");
        }
    }
}
