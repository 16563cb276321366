//! Recognizes tables in which an application keeps its next ID.

use crate::source::Survey;
use crate::supply::ColumnPath;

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
