//! Chooses the name, start value and review notes of each plan entry.
//!
//! If the source has reached 900 and keeps a headroom of 100 IDs, its boundary is 1000, and the
//! target starts at 1001.

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::__private::text::is_hidden;
use lamport_seq::{Definition, SequenceName};
use unicode_normalization::UnicodeNormalization as _;

use super::measure::Measured;
use crate::error::EntryError;
use crate::plan::Planned;
use crate::source::Found;
use crate::supply::{Fence, Supply, dotted};

/// The minimum default headroom, unless the column is too small for it.
const MIN_HEADROOM: u64 = 1_000_000;
/// The default headroom is capped at 1% of the column's range, or at this for a small column.
const SMALL_HEADROOM: u64 = 10_000;
/// How many days the default headroom should last at the measured rate.
const HEADROOM_DAYS: f64 = 30.0;
/// A column is reported as nearly full when less than this percentage of its range is left.
const NEARLY_FULL_PERCENT: u64 = 10;
/// A column is reported as nearly full when it would run out within this many days.
const NEARLY_FULL_DAYS: f64 = 365.0;

/// What the operator and the other counters say about a proposed entry.
#[derive(Clone, Copy)]
pub(super) struct Wishes {
    /// The high-water mark of the counters of other entries that also feed its columns.
    pub(super) others: Option<i64>,
    pub(super) headroom: Option<u64>,
    /// The rate of the fastest shard.
    pub(super) per_day: f64,
    /// Whether the target may issue IDs that do not fit in the source's columns.
    pub(super) is_wide: bool,
    pub(super) is_strict: bool,
}

/// Returns a plan entry for `found` and its review notes, or the reason why none is possible.
pub(super) fn propose(
    name: SequenceName,
    found: &Found,
    measured: &Measured,
    Wishes { others, headroom, per_day, is_wide, is_strict }: Wishes,
) -> Result<(Planned, Vec<String>), EntryError> {
    let direction = found.direction();
    let furthest = measured.furthest;
    // The source can count up to `end`. The target stays within `min` and `max`, which are wider if
    // its IDs need not fit in the source's columns.
    let end = found.end_of_columns();
    let (min, max) = if is_wide { (i64::MIN, i64::MAX) } else { found.bounds };

    // The headroom starts beyond the other counters too, unless they have reached the columns' end.
    let others = others.filter(|id| direction.is_beyond(end, *id));
    let high_water_mark = others.map_or(furthest, |id| direction.furthest(furthest, id));
    let source_left = direction.distance(high_water_mark, end);
    let target_left = direction.distance(high_water_mark, direction.furthest(min, max));

    // This is the headroom: the IDs that the source keeps. For a clock, the operator has given the
    // boundary. The default leaves the target at least half of the remaining IDs.
    let wanted = match found.clock {
        Some(last) if direction.is_beyond(last, high_water_mark) => {
            direction.distance(high_water_mark, last)
        }
        Some(last) => {
            return Err(EntryError(format!(
                "its IDs have reached {high_water_mark}: give --clock a boundary beyond that, \
                 not {last}"
            )));
        }
        None => headroom.unwrap_or_else(|| default_headroom(per_day, end).min(target_left / 2)),
    };
    // If the target's range is wider, the source still cannot pass the end of its columns.
    let wanted = if target_left > source_left { wanted.min(source_left) } else { wanted };
    if wanted >= target_left {
        return Err(EntryError(format!(
            "the source is at {furthest} of {end}, so a headroom of {wanted} leaves no IDs for \
             the target{}",
            if max == i64::MAX { "" } else { "; with `--rows move`, the target is a bigint" }
        )));
    }

    // The sequence ends where its range does. Its other bound is the usual 1, or -1 if it descends,
    // unless the start lies outside that.
    let start = direction.after(high_water_mark, wanted + 1);
    let is_ascending = direction.unit() > 0;
    let definition = Definition::builder()
        .start_value(start)
        .strict(is_strict)
        .increment_by(direction.unit())
        .min_value(if is_ascending { start.min(1) } else { min })
        .max_value(if is_ascending { max } else { start.max(-1) })
        .build()
        .map_err(|error| error.to_string())?;

    let mut remarks = remarks(found, measured, end, source_left);
    // This note is added only to an entry whose measurement already needs a review.
    if target_left > source_left && !remarks.is_empty() {
        remarks.push(format!("once the target passes {end}, a rollback needs a wider column"));
    }
    remarks.extend(found.remarks.iter().cloned());

    let supply = found.supply.clone();
    let fence = found.fence;
    Ok((Planned { name, definition, furthest, supply, fence, accepted: None }, remarks))
}

