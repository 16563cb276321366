//! `lseq migrate cutover`

use std::time::Duration;

use lamport_seq::SequenceName;
use lamport_seq_migrate::{Closed, Cutover, Plan, Source, cutover_with};
use serde_json::json;

use super::{
    Affected, ChangeArgs, Context, MEASURE, Outcome, PlanArgs, RETRY_HINT, UNENFORCED, note_locks,
    script,
};
use crate::duration;
use crate::failure::Failure;

/// Stop the source from issuing IDs
///
/// Checks that the source is idle and every sequence is seeded; if not, lists the problems and
/// changes nothing. Then stops each source counter at its current value, so that a forgotten writer
/// gets an error. MySQL, MariaDB and SQLite tables accept only rows with explicit IDs from then on.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate cutover plan.toml --source postgres://shop@db/shop

Exits with 1 if any check fails, or a table stays open because it is in use or may be.
With --json: {\"sequence\":..,\"statements\":[..],\"tables\":[..],\"furthest\":..,\"filled_by\":..,
\"dry_run\":..} for each sequence. Inserts into those tables fail from now on. A table that a trigger
may insert into (filled_by) is not closed.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    #[command(flatten)]
    change: ChangeArgs,
    /// How long the source must be idle
    #[arg(long, value_name = "TIME", default_value = MEASURE, value_parser = duration::parse)]
    measure: Duration,
    /// Close a source that is still issuing IDs; the application must then supply them (not for
    /// PostgreSQL)
    #[arg(long)]
    in_use: bool,
    /// Close the sequences that issue no ID during --measure, and leave the others open
    ///
    /// This needs no review of triggers that run dynamic SQL. Watch long enough to see every job.
    #[arg(long, conflicts_with = "in_use")]
    idle: bool,
    /// Cut over only this sequence; can be repeated
    #[arg(long, value_name = "SEQUENCE")]
    only: Vec<SequenceName>,
    /// Cut over all sequences but this one; can be repeated
    #[arg(long, value_name = "SEQUENCE", conflicts_with = "only")]
    except: Vec<SequenceName>,
}

impl Args {
    /// Closes the source's counters, so that only the store issues IDs, and prints the result.
    /// Without `--execute`, only prints what would be done.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let printer = context.printer;
        let execute = self.change.execute;
        let (plan, mut source, connection) = self.plan.open_both(context)?;

        let only = if self.except.is_empty() { self.only } else { all_but(&plan, &self.except)? };
        let options = Cutover { over: self.measure, in_use: self.in_use, only };
        let cutover = cutover_with(
            &plan,
            &mut source,
            &connection.store,
            self.change.into(),
            &options,
            self.idle,
        );
        let report = connection.wait(cutover)?;

        let mut outcome = Outcome::new(context, execute);
        // Any problem in `blockers` cancels the whole step before any counter is closed.
        let report = match report {
            Ok(report) => report,
            Err(blockers) => {
                outcome.problems(&blockers);
                return outcome.exit(
                    "cutover blocked",
                    "nothing was changed: stop the source's writers, fix the errors above and \
                     retry",
                );
            }
        };

        outcome.problems(&report.problems);
        for closed in &report.done {
            show(closed, &plan, &mut source, &options, &mut outcome);
        }

        note_locks(context, &mut source, report.done.iter().map(|done| &done.statements));
        // A table that a trigger fills is not closed, or every statement that fires it would fail.
        let closed = report.done.iter().filter(|closed| closed.filled_by.is_none()).count();
        if closed < report.done.len() {
            printer.note(
                "tables that are not closed stay fenced; to keep one, use `rollback --only` before \
                 it reaches its boundary",
            );
        }
        if !report.done.is_empty() {
            let blocks = "running generators need no restart: their blocks are beyond the boundary";
            printer.note(blocks);
        }
        outcome.end_script("cutover", closed, &plan);
        outcome.exit("cutover incomplete", RETRY_HINT)
    }
}

/// Prints the cutover of one sequence: the source's furthest ID, which of the application's
/// statements now fail, and the SQL that closes the source.
fn show(
    closed: &Closed,
    plan: &Plan,
    source: &mut Source,
    options: &Cutover,
    outcome: &mut Outcome,
) {
    let Closed { sequence, statements, furthest, filled_by } = closed;
    // `failing` names the application's statements that closing the source breaks.
    let Affected { tables, failing, rejects_target_ids } = Affected::by(plan, sequence, source);

    let summary = if let Some(trigger) = filled_by {
        format!("{sequence}: not closed, because trigger {trigger} may insert into it")
    } else {
        // A target ID is one from the new sequence, which an insert can supply explicitly.
        let accepts_target_ids = !rejects_target_ids && !tables.is_empty();
        let effect = match failing {
            Some(failing) if accepts_target_ids => {
                format!("{failing} now fail without a target ID")
            }
            Some(failing) => format!("{failing} now fail"),
            None => UNENFORCED.to_owned(),
        };
        let idle = if options.in_use { "" } else { " idle" };
        let state = if statements.is_empty() { ", already closed" } else { "" };
        format!("{sequence}: the source is{idle} at {furthest}{state}; {effect}")
    };

    let object = json!({
        "sequence": sequence.as_str(),
        "statements": statements,
        "tables": if filled_by.is_none() { &tables[..] } else { &[] },
        "furthest": furthest,
        "filled_by": filled_by,
        "dry_run": outcome.is_dry_run(),
    });
    outcome.answer(script(&summary, source, statements), &object);
}

/// Returns the plan's sequences without those in `except`.
fn all_but(plan: &Plan, except: &[SequenceName]) -> Result<Vec<SequenceName>, Failure> {
    let mut names: Vec<_> = plan.sequences.iter().map(|planned| planned.name.clone()).collect();
    let unknown = except.iter().find(|name| !names.contains(name));
    names.retain(|name| !except.contains(name));

    let problem = match unknown {
        Some(name) => format!("the plan has no sequence `{name}`"),
        None if names.is_empty() => "--except leaves no sequence to cut over".to_owned(),
        None => return Ok(names),
    };
    Err(Failure::usage(problem).hint("nothing was changed: check the names in the plan"))
}
