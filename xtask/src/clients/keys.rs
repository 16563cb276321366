//! The keys that the `-keys` programs pass as native values.
//!
//! Each key is advanced to its own range of IDs. Any other spelling of it would start at 1.

use std::collections::BTreeSet;

use anyhow::ensure;

use super::servers::Store;

/// The standard spellings. The IDs of the first key follow [`RANGE`], and so on.
const KEYS: [&str; 3] = ["42", "7c9e6679-7425-40de-944b-e07fc1f90ae7", "2027-03-01"];
const RANGE: i64 = 1_000_000_000_000;

/// Creates the per-key sequence `tickets` in `store`, and advances its keys.
pub(super) fn create(store: &Store<'_>) -> anyhow::Result<()> {
    store.run(&["create", "tickets", "--per-key"])?;
    for (number, key) in (1..).zip(KEYS) {
        let above = (number * RANGE).to_string();
        store.run(&["advance", "tickets", "--key", key, "--above", &above, "--yes"])?;
    }
    Ok(())
}

/// Checks that a program printed IDs of every key, and of no other counter.
pub(super) fn check(printed: &str) -> anyhow::Result<()> {
    let ids = printed.lines().filter_map(|line| line.trim().parse::<i64>().ok());
    let ranges: BTreeSet<_> = ids.map(|id| id / RANGE).collect();
    ensure!(!ranges.contains(&0), "a key reached a counter with another spelling");
    ensure!(ranges.len() == KEYS.len(), "the client did not use all of {KEYS:?}");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_and_no_other_counter_must_be_used() {
        let all = format!("{}\n{}\n{}\n", RANGE + 1, 2 * RANGE + 1, 3 * RANGE + 1);
        check(&all).unwrap();
        assert!(check(&format!("{all}1\n")).is_err());
        assert!(check(&format!("{}\n", RANGE + 1)).is_err());
    }
}
