//! Checks for stored keys that look like spellings of one another.

use std::collections::BTreeSet;

use lamport_seq::__private::Suggestion;
use lamport_seq::SequenceName;

use super::{CheckResult, applicable};
use crate::facts::Facts;
use crate::finding::{Draft, Fix};
use crate::format::count;

const MAX_EXAMPLES: usize = 3;
/// The number of groups that a finding keeps, each of which becomes a command.
const MAX_LISTED: usize = 10_000;
/// The largest jump for which `lseq advance` never needs `--yes`.
const SMALL_JUMP: u64 = 1_000_000;

/// The keys that have one standard spelling.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Group {
    is_ascending: bool,
    /// The value of the key in the standard spelling, if it has a row.
    pub(crate) standard_value: Option<i64>,
    /// The number of keys in other spellings.
    others: usize,
    /// The furthest of the other keys, and its value.
    other: String,
    other_value: i64,
    is_timestamp: bool,
}

impl Group {
    pub(crate) fn new(is_ascending: bool) -> Self {
        Self { is_ascending, ..Self::default() }
    }

    /// Adds a key that is not in the standard spelling.
    pub(crate) fn add(&mut self, key: &str, value: i64, is_timestamp: bool) {
        if self.others == 0 || self.is_beyond(value, self.other_value) {
            key.clone_into(&mut self.other);
            self.other_value = value;
        }
        self.others += 1;
        self.is_timestamp |= is_timestamp;
    }

    fn is_beyond(&self, value: i64, other: i64) -> bool {
        if self.is_ascending { value > other } else { value < other }
    }
}

/// The groups that look like several counters for one value.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Spellings {
    /// The groups whose standard key is missing or behind another key.
    pub(crate) behind: Groups,
    pub(crate) merged: Groups,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Groups {
    pub(crate) count: usize,
    sequences: BTreeSet<SequenceName>,
    /// The first groups, each with its sequence and standard key.
    listed: Vec<(SequenceName, String, Group)>,
}

impl Spellings {
    pub(crate) fn add(&mut self, sequence: &SequenceName, standard: String, group: Group) {
        let groups = match group.standard_value {
            // An application may use any one spelling consistently.
            None if group.others == 1 && !group.is_timestamp => return,
            Some(value) if !group.is_beyond(group.other_value, value) => &mut self.merged,
            _ => &mut self.behind,
        };
        groups.count += 1;
        groups.sequences.insert(sequence.clone());
        if groups.listed.len() < MAX_LISTED {
            groups.listed.push((sequence.clone(), standard, group));
        }
    }
}

impl Groups {
    fn report(&self, problem: &str, consequence: &str, fix: Fix) -> Vec<Draft> {
        let examples = self.listed.iter().take(MAX_EXAMPLES).map(|(sequence, standard, group)| {
            let Group { standard_value, other, other_value, .. } = group;
            let row = standard_value.map_or("no row".to_owned(), |value| format!("at {value}"));
            format!("`{sequence}:{standard}` ({row}, `{other}` is at {other_value})")
        });
        let examples = examples.collect::<Vec<_>>().join(", ");
        let keys = count(self.count, "key");
        let problem = format!("found {keys} {problem}, including {examples}; {consequence}");
        let sequences: Vec<_> = self.sequences.iter().collect();
        Draft::new(problem, fix).sequences(&sequences).when(self.count > 0)
    }
}

/// Reports the standard keys that would reissue the IDs of another spelling.
pub(super) fn key_spellings(facts: &Facts) -> CheckResult {
    let behind = &applicable(facts.spellings.as_ref())?.as_ref()?.behind;
    let commands = behind.listed.iter().map(|(sequence, standard, group)| {
        let jump = group.other_value.abs_diff(group.standard_value.unwrap_or(0));
        Suggestion::AdvanceKey {
            name: sequence.as_str(),
            key: standard,
            above: group.other_value,
            is_large: jump >= SMALL_JUMP,
        }
        .line()
    });

    let mut fix = Fix::run(commands).after(
        "if they mean the same, stop the clients that use the other spellings, repeat this check \
         and run its commands; then make every client send the standard spelling",
    );
    if behind.count > MAX_LISTED {
        fix = fix.and(&format!("only {MAX_LISTED} keys are listed; repeat the check for the rest"));
    }

    let consequence = "if both mean the same, IDs will be issued twice";
    Ok(behind.report("behind what looks like another spelling", consequence, fix))
}

/// Reports the other spellings that the standard key has passed. Their rows are never deleted.
pub(super) fn old_spellings(facts: &Facts) -> CheckResult {
    let merged = &applicable(facts.spellings.as_ref())?.as_ref()?.merged;
    let fix = Fix::manual(
        "check with `lseq keys` that the other spellings no longer advance, then pass \
         --accept old-spellings",
    );
    let consequence = "a client that still uses the other spelling receives duplicates";
    Ok(merged.report("at or beyond what looks like another spelling", consequence, fix))
}
