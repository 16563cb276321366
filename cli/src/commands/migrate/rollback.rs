//! `lseq migrate rollback`

use lamport_seq::SequenceName;
use lamport_seq_migrate::__private::rollback_warnings;
use lamport_seq_migrate::{Returned, rollback};
use serde_json::json;

use super::{ChangeArgs, Context, Outcome, PlanArgs, RETRY_HINT, note_locks, script};

/// Return ID allocation to the source, after every ID that the target has reserved
///
/// Drops each sequence to prevent further reservations, then advances the source counter and
/// removes its fence. A new plan can recreate the sequences later. If the store has lost writes,
/// run `lseq recover` first.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate rollback plan.toml --source postgres://shop@db/shop

Exits with 1 if any sequence cannot be rolled back; its source stays fenced or closed, and the
others are still processed.
With --json: {\"sequence\":..,\"reserved\":..,\"statements\":[..],\"dry_run\":..}
for each sequence.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    #[command(flatten)]
    change: ChangeArgs,
    /// Roll back only this sequence; can be repeated
    #[arg(long, value_name = "SEQUENCE")]
    only: Vec<SequenceName>,
}

impl Args {
    /// Hands ID generation back to the source, which resumes after the last ID reserved in the
    /// store. Without `--execute`, only prints what would be done.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let execute = self.change.execute;
        let (plan, mut source, connection) = self.plan.open_both(context)?;
        let warnings = rollback_warnings(&plan, &mut source, &connection.store, &self.only);
        for warning in connection.wait(warnings)? {
            context.printer.warning(&warning.to_string());
        }

        let rollback =
            rollback(&plan, &mut source, &connection.store, self.change.into(), &self.only);
        let report = connection.wait(rollback)?;

        let mut outcome = Outcome::new(context, execute);
        outcome.problems(&report.problems);
        for Returned { sequence, reserved, statements } in &report.done {
            let object = json!({
                "sequence": sequence.as_str(),
                "reserved": reserved,
                "statements": statements,
                "dry_run": !execute,
            });
            // If the source has no counters that this command can move, that is up to the operator.
            let resumes = if source.has_counters() { "resumes" } else { "must resume" };
            let summary = format!("{sequence}: the source {resumes} after {reserved}");
            outcome.answer(script(&summary, &mut source, statements), &object);
        }

        note_locks(context, &mut source, report.done.iter().map(|done| &done.statements));
        outcome.end_script("rollback", report.done.len(), &plan);
        outcome.exit("rollback incomplete", RETRY_HINT)
    }
}
