//! `lseq migrate seed`

use lamport_seq_migrate::{Placed, Seed, Seeded, seed};
use serde_json::json;

use super::{Context, Outcome, PlanArgs};
use crate::client::Client;
use crate::exit::Exit;
use crate::printer::Printer;

/// Create the sequences of a plan, or advance them to where it says
///
/// Reads the source again first, and refuses a sequence whose start the source has reached. Only ever forward: what is
/// far enough stays as it is, and running it again changes nothing. Writes into the plan where the sequences live: every
/// later step refuses any other store.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
A sequence that can't be seeded is named and makes it exit with 1; the others are done.
With --json: {\"sequence\":..,\"change\":..,\"start_value\":..,\"furthest\":..,\"moved\":..,\"dry_run\":..}
for each that can; change is created, advanced or none.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    /// Do it, instead of saying what would be done
    #[arg(long)]
    execute: bool,
    /// Take over sequences that an earlier plan of the same database has put there, and that have given no id
    #[arg(long)]
    adopt: bool,
    /// Bring back sequences that have lost their row, as an interrupted creation leaves them
    ///
    /// Only where none of them has given an id yet, or all that were given lie before the plan's start.
    #[arg(long)]
    recreate: bool,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let (mut plan, mut source, runner) = self.plan.open(context)?;
        // A plan that was seeded has its store.
        let may_create = self.execute && !plan.is_seeded();
        let client = Client::on(runner, context.settings()?, may_create)?;
        let consent = Seed { execute: self.execute, adopt: self.adopt, recreate: self.recreate };
        let report = client.wait(seed(&mut plan, &mut source, &client.store, consent))?;
        let mut outcome = Outcome::new(context.printer, self.execute);
        outcome.problems(&report.problems);
        for seeded in &report.done {
            warn(seeded, context.printer);
            show(seeded, self.execute, &mut outcome);
        }
        outcome.note_dry_run();
        outcome.exit(
            "not seeded",
            "mend what the errors say and run it again: what is done stays done",
        )
    }
}

/// A sequence that was there may have given ids before the line.
fn warn(seeded: &Seeded, printer: Printer) {
    let Seeded { sequence, placed: Placed::Advanced { before, first }, furthest, .. } = seeded
    else {
        return;
    };
    if seeded.may_overlap {
        printer.warning(&format!(
            "{sequence} may have given ids from {first} to {before}, and the source has come to {furthest}: \
             look for rows with the same id, unless `lseq migrate rollback` had dropped it"
        ));
    }
    printer.warning(&format!(
        "{sequence} was there: restart its clients, `lseq serve` too, before the cut-over; those that run since before give the rest of their ids, and then none"
    ));
}

fn show(seeded: &Seeded, execute: bool, outcome: &mut Outcome) {
    let Seeded { sequence, start_value, placed, furthest, moved, left, .. } = seeded;
    let (change, text) = match (placed, execute) {
        (Placed::Created, true) => ("created", "created".to_owned()),
        (Placed::Created, false) => ("created", "would be created".to_owned()),
        (Placed::Advanced { before, .. }, true) => ("advanced", format!("advanced from {before}")),
        (Placed::Advanced { before, .. }, false) => {
            ("advanced", format!("would be advanced from {before}"))
        }
        (Placed::Unchanged, _) => ("none", "far enough already".to_owned()),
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
        "{sequence}: {text}, starts at {start_value}; the source is at {furthest}, {moved} more than in the plan, {left} are left"
    );
    outcome.answer(text, &object);
}
