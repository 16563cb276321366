//! `lseq list`

use lamport_seq::__private::{Suggestion, admin};
use lamport_seq::{Catalog, Error, SequenceInfo, SequenceName};
use serde_json::Value;

use super::status;
use crate::connection::Connection;
use crate::context::Context;
use crate::failure::Failure;
use crate::listing::{self, Listed, Problems, Row};
use crate::lost_writes;

/// List sequences
///
/// Lists all sequences, including dropped ones, in store order. See `lseq status --help` for USED
/// and FULL. Sequences whose row is invalid or missing are shown as corrupt, and those that have
/// lost writes as behind. Both cause exit code 1. A per-key sequence appears once; `lseq keys`
/// lists its keys.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq list --prefix order

With --json:
One object per sequence, as `lseq status NAME` prints, or {"sequence":..,"corrupt":..}."#)]
pub(crate) struct Args {
    /// List only sequences whose names start with this prefix
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
    /// Stop after this many sequences
    #[arg(long, value_name = "N")]
    #[arg(value_parser = super::count, allow_negative_numbers = true)]
    limit: Option<u64>,
}

impl Args {
    /// Prints the sequences, and then fails if any is corrupt or has lost writes.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let prefix = self.prefix.unwrap_or_default();
        let limit = self.limit.unwrap_or(u64::MAX);
        let connection = context.connect_to_read()?;
        let Problems { corrupt, behind } =
            listing::print::<SequenceInfo>(context, &connection, &prefix, limit)?;

        let subject = |count| {
            if count == 1 { "1 sequence is".to_owned() } else { format!("{count} sequences are") }
        };
        if corrupt > 0 {
            let hint = format!(
                "run {} for recovery steps, and see docs/guides/operations.md",
                Suggestion::Status("NAME")
            );
            return Err(Failure::refused(format!("{} corrupt", subject(corrupt)))
                .hint(hint)
                .into());
        }

        // Restoring a backup removes the rows of sequences that were created after it, so only
        // their watermarks reveal them. Look for those if the whole store was listed.
        let is_complete = prefix.is_empty() && self.limit.is_none();
        let lost = if is_complete { list_lost(&connection)? } else { Vec::new() };
        let affected = (behind.len() + lost.len()) as u64;
        if affected > 0 {
            let example =
                lost.first().map(|name| format!("; only a watermark is left of `{name}`"));
            let message = format!(
                "{} affected by lost writes{}",
                subject(affected),
                example.unwrap_or_default()
            );
            return Err(Failure::refused(message)
                .hint(lost_writes::hint_for_all(&connection, behind.iter().chain(&lost)))
                .into());
        }

        // Finding no lost writes proves nothing if a watermark location is missing.
        lost_writes::check_locations(&connection)?;
        Ok(())
    }
}

/// Returns the sequences of which only a watermark is left.
fn list_lost(connection: &Connection) -> Result<Vec<SequenceName>, Error> {
    let catalog = connection.client().catalog();
    connection.wait(admin::list_lost(&catalog))
}

impl Listed for SequenceInfo {
    const KIND: &str = "sequence";
    const HEADING: &str =
        "               VALUE            REMAINING      USED      FULL  STATE    NAME";
    const CORRUPT: &str = "                   -                    -         -         -  corrupt";

    async fn page(
        catalog: &Catalog,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Row<Self>>, Error> {
        let page = catalog.list(after, limit).await?.into_iter().map(|row| match row {
            Ok(info) => (info.name.clone(), Ok(info)),
            Err(corrupt) => (corrupt.name, Err(corrupt.problem)),
        });
        Ok(page.collect())
    }

    async fn missing(catalog: &Catalog) -> Result<Vec<Row<Self>>, Error> {
        let lacking = |names: Vec<SequenceName>, part: &'static str| {
            names.into_iter().map(move |name| (name, Err(format!("its {part} is missing"))))
        };
        let without_row = lacking(catalog.list_missing().await?, "row");
        Ok(without_row
            .chain(lacking(admin::list_omitted(catalog).await?, "creation record"))
            .collect())
    }

    fn is_behind(&self) -> bool {
        self.rollback.is_some()
    }

    fn columns(&self) -> String {
        let state = match self {
            Self { rollback: Some(_), .. } => "behind",
            Self { retired: true, .. } => "dropped",
            _ => "-",
        };
        if self.per_key {
            return format!("{:>20} {:>20} {:>9} {:>9}  {state:<7}", "per-key", "-", "-", "-");
        }

        let value = self.timestamp.value;
        let remaining = self.remaining();
        let used = status::usage(self);
        format!("{value:>20} {remaining:>20} {used:>9} {:>9}  {state:<7}", status::fullness(self))
    }

    fn object(&self) -> Value {
        status::object(self)
    }
}
