//! Checks the keys of a per-key sequence against their watermarks and application data.

use lamport_seq::__private::Suggestion;
use lamport_seq::__private::recovery::{KeyChange, KeyReport};
use lamport_seq::SequenceName;

use super::losses::{recover, recover_from_column, rolled_back};
use crate::facts::{ColumnScan, Counters, KeyLoss, Losses, Unreadable};
use crate::finding::Draft;

const MAX_EXAMPLES: usize = 3;

/// Describes the keys that are missing or behind `source`.
fn describe(name: &SequenceName, source: &str, short_name: &str, keys: &KeyReport) -> String {
    let example = |KeyChange { key, before, evidence, .. }: &KeyChange| {
        let row = before.map_or("no row".to_owned(), |value| format!("at {value}"));
        format!("`{key}` ({row}, {short_name} has {evidence})")
    };
    let examples: Vec<_> = keys.examples.iter().take(MAX_EXAMPLES).map(example).collect();
    format!(
        "{name} is behind {source} for {} of {} keys, including {}",
        keys.outdated(),
        keys.total,
        examples.join(", ")
    )
}

/// Reports keys that are behind their watermarks, or a sequence that a client stopped for that.
pub(super) fn lost_writes(KeyLoss { name, is_stopped, keys }: &KeyLoss, losses: &Losses) -> Draft {
    let cause = if keys.outdated() > 0 {
        describe(name, "its watermarks", "watermark", keys)
    } else {
        format!("a key of {name} has lost writes, and other keys may have too")
    };
    let found = if *is_stopped {
        let problem = format!("{cause}; clients refuse it until it is recovered");
        Draft::new(problem, recover(Suggestion::Recover))
    } else {
        rolled_back(name, &cause, losses)
    };
    found.sequences(&[name])
}

/// Reports the keys that are missing or behind the data.
pub(super) fn outdated_keys(scan: &ColumnScan, keys: &KeyReport) -> Option<Draft> {
    let cause = describe(&scan.sequence, &scan.column.to_string(), "data", keys);
    let problem = format!("{cause}; new IDs can overwrite existing rows");
    (keys.outdated() > 0).then(|| Draft::new(problem, recover_from_column(scan)))
}

/// Reports the keys that could not be compared, which makes the scan incomplete.
pub(super) fn failed_keys(ColumnScan { column, result, .. }: &ColumnScan) -> Option<Draft> {
    let Ok((_, Counters::Keys(KeyReport { failed, total, errors, .. }, _))) = result else {
        return None;
    };
    let first = errors.first()?;
    let reason = format!("{column} was not checked for {failed} of {total} keys: {first}");
    Some(Draft::unreadable(&Unreadable::new(reason)))
}
