//! Finds the ID columns and counters of a MySQL or MariaDB database.

use std::collections::{BTreeMap, BTreeSet};

use super::MySql;
use super::column::Column;
use super::dialect::quoted;
use super::privileges::Privileges;
use super::routines::{self, FOREIGN_KEYS};
use crate::error::{Error, ErrorKind};
use crate::source::analysis::{Analysis, RoutineKind, Schema};
use crate::source::connection::get;
use crate::source::{Found, Survey};
use crate::supply::{CounterPath, Supply};

const COLUMNS: &str = "
COLUMNS WHERE TABLE_SCHEMA = DATABASE() ORDER BY TABLE_NAME, ORDINAL_POSITION";

/// The leading column of each index.
const INDEXED: &str = "STATISTICS WHERE TABLE_SCHEMA = DATABASE() AND SEQ_IN_INDEX = 1";

const NON_TRANSACTIONAL: &str = "
TABLES t JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE
WHERE t.TABLE_SCHEMA = DATABASE() AND e.TRANSACTIONS <> 'YES'";

/// MariaDB tables with an application-time period. Updating part of a period inserts rows.
const PERIODS: &str = "PERIODS WHERE TABLE_SCHEMA = DATABASE() AND PERIOD <> 'SYSTEM_TIME'";

/// MariaDB sequence objects.
const SEQUENCES: &str = "TABLES WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE = 'SEQUENCE'";

/// The SQLSTATE that a user with only table-level grants gets for any other table, existing or not.
const ACCESS_DENIED: &str = "42000";

/// What the catalog says about the columns and tables, beyond the definition of each column.
struct Layout {
    /// The table and name of each column that starts an index.
    indexed: BTreeSet<(String, String)>,
    /// The table and name of each column in a foreign key.
    foreign_keys: BTreeSet<(String, String)>,
    /// The tables that have an application-time period.
    periods: Vec<String>,
}

/// Finds the database's ID columns and sequences, and analyzes its stored code. Also caches in
/// `source` what is needed later to check and build fences.
pub(super) async fn survey(source: &mut MySql) -> Result<Survey, Error> {
    let rows = source.catalog(Column::FIELDS, COLUMNS).await?;
    let columns: Vec<_> = rows.into_iter().map(Column::new).collect();
    let privileges = privileges(source).await?;
    check_trigger_privilege(&source.database, &privileges, &columns)?;

    let indexed = column_set(source, INDEXED).await?;
    let foreign_keys = column_set(source, FOREIGN_KEYS).await?;
    let engines = source.catalog(["t.TABLE_NAME", "t.ENGINE"], NON_TRANSACTIONAL).await?;
    source.engines = engines.into_iter().map(Into::into).collect();
    // The view does not exist in MySQL or in older MariaDB releases.
    let periods = match source.catalog(["TABLE_NAME"], PERIODS).await {
        Err(error) if error.kind() == ErrorKind::Refused => Vec::new(),
        periods => periods?.into_flattened(),
    };
    let layout = Layout { indexed, foreign_keys, periods };

    let schema = routines::load(source).await?;
    let mut survey = Survey { analysis: Analysis::new(&schema), ..Survey::default() };
    survey.hidden = hidden(source, &privileges, &schema).await?;

    source.error_handlers = std::mem::take(&mut survey.analysis.error_handlers);
    source.row_triggers = std::mem::take(&mut survey.analysis.row_triggers);
    source.cascades = schema.cascades;
    let generating = columns.iter().filter(|column| column.is_auto_increment);
    source.auto_increment = generating
        .map(|column| [column.table.to_lowercase(), column.name.to_lowercase()])
        .collect();

    let mut sequences = sequences(source, &columns, &mut survey).await?;
    add_columns(source, &columns, &layout, &mut sequences, &mut survey);
    survey.found.extend(sequences.into_values());
    Ok(survey)
}

/// Adds each ID column to the supply of the sequence that its default calls, or else to the survey.
fn add_columns(
    source: &MySql,
    columns: &[Column],
    layout: &Layout,
    sequences: &mut BTreeMap<CounterPath, Found>,
    survey: &mut Survey,
) {
    let Layout { indexed, foreign_keys, periods } = layout;
    let fed: BTreeMap<_, _> = survey.analysis.fed_columns().collect();
    let mut key_parts: BTreeMap<&str, usize> = BTreeMap::new();
    for column in columns.iter().filter(|column| column.is_key) {
        *key_parts.entry(&column.table).or_default() += 1;
    }

    for column in columns {
        let key = (column.table.clone(), column.name.clone());
        let supply = column.supply(&source.database);
        let is_whole_key = column.is_key && key_parts[&*column.table] == 1;
        let has_counter = column.is_auto_increment || column.default.contains("nextval(");
        let path = supply.columns[0].each_ref().map(|name| name.to_lowercase());
        // Stored code may fill a column from a sequence. If that is only a possibility, the column
        // must also be part of the primary key to count.
        let is_filled_by_code =
            fed.get(&path).is_some_and(|is_certain| *is_certain || column.is_key);
        if !has_counter && !is_whole_key && !is_filled_by_code {
            continue;
        }

        // A column that only repeats the IDs of another table needs no sequence.
        let is_copy =
            survey.analysis.copied_from(&supply.columns[0], &supply, has_counter).is_some();
        if is_copy || (foreign_keys.contains(&key) && !column.is_auto_increment) {
            survey.derived.extend(column.is_integer().then_some(supply));
            continue;
        }

        let engine = source.engines.get(&column.table).map(String::as_str);
        let has_period = periods.contains(&column.table);
        match column.found(&source.database, indexed.contains(&key), engine, has_period) {
            Ok(found) => match column.sequence().and_then(|path| sequences.get_mut(&path)) {
                Some(sequence) => sequence.merge(found),
                None => survey.found.push(found),
            },
            Err(problem) if has_counter => survey.unresolved.push((supply, problem.0)),
            // A column with neither an integer type nor a counter, such as a UUID key, is not
            // migrated.
            Err(_) => {}
        }
    }
}

