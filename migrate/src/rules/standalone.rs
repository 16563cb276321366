//! Decides about counters that feed no known column. Their callers may have no replacement, so such
//! a counter gets a plan entry only if the operator asks for one.

use crate::error::Problem;
use crate::plan::Plan;
use crate::source::Survey;
use crate::supply::{ColumnPath, CounterPath, Supply};

/// Returns the counters that have neither a column nor a plan entry.
pub(crate) fn undecided<'s>(plan: &Plan, survey: &'s Survey) -> Vec<&'s Supply> {
    let supplies = survey.found.iter().map(|found| &found.supply);
    supplies.filter(|own| own.columns.is_empty() && plan.entry_of(own).is_none()).collect()
}

/// Asks once about all undecided counters.
pub(super) fn question(plan: &Plan, survey: &Survey) -> Option<Problem> {
    let counters: Vec<_> = undecided(plan, survey).iter().map(ToString::to_string).collect();
    let problem = "feeds no known column and is not in the plan. Tell `discover` who calls each \
        counter: `--ignore COUNTERS` if the caller keeps it, as a job library does, or \
        `--independent COUNTERS` if every caller will use an lseq sequence instead. If a counter was \
        only renamed, update its plan entry instead";
    (!counters.is_empty()).then(|| Problem::new(&counters.join(", "), problem))
}

/// Returns whether a counter is owned by a key, or named after it.
pub(crate) fn belongs_to(counter: &CounterPath, key: &ColumnPath, survey: &Survey) -> bool {
    let [schema, table, column] = key;
    let names = [format!("{table}_seq"), format!("{table}_{column}_seq")];
    survey.owners.get(counter) == Some(key)
        || (counter[0] == *schema && names.iter().any(|own| own.eq_ignore_ascii_case(&counter[1])))
}
