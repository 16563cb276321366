//! `lseq list`

use lamport_seq::{Catalog, Error, SequenceInfo, SequenceName};
use serde_json::Value;

use super::status;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::listing::{self, Listed, Row};

/// List sequences
///
/// Lists all sequences, including dropped ones, in store order. See `lseq status --help` for USED
/// and FULL. Sequences whose row is invalid or missing are shown as corrupt and cause exit code 1.
/// A per-key sequence appears once; `lseq keys` lists its keys.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"With --json:
One object per sequence, as `lseq status` prints, or {"sequence":..,"corrupt":..}."#)]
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
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let (prefix, limit) = (self.prefix.unwrap_or_default(), self.limit.unwrap_or(u64::MAX));
        let message = match listing::print::<SequenceInfo>(context, &prefix, limit)? {
            0 => return Ok(Exit::Done),
            1 => "1 sequence is corrupt".to_owned(),
            corrupt => format!("{corrupt} sequences are corrupt"),
        };
        let hint = "run `lseq status NAME` for recovery steps, and see docs/operations.md";
        Err(Failure::refused(message).hint(hint).into())
    }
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

    async fn missing(catalog: &Catalog) -> Result<Vec<SequenceName>, Error> {
        catalog.list_missing().await
    }

    fn columns(&self) -> String {
        let (value, remaining, used) =
            (self.timestamp.value, self.remaining(), status::usage(self));
        let state = if self.retired { "dropped" } else { "-" };
        if self.per_key {
            return format!("{:>20} {:>20} {:>9} {:>9}  {state:<7}", "per-key", "-", "-", "-");
        }
        format!("{value:>20} {remaining:>20} {used:>9} {:>9}  {state:<7}", status::fullness(self))
    }

    fn object(&self) -> Value {
        status::object(self)
    }
}
