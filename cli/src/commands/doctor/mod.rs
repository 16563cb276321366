//! `lseq doctor`

mod accept;
mod file;
mod text;

use std::path::PathBuf;
use std::time::SystemTime;

use clap::ValueEnum;
use lamport_seq_doctor::{Level, NO_ANSWER, Options, Report, examine};
use serde_json::json;

use super::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};

/// Say what would make ids come twice or stop, and how to mend it
///
/// It asks every node by itself and compares what the replicas hold. It only reads, so it can run from cron at any
/// time: with -q it prints findings alone. -v also names the nodes, and the checks that found nothing. What can't be
/// checked is `unseen`, with the right that would show it. docs/doctor.md explains each finding.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Exits with 0 if nothing is as bad as --fail-on says, 1 if something is or if the store can't be
examined, 4 if no node answers.

With --json: {\"level\":..,\"id\":..,\"nodes\":[..],\"sequences\":[..],\"problem\":..,\"how\":..,
\"mend\":[..],\"remove\":[..]} for each finding, then {\"verdict\":..,\"danger\":..,\"outage\":..,
\"unseen\":..,\"advice\":..,\"accepted\":[..],\"checks\":..}. mend has commands and lines of cassandra.yaml,
remove has keys to delete there.")]
pub(crate) struct Args {
    /// From which level on a finding makes it exit with 1
    #[arg(long, value_name = "LEVEL", value_enum, default_value_t = FailOn::Outage)]
    fail_on: FailOn,
    /// A finding that is known, by its id: it is named, and does not count. Also `accept` in the table `[doctor]` of the
    /// configuration file
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    accept: Vec<String>,
    /// Write the findings to this file, for Prometheus
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Compare the replicas of all sequences, however many there are; by default of 1,000
    #[arg(long)]
    all: bool,
}

/// The levels, as `--fail-on` names them.
#[derive(Clone, Copy, Debug, ValueEnum)]
enum FailOn {
    /// Ids may come twice
    Danger,
    /// Ids have stopped, or will
    Outage,
    /// A check could not be made
    Unseen,
    /// It could be better
    Advice,
}

impl From<FailOn> for Level {
    fn from(level: FailOn) -> Self {
        match level {
            FailOn::Danger => Self::Danger,
            FailOn::Outage => Self::Outage,
            FailOn::Unseen => Self::Unseen,
            FailOn::Advice => Self::Advice,
        }
    }
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let accepted = accept::all(&self.accept, context)?;
        let (location, mut report) = match self.examine(context) {
            Ok(examined) => examined,
            Err(error) => {
                // No verdict is neither good nor bad news, and not the news of the last run.
                if let Err(unwritten) = self.write_metrics(|| NO_ANSWER.to_owned()) {
                    // Also to cron, whose -q wants no notes.
                    context.printer.important_note(&unwritten.to_string());
                }
                return Err(error);
            }
        };
        report.accept(&accepted);
        text::name_the_store(&mut report, context);
        let printed = print(&report, &location, context);
        self.write_metrics(|| report.metrics(SystemTime::now()))?;
        let has_failed = report.has(self.fail_on.into());
        let found =
            if has_failed { "there are findings" } else { "there is no finding that counts" };
        super::verdict(printed, !has_failed, found)
    }

    fn examine(&self, context: &Context) -> anyhow::Result<(String, Report)> {
        let client = context.connect_existing()?;
        let options = Options::default().timeout(client.timeout());
        let options = if self.all { options.all() } else { options };
        let report = client.wait(examine(&client.store, options))?;
        Ok((client.store.location().to_owned(), report))
    }

    fn write_metrics(&self, metrics: impl FnOnce() -> String) -> Result<(), Failure> {
        match &self.metrics {
            Some(path) => file::replace(path, &metrics()),
            None => Ok(()),
        }
    }
}

fn print(report: &Report, location: &str, context: &Context) -> Result<(), OutputError> {
    if context.printer.is_json() {
        let lines = report.findings.iter().map(|finding| json!(finding));
        let lines = lines.chain([json!(report.verdict())]).map(|object| format!("{object}\n"));
        return Printer::lines(&lines.collect::<String>());
    }
    let text = text::text(report, location, context.printer.is_quiet(), context.verbose > 0);
    context.printer.answer(text, &json!(null))
}
