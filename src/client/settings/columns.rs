//! Parses `[columns]`, which names the application columns that store each sequence's IDs.

use std::fmt::Display;
use std::str::FromStr;

use toml::de::{DeTable, DeValue};

use super::Config;
use crate::error::Error;
use crate::protocol::handle::IdColumns;
use crate::values::SequenceName;

impl Config {
    /// Returns the entries of `[columns]`.
    pub fn id_columns(&self) -> Result<IdColumns, Error> {
        let Some((_, text)) = &self.file else { return Ok(self.default_columns.clone()) };
        let mut columns = Vec::new();
        for (key, value) in DeTable::parse_recoverable(text).0.get_ref() {
            if let DeValue::Table(table) = value.get_ref()
                && key.get_ref().eq_ignore_ascii_case("columns")
            {
                let parsed = parse_columns::<String>(table);
                columns.extend(parsed.map_err(|(at, problem)| self.problem_at(at, &problem))?);
            }
        }
        Ok(columns.into())
    }
}

/// Parses `[columns]`. Its keys are sequence names, so they are case-sensitive. An error is a byte
/// offset and a message.
pub fn parse_columns<C: FromStr<Err: Display>>(
    table: &DeTable<'_>,
) -> Result<Vec<(SequenceName, C)>, (usize, String)> {
    let mut columns = Vec::new();
    for (key, value) in table {
        let at = key.span().start;
        let name =
            SequenceName::new(key.get_ref().as_ref()).map_err(|error| (at, error.to_string()))?;
        let invalid = |problem: &str| (at, format!("`{name}` in [columns]: {problem}"));

        let values = match value.get_ref() {
            DeValue::Table(_) => return Err(invalid("a name that contains a dot must be quoted")),
            DeValue::Array(list) if !list.is_empty() => &list[..],
            _ => std::slice::from_ref(value),
        };
        for value in values {
            let column = value.get_ref().as_str().unwrap_or_default().parse::<C>();
            columns.push((name.clone(), column.map_err(|error| invalid(&error.to_string()))?));
        }
    }
    Ok(columns)
}
