//! `lseq migrate fence`

use std::time::Duration;

use lamport_seq_migrate::{Fenced, Planned, fence};
use serde_json::json;

use super::{ChangeArgs, Context, MEASURE, Outcome, PlanArgs, RETRY_HINT, script};
use crate::duration;
use crate::exit::Exit;

/// Prevent the source from issuing IDs in the target's range
///
/// Sets a bound or a CHECK constraint in PostgreSQL, and installs triggers in MySQL, MariaDB and
/// SQLite. Prints the SQL and the remaining headroom. The plan must have been seeded into the
/// selected store.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Exits with 1 if any sequence cannot be fenced; the others are still processed.
With --json: {\"sequence\":..,\"statements\":[..],\"left\":..,\"days_left\":..,\"dry_run\":..}
for each sequence; days_left is null while the source is idle.")]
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
    pub(super) fn run(self, context: &Context) -> anyhow::Result<Exit> {
        let (mut outcome, execute) =
            (Outcome::new(context, self.change.execute), self.change.execute);
        let (plan, mut source, client) = self.plan.open_both(context)?;
        context.printer.note(source.about_limits());
        let fence = fence(&plan, &mut source, &client.store, self.change.into(), self.measure);
        let report = client.wait(fence)?;
        outcome.problems(&report.problems);
        for Fenced { sequence, statements, left, measured } in &report.done {
            let object = json!({
                "sequence": sequence.as_str(),
                "statements": statements,
                "left": left,
                "days_left": measured.days(*left),
                "dry_run": !execute,
            });
            let is_accepted =
                |planned: &Planned| planned.name == *sequence && planned.accepted.is_some();
            let state = match statements.is_empty() {
                true if plan.sequences.iter().any(is_accepted) => "marked `accepted` in the plan, ",
                true => "already fenced, ",
                false => "",
            };
            let summary = format!("{sequence}: {state}{left} IDs left, {}", measured.lasts(*left));
            outcome.answer(script(&summary, &mut source, statements), &object);
        }
        outcome.note_dry_run();
        outcome.exit("fencing incomplete", RETRY_HINT)
    }
}
