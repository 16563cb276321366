//! `lseq explain`

mod missing;
mod text;
mod time;
mod used;

use std::path::PathBuf;

use lamport_seq::{Explained, Fate, SequenceName};
use serde_json::json;

use self::missing::Finding;
use self::used::Used;
use super::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};

/// Say who took an id, when, and why one is missing
///
/// For a range it lists the ids that were never given. With --used it lists those that are missing in an application, and
/// says of each whether it was given. It rests on records that clients write afterwards; docs/explain.md says what they
/// can't tell. Times are in UTC, by the clocks of the clients.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Exits with 0 if each id that it lists has a reason, and with 1 if one has none or was given twice.
Ids that were given twice come first, then those that are in use and were never given.

  psql -Atc 'SELECT number FROM invoices' | lseq explain invoices 5001 5400 --used -

With --json, a line for each part, and a last one:
  {\"first\":..,\"last\":..,\"increment\":..,\"count\":..,\"fate\":..,\"used\":..,
   \"clients\":[{\"client\":..,\"at\":..}],\"until\":..}
  {\"ids\":..,\"listed\":..,\"unexplained\":..}
fate is twice, given, given-among, silent, closed, stopped, skipped, passed, doubt, unrecorded or
not-reserved.")]
pub(crate) struct Args {
    /// The sequence
    name: String,
    /// The id, or the first of a range
    #[arg(allow_negative_numbers = true)]
    id: i64,
    /// The last id of the range
    #[arg(allow_negative_numbers = true)]
    last: Option<i64>,
    /// The ids that the application has, one a line; `-` is standard input
    #[arg(long, value_name = "FILE", requires = "last")]
    used: Option<PathBuf>,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let name = super::name(&self.name)?;
        let ids = [self.id, self.last.unwrap_or(self.id)];
        // First: a bad list is refused before anything is sent, and a slow one keeps no connection waiting.
        let used = self.used.as_deref().map(|file| Used::read(file, ids, context)).transpose()?;
        let client = context.connect_existing()?;
        let explained = client.wait(client.catalog().explain(&name, ids))?;
        if explained.is_empty() {
            return Err(no_id(&name, self.id, self.last).into());
        }
        let count = explained.iter().map(|part| part.ids.len()).fold(0, u64::saturating_add);
        let mut findings: Vec<_> = match (&used, self.last) {
            (Some(used), _) => explained.iter().flat_map(|part| used.compare(part)).collect(),
            (None, Some(_)) => explained.iter().filter(|part| is_listed(part)).map(all).collect(),
            (None, None) => explained.iter().map(all).collect(),
        };
        // What came twice, or will, matters more than what is missing.
        findings.sort_by_key(|finding| match finding.part.fate {
            Fate::Twice(_) => 0,
            _ if finding.is_strange() => 1,
            _ => 2,
        });
        let is_explained = findings.iter().all(Finding::is_explained);
        match print(&findings, count, self.last.is_none(), used.is_some(), context) {
            // A reader that has gone must not turn a finding into a success.
            Err(error) if !error.is_broken_pipe() => Err(error.into()),
            _ => Ok(if is_explained { Exit::Done } else { Exit::Refused }),
        }
    }
}

/// Without a list of what is used: the ids that were never given, and those that nothing is known of.
fn is_listed(part: &Explained) -> bool {
    !part.fate.may_be_given() || matches!(part.fate, Fate::Twice(_) | Fate::Silent(_))
}

fn all(part: &Explained) -> Finding {
    Finding { part: part.clone(), is_used: None }
}

fn print(
    findings: &[Finding],
    count: u64,
    is_one: bool,
    has_list: bool,
    context: &Context,
) -> Result<(), OutputError> {
    if context.printer.is_json() {
        let listed: u64 = findings.iter().map(|finding| finding.part.ids.len()).sum();
        let unexplained = findings.iter().filter(|finding| !finding.is_explained());
        let unexplained: u64 = unexplained.map(|finding| finding.part.ids.len()).sum();
        let end = json!({ "ids": count, "listed": listed, "unexplained": unexplained });
        let lines = findings.iter().map(text::object).chain([end]);
        return Printer::lines(
            &lines.map(|object| format!("{object}\n")).collect::<Vec<_>>().concat(),
        );
    }
    let text =
        if is_one { text::sentences(findings) } else { text::table(findings, count, has_list) };
    context.printer.answer(text, &json!(null))
}

fn no_id(name: &SequenceName, first: i64, last: Option<i64>) -> Failure {
    let ids = match last {
        Some(last) => format!("no id of {name} lies between {first} and {last}"),
        None => format!("{first} is no id of {name}"),
    };
    Failure::refused(ids).hint(format!(
        "`lseq status {}` shows where it starts and how it counts",
        name.shell_argument()
    ))
}
