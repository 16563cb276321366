//! `lseq bench`

mod page;
mod worker;

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

use clap::ArgAction;
use lamport_seq::SequenceName;
use lamport_seq_bench::{Error, Mode, Outcome, Plan, Subjects, table};

use self::page::{Page, facts};
use crate::client::Client;
use crate::context::Context;
use crate::duration;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::progress::Progress;
use crate::report::Diagnostic;
use crate::settings;

/// The largest block that the library takes.
const BLOCK: u64 = 1 << 30;

/// Measure how many ids the store gives, how fast, and what that costs it
///
/// Every mode has a turn with every number of clients, and that in several rounds; what is shown are medians. It
/// makes a sequence of its own and drops it in the end. All ids are checked: if one is given twice it exits with 1.
/// docs/benchmarking.md says what each figure means and how to compare fairly.
#[derive(Debug, clap::Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct Args {
    /// The sequence to make and measure on [default: bench- and something random]
    name: Option<String>,
    /// What to measure, side by side; the first is what the others are compared with
    #[arg(long, value_name = "MODE,...", value_delimiter = ',', action = ArgAction::Set)]
    #[arg(default_value = "reserve,buffered")]
    mode: Vec<Mode>,
    /// How many clients take ids at once, each with a generator of its own; several numbers are measured one by one
    #[arg(long, value_name = "N,...", value_delimiter = ',', action = ArgAction::Set)]
    // Each has a connection and a few threads, or a task.
    #[arg(default_value = "1", value_parser = at_most(1000))]
    clients: Vec<u64>,
    /// How many tasks share each client's generator
    #[arg(long, value_name = "N,...", value_delimiter = ',', action = ArgAction::Set)]
    #[arg(default_value = "1", value_parser = at_most(Plan::CALLERS))]
    callers: Vec<u64>,
    /// Run each client in a process of its own, and not all in one
    #[arg(long)]
    processes: bool,
    /// How long each turn runs before it counts
    #[arg(long, value_name = "TIME", default_value = "2s", value_parser = duration::parse)]
    warm_up: Duration,
    /// How long each turn counts
    #[arg(long, value_name = "TIME", default_value = "10s", value_parser = duration::parse)]
    duration: Duration,
    /// How many rounds there are
    #[arg(long, value_name = "N", default_value = "3", value_parser = super::count)]
    repeat: u64,
    /// Make so many calls a second in all, and count a call's time from when it was due [default: as many as can be]
    // A call each nanosecond is more than any machine makes.
    #[arg(long, value_name = "N", value_parser = at_most(1_000_000_000))]
    rate: Option<u64>,
    /// How many ids each reservation asks for [default: 1 in reserve and naive, elsewhere it adapts to demand]
    #[arg(long, value_name = "N", value_parser = at_most(BLOCK))]
    block: Option<u64>,
    /// How many ids a reservation asks for at most, where that adapts to demand [default: 1048576]
    #[arg(long, value_name = "N", value_parser = at_most(BLOCK), conflicts_with = "block")]
    ceiling: Option<u64>,
    /// Measure on a sequence that is there: its ids are used up, millions a second, and it stays
    #[arg(long, requires = "name")]
    existing: bool,
    /// Write the result to this file too: one page with plots, that needs nothing else
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Be one of the measuring processes
    #[arg(long, hide = true)]
    measure: bool,
}

const AFTER_HELP: &str = "\
With --json: one object for each mode and number of clients:
{\"mode\":..,\"clients\":..,\"callers\":..,\"ids_per_second\":..,\"reservations_per_second\":..,
\"conflicts\":..,\"unknown\":..,\"waits\":..,\"failed\":..,\"late\":..,\"slowest_share\":..,\"p50_ns\":..,
\"p99_ns\":..,\"p999_ns\":..,\"max_ns\":..,\"ratio_to_first_mode\":..,\"ratio_to_first_size\":..,
\"turns\":[{..}]}. turns has the same figures of each round.

Interrupted, it leaves its sequence behind: `lseq list --prefix bench-` shows it.";

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        if self.measure {
            return worker::measure(context);
        }
        let name = self.name.as_deref().map(super::name).transpose()?;
        let mut plan = self.plan();
        plan.check().map_err(explain)?;
        let page = self.html.as_deref().map(Page::create).transpose()?;
        let client = self.connect(context)?;
        let mut subjects = Subjects::default();
        if let Some(client) = &client {
            plan.timeout = client.timeout();
            subjects = self.subjects(client, name)?;
        }
        let outcome = measure(&plan, &mut subjects, context);
        let facts = page.is_some().then(|| facts(client.as_ref()));
        if let Some(client) = &client {
            finish(subjects, client, context.printer);
        }
        let outcome = outcome?;
        let printed = print(context.printer, &outcome);
        judge(&outcome)?;
        page.map_or(Ok(()), |page| page.write(&outcome, &facts.unwrap_or_default()))?;
        // Last, since a reader that has gone keeps nothing from the page, and is no excuse for an id that came twice.
        printed?;
        Ok(Exit::Done)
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
            timeout: settings::TIMEOUT,
            rate: self.rate,
            block: self.block,
            ceiling: self.ceiling,
        }
    }

    /// The store that is measured, if a mode needs one.
    fn connect(&self, context: &Context) -> anyhow::Result<Option<Client>> {
        if !self.mode.iter().any(|mode| mode.is_shared()) {
            return Ok(None);
        }
        let settings = context.settings()?;
        if self.mode.contains(&Mode::Naive) && settings.url.starts_with("sqlite:") {
            let message = "mode naive is a loop on a cluster's driver, and this store is a file";
            let hint =
                "name a cluster, as in --store cassandra://HOST/KEYSPACE, or leave this mode out";
            return Err(Failure::usage(message).hint(hint).into());
        }
        context.connect_with(settings, !self.existing).map(Some)
    }

    fn subjects(&self, client: &Client, name: Option<SequenceName>) -> anyhow::Result<Subjects> {
        let catalog = client.catalog();
        let subjects = match name {
            Some(name) if self.existing => {
                client.wait(Subjects::existing(&catalog, name, &self.mode))
            }
            name => client.wait(Subjects::create(&catalog, name, &self.mode)),
        };
        subjects.map_err(explain)
    }
}

