//! Hints for a sequence or key that is running out of IDs.

use super::{Suggestion, parent_of};
use crate::values::{Definition, SequenceName};

const CHECK: &str = "first check that the ID column can hold the new range and that no other \
    system issues IDs in it";

/// Returns the hint for a sequence with a known definition. For a key, pass its per-key sequence.
pub fn widening_hint(name: &SequenceName, definition: &Definition, is_per_key: bool) -> String {
    at_bigint_limit(definition.end()).unwrap_or_else(|| {
        let is_ascending = definition.increment_by() > 0;
        let widen = Suggestion::Widen { name: name.as_str(), is_ascending };
        let scope = if is_per_key { " of all keys" } else { "" };
        format!("{widen} widens the bounds{scope}; {CHECK}")
    })
}

/// Returns the hint for an error, which tells neither the direction nor whether `name` is a key.
pub(super) fn hint(name: &SequenceName, end: i64) -> String {
    let widen = |name| Suggestion::Widen { name, is_ascending: true };
    let parent = parent_of(name);
    let subject = if parent == *name {
        widen(name.as_str()).to_string()
    } else {
        format!("for a key, {}, and otherwise {}", widen(parent.as_str()), widen(name.as_str()))
    };
    at_bigint_limit(end)
        .unwrap_or_else(|| format!("{subject} (`--min` if descending) widens the bounds; {CHECK}"))
}

fn at_bigint_limit(end: i64) -> Option<String> {
    matches!(end, i64::MAX | i64::MIN).then(|| {
        format!(
            "the sequence ends at the bigint limit; create another with non-overlapping bounds: {}",
            Suggestion::CreateWithBounds
        )
    })
}
