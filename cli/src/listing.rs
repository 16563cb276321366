//! Paginated output shared by `lseq list` and `lseq lease list`.

use lamport_seq::__private::text::{visible, visible_name};
use lamport_seq::{Catalog, Error, SequenceName};
use serde_json::{Value, json};

use crate::connection::Connection;
use crate::context::Context;
use crate::printer::Printer;

const PAGE_SIZE: u32 = 500;

/// A name and either its item or the reason why the row is corrupt.
pub(crate) type Row<L> = (SequenceName, Result<L, String>);

/// An item that can be listed.
pub(crate) trait Listed: Sized {
    /// The JSON key for the item's name.
    const KIND: &'static str;
    /// The table header. Names come last, so long names on later pages keep the columns aligned.
    const HEADING: &'static str;
    /// Placeholder columns for a corrupt row.
    const CORRUPT: &'static str;

    async fn page(
        catalog: &Catalog,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Row<Self>>, Error>;

    /// Returns the damaged items that no page contains. They are listed last.
    async fn missing(_catalog: &Catalog) -> Result<Vec<Row<Self>>, Error> {
        Ok(Vec::new())
    }

    /// Returns whether evidence contradicts the item.
    fn is_behind(&self) -> bool {
        false
    }

    fn columns(&self) -> String;

    fn object(&self) -> Value;
}

/// The numbers of listed items that need attention.
#[derive(Default)]
pub(crate) struct Problems {
    pub(crate) corrupt: u64,
    pub(crate) behind: Vec<SequenceName>,
}

/// Prints up to `limit` items whose names start with `prefix`, one page at a time. Returns which of
/// them have lost writes, and how many are corrupt.
pub(crate) fn print<L: Listed>(
    context: &Context,
    connection: &Connection,
    prefix: &str,
    limit: u64,
) -> anyhow::Result<Problems> {
    let is_json = context.printer.is_json();
    let mut catalog = connection.catalog();
    let mut after: Option<SequenceName> = None;
    let mut printed = 0;
    let mut problems = Problems::default();
    let mut has_more_rows = true;

    loop {
        // When the stored rows run out, one final page lists the items whose rows are missing.
        let is_last = !has_more_rows;
        let page = if has_more_rows {
            connection.wait(L::page(&catalog, after.as_ref(), PAGE_SIZE))?
        } else {
            connection.wait(L::missing(&catalog))?
        };
        has_more_rows = page.len() >= PAGE_SIZE as usize;
        after = page.last().map(|(name, _)| name.clone());

        let mut lines = String::new();
        for (name, row) in page.iter().filter(|(name, _)| name.as_str().starts_with(prefix)) {
            if printed == limit {
                break;
            }
            if printed == 0 && !is_json {
                lines = Printer::heading(L::HEADING) + "\n";
            }
            lines += &line(name, row, is_json);
            printed += 1;

            problems.corrupt += u64::from(row.is_err());
            if row.as_ref().is_ok_and(L::is_behind) {
                problems.behind.push(name.clone());
            }
        }
        Printer::lines(&lines)?;

        if is_last || printed == limit {
            return Ok(problems);
        }
        // The first page had only the time left after connecting. Later ones get the whole timeout.
        catalog = catalog.timeout(connection.timeout());
    }
}

fn line<L: Listed>(name: &SequenceName, row: &Result<L, String>, is_json: bool) -> String {
    let shown = visible_name(name.as_str());
    match row {
        Ok(listed) if is_json => format!("{}\n", listed.object()),
        Ok(listed) => format!("{}  {shown}\n", listed.columns()),
        Err(problem) if is_json => {
            let object = json!({ (L::KIND): name.as_str(), "corrupt": problem });
            format!("{object}\n")
        }
        Err(problem) => format!("{}  {shown}: {}\n", L::CORRUPT, visible(problem)),
    }
}
