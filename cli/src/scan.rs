//! Options for scanning application data, shared by `lseq doctor` and `lseq recover`.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use clap::{ArgGroup, ValueEnum, value_parser};
use lamport_seq::__private::cql::scan::{Column, ScanOptions, ScanProgress};
use lamport_seq::SequenceName;
use lamport_seq::store::cql::scylla::statement::Consistency;

use crate::connection::Connection;
use crate::context::Context;
use crate::failure::Failure;
use crate::printer::Printer;
use crate::progress::Progress;

/// How often a scan reports its progress if it cannot draw a bar.
const REPORT_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Debug, clap::Args)]
#[command(group = ArgGroup::new("scanning").multiple(true))]
pub(crate) struct ScanArgs {
    /// Scan the columns listed under `[columns]` in the configuration file for their IDs
    #[arg(long, group = "scanning")]
    scan: bool,
    /// Scan a column that stores a sequence's IDs, such as orders=shop.orders.id; can be repeated
    ///
    /// For a per-key sequence, append the key columns: invoices=shop.invoices.number:tenant:year.
    #[arg(long, value_name = "SEQUENCE=COLUMN", value_parser = parse_column, group = "scanning")]
    column: Vec<(SequenceName, Column)>,
    /// Scan at most this many rows per second; 0 removes the limit
    #[arg(long, value_name = "ROWS", requires = "scanning")]
    #[arg(default_value_t = ScanOptions::DEFAULT_RATE, hide_short_help = true)]
    scan_rate: u32,
    /// Scan this many token ranges in parallel
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..), requires = "scanning")]
    #[arg(default_value_t = ScanOptions::DEFAULT_CONCURRENCY, hide_short_help = true)]
    scan_concurrency: u8,
    /// Scan at this consistency level
    #[arg(long, value_name = "LEVEL", value_enum, default_value_t, requires = "scanning")]
    #[arg(hide_short_help = true)]
    scan_consistency: ScanConsistency,
}

#[derive(Clone, Copy, Debug, Default, ValueEnum)]
enum ScanConsistency {
    /// Finds rows that any replica has
    #[default]
    All,
    /// Works with a node down, but can miss rows that only a minority of replicas has
    Quorum,
}

impl ScanArgs {
    /// Returns the columns to scan, which is none unless a scan was requested.
    pub(crate) fn columns(
        &self,
        context: &Context,
    ) -> Result<BTreeSet<(SequenceName, Column)>, Failure> {
        let mut columns: BTreeSet<_> = self.column.iter().cloned().collect();
        if self.scan {
            columns.extend(context.tables()?.columns.iter().cloned());
            if columns.is_empty() {
                return Err(Failure::usage("--scan has no columns to scan").hint(
                    "add a line such as orders = \"shop.orders.id\" under [columns] in the \
                     configuration file, or pass --column orders=shop.orders.id",
                ));
            }
        }
        Ok(columns)
    }

    pub(crate) fn options(&self, connection: &Connection) -> ScanOptions {
        let consistency = match self.scan_consistency {
            ScanConsistency::All => Consistency::All,
            ScanConsistency::Quorum => Consistency::Quorum,
        };
        ScanOptions::default()
            .rate(self.scan_rate)
            .concurrency(self.scan_concurrency)
            .consistency(consistency)
            .timeout(connection.timeout())
    }
}

/// Returns a callback that draws a progress bar until it is dropped. Without a terminal, it prints
/// notes instead.
pub(crate) fn progress_bar(printer: Printer) -> impl FnMut(ScanProgress<'_>) + Send {
    let mut bar = Progress::new(printer, "{bar:32} {percent}% of {msg}, {eta} left");
    let mut reported = Instant::now();

    move |ScanProgress { column, done, total, rows, .. }| {
        bar.update(done, total, format!("{column}, {rows} rows"));
        if !bar.is_enabled() && reported.elapsed() >= REPORT_INTERVAL {
            printer.note(&format!("scanning {column}: {}%, {rows} rows", done * 100 / total));
            reported = Instant::now();
        }
    }
}

/// Parses `SEQUENCE=KEYSPACE.TABLE.COLUMN`. Both sides may contain `=`.
fn parse_column(text: &str) -> Result<(SequenceName, Column), String> {
    let split = |(at, _)| Some((&text[..at], text[at + 1..].parse().ok()?));
    let (name, column) = text
        .match_indices('=')
        .find_map(split)
        .ok_or("expected SEQUENCE=KEYSPACE.TABLE.COLUMN, such as orders=shop.orders.id")?;
    Ok((SequenceName::new(name).map_err(|error| error.to_string())?, column))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_names_may_contain_an_equals_sign() {
        let (name, column) = parse_column("a=b=shop.orders.\"c=d\"").unwrap();
        assert_eq!((name.as_str(), column), ("a=b", Column::new("shop", "orders", "c=d")));
    }
}