/// Returns the default headroom for a column that ends at `end`.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the estimate is non-negative, and the cast saturates"
)]
pub(super) fn default_headroom(per_day: f64, end: i64) -> u64 {
    let month = (per_day * HEADROOM_DAYS).ceil() as u64;
    MIN_HEADROOM.max(month).min(SMALL_HEADROOM.max(end.unsigned_abs() / 100))
}

/// Returns the review notes that follow from measuring a supply.
fn remarks(found: &Found, measured: &Measured, end: i64, left: u64) -> Vec<String> {
    let mut remarks = Vec::new();
    let is_soon = measured.days(left).is_some_and(|days| days < NEARLY_FULL_DAYS);
    if is_soon || left < end.unsigned_abs() / 100 * NEARLY_FULL_PERCENT {
        let lasts = measured.lasts(left);
        remarks.push(format!("its column ends at {end}: {left} IDs remain, {lasts}"));
    }

    if let (Some(counted), Some(stored)) = (measured.reading.counter, measured.reading.stored)
        && found.direction().is_beyond(stored, counted)
        && found.fence == Fence::Counter
    {
        let what =
            if found.supply.counter.is_some() { "its counter" } else { "the table's counter" };
        remarks.push(format!(
            "rows are inserted with explicit IDs, which a counter fence does not stop: {stored} \
             exists, but {what} is at {counted}. If the application chooses IDs, set `fence = \
             \"table\"`"
        ));
    }
    remarks
}

/// Names each supply after its table, qualifying the name if it is ambiguous or in use.
pub(super) fn names(supplies: &[Supply], existing: &[Planned]) -> Vec<SequenceName> {
    let mut taken: BTreeSet<_> = existing.iter().map(|planned| planned.name.clone()).collect();
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    for supply in supplies.iter().chain(existing.iter().map(|planned| &planned.supply)) {
        // Count a name once per supply, even if two of its candidates are equal.
        for candidate in BTreeSet::from(candidates(supply)) {
            *uses.entry(candidate).or_default() += 1;
        }
    }

    let mut name = |supply| {
        let candidates = candidates(supply);
        let numbered = (2..).map(|number| format!("sequence-{number}"));
        let unique = candidates.into_iter().filter(|candidate| uses[candidate] == 1);
        let mut names = unique.chain(numbered).filter_map(|name| SequenceName::new(name).ok());
        names.find(|name| taken.insert(name.clone()))
    };

    supplies
        .iter()
        .map(|supply| name(supply).unwrap_or_else(|| unreachable!("numbered names never run out")))
        .collect()
}

fn candidates(supply: &Supply) -> [String; 3] {
    let (short, long): (&[String], &[String]) = match (&supply.counter, &supply.columns[..]) {
        (None, [column, ..]) | (_, [column]) => (&column[1..2], &column[..2]),
        (Some(counter), _) => (&counter[1..], counter),
        (None, []) => (&[], &[]),
    };
    [dotted(short), dotted(long), supply.to_string()].map(|name| sanitize(&name))
}

/// Makes a valid sequence name by removing invisible characters and surrounding spaces.
fn sanitize(name: &str) -> String {
    let seen: String = name.chars().filter(|c| !is_hidden(*c)).collect();
    seen.trim_matches(' ').nfc().collect()
}
