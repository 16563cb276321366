//! `lseq migrate watch`

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq_migrate::__private::{is_clock, is_low};
use lamport_seq_migrate::{Plan, Watched, watch};
use serde_json::json;

use super::{Context, DAYS, MEASURE, Outcome, PlanArgs};
use crate::duration;

/// Show the source's remaining headroom
///
/// Changes nothing. Suitable for cron: exits with 1 if a tenth of the headroom or less is left, or
/// it will be exhausted within --days, or the source's next ID is outside its range or its
/// partitions.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  lseq migrate watch plan.toml --source postgres://shop@db/shop

With --json: {\"sequence\":..,\"furthest\":..,\"left\":..,\"per_day\":..,\"days_left\":..}
for each sequence; days_left is null while the source is idle.")]
pub(crate) struct Args {
    #[command(flatten)]
    plan: PlanArgs,
    /// Exit with 1 if fewer than this many days remain at the current rate
    #[arg(long, value_name = "N", default_value_t = DAYS, allow_negative_numbers = true)]
    days: u32,
    /// How long to measure the source's allocation rate
    #[arg(long, value_name = "TIME", default_value = MEASURE, value_parser = duration::parse)]
    measure: Duration,
}

impl Args {
    pub(super) fn run(self, context: &Context) -> anyhow::Result<()> {
        let hint = format!(
            "cut over soon, or give the source more IDs with {}",
            Suggestion::Extend(&self.plan.file)
        );
        let (plan, mut source, runner) = self.plan.open(context)?;
        let report = runner.wait(watch(&plan, &mut source, self.measure))?;

        let mut outcome = Outcome::read_only(context);
        outcome.problems(&report.problems);
        for watched in &report.done {
            show(watched, &plan, self.days, &mut outcome);
        }

        if report.problems.is_empty() {
            outcome.exit("headroom is low", &hint)
        } else {
            outcome.exit("the source needs attention", "nothing was changed: fix the errors above")
        }
    }
}

/// Prints the headroom of one sequence, and an error if it is low or lasts less than `min_days`.
fn show(watched: &Watched, plan: &Plan, min_days: u32, outcome: &mut Outcome) {
    let Watched { sequence, left, measured, is_closed } = watched;
    let furthest = measured.furthest;
    let days = measured.days(*left);
    let object = json!({
        "sequence": sequence.as_str(),
        "furthest": furthest,
        "left": left,
        "per_day": measured.per_day().round(),
        "days_left": days,
    });

    if *is_closed {
        let text = format!("{sequence}: the source is closed, at {furthest}");
        outcome.answer(text, &object);
        return;
    }

    let planned = plan.sequences.iter().find(|planned| planned.name == *sequence);
    // IDs that are derived from a clock use up the headroom even if no row was inserted during the
    // measurement, so such a source must not be described as idle.
    let lasts = if days.is_none() && planned.is_some_and(|planned| is_clock(plan, planned)) {
        "as of its newest row; its clock keeps advancing".to_owned()
    } else {
        measured.lasts(*left)
    };
    let text = format!("{sequence}: the source is at {furthest}, {left} IDs left, {lasts}");
    outcome.answer(text, &object);

    if is_low(plan, watched) || days.is_some_and(|days| days < f64::from(min_days)) {
        outcome.error(&format!("{sequence}: {left} IDs left, {lasts}"));
    }
}
