//! `lseq doctor`

mod accept;
mod metrics_file;
mod text;

use std::path::PathBuf;
use std::time::SystemTime;

use clap::ValueEnum;
use lamport_seq_doctor::{Level, NO_ANSWER, Options, Report, examine_configured};
use serde_json::json;

use self::accept::Accepted;
use super::Context;
use crate::connection::Connection;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::protection;
use crate::scan::{ScanArgs, progress_bar};

/// Check a store for risks of duplicate IDs or outages
///
/// Queries each node, compares the replicas, and checks each row against its watermarks and
/// reservation records. --scan also checks the application's data. The command writes only a
/// heartbeat to the watermark store and a temporary file, and is safe to run from cron. -q prints
/// only findings; -v also lists the nodes and the checks that passed. A check that cannot run is
/// reported as `unseen`, with the privilege it needs. docs/reference/doctor.md explains each
/// finding.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq doctor     Check the store
  lseq doctor -q  Print only the findings, as for cron

Exits with 0 if no finding reaches the --fail-on level, 1 if one does, a scan is incomplete or the
store cannot be examined, and 4 if no node responds.

With --json: {\"level\":..,\"id\":..,\"nodes\":[..],\"sequences\":[..],\"problem\":..,\"how\":..,
\"mend\":[..],\"remove\":[..]} for each finding, then {\"verdict\":..,\"danger\":..,\"outage\":..,
\"unseen\":..,\"advice\":..,\"accepted\":[..],\"checks\":..}. `mend` lists commands to run and
cassandra.yaml lines to set; `remove` lists cassandra.yaml keys to delete.")]
pub(crate) struct Args {
    /// Exit with 1 if a finding is at least this severe
    #[arg(long, value_name = "LEVEL", value_enum, default_value_t = FailOn::Outage)]
    fail_on: FailOn,
    /// Exclude a known finding from the exit code; adds to `accept` under `[doctor]` in the
    /// configuration file
    #[arg(long, value_name = "ID", value_delimiter = ',')]
    accept: Vec<String>,
    /// Write the findings to this file in the Prometheus text format
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Compare the replicas and evidence of all sequences instead of a random batch of 1,000
    #[arg(long)]
    all: bool,
    /// Read every key, and report keys that look like spellings of one another
    #[arg(long, hide_short_help = true)]
    key_spellings: bool,
    #[command(flatten)]
    scan: ScanArgs,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum FailOn {
    /// IDs may be duplicated
    Danger,
    /// Allocation has stopped or will stop
    Outage,
    /// A check could not run
    Unseen,
    /// An improvement is recommended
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
    /// Examines the store, prints the report, and writes the metrics file if one was requested. The
    /// exit code shows whether the store passed.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let accepted = Accepted::read(&self.accept, context)?;
        let (connection, mut report) = match self.examine(context) {
            Ok(examined) => examined,
            Err(error) => {
                // Replace the previous run's metrics so that they are not taken as current.
                if let Err(unwritten) = self.write_metrics(NO_ANSWER) {
                    // Print this even with -q, which cron jobs use.
                    context.printer.important_note(&unwritten.to_string());
                }
                return Err(error);
            }
        };

        report.accept(&accepted.all());
        text::add_store_options(&mut report, context);
        let printed = print(&report, &connection, context);
        if let Some(instructions) = accepted.instructions(&report, self.fail_on.into()) {
            context.printer.note(&instructions);
        }

        self.write_metrics(&report.metrics(SystemTime::now()))?;
        let has_failed = report.has(self.fail_on.into()) || report.has_incomplete_scan();
        let found =
            if has_failed { "the store failed the checks" } else { "the store passed the checks" };
        super::verdict(printed, !has_failed, found)
    }

    fn examine(&self, context: &Context) -> anyhow::Result<(Connection, Report)> {
        let columns = self.scan.columns(context)?.into_iter().collect();
        let configured = context.tables()?.columns.iter().cloned().collect();
        let connection = context.connect_existing()?;

        let options =
            Options::default().timeout(connection.timeout()).scan(self.scan.options(&connection));
        let options = if self.all { options.all() } else { options };
        let options = if self.key_spellings { options.key_spellings() } else { options };

        let mut progress = progress_bar(context.printer);
        let examine =
            examine_configured(&connection.store, options, columns, configured, &mut progress);
        let report = connection.wait(examine)?;
        Ok((connection, report))
    }

    fn write_metrics(&self, metrics: &str) -> Result<(), Failure> {
        self.metrics.as_ref().map_or(Ok(()), |path| metrics_file::replace(path, metrics))
    }
}

fn print(report: &Report, connection: &Connection, context: &Context) -> Result<(), OutputError> {
    if context.printer.is_json() {
        if let Some(line) = text::not_scanned(report) {
            context.printer.note(&line);
        }
        let lines = report.findings.iter().map(|finding| json!(finding));
        return Printer::objects(lines.chain([json!(report.verdict())]));
    }

    let is_quiet = context.printer.is_quiet();
    let mut text = text::render(report, is_quiet, context.verbose > 0);
    if !is_quiet {
        text = format!("{}\n{text}", heading(report, connection));
    }
    context.printer.answer(text, &json!(null))
}

/// Describes the store. One that is too damaged to show its protection still gets its report.
fn heading(report: &Report, connection: &Connection) -> String {
    let protection = match protection::read(connection) {
        Ok(recorded) => recorded.map_or("none", protection::name),
        Err(_) => "unknown",
    };
    let location = connection.store.location();

    match report.subject.as_str() {
        "" => format!("{location}: protection {protection}"),
        subject => format!("{location}: {subject}, protection {protection}"),
    }
}
