//! `lseq create`

use serde_json::json;

use crate::context::Context;
use crate::definition::{self, DefinitionArgs};
use crate::exit::Exit;

/// Create a sequence
///
/// Options and defaults follow PostgreSQL's CREATE SEQUENCE: an ascending sequence starts at 1 and
/// a descending one at -1. The definition is immutable, except that `lseq alter` can widen the
/// bounds.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"With --json:
  {"sequence":..,"created":true,"start_value":..,"increment_by":..,"min_value":..,
  "max_value":..,"strict":..}"#)]
pub(crate) struct Args {
    /// Sequence name
    name: String,
    #[command(flatten)]
    definition: DefinitionArgs,
    /// Succeed if the sequence already exists with the same definition
    #[arg(long)]
    if_not_exists: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let definition = self.definition.build()?;
        let name = super::name(&self.name)?;
        let client = context.connect_or_create()?;
        let catalog = client.catalog();
        let created = if self.if_not_exists {
            client.wait(catalog.create_if_missing(&name, definition))?
        } else {
            client.wait(catalog.create(&name, definition))?;
            true
        };
        let verb = if created { "created" } else { "found" };
        let object = json!({ "sequence": name.as_str(), "created": created });
        let object = definition::merge([object, definition::object(&definition)]);
        let text = format!("{verb} {name}: {definition}");
        super::check_output(context.printer.answer(text, &object), true)?;
        Ok(Exit::Done)
    }
}
