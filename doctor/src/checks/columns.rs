//! Checks that the application's columns can hold the IDs of their sequences.

use lamport_seq::__private::NarrowColumn;
use lamport_seq::__private::text::visible_name;

use super::{CheckResult, applicable};
use crate::facts::{ColumnScan, Counters, Facts};
use crate::finding::{Draft, Fix};

pub(super) fn narrow_column(facts: &Facts) -> CheckResult {
    // `data-ahead` reports the scans that have failed.
    applicable(facts.scans.iter().find(|scan| scan.result.is_ok()))?;
    Ok(facts.scans.iter().filter_map(compare).collect())
}

fn compare(ColumnScan { sequence, column, result }: &ColumnScan) -> Option<Draft> {
    let (summary, counters) = result.as_ref().ok()?;
    let (definition, value) = match counters {
        Counters::Row(row) => {
            let row = row.filter(|row| !row.retired)?;
            (row.definition(), row.timestamp.value)
        }
        Counters::Keys(_, definition) => {
            let furthest = summary.furthest(definition.increment_by() > 0);
            let unused = definition.start_value() - definition.increment_by();
            (*definition, furthest.unwrap_or(unused))
        }
    };

    let narrow = summary.column_type.compare(&column.to_string(), definition, value)?;
    let problem = format!("{}: {narrow}", visible_name(sequence.as_str()));
    let draft = Draft::new(problem, Fix::manual(NarrowColumn::REMEDY));
    Some(draft.sequences(&[sequence]).advice_if(!narrow.is_full()))
}