/// Describes the database's MariaDB sequences, and those of other databases that a default calls.
///
/// A sequence that is unreadable or unsupported is added to `survey.unresolved` instead.
async fn sequences(
    source: &mut MySql,
    columns: &[Column],
    survey: &mut Survey,
) -> Result<BTreeMap<CounterPath, Found>, Error> {
    let mut paths: BTreeSet<_> = columns.iter().filter_map(Column::sequence).collect();
    let local = source.catalog(["TABLE_NAME"], SEQUENCES).await?;
    paths.extend(local.into_iter().map(|[name]| [source.database.clone(), name]));

    let mut sequences = BTreeMap::new();
    for path in paths {
        let supply = Supply { counter: Some(path.clone()), columns: Vec::new() };
        match source.sequence(&path).await {
            Ok(sequence) => {
                // The bounds are narrowed later, as the sequence's columns are added.
                let found = Found {
                    increment_by: sequence.increment,
                    ..Found::counted(supply, (i64::MIN, i64::MAX))
                };
                sequences.insert(path, found);
            }
            Err(error) if error.kind() == ErrorKind::Refused => {
                survey
                    .unresolved
                    .push((supply, format!("cannot be planned: {}", error.in_one_line())));
            }
            Err(error) => return Err(error),
        }
    }
    Ok(sequences)
}

/// Describes the objects that missing privileges may have hidden from the survey.
async fn hidden(
    source: &mut MySql,
    privileges: &Privileges,
    schema: &Schema,
) -> Result<Vec<String>, Error> {
    let name = &source.database;
    let database = quoted(&source.database);
    // Only a user with access to the whole database is told that this table does not exist. One
    // with grants on single tables is denied access.
    let probe = format!("SELECT 1 FROM {database}.`lseq: no such table`");
    let sees_tables = source.connection.refusal(probe).await?.as_deref() != Some(ACCESS_DENIED);
    // Another user's routine can be listed without its body.
    let sees_bodies = schema
        .routines
        .iter()
        .all(|routine| !routine.text.is_empty() || routine.kind == RoutineKind::View);

    let mut hidden = Vec::new();
    let mut report = |objects: &str, grant: &str| {
        hidden.push(format!(
            "the user cannot read all {objects} of {database}, so the plan may be incomplete: \
             GRANT {grant} to the user"
        ));
    };

    // No table is named, because the privilege must cover the whole database.
    if !sees_tables || !privileges.has("TRIGGER", name, None) {
        report("tables and triggers", &format!("SELECT, TRIGGER ON {database}.*"));
    }
    if !sees_bodies || !privileges.can_see_routines(name) {
        let grant = if source.is_mariadb { "SELECT ON mysql.proc" } else { "SHOW_ROUTINE ON *.*" };
        report("procedures and functions", grant);
    }
    if !privileges.can_see_events(name) {
        report("events", &format!("EVENT ON {database}.*"));
    }
    Ok(hidden)
}

async fn privileges(source: &mut MySql) -> Result<Privileges, Error> {
    let grants = source.connection.rows("SHOW GRANTS".to_owned()).await?;
    let grants = grants.iter().map(|row| get(row, 0)).collect::<Result<Vec<String>, _>>()?;
    Ok(Privileges::new(grants.iter().map(String::as_str)))
}

/// Fails if an existing fence could be invisible, which would make its table look unfenced.
fn check_trigger_privilege(
    database: &str,
    privileges: &Privileges,
    columns: &[Column],
) -> Result<(), Error> {
    let is_hidden = |column: &&Column| {
        (column.is_key || column.is_auto_increment)
            && !privileges.can_see_triggers(database, &column.table)
    };
    let Some(Column { table, .. }) = columns.iter().find(is_hidden) else { return Ok(()) };
    let message = format!("the user cannot see the triggers of {table}, so a fence may be hidden");
    Err(Error::refused(message).with_hint(format!(
        "nothing was changed: GRANT SELECT, TRIGGER ON {}.* to the user; \
         docs/reference/migration-reference.md lists the privileges that each step needs",
        quoted(database)
    )))
}

async fn column_set(source: &mut MySql, from: &str) -> Result<BTreeSet<(String, String)>, Error> {
    let rows = source.catalog(["TABLE_NAME", "COLUMN_NAME"], from).await?;
    Ok(rows.into_iter().map(Into::into).collect())
}
