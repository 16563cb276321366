//! Recognizes tables in which an application keeps its next ID, and the rows that they lack.

use super::some_of;
use crate::error::Error;
use crate::plan::Planned;
use crate::source::{Database, Survey};
use crate::supply::{ColumnPath, dotted};

/// What Hibernate, `EclipseLink`, `OpenJPA` and hand-written generators call the column.
const COLUMNS: [&str; 8] = [
    "next_val",
    "next_hi",
    "sequence_next_hi_value",
    "seq_count",
    "sequence_value",
    "next_value",
    "next_id",
    "nextval",
];

/// What the same generators call a row that all tables share.
const SHARED_ROWS: [&str; 5] = ["default", "seq_gen", "seq_gen_table", "0", "1"];

/// Returns the column of a table that may hold the next ID: its only one, or one with a usual name.
pub(super) fn value_column(columns: &[String]) -> Option<&String> {
    match columns {
        [only] => Some(only),
        _ => columns.iter().find(|column| COLUMNS.contains(&&*column.to_lowercase())),
    }
}

/// Returns the value column of each table that is shaped and named like a counter.
pub(crate) fn likely(survey: &Survey) -> impl Iterator<Item = ColumnPath> {
    survey.analysis.tables.iter().filter_map(|([schema, table], columns)| {
        let column = value_column(columns).filter(|_| columns.len() <= 2)?;
        let has_usual_name = COLUMNS.contains(&&*column.to_lowercase());
        (has_usual_name || table.to_lowercase().contains("seq"))
            .then(|| [schema, table, column].map(String::clone))
    })
}

/// Describes the tables of an entry that may have no row in its counter table. An ORM adds such a
/// row at its first insert, and would count from there into the target's IDs.
pub(crate) async fn missing_row(
    source: &mut Database,
    planned: &Planned,
    survey: &Survey,
) -> Result<Option<String>, Error> {
    let Some(([schema, table, value], _)) = source.counter_table(&planned.supply) else {
        return Ok(None);
    };
    let (counter, keys) = ([schema, table], &planned.supply.columns);
    let columns = survey.analysis.tables.get(&counter).into_iter().flatten();
    let labels: Vec<_> = columns.filter(|column| **column != value).cloned().collect();
    if labels.is_empty() || keys.len() < 2 {
        return Ok(None);
    }
    let mut unnamed = Vec::new();
    for key in keys {
        if source.count_named(&counter, &labels, &[&key[1]]).await?.0 == 0 {
            unnamed.push(key);
        }
    }
    let (shared, all) = source.count_named(&counter, &labels, &SHARED_ROWS).await?;
    let mut missing = Vec::new();
    for key in unnamed {
        // A table that has taken IDs has a row, unless there are too few rows for that.
        let has_ids = source.has_rows(key, [1, planned.last_of_source()], 1).await?;
        if !has_ids || (shared == 0 && all < keys.len()) {
            missing.push(dotted(&key[..2]));
        }
    }
    Ok((!missing.is_empty()).then(|| {
        format!(
            "{} may have no row for {} (insert each missing row with the value 0 and retry, which \
             needs no confirmation if each row is named after its table)",
            dotted(&counter),
            some_of(missing)
        )
    }))
}
