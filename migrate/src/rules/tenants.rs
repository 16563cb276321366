//! Keeps a new tenant's table from getting a sequence that the application does not use.
//!
//! A tenant is a schema with its own copy of the application's tables. A model names one sequence
//! for its table in every schema. A second entry would let `extend` give that table's counter the
//! IDs of the first.

use super::some_of;
use crate::error::{EntryError, Problem};
use crate::plan::{Plan, Planned};
use crate::source::{Database, Found, Survey};
use crate::supply::{ColumnPath, Fence, Supply, dotted};

pub(super) const SECTION: &str = "\"Tenant schemas\" in docs/reference/migration-reference.md";

/// Returns the entry that serves this table in other schemas, if a new supply has none of its own.
pub(super) fn shared_entry<'p>(plan: &'p Plan, supply: &Supply) -> Option<&'p Planned> {
    if plan.sequences.iter().any(|planned| planned.supply.overlaps(supply)) {
        return None;
    }
    // Behind a table fence, the source stores no target IDs.
    plan.sequences.iter().filter(|planned| planned.fence == Fence::Counter).find(|planned| {
        let columns = planned.supply.columns.iter();
        let mut same = columns.filter(|old| supply.columns.iter().any(|new| new[1..] == old[1..]));
        // An entry that is named after a schema serves only that one.
        same.any(|[schema, ..]| !planned.name.as_str().starts_with(&format!("{schema}.")))
    })
}

/// Asks whether a new supply takes its IDs from the sequence of other tenants, if it may.
pub(crate) fn question(plan: &Plan, supply: &Supply) -> Option<String> {
    let name = &shared_entry(plan, supply)?.name;
    Some(format!(
        "{supply}: was not added, because `{name}` serves the same table in another schema. If the \
         application uses that sequence for both, let them share one counter: see {SECTION}. If it \
         names another sequence for this table, list {} in --independent",
        dotted(&supply.columns.first()?[..2])
    ))
}

/// Returns the keys outside the plan that seem to take their IDs from the sequence of `planned`.
fn unplanned<'s>(plan: &Plan, planned: &Planned, survey: &'s Survey) -> Vec<&'s Found> {
    // `shared_entry` searches the whole plan, so first rule out the keys of other tables.
    let is_namesake = |new: &ColumnPath| {
        planned.supply.columns.iter().any(|old| new[0] != old[0] && new[1..] == old[1..])
    };
    let is_tenant = |Found { supply, .. }: &&Found| {
        supply.columns.iter().any(is_namesake)
            && shared_entry(plan, supply).is_some_and(|own| own.name == planned.name)
    };
    survey.found.iter().filter(is_tenant).collect()
}

/// Fails if a tenant outside the plan has IDs from `first` on, which is the target's first ID, and
/// a counter that a rollback would not advance.
pub(crate) async fn check_rollback(
    source: &mut Database,
    plan: &Plan,
    planned: &Planned,
    survey: &Survey,
    first: i64,
) -> Result<(), EntryError> {
    for key in unplanned(plan, planned, survey) {
        let is_target_id = |id: i64| !planned.direction().is_beyond(first, id);
        if key.lacks_counter() {
            continue;
        }

        let reading = source.read(&key.supply).await?;
        if reading.stored.is_some_and(is_target_id) {
            return Err(EntryError(format!(
                "{} has IDs in the range of this sequence, and a counter that a rollback would not \
                 advance. Let it share the entry's counter (see {SECTION}), or list it in `ignored` \
                 if it has never used the sequence. Then repeat this step",
                key.supply
            )));
        }
    }
    Ok(())
}

/// Reports the tenants outside the plan, unless they are ignored and have a counter.
pub(crate) fn left_out(plan: &Plan, planned: &Planned, survey: &Survey) -> Option<Problem> {
    let keys = unplanned(plan, planned, survey).into_iter();
    let keys = keys.filter(|key| key.lacks_counter() || !plan.scope.ignores(&key.supply));
    let keys = some_of(keys.map(|key| &key.supply));
    let problem = format!(
        "has no counter that a rollback advances: if it takes its IDs from `{}`, let it share that \
         entry's counter; see {SECTION}",
        planned.name
    );
    (!keys.is_empty()).then(|| Problem::new(&keys, problem))
}
