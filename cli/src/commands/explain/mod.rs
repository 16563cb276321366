//! `lseq explain`

mod finding;
mod text;
mod time;
mod used;

use std::path::PathBuf;

use lamport_seq::__private::{Suggestion, admin};
use lamport_seq::{Explained, IdStatus, SequenceName};
use serde_json::json;

use self::finding::Finding;
use self::used::Used;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::printer::{OutputError, Printer};
use crate::store_options;
use crate::target::Target;

/// Show which client issued an ID and when, or why it is missing
///
/// For a range, lists the IDs that were never issued. With --used, lists the IDs that the
/// application lacks and whether each was issued. The report relies on best-effort records written
/// by clients; see docs/guides/explain.md for its limits. Times are in UTC, from the clients'
/// clocks.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq explain orders 1  Show who issued ID 1

Exits with 0 if every listed ID is explained, and with 1 if any is unexplained or duplicated.
Duplicates are listed first, followed by IDs that are in use but were never issued.

  psql -Atc 'SELECT number FROM invoices' | lseq explain invoices 5001 5400 --used -

With --json, one line per range and a summary line:
  {\"first\":..,\"last\":..,\"increment\":..,\"count\":..,\"fate\":..,\"used\":..,
   \"clients\":[{\"client\":..,\"at\":..}],\"until\":..,\"uses\":..}
  {\"ids\":..,\"listed\":..,\"unexplained\":..}
fate is twice, given, given-among, silent, closed, stopped, skipped, passed, doubt, unrecorded or
not-reserved. uses is how often each ID occurs in the --used list.")]
pub(crate) struct Args {
    /// Sequence name
    name: String,
    /// The ID to explain, or the first ID of a range
    #[arg(allow_negative_numbers = true)]
    id: i64,
    /// The last ID of the range
    #[arg(allow_negative_numbers = true)]
    last: Option<i64>,
    /// File with the IDs that the application uses, one per line; `-` reads standard input. The
    /// limits are 256 MiB, and 10 million IDs and 1 million gaps within the range
    #[arg(long, value_name = "FILE", requires = "last")]
    used: Option<PathBuf>,
}

impl Args {
    /// Prints what happened to an ID or a range of IDs, according to the reservation records. Exits
    /// with a failure code if any of them is not accounted for.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let name = super::name(&self.name)?;
        let ids = [self.id, self.last.unwrap_or(self.id)];
        // Read the list before connecting: it may be invalid or slow to arrive.
        let used = self.used.as_deref().map(|file| Used::read(file, ids, context)).transpose()?;

        let connection = context.connect_existing()?;
        // The name may turn out to be a key, written as `sequence:key`.
        let Target { name, key } =
            connection.wait(Target { name, key: None }.resolve(&connection.catalog()))?;
        if key.is_some() || connection.wait(admin::inspect(&connection.catalog(), &name))?.per_key {
            let message = format!("`{name}` is a per-key sequence, which keeps no records");
            let hint = format!("{} shows each key's last ID", Suggestion::Keys(name.as_str()));
            return Err(Failure::refused(message).hint(hint).into());
        }

        let explained = connection.wait(connection.catalog().explain(&name, ids))?;
        if explained.is_empty() {
            return Err(no_id(&name, self.id, self.last).into());
        }

        if let Some(used) = &used {
            used.check_size(&explained)?;
        }

        let count = explained.iter().map(|part| part.ids.len()).fold(0, u64::saturating_add);
        let findings = self.findings(&explained, used.as_ref());
        let is_explained = findings.iter().all(Finding::is_explained);
        match print(&self, &findings, count, context.printer) {
            // A closed pipe must not turn a finding into a success.
            Err(error) if !error.is_broken_pipe() => Err(error.into()),
            _ => Ok(if is_explained { Exit::Done } else { Exit::Refused }),
        }
    }

    /// Returns the rows of the report, with the most serious first.
    fn findings(&self, explained: &[Explained], used: Option<&Used>) -> Vec<Finding> {
        let is_single_id = self.last.is_none();
        let mut findings = Vec::new();
        for part in explained {
            if let Some(used) = used {
                findings.extend(used.compare(part));
            } else if is_single_id || is_listed(part) {
                findings.push(Finding { part: part.clone(), uses: None });
            }
        }

        // Actual and imminent duplicates matter more than gaps.
        findings.sort_by_key(|finding| match finding.part.fate {
            IdStatus::Twice(_) => 0,
            _ if finding.is_repeated() => 1,
            _ if finding.is_unexpected() => 2,
            _ => 3,
        });
        findings
    }
}

/// Selects the ranges to list without `--used`: those not known to be issued exactly once.
fn is_listed(part: &Explained) -> bool {
    !part.fate.may_be_given() || matches!(part.fate, IdStatus::Twice(_) | IdStatus::Silent(_))
}

fn print(
    args: &Args,
    findings: &[Finding],
    count: u64,
    printer: Printer,
) -> Result<(), OutputError> {
    if printer.is_json() {
        let listed: u64 = findings.iter().map(|finding| finding.part.ids.len()).sum();
        let unexplained = findings.iter().filter(|finding| !finding.is_explained());
        let unexplained: u64 = unexplained.map(|finding| finding.part.ids.len()).sum();
        let end = json!({ "ids": count, "listed": listed, "unexplained": unexplained });
        return Printer::objects(findings.iter().map(text::object).chain([end]));
    }

    let text = match args.last {
        None => text::sentences(findings),
        Some(_) => text::table(findings, count, args.used.is_some()),
    };
    printer.answer(store_options::add_to(&text), &json!(null))
}

fn no_id(name: &SequenceName, first: i64, last: Option<i64>) -> Failure {
    let ids = match last {
        Some(last) => format!("{name} has no IDs between {first} and {last}"),
        None => format!("{first} is not an ID of {name}"),
    };
    Failure::refused(ids)
        .hint(format!("{} shows its bounds and increment", Suggestion::Status(name.as_str())))
}
