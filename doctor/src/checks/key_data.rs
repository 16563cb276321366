//! Checks the keys of a per-key sequence against application data.

use lamport_seq::recovery::{KeyChange, KeyReport};

use super::rollbacks::recover_from_column;
use crate::facts::{ColumnScan, Counters, Unreadable};
use crate::finding::Draft;

const MAX_EXAMPLES: usize = 3;

/// Reports the keys that are missing or behind the data.
pub(super) fn outdated_keys(scan: &ColumnScan, keys: &KeyReport) -> Option<Draft> {
    let describe = |KeyChange { key, before, evidence, .. }: &KeyChange| {
        let row = before.map_or("no row".to_owned(), |value| format!("at {value}"));
        format!("`{key}` ({row}, data has {evidence})")
    };
    let examples: Vec<_> = keys.examples.iter().take(MAX_EXAMPLES).map(describe).collect();
    let problem = format!(
        "{} is behind {} for {} of {} keys, including {}; new IDs can overwrite existing rows",
        scan.sequence,
        scan.column,
        keys.outdated(),
        keys.total,
        examples.join(", ")
    );
    (keys.outdated() > 0).then(|| Draft::new(problem, recover_from_column(scan)))
}

/// Reports the keys that could not be compared, which makes the scan incomplete.
pub(super) fn failed_keys(ColumnScan { column, result, .. }: &ColumnScan) -> Option<Draft> {
    let Ok((_, Counters::Keys(KeyReport { failed, total, errors, .. }))) = result else {
        return None;
    };
    let first = errors.first()?;
    let reason = format!("{column} was not checked for {failed} of {total} keys: {first}");
    Some(Draft::unreadable(&Unreadable::new(reason)))
}
