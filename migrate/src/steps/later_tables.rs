//! Finds the tables outside a plan that the application cannot write after a rollback, when it runs
//! its code from before the migration.
//!
//! That code expects a counter in the database to fill each ID column, but a table that was added
//! since may have none. Only its name links such a table to a sequence, so a rollback changes
//! neither.

use lamport_seq::__private::Suggestion;
use lamport_seq::{Error as StoreError, SequenceName};

use super::shard::Shard;
use crate::error::{EntryError, Problem, with_hint};
use crate::rules::{history, standalone};
use crate::sequences::{STORE_UNAVAILABLE, Sequences, StoredSequence};
use crate::source::{Database, Feed, Found, Limit};
use crate::supply::{Fence, Supply};

/// Warns about tables outside the plan that may take their IDs from a target sequence, because a
/// rollback does not return them to a counter.
///
/// A table is matched with the sequence of the same name. The shard's survey must cover the whole
/// schema.
pub(super) async fn warnings(shard: &mut Shard<'_>, sequences: &Sequences) -> Vec<Problem> {
    let Shard { plan, survey, source, .. } = shard;
    let mut warnings = Vec::new();
    let mut keys_without_generator = Vec::new();

    for key in survey.found.iter().filter(|key| key.feed != Feed::Expression) {
        // A match needs a single table, whose name is also valid for a sequence.
        let [column] = &key.supply.columns[..] else { continue };
        let Ok(name) = SequenceName::new(column[1].as_str()) else { continue };
        let is_planned = plan
            .sequences
            .iter()
            .any(|planned| planned.name == name || planned.supply.overlaps(&key.supply));
        if is_planned {
            continue;
        }

        // A key without a default may still have a counter, which the survey lists without a
        // column.
        let mut supply = key.supply.clone();
        if key.lacks_counter() {
            let mut counters = survey.standalone.iter();
            supply.counter =
                counters.find(|counter| standalone::belongs_to(counter, column, survey)).cloned();
        }

        let warning = match StoredSequence::get(&sequences.catalog(), &name).await {
            Ok(stored) => advice(source, key, &supply, &stored).await,
            // No ordinary sequence has the table's name, but a key without a counter may use one
            // with another name. The history tables of schema migration tools never do.
            Err(StoreError::NotFound { .. } | StoreError::KeyRequired { .. }) => {
                let lacks_counter = key.lacks_counter() && supply.counter.is_none();
                if lacks_counter && !history::is_history(column, survey) {
                    keys_without_generator.push(supply.to_string());
                }
                continue;
            }
            // Each further lookup would also wait for the timeout.
            Err(StoreError::Unavailable { .. }) => {
                warnings.push(Problem::new(&"tables outside the plan", STORE_UNAVAILABLE));
                break;
            }
            Err(error) => Err(EntryError(with_hint(&error))),
        };
        let warning = warning.unwrap_or_else(|why| Some(format!("was not checked: {why}")));
        warnings.extend(warning.map(|warning| Problem::new(&supply, warning)));
    }

    if !keys_without_generator.is_empty() {
        let warning = "has no known counter. If it takes its IDs from a sequence outside the plan, \
            drop that sequence, and give the table a counter that starts beyond it";
        warnings.push(Problem::new(&keys_without_generator.join(", "), warning));
    }
    warnings
}

/// Says how to return a key from its sequence to a counter, unless that is done.
async fn advice(
    source: &mut Database,
    key: &Found,
    supply: &Supply,
    StoredSequence { info, .. }: &StoredSequence,
) -> Result<Option<String>, EntryError> {
    let name = &info.name;
    let value = info.timestamp.value;
    let direction = key.direction();

    // If there is a fence to remove, the key belongs to another plan, whose rollback handles it.
    // These statements only test for that, and are not run.
    let unfence = Limit::Reopen { last: direction.before_all(), boundary: value };
    if !source.statements(supply, Fence::Counter, unfence).await?.is_empty() {
        return Ok(None);
    }

    // The counter must resume after both the sequence's reservations and the stored IDs.
    let last = direction.furthest(value, source.read(supply).await?.stored.unwrap_or(value));
    let repair = match source.counter_after(key, supply, last).await? {
        Some(statements) if statements.is_empty() && info.retired => return Ok(None),
        Some(statements) if statements.is_empty() => "its counter needs no change".to_owned(),
        Some(statements) => format!("run this SQL: {};", statements.join("; ")),
        None => format!("rebuild the table with a counter that starts after {last}"),
    };

    let drop = Suggestion::Drop(name.as_str());
    // An active sequence must be dropped first. It may reserve more IDs until then, which would
    // make this advice out of date.
    let steps = if info.retired {
        repair
    } else {
        format!(
            "run {drop}. If that prints a value other than {value}, repeat this step; otherwise {repair}"
        )
    };
    Ok(Some(format!(
        "is not in the plan, and was not changed. If it takes its IDs from `{name}` and the old \
         release inserts into it, {steps}"
    )))
}
