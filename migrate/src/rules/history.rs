//! Recognizes the tables in which schema migration tools keep their history.
//!
//! Those tools cannot take IDs from the target, so closing such a table would break them.

use crate::plan::Plan;
use crate::source::Survey;
use crate::supply::{ColumnPath, dotted};

/// The name of each table, and a column that tells it from an application's table of that name.
const TABLES: [(&str, &str); 15] = [
    ("__drizzle_migrations", "hash"),
    ("_sqlx_migrations", "version"),
    ("databasechangeloglock", "locked"),
    ("django_migrations", "app"),
    ("flyway_schema_history", "installed_rank"),
    ("goose_db_version", "version_id"),
    ("knex_migrations", "batch"),
    ("knex_migrations_lock", "is_locked"),
    ("migrations", "batch"),
    ("migrations", "timestamp"),
    ("mikro_orm_migrations", "executed_at"),
    ("pgmigrations", "run_on"),
    ("phinxlog", "version"),
    ("schema_migrations", "version"),
    ("schema_version", "installed_rank"),
];

/// Returns whether a key is that of a history table.
pub(crate) fn is_history([schema, table, _]: &ColumnPath, survey: &Survey) -> bool {
    let columns = survey.analysis.tables.get(&[schema.clone(), table.clone()]);
    let has = |name| columns.into_iter().flatten().any(|own| own.eq_ignore_ascii_case(name));
    TABLES.iter().any(|(name, column)| table.eq_ignore_ascii_case(name) && has(column))
}

/// Adds the keys of history tables to `ignored`, unless the operator has asked for them.
pub(super) fn ignore(plan: &mut Plan, survey: &Survey) {
    for supply in survey.found.iter().map(|found| &found.supply) {
        if let [key] = &supply.columns[..]
            && is_history(key, survey)
            && plan.scope.tables.is_empty()
            && plan.scope.covers(supply)
            && plan.entry_of(supply).is_none()
            && !plan.independent.contains(&dotted(key))
        {
            plan.scope.ignored.push(dotted(key));
        }
    }
}
