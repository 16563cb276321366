//! `lseq alter`

use lamport_seq::__private::admin::{self, Widening, WideningReport};
use lamport_seq::{Catalog, Definition, Error, SequenceName};
use serde_json::json;

use crate::connection::Connection;
use crate::context::Context;
use crate::definition::Column;
use crate::printer::{OutputError, Printer};

/// Widen the bounds of a sequence
///
/// Bounds can only be widened; the rest of a definition is immutable. Prints the old and new
/// definitions. Restart any clients that expect the old one. The bounds of a per-key sequence
/// apply to all its keys.
///
/// Several sequences share one wait for the cluster's disks. If one of them cannot have the new
/// bounds, none is changed.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq alter orders --type bigint  Widen a 32-bit sequence, after widening its column

With --json, one object per sequence:
  {"sequence":..,"before":DEFINITION,"after":DEFINITION,"changed":..} with DEFINITION
  {"start_value":..,"increment_by":..,"min_value":..,"max_value":..,"strict":..}."#)]
#[command(group = clap::ArgGroup::new("bound").required(true).multiple(true))]
pub(crate) struct Args {
    /// Sequence names
    #[arg(value_name = "NAME", required = true)]
    names: Vec<String>,
    /// New smallest ID
    #[arg(long, value_name = "ID", allow_negative_numbers = true, group = "bound")]
    min: Option<i64>,
    /// New largest ID
    #[arg(long, value_name = "ID", allow_negative_numbers = true, group = "bound")]
    max: Option<i64>,
    /// Widen to the limit of this type: its maximum if ascending, its minimum if descending
    #[arg(long = "type", value_name = "TYPE", group = "bound", conflicts_with_all = ["min", "max"])]
    column: Option<Column>,
}

impl Args {
    /// Changes the bounds of the sequences, and prints their definitions before and after.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let mut names = Vec::new();
        for argument in &self.names {
            let name = super::name(argument)?;
            if !names.contains(&name) {
                names.push(name);
            }
        }
        let connection = context.connect()?;
        let catalog = connection.catalog();

        let mut before = Vec::new();
        let mut widenings = Vec::new();
        for name in &names {
            let definition = read_definition(&connection, &catalog, name)?;
            let (min_value, max_value) = self.bounds(&definition);
            before.push(definition);
            widenings.push(Widening { name: name.clone(), min_value, max_value });
        }

        let WideningReport { done, failure } =
            connection.wait(admin::alter_all(&catalog, &widenings))?;
        let mut changes = names.iter().zip(before.iter().zip(&done));
        let printed =
            changes.try_for_each(|(name, (old, new))| show(name, old, new, context.printer));
        if let Some(error) = failure {
            context.printer.important_warning(&format!(
                "the sequences before `{}` have the new bounds; to change the rest, resolve the \
                 error below and repeat the command",
                names[done.len()]
            ));
            return Err(error.into());
        }

        super::check_output_of_change(printed)?;
        if before == done {
            let subject = if names.len() == 1 { "the sequence" } else { "each sequence" };
            context
                .printer
                .note(&format!("{subject} already has these bounds; nothing was changed"));
        }
        Ok(())
    }

    fn bounds(&self, definition: &Definition) -> (Option<i64>, Option<i64>) {
        match self.column.map(Column::bounds) {
            Some((_, max)) if definition.increment_by() > 0 => (None, Some(max)),
            Some((min, _)) => (Some(min), None),
            None => (self.min, self.max),
        }
    }
}

fn read_definition(
    connection: &Connection,
    catalog: &Catalog,
    name: &SequenceName,
) -> Result<Definition, Error> {
    // Try `get` first, because it can repair a lost row. It refuses a sequence that has stopped,
    // whose bounds may have to be widened before a recovery, so use `inspect` then.
    let info = match connection.wait(catalog.get(name)) {
        Err(error) if error.stop().is_some() => connection.wait(admin::inspect(catalog, name)),
        result => result,
    };
    Ok(info?.definition)
}

fn show(
    name: &SequenceName,
    before: &Definition,
    after: &Definition,
    printer: Printer,
) -> Result<(), OutputError> {
    let object = json!({
        "sequence": name.as_str(),
        "before": before,
        "after": after,
        "changed": before != after,
    });
    printer.answer(format!("{name}: {before} -> {after}"), &object)
}
