//! `lseq migrate fence`

use std::time::Duration;

use lamport_seq_migrate::{Fenced, fence};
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
        let (mut outcome, execute) =
            (Outcome::new(context, self.change.execute), self.change.execute);
        let (plan, mut source, connection) = self.plan.open_both(context)?;
        context.printer.note(source.about_limits());
        let fence = fence(&plan, &mut source, &connection.store, self.change.into(), self.measure);
        let report = connection.wait(fence)?;
        outcome.problems(&report.problems);
        for Fenced { sequence, statements, left, measured } in &report.done {
            let Affected { tables, statements: what, rejects_target_ids } =
                Affected::by(&plan, sequence, &mut source);
            let object = json!({
                "sequence": sequence.as_str(),
                "statements": statements,
                "tables": tables,
                "left": left,
                "days_left": measured.days(*left),
                "dry_run": !execute,
            });
            let state =
                if statements.is_empty() && what.is_some() { "already fenced, " } else { "" };
            let also = if rejects_target_ids { " or with a target ID" } else { "" };
            let effect = what
                .map_or(UNENFORCED.to_owned(), |what| format!("{what} fail at the boundary{also}"));
            let lasts = measured.lasts(*left);
            let summary = format!("{sequence}: {state}{left} IDs left, {lasts}; {effect}");
            outcome.answer(script(&summary, &mut source, statements), &object);
        }
        note_locks(context, &mut source, report.done.iter().map(|own| &own.statements));
        outcome.note_dry_run();
        outcome.exit("fencing incomplete", RETRY_HINT)
    }
}
