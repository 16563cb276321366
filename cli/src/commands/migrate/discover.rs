//! `lseq migrate discover`

use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use lamport_seq_migrate::{Discover, Discovery, Plan, Planned, Scope, discover, extend};
use serde_json::json;

use super::{Context, Outcome, SourceArgs};
use crate::duration;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::Printer;

/// Find every column that takes ids, and write a plan
///
/// Reads the catalogue, every counter and the largest id of every column, in transactions that are read only. Changes
/// nothing. The first id of each new sequence lies beyond the larger of the two, with room for what the source gives
/// until the cut-over.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
What can't be read, or can't go on, is named, stands in the plan as MISSING, and makes it exit
with 1; all else is in the plan.
With --json: {\"sequence\":..,\"source\":..,\"furthest\":..,\"start_value\":..,\"remarks\":[..]} for each
sequence; the plan itself is written with -o only.")]
pub(crate) struct Args {
    #[command(flatten)]
    source: SourceArgs,
    /// Only this schema; can be given several times
    #[arg(long = "schema", value_name = "NAME")]
    schemas: Vec<String>,
    /// Only this table, as NAME or SCHEMA.NAME; can be given several times
    #[arg(long = "table", value_name = "NAME")]
    tables: Vec<String>,
    /// How many more ids the source may give [default: a million or 30 days, at most 1 % of what the column holds]
    #[arg(long, value_name = "N", allow_negative_numbers = true)]
    head_room: Option<u64>,
    /// For how long the source is watched to tell its pace; not at all with --head-room
    #[arg(long, value_name = "TIME", default_value = "5s", value_parser = duration::parse)]
    measure: Duration,
    /// Write the plan to this file, which must not be there yet, instead of standard output
    #[arg(short, long, value_name = "FILE")]
    output: Option<PathBuf>,
    /// Add what this plan doesn't know yet, as a table that is new, and leave all else in it as it is
    ///
    /// Made for the time in which both sides give ids. `seed` and `fence` see to the new sequences afterwards.
    #[arg(long, value_name = "PLAN", conflicts_with_all = ["output", "schemas", "tables"])]
    add_to: Option<PathBuf>,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let printer = context.printer;
        if let Some(file) = &self.output {
            check_free(file)?;
        }
        let mut plan = match &self.add_to {
            Some(file) => Some(Plan::read(file, context.timeout()?)?),
            None => None,
        };
        let (mut source, runner) = self.source.connect(context)?;
        let scope = Scope { schemas: self.schemas, tables: self.tables, ignored: Vec::new() };
        let options = Discover { scope, head_room: self.head_room, measure: self.measure };
        let discovery = match &mut plan {
            Some(plan) => runner.wait(extend(plan, &mut source, &options))?,
            None => runner.wait(discover(&mut source, options))?,
        };
        if let Some(file) = &self.output {
            discovery.write(file).map_err(|error| unwritable(file, error))?;
        }
        let is_written = self.output.is_some() || plan.is_some();
        let mut outcome = Outcome::new(printer, is_written);
        if is_written || printer.is_json() {
            show(&discovery, &mut outcome);
        } else {
            outcome.print(|| Printer::lines(&discovery.to_toml()));
        }
        for hidden in &discovery.hidden {
            printer.warning(hidden);
        }
        for problem in discovery.missing() {
            outcome.error(problem);
        }
        outcome.exit(
            "missing in the plan",
            "mend what the errors say and discover again, or see to those by hand",
        )
    }
}

fn show(discovery: &Discovery, outcome: &mut Outcome) {
    for (planned, remarks) in discovery.plan.sequences.iter().zip(discovery.remarks()) {
        let Planned { name, definition, furthest, supply, .. } = planned;
        let start = definition.start_value();
        let object = json!({
            "sequence": name.as_str(),
            "source": supply.to_string(),
            "furthest": furthest,
            "start_value": start,
            "remarks": remarks,
        });
        let text = format!("{name}: starts at {start}, {supply} has come to {furthest}");
        outcome.answer(text, &object);
    }
}

fn check_free(file: &Path) -> Result<(), Failure> {
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty());
    let is_taken = folder.unwrap_or(Path::new(".")).metadata().and_then(|_| file.try_exists());
    match is_taken {
        Ok(false) => Ok(()),
        Ok(true) => Err(Failure::refused(format!("{} is there already", file.display())).hint(
            "nothing was written: a plan may have been edited, so it is never replaced; name another file",
        )),
        Err(error) => Err(unwritable(file, error)),
    }
}

fn unwritable(file: &Path, error: io::Error) -> Failure {
    Failure::refused(format!("can't write {}", file.display()))
        .source(error)
        .hint("nothing was written: -o names a new file in a folder that is there")
}
