//! Loads the tables and stored code of a MySQL or MariaDB database for analysis.
//!
//! Stored code includes triggers and events. The fence triggers that this crate installs are not
//! analyzed.

use std::collections::{BTreeMap, BTreeSet};

use super::MySql;
use super::dialect::{literal, quoted};
use crate::error::Error;
use crate::source::analysis::{
    Cascade, Dialect, Engine, Reason, Relation, RelationKind, Routine, RoutineKind, Schema, Trigger,
};
use crate::source::connection::get;

/// The catalog views of stored code, each with expressions for the kind, database, name, body, SQL
/// mode, language, and the table, timing and event of a trigger.
const CODE: [(&str, [&str; 9]); 3] = [
    (
        "TRIGGERS",
        [
            "'TRIGGER'",
            "TRIGGER_SCHEMA",
            "TRIGGER_NAME",
            "ACTION_STATEMENT",
            "SQL_MODE",
            "''",
            "EVENT_OBJECT_TABLE",
            "ACTION_TIMING",
            "EVENT_MANIPULATION",
        ],
    ),
    (
        "ROUTINES",
        [
            "ROUTINE_TYPE",
            "ROUTINE_SCHEMA",
            "ROUTINE_NAME",
            "ROUTINE_DEFINITION",
            "SQL_MODE",
            "EXTERNAL_LANGUAGE",
            "''",
            "''",
            "''",
        ],
    ),
    (
        "EVENTS",
        [
            "'EVENT'",
            "EVENT_SCHEMA",
            "EVENT_NAME",
            "EVENT_DEFINITION",
            "SQL_MODE",
            "''",
            "''",
            "''",
            "''",
        ],
    ),
];

pub(super) const FOREIGN_KEYS: &str = "
KEY_COLUMN_USAGE WHERE TABLE_SCHEMA = DATABASE() AND REFERENCED_TABLE_NAME IS NOT NULL";

/// Storage engines that do not forward writes to another table.
const LOCAL_ENGINES: [&str; 8] =
    ["INNODB", "MYISAM", "ARIA", "MEMORY", "ARCHIVE", "CSV", "BLACKHOLE", "ROCKSDB"];

/// Returns the schema, and records the fence triggers in `source`.
pub(super) async fn load(source: &mut MySql) -> Result<Schema, Error> {
    let mut schema = Schema::default();
    source.fences.clear();
    let from = "PARAMETERS WHERE SPECIFIC_SCHEMA = DATABASE() AND PARAMETER_MODE <> 'IN'";
    let with_outputs = source.catalog(["SPECIFIC_NAME"], from).await?;

    for (view, columns) in CODE {
        // Code in another database can write to this one only by naming it.
        let [_, database, _, body, ..] = columns;
        let from = format!(
            "{view} WHERE {database} = DATABASE() OR ({database} NOT IN ('sys', 'mysql') AND \
             LOCATE(LOWER(DATABASE()), LOWER({body})) > 0)"
        );
        for row in source.catalog(columns, &from).await? {
            schema.routines.extend(load_routine(source, row, &with_outputs).await?);
        }
    }

    load_relations(source, &mut schema).await?;
    schema.cascades = cascades(source).await?;
    Ok(schema)
}

/// Loads the routine in a row of [`CODE`], unless it is a fence or cannot write to this database.
/// `with_outputs` names the routines that have output parameters.
///
/// Also records this database's fence triggers in `source.fences`.
async fn load_routine(
    source: &mut MySql,
    row: [String; 9],
    with_outputs: &[[String; 1]],
) -> Result<Option<Routine>, Error> {
    let [kind, database, name, body, mode, language, table, timing, event] = row;
    let is_local = database.eq_ignore_ascii_case(&source.database);
    if is_local && kind == "TRIGGER" && name.starts_with("lseq_") {
        source.fences.push((name.clone(), table.clone()));
    }

    // The name alone does not exempt code from the analysis: it must also have a fence's message.
    let is_fence = name.starts_with("lseq_") && body.contains("'lseq migrate: ");
    if is_fence || !(is_local || uses_database(&body, &source.database)) {
        return Ok(None);
    }

    let dialect = Dialect::new(Engine::MySql, &mode);
    let trigger = Trigger {
        name: name.clone(),
        table: [database.clone(), table.clone()],
        can_modify_row: timing == "BEFORE",
        is_insert_only: event == "INSERT",
        ..Trigger::default()
    };
    // The analysis reads neither other languages nor the syntax of MariaDB's compatibility modes.
    let unsupported = if language != "SQL" && !language.is_empty() {
        Some(Reason::Language.at(language))
    } else {
        let syntax = ["ORACLE", "MSSQL"].into_iter().find(|syntax| mode.contains(syntax));
        syntax.map(|syntax| Reason::Language.at(format!("sql_mode {syntax}")))
    };
    // `with_outputs` covers only this database, so a routine of another is assumed to have some.
    let has_out_parameters = !is_local || with_outputs.contains(std::array::from_ref(&name));

    let path = [database, name];
    Ok(Some(Routine {
        label: format!("{} {}", kind.to_lowercase(), path.join(".")),
        kind: match &*kind {
            "PROCEDURE" => RoutineKind::Procedure,
            "EVENT" => RoutineKind::Event,
            _ => RoutineKind::Function,
        },
        text: original_text(source, &kind, &path, body, dialect).await?,
        settings: format!("{mode} {timing} {table}"),
        triggers: Vec::from_iter((kind == "TRIGGER").then_some(trigger)),
        starts_at: &[],
        path,
        dialect,
        unsupported,
        is_read_only: false,
        has_out_parameters,
    }))
}

