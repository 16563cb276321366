//! `lseq import`

use std::path::PathBuf;

use anyhow::Context as _;
use lamport_seq::__private::recovery::{KeyAdvance, KeyChange, KeyReport, KeyValues};
use lamport_seq::{Advance, KeyCatalog};
use serde_json::json;

use crate::connection::Connection;
use crate::context::Context;
use crate::exit::Exit;
use crate::failure::Failure;
use crate::key_list::{Entry, KeyFile, KeyListArgs};
use crate::{definition, key_report};

const RESUME: &str = "resolve the problem and run the command again; no key moves twice";

/// Import counters into a per-key sequence from a CSV file
///
/// Each line has a key and the last ID issued for it, such as `acme,41`; a header is optional. The
/// whole file is validated before anything is written. Keys only move forward, and a repeated key
/// gets its furthest value. To resume an interrupted import, run the same command again.
///
/// A file that could mean something else is refused, and the error names the option that settles
/// it. docs/guides/import.md has commands that export counters from common databases.
///
/// Stop the system that issued these IDs first, and do not use the keys until the import ends.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq import invoices counters.csv --dry-run

With --json:
  {"sequence":..,"changed":..,"dry_run":..,"total":..,"missing":..,"behind":..,"failed":..,
  "examples":[{"key":..,"before":..,"evidence":..,"after":..}],"errors":[..]}.
The missing keys are created and those behind are advanced. Both lists have at most 10 entries."#)]
pub(crate) struct Args {
    /// Per-key sequence name
    name: String,
    /// CSV file of keys and their last IDs; `-` reads standard input
    file: PathBuf,
    /// Show the result without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Confirm irreversibly skipping more than a million IDs and 1% of those remaining for a key
    #[arg(long)]
    yes: bool,
    /// Number of keys to import in parallel
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(1..))]
    #[arg(default_value_t = KeyAdvance::DEFAULT_CONCURRENCY)]
    concurrency: u8,
    #[command(flatten)]
    list: KeyListArgs,
}

impl Args {
    /// Validates a whole key list, and then advances each key to its listed value.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let name = super::name(&self.name)?;
        let file = KeyFile::open(&self.file, context.timeout()?)?;

        let connection = context.connect()?;
        let catalog = connection.client().catalog();
        let parent = connection.wait(connection.catalog().get(&name))?;
        let keys = connection.wait(catalog.keys(&name))?;
        let (mut values, rows) = self.validate(file, context, &connection, &keys)?;

        // Lift the limit on how far a key may jump, which `validate` has already applied (S12).
        let options = KeyAdvance::default().max_jump(u64::MAX).concurrency(self.concurrency);
        let options = options.dry_run(self.dry_run);
        let progress = key_report::progress_bar(context.printer);
        let report = match connection.wait(values.advance(&keys, options, progress)) {
            Err(error) if !self.dry_run => {
                let is_transient = error.is_retryable() || error.is_unknown();
                let exit = if is_transient { Exit::Unknown } else { Exit::Refused };
                let failure = Failure::new(exit, "the import stopped and may be partial");
                return Err(failure.source(error).hint(RESUME).into());
            }
            result => result?,
        };
        // If the table was truncated meanwhile, imported keys are lost. The sequence's own row is
        // then gone or replaced too, which this detects.
        super::check_parent(&connection, &parent)?;
        if !self.dry_run {
            // Tell running servers to check the sequence again.
            connection.wait(keys.notify());
        }

        let printed = self.print(context, &report);
        self.print_notes(context, &report, rows);
        if !self.dry_run {
            super::warn_if_not_notified(context, &catalog);
        }

        if report.failed > 0 {
            let message = format!("{} of {} keys cannot be imported", report.failed, report.total);
            return Err(Failure::refused(message).hint(RESUME).into());
        }
        printed
    }

    /// Reads the whole file, and checks each value against the sequence's definition. Also returns
    /// the number of rows.
    fn validate(
        &self,
        file: KeyFile,
        context: &Context,
        connection: &Connection,
        keys: &KeyCatalog,
    ) -> anyhow::Result<(KeyValues, u64)> {
        let mut values = KeyValues::new(keys.definition())?;
        let format = self.list.format(&self.name, keys.definition());

        let mut rows = 0;
        file.read(format, context.printer, &mut |Entry { key, value, .. }| {
            rows += 1;
            values.add(key, *value)?;
            if !self.yes && values.is_far_from_start(*value) {
                // The jump is still small if the key has come most of the way.
                connection.wait(keys.advance(key.as_str(), Advance::above(*value).dry_run()))?;
            }
            Ok(())
        })
        .context("nothing was imported")?;
        Ok((values, rows))
    }

    fn print(&self, context: &Context, report: &KeyReport) -> anyhow::Result<()> {
        let KeyReport { total, missing, behind, failed, .. } = *report;
        let name = &self.name;
        let unchanged = total - missing - behind - failed;

        let mut lines = vec![if self.dry_run {
            format!("{name}: {missing} to create, {behind} to advance, {unchanged} unchanged")
        } else {
            format!("{name}: {missing} created, {behind} advanced, {unchanged} unchanged")
        }];
        if self.dry_run {
            lines.extend(key_report::examples(report));
        }
        lines.extend(report.errors.iter().map(|error| format!("failed: {error}")));

        let changed = !self.dry_run && report.outdated() > 0;
        let object = json!({ "sequence": name, "changed": changed, "dry_run": self.dry_run });
        let object = definition::merge([object, key_report::object(report)]);
        super::check_output(context.printer.answer(lines.join("\n  "), &object), changed)
    }

    fn print_notes(&self, context: &Context, report: &KeyReport, rows: u64) {
        let printer = context.printer;
        if rows > report.total {
            let merged = "a repeated key gets its furthest value";
            printer.note(&format!("{rows} rows, {} distinct: {merged}", report.total));
        }

        if self.dry_run {
            printer.note("nothing was changed: this was a dry run");
        } else if let Some(KeyChange { key, after, .. }) = report.examples.first() {
            printer.note(&format!("for example, `{}:{key}` is now at {after}", self.name));
        }
    }
}
