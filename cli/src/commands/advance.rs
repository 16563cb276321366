//! `lseq advance`

use lamport_seq::__private::Suggestion;
use lamport_seq::{Advance, Advanced, Catalog};
use serde_json::json;

use crate::connection::{Connection, IfMissing};
use crate::context::Context;
use crate::definition::{self, DefinitionArgs};
use crate::failure::Failure;
use crate::target::{Target, TargetArgs};

/// Advance a sequence past a given ID
///
/// Moves the sequence forward only, aligned to its increment, and prints the old and new values.
/// Running servers discard their IDs up to that one within 5 seconds, even if nothing has to move.
/// Other clients may still issue earlier IDs from their buffers; restart them to prevent that.
#[derive(Debug, clap::Args)]
#[command(after_help = r#"Examples:
  lseq advance orders --above 50000 --dry-run  Preview moving past an imported ID

With --json:
  {"sequence":..,"before":..,"after":..,"next":..,"changed":..,"recreated":..,
  "dry_run":..,"start_value":..,"increment_by":..,"min_value":..,"max_value":..,"strict":..}.
before is null if there was no row, next is null if no IDs remain. A key adds "key"."#)]
pub(crate) struct Args {
    #[command(flatten)]
    pub(super) target: TargetArgs,
    /// The ID that all future reservations must lie beyond
    #[arg(long, value_name = "ID", allow_negative_numbers = true)]
    above: i64,
    /// Show the result without changing anything
    #[arg(long)]
    dry_run: bool,
    /// Confirm irreversibly skipping more than a million IDs and 1% of those remaining
    #[arg(long)]
    yes: bool,
    /// Recreate a dropped or lost sequence; stop all its clients first
    ///
    /// Prefer `lseq recover`, which finds the last reserved ID by itself.
    ///
    /// A dropped sequence keeps its definition. If the row or the whole store was lost, the
    /// definition comes from the flags. A missing SQLite file is created.
    #[arg(long, conflicts_with = "key")]
    recreate: bool,
    #[command(flatten)]
    definition: DefinitionArgs,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let target = self.target.parse()?;
        let advance = self.advance()?;

        let connection = if self.recreate && self.dry_run {
            context.connect_to_read()?
        } else {
            context.connect_or(IfMissing::create_if(self.recreate))?
        };
        let target = connection.wait(target.resolve(&connection.catalog()))?;
        let catalog = connection.catalog();
        let advanced = self.apply(&connection, &catalog, &target, advance)?;
        self.print(context, &target, &advanced)?;

        let definition = advanced.definition;
        let ignored = self.definition.differences(&definition).join(", ");
        if !ignored.is_empty() {
            context.printer.warning(&format!(
                "ignored {ignored}: the sequence keeps its stored definition ({definition}); \
                 `lseq alter` can widen the bounds"
            ));
        }

        super::report_notice(context, &catalog, self.effect_on_clients(&target, &advanced));
        Ok(())
    }

    fn print(&self, context: &Context, target: &Target, advanced: &Advanced) -> anyhow::Result<()> {
        let definition = advanced.definition;
        let before = advanced.before.map_or("no row".to_owned(), |value| value.to_string());
        let next = advanced.next.map_or("no IDs remain".to_owned(), |id| format!("next ID {id}"));
        let recreated =
            if advanced.recreated { format!(", recreated: {definition}") } else { String::new() };
        let text = format!("{target}: {before} -> {}, {next}{recreated}", advanced.after);

        let object = json!({
            "before": advanced.before,
            "after": advanced.after,
            "next": advanced.next,
            "changed": is_change(advanced) && !self.dry_run,
            "recreated": advanced.recreated && !self.dry_run,
            "dry_run": self.dry_run,
        });
        let object = definition::merge([target.object(), object, json!(definition)]);

        super::check_output(context.printer.answer(text, &object), !self.dry_run)
    }

    fn effect_on_clients(&self, target: &Target, advanced: &Advanced) -> &'static str {
        if !is_change(advanced) {
            "the sequence is already past that ID; nothing was changed"
        } else if self.dry_run {
            "nothing was changed: this was a dry run"
        } else if target.key.is_some() {
            "all clients continue from the new value"
        } else if advanced.recreated {
            "running servers resume within 5 s; restart other clients, \
             which may still issue IDs of the old sequence"
        } else {
            "running servers discard their buffered IDs within 5 s; restart other clients, \
             which may still issue earlier IDs"
        }
    }

    fn apply(
        &self,
        connection: &Connection,
        catalog: &Catalog,
        target: &Target,
        advance: Advance,
    ) -> anyhow::Result<Advanced> {
        let Target { name, key } = target;
        if self.recreate && (key.is_some() || connection.wait(catalog.is_per_key(name))?) {
            let message = format!("--recreate cannot restore the per-key sequence `{name}`");
            let hint = format!("nothing was changed; run {}", Suggestion::Recover);
            return Err(Failure::refused(message).hint(hint).into());
        }

        let Some(key) = key else { return Ok(connection.wait(catalog.advance(name, advance))?) };
        let keys = connection.wait(catalog.keys(name))?;
        let advanced = connection.wait(keys.advance(key.as_str(), advance))?;
        if !self.dry_run {
            connection.wait(keys.notify());
        }
        Ok(advanced)
    }

    fn advance(&self) -> anyhow::Result<Advance> {
        let mut advance = Advance::above(self.above).max_jump(super::max_jump(self.yes));
        if self.dry_run {
            advance = advance.dry_run();
        }

        if self.recreate {
            advance = advance.recreate(self.definition.build()?);
        } else if self.definition.is_given() {
            let message = "definition options require --recreate";
            let hint = "use `lseq alter` to widen the bounds of an existing sequence";
            return Err(Failure::usage(message).hint(hint).into());
        }
        Ok(advance)
    }
}

/// Returns whether the advance changes the store, or would if it were not a dry run.
fn is_change(advanced: &Advanced) -> bool {
    let has_moved = match advanced.before {
        Some(before) => before != advanced.after,
        None => advanced.next != Some(advanced.definition.start_value()),
    };
    advanced.recreated || has_moved
}
