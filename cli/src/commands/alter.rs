//! `lseq alter`

use lamport_seq::__private::admin;
use lamport_seq::Definition;
use serde_json::json;

use crate::context::Context;
use crate::definition::Column;

/// Widen the bounds of a sequence
///
/// Bounds can only be widened; the rest of a definition is immutable. Prints the old and new
/// definitions. Restart any clients that expect the old one. The bounds of a per-key sequence
/// apply to all its keys.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq alter orders --type bigint  Widen a 32-bit sequence, after widening its column

With --json:
  {"sequence":..,"before":DEFINITION,"after":DEFINITION,"changed":..} with DEFINITION
  {"start_value":..,"increment_by":..,"min_value":..,"max_value":..,"strict":..}."#)]
#[command(group = clap::ArgGroup::new("bound").required(true).multiple(true))]
pub(crate) struct Args {
    /// Sequence name
    name: String,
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
    /// Changes the bounds of a sequence, and prints its definition before and after.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let name = super::name(&self.name)?;
        let connection = context.connect()?;
        let catalog = connection.catalog();

        // Try `get` first, because it can repair a lost row. It refuses a sequence that has
        // stopped, whose bounds may have to be widened before a recovery, so use `inspect` then.
        let before = match connection.wait(catalog.get(&name)) {
            Err(error) if error.stop().is_some() => {
                connection.wait(admin::inspect(&catalog, &name))
            }
            result => result,
        };
        let before = before?.definition;

        let (min, max) = self.bounds(&before);
        let after = connection.wait(catalog.alter(&name, min, max))?;

        let changed = before != after;
        let object = json!({
            "sequence": name.as_str(),
            "before": before,
            "after": after,
            "changed": changed,
        });
        let text = format!("{name}: {before} -> {after}");
        super::check_output_of_change(context.printer.answer(text, &object))?;
        if !changed {
            context.printer.note("the sequence already has these bounds; nothing was changed");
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
