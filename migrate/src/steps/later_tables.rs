//! Finds the tables outside a plan that the old release cannot write after a rollback.
//!
//! Only its name links such a table to a sequence, so a rollback changes neither.

use lamport_seq::__private::Suggestion;
use lamport_seq::{Error as StoreError, SequenceName};

use super::shard::Shard;
use crate::error::{EntryError, Problem, with_hint};
use crate::rules::{history, standalone};
use crate::sequences::{STORE_UNAVAILABLE, Sequences, StoredSequence};
use crate::source::{Database, Feed, Found, Limit};
use crate::supply::{Fence, Supply};

/// Returns a warning for each such table. The shard's survey must cover the whole schema.
pub(super) async fn warnings(shard: &mut Shard<'_>, sequences: &Sequences) -> Vec<Problem> {
    let Shard { plan, survey, source, .. } = shard;
    let (mut warnings, mut unknown) = (Vec::new(), Vec::new());
    for key in survey.found.iter().filter(|key| key.feed != Feed::Expression) {
        let [column] = &key.supply.columns[..] else { continue };
        let Ok(name) = SequenceName::new(column[1].as_str()) else { continue };
        if plan.sequences.iter().any(|own| own.name == name || own.supply.overlaps(&key.supply)) {
            continue;
        }
        let mut supply = key.supply.clone();
        if key.lacks_counter() {
            let mut counters = survey.standalone.iter();
            supply.counter =
                counters.find(|own| standalone::belongs_to(own, column, survey)).cloned();
        }
        let warning = match StoredSequence::get(&sequences.catalog(), &name).await {
            Ok(stored) => advice(source, key, &supply, &stored).await,
            Err(StoreError::NotFound { .. } | StoreError::KeyRequired { .. }) => {
                let has_none = key.lacks_counter() && supply.counter.is_none();
                let is_listed = has_none && !history::is_history(column, survey);
                unknown.extend(is_listed.then(|| supply.to_string()));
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
    let warning = "has no known counter. If it takes its IDs from a sequence outside the plan, drop \
        that sequence, and give the table a counter that starts beyond it";
    warnings.extend((!unknown.is_empty()).then(|| Problem::new(&unknown.join(", "), warning)));
    warnings
}

/// Says how to return a key from its sequence to a counter, unless that is done.
async fn advice(
    source: &mut Database,
    key: &Found,
    supply: &Supply,
    StoredSequence { info, .. }: &StoredSequence,
) -> Result<Option<String>, EntryError> {
    let (name, value, direction) = (&info.name, info.timestamp.value, key.direction());
    // A fence belongs to another plan, whose rollback returns this key.
    let unfence = Limit::Reopen { last: direction.before_all(), boundary: value };
    if !source.statements(supply, Fence::Counter, unfence).await?.is_empty() {
        return Ok(None);
    }
    let last = direction.furthest(value, source.read(supply).await?.stored.unwrap_or(value));
    let repair = match source.counter_after(key, supply, last).await? {
        Some(statements) if statements.is_empty() && info.retired => return Ok(None),
        Some(statements) if statements.is_empty() => "its counter needs no change".to_owned(),
        Some(statements) => format!("run this SQL: {};", statements.join("; ")),
        None => format!("rebuild the table with a counter that starts after {last}"),
    };
    let drop = Suggestion::Drop(name.as_str());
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
