//! Lists what `extend` and `rollback` leave for the operator to do.

use lamport_seq::{SequenceName, StoreHandle};

use super::later_tables;
use super::shard::Shard;
use crate::error::{Error, Problem};
use crate::plan::Plan;
use crate::rules::{other_generators, tenants};
use crate::sequences::Sequences;
use crate::source::Source;
use crate::supply::{ColumnPath, Fence, Supply, dotted};

/// Lists what a rollback of the sequences in `only` leaves for the operator to do.
///
/// # Errors
///
/// The errors of [`rollback()`](crate::rollback()).
pub async fn rollback_warnings(
    plan: &Plan,
    source: &mut Source,
    store: &StoreHandle,
    only: &[SequenceName],
) -> Result<Vec<Problem>, Error> {
    let chosen = plan.chosen(only)?;
    let mut warnings = Vec::new();
    let sequences = Sequences::new(store, source.options());

    for mut shard in Shard::unscoped(plan, source).await? {
        let mut found = Vec::new();
        // Tables outside the plan matter only when the whole plan is rolled back.
        if only.is_empty() && shard.source.has_counters() {
            found = later_tables::warnings(&mut shard, &sequences).await;
        }

        // Finding the tenants that the plan leaves out takes the whole schema, so the survey is
        // narrowed to the plan's scope only afterward.
        let Shard { plan: shard_plan, survey, .. } = &mut shard;
        let stranded =
            |entry: &usize| tenants::left_out(shard_plan, &shard_plan.sequences[*entry], survey);
        found.extend(chosen.iter().filter_map(stranded));
        survey.keep(shard_plan);
        found.extend(other_generators(shard_plan, survey));

        for &entry in &chosen {
            let planned = &shard.plan.sequences[entry];
            // Once the table fence is gone, inserting a target ID would advance an auto-increment
            // counter out of this shard's range.
            if shard.has_own_range(entry)
                && planned.fence == Fence::Table
                && shard.source.generates_ids(&planned.supply)
            {
                let warning = "it stays in its own range, which a row with a target ID would make \
                               it leave: copy such rows only to the shard with the last range";
                found.push(Problem::new(&planned.name, warning));
            }
            found.extend(copied_fences(plan, &mut shard, entry).await);
        }

        warnings.extend(found.into_iter().map(|problem| shard.locate_problem(problem)));
    }
    Ok(warnings)
}

/// Lists the copied fences that would reject the new ranges of the sequences in `only`.
///
/// # Errors
///
/// The errors of [`add_headroom()`](crate::add_headroom()).
pub async fn extension_warnings(
    plan: &Plan,
    source: &mut Source,
    only: &[SequenceName],
) -> Result<Vec<Problem>, Error> {
    let chosen = plan.chosen(only)?;
    let mut warnings = Vec::new();
    if only.is_empty() || !source.databases[0].is_postgres() {
        return Ok(warnings);
    }

    for mut shard in Shard::all(plan, source).await? {
        for &entry in &chosen {
            let found = copied_fences(plan, &mut shard, entry).await;
            warnings.extend(found.into_iter().map(|problem| shard.locate_problem(problem)));
        }
    }
    Ok(warnings)
}

/// Finds the copies of every table fence that an entry has had.
async fn copied_fences(plan: &Plan, shard: &mut Shard<'_>, entry: usize) -> Vec<Problem> {
    let original = &plan.sequences[entry];
    let ends = plan.ranges(original).iter().map(|[_, last]| *last);
    let boundaries: Vec<_> = ends.chain([original.last_of_source()]).collect();
    let is_planned =
        |column: &ColumnPath| shard.plan.entry_of(&Supply::of(column.clone())).is_some();

    let planned = &shard.plan.sequences[entry];
    let mut found = Vec::new();
    for column in planned.supply.columns.iter().filter(|_| planned.fence == Fence::Table) {
        // The step itself reports a table that cannot be read.
        let copies = shard.source.other_copies(column, &boundaries, is_planned).await;
        found.extend(copies.into_iter().flatten().map(|copy| Problem::new(&dotted(column), copy)));
    }
    found
}
