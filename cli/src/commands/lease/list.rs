//! `lseq lease list`

use lamport_seq::__private::text::visible;
use lamport_seq::{Catalog, Error, LeaseInfo, SequenceName};
use serde_json::Value;

use super::status;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::listing::{self, Listed, Row};

/// List leases
///
/// Leases appear in store order. A released lease remains listed for 30 days.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"With --json:
One object per lease, as `lseq lease status` prints, or {"lease":..,"corrupt":..}."#)]
pub(crate) struct Args {
    /// List only leases whose names start with this prefix
    #[arg(long, value_name = "TEXT")]
    prefix: Option<String>,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let connection = context.connect_to_read()?;
        let prefix = self.prefix.unwrap_or_default();

        let corrupt = listing::print::<LeaseInfo>(context, &connection, &prefix, u64::MAX)?.corrupt;
        if corrupt == 0 {
            return Ok(Exit::Done);
        }
        let hint = "find out which program modified these rows, then delete them";
        Err(Failure::refused(format!("corrupt lease rows: {corrupt}")).hint(hint).into())
    }
}

impl Listed for LeaseInfo {
    const KIND: &str = "lease";
    const HEADING: &str = "STATE            TOKEN  HOLDER                          NAME";
    const CORRUPT: &str = "corrupt              -  -                             ";

    async fn page(
        catalog: &Catalog,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Row<Self>>, Error> {
        let page = catalog.leases(after, limit).await?.into_iter().map(|row| match row {
            Ok(info) => (info.name.clone(), Ok(info)),
            Err(corrupt) => (corrupt.name, Err(corrupt.problem)),
        });
        Ok(page.collect())
    }

    fn columns(&self) -> String {
        let state = status::state(self);
        let token = self.fencing_token;
        let holder = if self.ttl.is_some() { visible(&self.holder) } else { "-".into() };
        format!("{state:<7} {token:>14}  {holder:<30}")
    }

    fn object(&self) -> Value {
        status::object(self)
    }
}