/// Returns whether `text` contains `database` as the qualifier of a name.
fn uses_database(text: &str, database: &str) -> bool {
    let text = text.to_lowercase();
    text.match_indices(&database.to_lowercase()).any(|(start, name)| {
        let after = text[start + name.len()..].trim_start_matches(['`', '"']).trim_start();
        // A comment may come before the dot.
        after.starts_with(['.', '/', '#', '-'])
            && !text[..start].ends_with(|c: char| c.is_alphabetic() || c == '_')
    })
}

/// Returns a body as it was written. `information_schema` removes the escapes from strings and
/// identifiers, so their ends cannot be found in its copy.
async fn original_text(
    source: &mut MySql,
    kind: &str,
    [database, name]: &[String; 2],
    body: String,
    dialect: Dialect,
) -> Result<String, Error> {
    let Some((prefix, _)) = body.split_once(['\'', '"', '`']) else { return Ok(body) };
    let row = source
        .connection
        .row(format!("SHOW CREATE {kind} {}.{}", quoted(database), quoted(name)))
        .await?;

    // An event has an extra column, its time zone, before the statement.
    let statement: String = get(&row, if kind == "EVENT" { 3 } else { 2 })?;
    let start = statement
        .match_indices(prefix)
        .map(|(start, _)| start)
        .find(|start| dialect.is_balanced(&statement[..*start]));
    // If any of the header remains, the routine is reported as opaque.
    Ok(statement[start.unwrap_or(0)..].to_owned())
}

/// Loads the tables, views and sequences of this database, and of any that a routine belongs to or
/// names.
async fn load_relations(source: &mut MySql, schema: &mut Schema) -> Result<(), Error> {
    let mut databases = source.catalog(["SCHEMA_NAME"], "SCHEMATA").await?;
    databases.retain(|[name]| {
        let mut routines = schema.routines.iter();
        *name == source.database
            || routines
                .any(|routine| routine.path[0] == *name || uses_database(&routine.text, name))
    });

    for [database] in databases {
        load_database(source, &database, schema).await?;
    }
    Ok(())
}

/// Loads the tables, views and sequences of one database.
async fn load_database(
    source: &mut MySql,
    database: &str,
    schema: &mut Schema,
) -> Result<(), Error> {
    let filter = format!("WHERE TABLE_SCHEMA = {}", literal(database));
    // An `INSERT` without a column list skips invisible columns. They are sorted last, so that the
    // positions of the others match its values.
    let from = format!("COLUMNS {filter} ORDER BY EXTRA LIKE '%INVISIBLE%', ORDINAL_POSITION");
    let mut columns: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for [table, column] in source.catalog(["TABLE_NAME", "COLUMN_NAME"], &from).await? {
        columns.entry(table).or_default().push(column);
    }

    let fields = ["TABLE_NAME", "UPPER(ENGINE)", "TABLE_TYPE"];
    for [table, engine, kind] in source.catalog(fields, &format!("TABLES {filter}")).await? {
        if kind == "SEQUENCE" {
            schema.sequences.push([database.to_owned(), table.clone()]);
        }
        schema.add_relation(Relation {
            // A view or a table of any other engine may pass its writes on to another table.
            kind: if LOCAL_ENGINES.contains(&&*engine) {
                RelationKind::Table
            } else {
                RelationKind::Proxy
            },
            columns: columns.remove(&table).unwrap_or_default(),
            path: [database.to_owned(), table],
            ..Relation::default()
        });
    }

    // A view is also recorded as a routine, so that the analysis can follow it to the tables and
    // functions that it names.
    for [name, text] in
        source.catalog(["TABLE_NAME", "VIEW_DEFINITION"], &format!("VIEWS {filter}")).await?
    {
        let path = [database.to_owned(), name];
        let no_sql_mode = "";
        let dialect = Dialect::new(Engine::MySql, no_sql_mode);
        schema.routines.push(Routine {
            path,
            text,
            dialect,
            kind: RoutineKind::View,
            ..Routine::default()
        });
    }
    Ok(())
}

async fn cascades(source: &mut MySql) -> Result<Vec<Cascade>, Error> {
    let from = "REFERENTIAL_CONSTRAINTS WHERE CONSTRAINT_SCHEMA = DATABASE() AND UPDATE_RULE = \
        'CASCADE'";
    let cascading =
        BTreeSet::from_iter(source.catalog(["CONSTRAINT_NAME", "TABLE_NAME"], from).await?);

    let columns = [
        "CONSTRAINT_NAME",
        "TABLE_NAME",
        "COLUMN_NAME",
        "REFERENCED_TABLE_SCHEMA",
        "REFERENCED_TABLE_NAME",
        "REFERENCED_COLUMN_NAME",
    ];
    let mut cascades = Vec::new();
    for key in source.catalog(columns, FOREIGN_KEYS).await? {
        if cascading.contains(&key[..2]) {
            let [name, table, column, references @ ..] = key;
            let column = [source.database.clone(), table, column];
            cascades.push(Cascade { name, column, references });
        }
    }
    Ok(cascades)
}
