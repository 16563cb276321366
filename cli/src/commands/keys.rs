//! `lseq keys`

use lamport_seq::__private::admin;
use lamport_seq::__private::recovery::{KeyChange, read_evidence};
use lamport_seq::{CorruptSequence, Key, SequenceInfo, SequenceName};
use serde_json::json;

use crate::connection::Connection;
use crate::context::Context;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::{key_list, lost_writes, target};

/// List the keys of a per-key sequence as CSV
///
/// Prints each used key and its last value in store order, in the format that `lseq import` reads.
/// Scans all rows of the store, and also works on a dropped sequence. The list is not a snapshot,
/// and is complete only if the command exits with 0, which it does not if a key has lost writes.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq keys invoices --limit 10

With --json:
  {"sequence":..,"key":..,"value":..} for each key, or {"sequence":..,"key":..,"corrupt":..}."#)]
pub(crate) struct Args {
    /// Per-key sequence name
    name: String,
    /// List only keys that start with this prefix
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Stop after this many keys
    #[arg(long, value_name = "N")]
    #[arg(value_parser = super::count, allow_negative_numbers = true)]
    limit: Option<u64>,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let result = self.list(context);
        if result.is_err() && !context.printer.is_json() {
            // A partial list must not pass for a complete one in a pipe or a backup.
            drop(Printer::lines(&format!("{}\n", key_list::INCOMPLETE)));
        }
        result
    }

    fn list(&self, context: &Context) -> anyhow::Result<()> {
        let name = super::name(&self.name)?;
        let connection = context.connect()?;
        let parent = connection.wait(admin::inspect(&connection.catalog(), &name))?;
        let corrupt = self.print_keys(context, &connection, &parent)?;

        super::check_parent(&connection, &parent)?;
        lost_writes::check(&connection, &parent)?;
        if corrupt > 0 {
            let hint = "pass --json to see the problems, and see docs/guides/operations.md";
            return Err(Failure::refused(format!("corrupt keys: {corrupt}")).hint(hint).into());
        }
        check_watermarks(&connection, &name)
    }

    /// Prints the selected keys, and returns how many of them are corrupt.
    fn print_keys(
        &self,
        context: &Context,
        connection: &Connection,
        parent: &SequenceInfo,
    ) -> anyhow::Result<u64> {
        let mut scan = target::read_keys(connection, parent)?.scan();
        let is_json = context.printer.is_json();
        if !is_json {
            Printer::lines(key_list::HEADER)?;
        }

        let prefix = self.prefix.as_deref().unwrap_or("");
        let mut left = self.limit.unwrap_or(u64::MAX);
        let mut corrupt = 0;
        while left > 0
            && let Some(page) = connection.wait(scan.next_page())?
        {
            let selected = page.into_iter().filter(|(key, _)| key.as_str().starts_with(prefix));
            let mut lines = String::new();
            for (key, row) in selected.take(usize::try_from(left).unwrap_or(usize::MAX)) {
                left -= 1;
                corrupt += u64::from(row.is_err());
                let value = row.map(|info| info.timestamp.value);
                lines += &self.line(&key, value, is_json);
            }
            Printer::lines(&lines)?;
        }
        Ok(corrupt)
    }

    fn line(&self, key: &Key, value: Result<i64, CorruptSequence>, is_json: bool) -> String {
        let (field, content) = match value {
            Ok(value) if is_json => ("value", json!(value)),
            Err(row) if is_json => ("corrupt", json!(row.problem)),
            Ok(value) => return key_list::line(key, value),
            Err(_) => return key_list::line(key, "corrupt"),
        };
        format!("{}\n", json!({ "sequence": self.name, "key": key.as_str(), field: content }))
    }
}

/// Fails if a key is behind its watermarks. This also finds the keys that have lost their row,
/// which the listing cannot show.
fn check_watermarks(connection: &Connection, name: &SequenceName) -> anyhow::Result<()> {
    let catalog = connection.client().catalog();
    let mut evidence = connection.wait(read_evidence(&catalog, name))?;
    let compared = connection.wait(admin::compare_keys(&catalog, &mut evidence))?;

    if let Some(KeyChange { key, evidence: reached, .. }) = compared.examples.first() {
        let message = format!(
            "sequence `{name}` has lost writes: {} of its keys are missing or behind, such as \
             `{key}`, which had reached {reached}",
            compared.outdated()
        );
        return Err(Failure::refused(message).hint(lost_writes::hint_for(&evidence)).into());
    }

    if let Some(problem) = compared.errors.first() {
        let message = format!(
            "the list may be incomplete: {} of the keys of `{name}` cannot be compared with their \
             watermarks, including: {problem}",
            compared.failed
        );
        return Err(Failure::refused(message).hint(lost_writes::hint()).into());
    }
    Ok(())
}
