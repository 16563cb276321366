//! `lseq migrate fence`

use std::time::Duration;

use lamport_seq_migrate::{Fenced, Plan, Source, fence};
use serde_json::json;

use super::{
    Affected, ChangeArgs, Context, MEASURE, Outcome, PlanArgs, RETRY_HINT, UNENFORCED, note_locks,
    script,
};
use crate::duration;

/// Prevent the source from issuing IDs in the target's range
///
/// Bounds every counter, with triggers in MySQL, MariaDB and SQLite, and adds any table fences.
/// Prints the SQL, the remaining headroom and the tables whose inserts will fail at the
/// boundary. The plan must have been seeded into the selected store.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate fence plan.toml --source postgres://shop@db/shop

Exits with 1 if any sequence cannot be fenced; the others are still processed.
With --json: {\"sequence\":..,\"statements\":[..],\"tables\":[..],\"left\":..,\"days_left\":..,
\"dry_run\":..} for each sequence. Inserts into those tables fail at the boundary; days_left is null
while the source is idle.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    #[command(flatten)]
    change: ChangeArgs,
    /// How long to measure the source's allocation rate
    #[arg(long, value_name = "TIME", default_value = MEASURE, value_parser = duration::parse)]
    measure: Duration,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let (plan, mut source, connection) = self.plan.open_both(context)?;
        context.printer.note(source.about_limits());
        let fence = fence(&plan, &mut source, &connection.store, self.change.into(), self.measure);
        let report = connection.wait(fence)?;

        let mut outcome = Outcome::new(context, self.change.execute);
        outcome.problems(&report.problems);
        for fenced in &report.done {
            show(fenced, &plan, &mut source, &mut outcome);
        }

        note_locks(context, &mut source, report.done.iter().map(|done| &done.statements));
        outcome.end_script("fencing", report.done.len(), &plan);
        outcome.exit("fencing incomplete", RETRY_HINT)
    }
}

fn show(fenced: &Fenced, plan: &Plan, source: &mut Source, outcome: &mut Outcome) {
    let Fenced { sequence, statements, left, measured } = fenced;
    let Affected { tables, failing, rejects_target_ids } = Affected::by(plan, sequence, source);

    let state = if statements.is_empty() && failing.is_some() { "already fenced, " } else { "" };
    let effect = match failing {
        Some(failing) if rejects_target_ids => {
            format!("{failing} fail at the boundary or with a target ID")
        }
        Some(failing) => format!("{failing} fail at the boundary"),
        None => UNENFORCED.to_owned(),
    };
    let lasts = measured.lasts(*left);
    let summary = format!("{sequence}: {state}{left} IDs left, {lasts}; {effect}");

    let object = json!({
        "sequence": sequence.as_str(),
        "statements": statements,
        "tables": tables,
        "left": left,
        "days_left": measured.days(*left),
        "dry_run": outcome.is_dry_run(),
    });
    outcome.answer(script(&summary, source, statements), &object);
}
