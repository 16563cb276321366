//! Checks that the application's columns exist, and can hold the IDs of their sequences.

use lamport_seq::__private::NarrowColumn;
use lamport_seq::__private::text::visible_name;
use lamport_seq::store::Listed;

use super::{CheckResult, applicable};
use crate::facts::{ColumnScan, Counters, Facts, UnscannedColumn};
use crate::finding::{Draft, Fix};

pub(super) fn column_names(facts: &Facts) -> CheckResult {
    applicable(facts.unscanned.first())?;
    let rows = facts.rows.as_ref()?;

    let mut found = Vec::new();
    for entry in &facts.unscanned {
        found.extend(check_names(entry, rows).map(|draft| draft.sequences(&[&entry.sequence])));
    }
    // Correct names say nothing about the rows, so they are not listed as a passed check.
    applicable(found.first())?;
    Ok(found)
}

/// Reports an entry of `[columns]` that does not match the store or the cluster's schema.
fn check_names(entry: &UnscannedColumn, rows: &[Listed]) -> Option<Draft> {
    let UnscannedColumn { sequence, column, mismatch } = entry;
    let name = visible_name(sequence.as_str());
    let listed = rows.iter().find(|listed| listed.name == *sequence);
    let row = listed.and_then(|listed| listed.row.as_ref().ok()).filter(|row| !row.retired);

    let reason = match (mismatch, row) {
        (Err(cause), _) => return Some(Draft::unreadable(cause)),
        (Ok(Some(reason)), _) => reason.as_str(),
        (_, Some(row)) if row.is_per_key() && !column.has_keys() => "the key columns are missing",
        (_, Some(row)) if !row.is_per_key() && column.has_keys() => "the sequence has no keys",
        _ if listed.is_none() => {
            let problem =
                format!("[columns] lists {column} for {name}, but that sequence does not exist");
            let fix = "check its spelling in the configuration file; if the store has lost it, \
                       follow docs/guides/recovery.md";
            return Some(Draft::new(problem, Fix::manual(fix)).unseen());
        }
        _ => return None,
    };

    let problem = format!("a recovery of {name} could not scan its entry in [columns]: {reason}");
    let fix = "correct the entry in the configuration file, or create the table; names with \
               uppercase letters need double quotes";
    let draft = Draft::new(problem, Fix::manual(fix));

    // A deployment may create the table after the sequence, but before the first ID is issued.
    let may_be_in_use = row.is_some_and(|row| {
        let definition = row.definition();
        row.is_per_key() || definition.remaining(row.timestamp.value) < definition.capacity()
    });
    Some(if may_be_in_use { draft } else { draft.unseen() })
}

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
