//! Forecasts when a sequence runs out of IDs.
//!
//! A row shows only how far the sequence has moved, which includes jumps such as an advance. The
//! worst case is that clients have used all of those IDs recently. If that leaves less than a year,
//! the reservation records show the real use.

use std::time::Duration;

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::text::visible_name;
use lamport_seq::SequenceName;
use lamport_seq::store::Row;

use super::CheckResult;
use super::rows::{active, rows_and_records};
use crate::facts::{Facts, Unreadable};
use crate::finding::{Draft, Fix};
use crate::format::format_duration;

const DAY: f64 = 86_400.0;
/// The forecast rests on the use in this many days, for which records are kept by default.
pub(crate) const RECENT_DAYS: u32 = 90;
/// Exhaustion within this many days is an outage; within a year, it is advice.
const OUTAGE_DAYS: f64 = 90.0;
const ADVICE_DAYS: f64 = 365.0;
/// A column this full is reported at any rate, since a migrated sequence has no history to go by.
const ADVICE_FULL_PERCENT: f64 = 80.0;

pub(super) fn exhaustion(facts: &Facts) -> CheckResult {
    let (rows, _) = rows_and_records(facts)?;
    let counters = active(rows).filter(|(_, row)| !row.is_per_key());
    let found = counters.filter_map(|(listed, row)| {
        Some(nearly_exhausted(facts, &listed.name, row)?.sequences(&[&listed.name]))
    });
    Ok(found.collect())
}

/// Returns whether a sequence could run out within a year, judging by its row alone.
pub(crate) fn may_run_out(facts: &Facts, name: &SequenceName, row: &Row) -> bool {
    !row.retired && !row.is_per_key() && worst_case_days(facts, name, row) < ADVICE_DAYS
}

/// Estimates the days until exhaustion if clients have recently used every ID that the row has
/// passed. The use of an old sequence may have grown far beyond its lifetime average.
fn worst_case_days(facts: &Facts, name: &SequenceName, row: &Row) -> f64 {
    days_left_at_average(row, age_days(facts, name).min(RECENT_DAYS.into()))
}

#[expect(clippy::cast_precision_loss, reason = "the result is an estimate")]
fn age_days(facts: &Facts, name: &SequenceName) -> f64 {
    // A sequence without a creation time may be new.
    let created_us = facts.created_us(name);
    let age_us = if created_us == 0 { 0 } else { facts.now_us - created_us };
    // Average over at least a day: a new sequence's first blocks say little about its rate.
    (age_us as f64 / 1e6 / DAY).max(1.0)
}

/// Returns the days until exhaustion, if the row has taken `period_days` to reach its value.
#[expect(clippy::cast_precision_loss, reason = "the result is an estimate")]
fn days_left_at_average(row: &Row, period_days: f64) -> f64 {
    let definition = row.definition();
    let passed = definition.capacity().saturating_sub(definition.remaining(row.timestamp.value));
    days_left(row, passed as f64 / period_days)
}

/// Returns the days until exhaustion, which are infinite for an idle sequence.
#[expect(clippy::cast_precision_loss, reason = "the result is an estimate")]
fn days_left(row: &Row, ids_per_day: f64) -> f64 {
    row.definition().remaining(row.timestamp.value) as f64 / ids_per_day
}

/// Reports a sequence that has run out of IDs or soon will.
fn nearly_exhausted(facts: &Facts, name: &SequenceName, row: &Row) -> Option<Draft> {
    let definition = row.definition();
    let end = definition.end();
    let remaining = definition.remaining(row.timestamp.value);
    let shown = visible_name(name.as_str());
    let report = |problem| Draft::new(problem, extend_range(name, row));
    if remaining == 0 {
        return Some(report(format!("{shown} is exhausted: it ends at {end}")));
    }

    let worst_case = worst_case_days(facts, name, row);
    let daily_use = facts.daily_use.get(name);
    let days = match daily_use {
        Some(Ok(ids_per_day)) => Some(days_left(row, *ids_per_day).max(worst_case)),
        _ if facts.created_us(name) == 0 => None,
        _ => Some(days_left_at_average(row, age_days(facts, name))),
    };
    if let Some(days) = days.filter(|days| *days < ADVICE_DAYS) {
        let problem =
            format!("{shown} reaches its limit of {end} in {} at its average rate", in_days(days));
        let draft = report(problem).advice_if(days >= OUTAGE_DAYS);
        let Some(Err(Unreadable { reason, grant })) = daily_use else { return Some(draft) };

        let assumption = format!("{reason}, so any advance counts as use");
        let step =
            "check that clients can write reservation records, and that this role can read them";
        return Some(draft.assuming(&assumption, grant.as_deref(), step));
    }

    let full = definition.full_percent(remaining).floor();
    if full >= ADVICE_FULL_PERCENT {
        let problem =
            format!("the ID range of {shown} is {full}% full, with {remaining} left up to {end}");
        return Some(report(problem).advice());
    }

    let cause = match daily_use {
        _ if days.is_none() && worst_case < ADVICE_DAYS => Unreadable::new(format!(
            "the creation time of {shown} is unknown, so its rate cannot be estimated"
        )),
        // The lifetime average has raised no alarm, but would hide a recent growth.
        Some(Err(Unreadable { reason, grant })) => Unreadable {
            reason: format!("{reason}, so the recent use of {shown} is unknown"),
            grant: grant.clone(),
        },
        _ => return None,
    };
    let reason = format!("{}; {remaining} IDs are left", cause.reason);
    Some(Draft::unreadable(&Unreadable { reason, ..cause }))
}

/// Returns the fix for a sequence that needs more IDs.
fn extend_range(name: &SequenceName, row: &Row) -> Fix {
    let definition = row.definition();
    if matches!(definition.end(), i64::MAX | i64::MIN) {
        return Fix::manual(
            "the limit is the end of the bigint range: switch to a new sequence whose range \
             does not overlap this one",
        );
    }

    let is_ascending = definition.increment_by() > 0;
    Fix::manual(format!(
        "if the ID column can hold a wider range that no other source uses: {}",
        Suggestion::Widen { name: name.as_str(), is_ascending }
    ))
}

fn in_days(days: f64) -> String {
    format_duration(Duration::from_secs_f64((days * DAY).clamp(1.0, ADVICE_DAYS * DAY)))
}
