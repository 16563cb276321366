//! From what was found to a plan: names, first ids, and what a reviewer should know.

use std::collections::{BTreeMap, BTreeSet};

use lamport_seq::text::is_hidden;
use lamport_seq::{Definition, SequenceName};
use unicode_normalization::UnicodeNormalization as _;

use super::measure::Measured;
use crate::plan::Planned;
use crate::source::Found;
use crate::supply::{Fence, Supply, dotted};

/// How many ids the source may still give at least, unless its column is too small for that.
const HEAD_ROOM: u64 = 1_000_000;
/// For how long the head-room lasts at the present pace.
const DAYS: f64 = 30.0;
/// A column with less than this share of its ids left is nearly full, in hundredths.
const NEARLY_FULL: u64 = 10;
/// So is one that ends within a year at the present pace.
const SOON: f64 = 365.0;

/// A sequence for `found`, beyond all that it has given and may give for a while, and remarks for the reviewer; or why
/// there can't be one. `others`: how far ids of elsewhere have come that its columns may take.
pub(super) fn propose(
    name: SequenceName,
    found: Found,
    measured: &Measured,
    others: Option<i64>,
    head_room: Option<u64>,
) -> Result<(Planned, Vec<String>), String> {
    let (direction, (min, max)) = (found.direction(), found.bounds);
    let furthest = measured.furthest;
    let end = if direction.unit() > 0 { max } else { min };
    let others = others.filter(|id| direction.is_beyond(end, *id));
    let from = others.map_or(furthest, |id| direction.furthest(furthest, id));
    let left = direction.distance(from, end);
    let wanted = head_room.unwrap_or_else(|| default_head_room(measured.per_day(), end, left));
    if wanted >= left {
        return Err(format!(
            "the source has come to {furthest} of {end}, and no id is left behind a head-room of {wanted}"
        ));
    }
    let start = direction.after(from, wanted + 1);
    let definition = Definition::builder()
        .start_value(start)
        .increment_by(direction.unit())
        .min_value(if direction.unit() > 0 { start.min(1) } else { min })
        .max_value(if direction.unit() > 0 { max } else { start.max(-1) })
        .build()
        .map_err(|error| error.to_string())?;
    let mut remarks = remarks(&found, measured, end, left);
    let Found { supply, fence, remarks: own, .. } = found;
    remarks.extend(own);
    Ok((Planned { name, definition, furthest, supply, fence, accepted: None }, remarks))
}

/// Gives keys that no counter is known for the sequence object that has their name, as ORMs and functions ask it.
pub(super) fn join(found: Vec<Found>) -> Vec<Found> {
    let is_alone = |found: &Found| found.supply.columns.is_empty();
    let (mut alone, mut found): (Vec<_>, Vec<_>) = found.into_iter().partition(is_alone);
    for own in &mut found {
        let (None, [[schema, table, column]]) = (&own.supply.counter, &own.supply.columns[..])
        else {
            continue;
        };
        let names = [format!("{table}_seq"), format!("{table}_{column}_seq")];
        let is_own = |other: &Found| {
            let mut counters = other.supply.counter.iter();
            counters.any(|[place, name]| {
                place == schema && names.iter().any(|own| own.eq_ignore_ascii_case(name))
            })
        };
        let Some(at) = alone.iter().position(is_own) else { continue };
        let other = alone.remove(at);
        if own.is_explicit {
            own.remarks = vec![format!(
                "an application makes the ids of {table}.{column}, by its name from {}: while its table refuses those of the new side, rows that \
                 bring one are refused too; write `accepted = \"...\"` in the place of `fence` if nothing else makes ids there",
                dotted(other.supply.counter.as_ref().map_or(&[], |counter| &counter[..]))
            )];
        }
        own.remarks.extend(other.remarks);
        own.supply.counter = other.supply.counter;
        own.increment_by = other.increment_by;
    }
    found.extend(alone);
    found
}

/// At most a hundredth of what the column can hold, and half of what is left.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "an estimate that is not negative; what is too large becomes the largest"
)]
fn default_head_room(per_day: f64, end: i64, left: u64) -> u64 {
    let month = (per_day * DAYS).ceil() as u64;
    HEAD_ROOM.max(month).min(end.unsigned_abs() / 100).min(left / 2)
}

/// What somebody has to see to.
fn remarks(found: &Found, measured: &Measured, end: i64, left: u64) -> Vec<String> {
    let mut remarks = Vec::new();
    let Supply { counter, columns } = &found.supply;
    let is_soon = measured.days(left).is_some_and(|days| days < SOON);
    if is_soon || left < end.unsigned_abs() / 100 * NEARLY_FULL {
        let lasts = measured.lasts(left);
        remarks.push(format!("its column ends at {end}: {left} more ids, {lasts}"));
    }
    if columns.is_empty() {
        remarks.push(
            "no column's default uses it: add the columns that take its ids, with `fence = \"table\"`, or ignore it"
                .to_owned(),
        );
    }
    if let (Some(counted), Some(stored)) = (measured.reading.counter, measured.reading.stored)
        && found.direction().is_beyond(stored, counted)
        && found.fence == Fence::Counter
    {
        let what = if counter.is_some() { "its counter" } else { "the table's counter" };
        remarks.push(format!(
            "somebody writes ids by hand, which nothing stops: {stored} is there, and {what} is at {counted}"
        ));
    }
    remarks
}

/// A name for every supply: its table's where that is clear, and more of its path where it is not.
/// None is among those that are `taken`.
pub(super) fn names<'s>(
    supplies: impl Iterator<Item = &'s Supply> + Clone,
    mut taken: BTreeSet<SequenceName>,
) -> Vec<SequenceName> {
    let mut uses: BTreeMap<String, usize> = BTreeMap::new();
    for supply in supplies.clone() {
        // One that two levels agree on is still one use.
        for candidate in BTreeSet::from(candidates(supply)) {
            *uses.entry(candidate).or_default() += 1;
        }
    }
    let mut name = |supply| {
        let candidates = candidates(supply);
        let numbered = (2..).map(|number| format!("sequence-{number}"));
        let clear = candidates.into_iter().filter(|candidate| uses[candidate] == 1);
        let mut names = clear.chain(numbered).filter_map(|name| SequenceName::new(name).ok());
        names.find(|name| taken.insert(name.clone()))
    };
    supplies
        .map(|supply| {
            name(supply).unwrap_or_else(|| unreachable!("there are more numbers than names"))
        })
        .collect()
}

fn candidates(supply: &Supply) -> [String; 3] {
    let short: &[String] = match (&supply.counter, &supply.columns[..]) {
        (None, [column, ..]) | (_, [column]) => &column[1..2],
        (Some(counter), _) => &counter[1..],
        (None, []) => &[],
    };
    let long: &[String] = match (&supply.counter, &supply.columns[..]) {
        (None, [column, ..]) | (_, [column]) => &column[..2],
        (Some(counter), _) => counter,
        (None, []) => &[],
    };
    [dotted(short), dotted(long), supply.to_string()].map(|name| plain(&name))
}

/// A name that a sequence can have, where the database's own holds what can't be seen, or a blank at an end.
fn plain(name: &str) -> String {
    let seen: String = name.chars().filter(|c| !is_hidden(*c)).collect();
    seen.trim_matches(' ').nfc().collect()
}