/// Lets other processes of this command measure, and shows how far they are.
fn measure(plan: &Plan, subjects: &mut Subjects, context: &Context) -> anyhow::Result<Outcome> {
    let (program, arguments) = (std::env::current_exe()?, context.arguments());
    let worker = || {
        let mut command = Command::new(&program);
        command.args(["bench", "--measure"]).args(&arguments);
        command
    };
    let mut bar = Progress::new(context.printer, "{bar:32} {msg}, {eta} left");
    let mut watch = |at: lamport_seq_bench::Progress| {
        let (done, all) = (at.measured.as_secs(), plan.length().as_secs());
        let turn = format!("round {} of {}: {} x {}", at.round, plan.rounds, at.mode, at.clients);
        bar.update(done, all, turn);
    };
    plan.run(subjects, &worker, &mut watch).map_err(explain)
}

/// Drops what was made, and says what stays.
fn finish(subjects: Subjects, client: &Client, printer: Printer) {
    // Connecting is long over: this has the whole timeout.
    let catalog = client.catalog().timeout(client.timeout());
    for (name, outcome) in client.wait(subjects.drop(&catalog)) {
        match outcome {
            Ok(()) => printer.note(&format!(
                "sequence {name} was made for this and is dropped; its row stays, as that of every sequence"
            )),
            Err(error) => printer.warning(&format!(
                "sequence {name} was made for this and could not be dropped: {error}"
            )),
        }
    }
}

fn print(printer: Printer, outcome: &Outcome) -> Result<(), OutputError> {
    if printer.is_json() {
        let objects = outcome.rows.iter().map(|row| format!("{}\n", row.object()));
        return Printer::lines(&objects.collect::<String>());
    }
    let table = table(&outcome.rows);
    let (heading, rows) = table.split_once('\n').unwrap_or((&table, ""));
    Printer::lines(&format!("{}\n{rows}\n", Printer::heading(heading)))
}

/// Speed is worth nothing if an id came twice.
fn judge(outcome: &Outcome) -> Result<(), Failure> {
    let Outcome { twice, backwards, .. } = outcome;
    if (*twice, *backwards) == (0, 0) {
        return Ok(());
    }
    let message = format!("{twice} ids were given twice, and {backwards} out of order");
    let hint = "this must never happen: please report it, with the command and the store's version";
    Err(Failure::refused(message).hint(hint))
}

/// What an error means to somebody who has typed this command.
fn explain(error: Error) -> anyhow::Error {
    let message = error.to_string();
    let failure = match error {
        Error::Failed(complaint) => match serde_json::from_str::<Diagnostic>(&complaint) {
            Ok(complaint) => complaint.into(),
            Err(_) => Failure::refused(message),
        },
        Error::Sequence(lamport_seq::Error::AlreadyExists { .. }) => Failure::refused(message)
            .hint(
                "without a name it makes a sequence of its own; with --existing it uses up the ids \
             of this one, millions a second",
            ),
        Error::Sequence(error) => return error.into(),
        Error::Crowded => {
            Failure::usage(message).hint("there are --clients times --callers of them")
        }
        Error::Unsuited { .. } => {
            Failure::usage(message).hint("without --existing it makes a sequence that suits it")
        }
        Error::Start(source) => Failure::refused(message).source(source).hint(
            "is the limit of processes reached? `ulimit -u` shows it; fewer --clients need fewer",
        ),
        Error::Gone(_) => Failure::refused(message)
            .hint("was it killed, or is the memory used up? fewer --clients need less"),
        error => return error.into(),
    };
    failure.into()
}

fn at_most(most: u64) -> impl Fn(&str) -> Result<u64, String> + Clone {
    move |text| match super::count(text)? {
        count if count <= most => Ok(count),
        _ => Err(format!("it can be {most} at most")),
    }
}
