//! `lseq migrate seed`

use lamport_seq_migrate::{Placed, Seed, Seeded, seed};
use serde_json::json;

use super::{Context, Outcome, PlanArgs, RETRY_HINT};
use crate::connection::{Connection, IfMissing};
use crate::dry_run::DryRunByDefault;
use crate::printer::Printer;

/// Create a plan's sequences, or advance them to their planned start
///
/// Rereads the source and rejects entries whose start it has reached. Never moves a sequence
/// backward, and is safe to repeat. Records the store in the plan, so that later steps reject any
/// other store.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate seed plan.toml --source postgres://shop@db/shop

Exits with 1 if any sequence cannot be seeded; the others are still processed.
With --json: {\"sequence\":..,\"change\":..,\"start_value\":..,\"furthest\":..,\
\"moved\":..,\"dry_run\":..}
for each seeded sequence; change is created, advanced or none.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    /// Apply the changes
    #[arg(long)]
    execute: bool,
    #[command(flatten)]
    dry_run: DryRunByDefault,
    /// Take over unused sequences that an earlier plan for the same database created, and
    /// this plan's own sequences after `lseq recover` has restored or moved them
    #[arg(long, hide_short_help = true)]
    adopt: bool,
    /// Restore sequences whose row is missing, for example after an interrupted creation
    ///
    /// Only safe if they have issued no ID at or after the planned start.
    #[arg(long, hide_short_help = true)]
    recreate: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        context.require_named_store()?;
        let (mut plan, mut source, runner) = self.plan.open(context)?;
        // A seeded plan must use its existing store.
        let if_missing = IfMissing::create_if(self.execute && !plan.is_seeded());
        let settings = context.existing_settings()?;
        let connection = Connection::on(runner, settings, if_missing)?.after_skip()?;
        let options = Seed { execute: self.execute, adopt: self.adopt, recreate: self.recreate };
        let report = connection.wait(seed(&mut plan, &mut source, &connection.store, options))?;

        let mut outcome = Outcome::new(context, self.execute);
        outcome.problems(&report.problems);
        for seeded in &report.done {
            warn(seeded, context.printer);
            show(seeded, self.execute, &mut outcome);
        }

        outcome.note_dry_run();
        outcome.exit("seeding incomplete", RETRY_HINT)
    }
}

/// Warns about an existing sequence, whose clients may hold IDs before the boundary.
fn warn(seeded: &Seeded, printer: Printer) {
    let Seeded { sequence, placed: Placed::Advanced { before, first }, furthest, .. } = seeded
    else {
        return;
    };

    if seeded.may_overlap {
        printer.warning(&format!(
            "{sequence} may have issued IDs from {first} to {before}, and the source has reached \
             {furthest}: check for duplicate IDs, unless `lseq migrate rollback` had dropped the \
             sequence"
        ));
    }
    printer.warning(&format!(
        "{sequence} already existed: restart its clients, including servers, before the cutover; \
         running clients issue their remaining IDs and then stop"
    ));
}

/// Prints how seeding has changed one sequence, or would change it, and the source's position.
fn show(seeded: &Seeded, execute: bool, outcome: &mut Outcome) {
    let Seeded { sequence, start_value, placed, furthest, moved, left, .. } = seeded;
    let (change, text) = match (placed, execute) {
        (Placed::Created, true) => ("created", "created".to_owned()),
        (Placed::Created, false) => ("created", "would be created".to_owned()),
        (Placed::Advanced { before, .. }, true) => ("advanced", format!("advanced from {before}")),
        (Placed::Advanced { before, .. }, false) => {
            ("advanced", format!("would be advanced from {before}"))
        }
        (Placed::Unchanged, _) => ("none", "unchanged".to_owned()),
    };

    let object = json!({
        "sequence": sequence.as_str(),
        "change": change,
        "start_value": start_value,
        "furthest": furthest,
        "moved": moved,
        "dry_run": !execute,
    });
    let text = format!(
        "{sequence}: {text}, starts at {start_value}; the source is at {furthest} ({moved} \
         issued since discovery, {left} left)"
    );
    outcome.answer(text, &object);
}
