//! `lseq create`

use lamport_seq::__private::admin;
use lamport_seq::Error;
use serde_json::json;

use crate::context::Context;
use crate::definition::{self, DefinitionArgs};
use crate::failure::Failure;

/// Create a sequence
///
/// Options and defaults follow PostgreSQL's CREATE SEQUENCE: an ascending sequence starts at 1 and
/// a descending one at -1. The definition is immutable, except that `lseq alter` can widen the
/// bounds.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq create tickets --start 5001  Continue after existing IDs
  lseq create invoices --per-key    Count separately for each key

With --json:
  {"sequence":..,"created":true,"start_value":..,"increment_by":..,"min_value":..,
  "max_value":..,"strict":..}, plus "per_key":true for a per-key sequence."#)]
pub(crate) struct Args {
    /// Sequence name
    name: String,
    /// Keep a separate counter for each key, starting at the key's first use; implies --strict
    #[arg(long)]
    per_key: bool,
    #[command(flatten)]
    definition: DefinitionArgs,
    /// Succeed if the sequence already exists with the same definition
    #[arg(long)]
    if_not_exists: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let definition = self.definition.strict_if(self.per_key).build()?;
        let name = super::name(&self.name)?;
        let connection = context.connect_or_create(true)?.after_skip()?;
        let catalog = connection.catalog();
        // Read first, so that a failure leaves the store unchanged.
        let unusable = if self.per_key {
            connection.wait(admin::unusable_keys(&catalog, &name))?
        } else {
            Vec::new()
        };
        let created = match (self.per_key, self.if_not_exists) {
            (false, false) => connection.wait(catalog.create(&name, definition)).map(|_| true),
            (false, true) => connection.wait(catalog.create_if_missing(&name, definition)),
            (true, false) => {
                connection.wait(catalog.create_per_key(&name, definition)).map(|_| true)
            }
            (true, true) => connection.wait(catalog.create_per_key_if_missing(&name, definition)),
        };
        if self.per_key
            && matches!(created, Err(Error::AlreadyExists { .. } | Error::Stopped(_)))
            && connection.wait(admin::inspect(&catalog, &name)).is_ok_and(|info| !info.per_key)
        {
            let message = format!("`{name}` already exists as an ordinary sequence");
            let hint = "nothing was changed; choose another name, because an ordinary sequence \
                cannot become per-key, even after a drop";
            return Err(Failure::refused(message).hint(hint).into());
        }
        let created = created?;
        for taken in unusable.iter().filter(|_| created) {
            context.printer.warning(&format!(
                "`{taken}` can never be used as a key, because a dropped sequence has that name; \
                 use another key, or a per-key sequence with another name"
            ));
        }
        let verb = if created { "created" } else { "found" };
        let object = json!({ "sequence": name.as_str(), "created": created });
        let object = definition::merge([object, json!(definition), definition::kind(self.per_key)]);
        let kind = if self.per_key { " per-key" } else { "" };
        let text = format!("{verb} {name}: {definition}{kind}");
        super::check_output(context.printer.answer(text, &object), true)
    }
}
