//! `lseq migrate extend`

use std::time::Duration;

use lamport_seq::SequenceName;
use lamport_seq_migrate::__private::extension_warnings;
use lamport_seq_migrate::{Extended, Headroom, Source, add_headroom};
use serde_json::json;

use super::{
    ChangeArgs, Context, DAYS, MEASURE, Outcome, PlanArgs, RETRY_HINT, note_locks, script,
};
use crate::duration;

/// Give the source more IDs, while both sides keep running
///
/// For each sequence whose headroom is low, reserves a range from the target, records it in the
/// plan, and moves the source's counter and fence to that range. Commit the plan afterward.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate extend plan.toml --source postgres://shop@db/shop

Exits with 1 if any sequence cannot be extended, or you have to move its generator yourself.
With --json: {\"sequence\":..,\"first\":..,\"last\":..,\"statements\":[..],\"dry_run\":..}
for each extended sequence.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    #[command(flatten)]
    change: ChangeArgs,
    /// How many IDs the source gets, in place of those it has left [default: as in `discover`]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u64).range(1..))]
    headroom: Option<u64>,
    /// How long to measure the source's allocation rate
    #[arg(long, value_name = "TIME", default_value = MEASURE, value_parser = duration::parse)]
    measure: Duration,
    /// Extend this sequence, whatever its headroom, and no others; can be repeated
    #[arg(long, value_name = "SEQUENCE")]
    only: Vec<SequenceName>,
}

impl Args {
    /// Gives the source more IDs (headroom) for the sequences that are running low or are named
    /// with `--only`. Without `--execute`, only prints what would be done.
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let printer = context.printer;
        let execute = self.change.execute;
        let (mut plan, mut source, connection) = self.plan.open_both(context)?;

        let options =
            Headroom { ids: self.headroom, over: self.measure, days: DAYS, only: self.only };
        let extend =
            add_headroom(&mut plan, &mut source, &connection.store, self.change.into(), &options);
        let report = connection.wait(extend)?;

        let mut outcome = Outcome::new(context, execute);
        outcome.problems(&report.problems);
        for extended in &report.done {
            show(extended, &mut source, &mut outcome);
        }

        // A fence is the constraint that keeps the source within its range. Warn about copies of
        // one, which would still reject the new range.
        let extended: Vec<_> = report.done.iter().map(|done| done.sequence.clone()).collect();
        match connection.wait(extension_warnings(&plan, &mut source, &extended)) {
            Ok(warnings) => {
                for warning in warnings {
                    printer.warning(&warning.to_string());
                }
            }
            Err(error) => {
                outcome.error(&format!("cannot look for copied fences: {}", error.in_one_line()));
            }
        }

        note_locks(context, &mut source, report.done.iter().map(|done| &done.statements));
        outcome.note_dry_run();
        if report.done.is_empty() && report.problems.is_empty() {
            printer.note("no headroom is low; to extend a sequence anyway, name it with --only");
        } else if execute && !report.done.is_empty() {
            printer.note("the plan has changed: commit it, and update every copy that a job uses");
        }
        outcome.exit("extension incomplete", RETRY_HINT)
    }
}

fn show(extended: &Extended, source: &mut Source, outcome: &mut Outcome) {
    let Extended { sequence, range: [first, last], statements } = extended;
    let is_dry_run = outcome.is_dry_run();

    // A dry run reserves nothing, so it shows no statements: they would cause duplicates.
    let text = if is_dry_run {
        format!("{sequence}: the source would get a range such as {first} to {last}")
    } else {
        script(&format!("{sequence}: the source now has {first} to {last}"), source, statements)
    };
    let object = json!({
        "sequence": sequence.as_str(),
        "first": first,
        "last": last,
        "statements": if is_dry_run { &[] } else { &statements[..] },
        "dry_run": is_dry_run,
    });
    outcome.answer(text, &object);
}
