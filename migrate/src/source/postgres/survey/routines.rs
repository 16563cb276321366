//! Loads the relations and stored code of a PostgreSQL database for analysis.
//!
//! Objects with an OID below 16384 are built in; users can create objects in any schema.

use std::collections::BTreeMap;

use sqlx::postgres::PgRow;

use crate::error::Error;
use crate::source::analysis::{
    Cascade, Reason, Relation, RelationKind, Routine, RoutineKind, Schema, TablePath, Trigger,
};
use crate::source::connection::get;
use crate::source::postgres::Postgres;

/// Extensions whose volatile functions and triggers neither run the caller's SQL nor set IDs.
const TRUSTED_EXTENSIONS: [&str; 13] = [
    "citext",
    "hstore",
    "insert_username",
    "lo",
    "ltree",
    "moddatetime",
    "pg_buffercache",
    "pg_stat_statements",
    "pg_trgm",
    "pgcrypto",
    "tcn",
    "unaccent",
    "uuid-ossp",
];

/// Languages in which the server keeps `STABLE` and `IMMUTABLE` functions from writing rows.
const READ_ONLY_LANGUAGES: [&str; 7] =
    ["sql", "plpgsql", "plperl", "plperlu", "plpython3u", "pltcl", "pltclu"];

const RELATIONS: &str = "
SELECT ARRAY[n.nspname, c.relname]::text[] AS path, c.relkind IN ('v', 'f') AS is_proxy,
    ARRAY(SELECT attname::text FROM pg_attribute
        WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum) AS columns
FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
WHERE c.oid >= 16384 AND c.relkind IN ('r', 'p', 'v', 'f') AND c.relpersistence <> 't'";

/// Names that can precede a parenthesis without running application code. An aggregate only runs
/// other functions, which are analyzed separately.
const BUILTINS: &str = "
SELECT ARRAY(SELECT lower(proname) FROM pg_proc WHERE oid < 16384 OR prokind = 'a'
    UNION SELECT lower(typname) FROM pg_type
    UNION SELECT word FROM pg_get_keywords()) AS names";

/// Functions and procedures. `used` holds those that an object outside any extension depends on. A
/// `BEGIN ATOMIC` or `RETURN` body is stored in parsed form and has an empty `prosrc`.
const FUNCTIONS: &str = "
WITH members AS (
    SELECT d.classid, d.objid, e.extname FROM pg_depend d
    JOIN pg_extension e ON e.oid = d.refobjid WHERE d.deptype = 'e'
), used AS (
    SELECT d.refobjid FROM pg_depend d
    LEFT JOIN pg_rewrite r ON d.classid = 'pg_rewrite'::regclass AND r.oid = d.objid
    LEFT JOIN pg_trigger g ON d.classid = 'pg_trigger'::regclass AND g.oid = d.objid
    WHERE d.refclassid = 'pg_proc'::regclass AND d.classid <> 'pg_amproc'::regclass
      AND (d.classid, d.objid) NOT IN (SELECT classid, objid FROM members)
      AND coalesce(r.ev_class, g.tgrelid, 0) NOT IN
          (SELECT objid FROM members WHERE classid = 'pg_class'::regclass)
)
SELECT p.oid::bigint AS id, ARRAY[n.nspname, p.proname]::text[] AS path,
    format('%s %I.%I(%s)', CASE p.prokind WHEN 'p' THEN 'procedure' ELSE 'function' END,
        n.nspname, p.proname, oidvectortypes(p.proargtypes)) AS label,
    l.lanname::text AS language, p.prosrc = '' AS has_header,
    CASE p.prosrc WHEN '' THEN pg_get_functiondef(p.oid) ELSE p.prosrc END AS text,
    concat_ws(' ', l.lanname, p.probin, p.proconfig, pg_get_function_arguments(p.oid))
        AS settings,
    p.prokind = 'p' AND coalesce(p.proargmodes && '{o,b}', false) AS has_out_parameters,
    p.prorettype IN ('trigger'::regtype, 'event_trigger'::regtype) AS is_trigger,
    p.provolatile = 'v' AS is_volatile, m.extname::text AS extension,
    p.oid IN (SELECT refobjid FROM used) AS is_used,
    p.oid IN (SELECT evtfoid FROM pg_event_trigger) AS is_event_trigger
FROM pg_proc p
JOIN pg_namespace n ON n.oid = p.pronamespace
JOIN pg_language l ON l.oid = p.prolang
LEFT JOIN members m ON m.classid = 'pg_proc'::regclass AND m.objid = p.oid
WHERE p.oid >= 16384 AND p.prokind <> 'a' AND NOT pg_is_other_temp_schema(n.oid)
ORDER BY label";

/// Triggers, including disabled ones. The bits of `tgtype` are 1 for row, 2 for before, 4 for
/// insert, 8 for delete and 16 for update. `settings` names the root table, so a new partition
/// changes no digest.
const TRIGGERS: &str = "
SELECT g.tgfoid::bigint AS function, g.tgname::text AS name,
    ARRAY[n.nspname, t.relname]::text[] AS path,
    g.tgtype & 3 = 3 AND g.tgtype & 20 <> 0 AS can_modify_row,
    g.tgtype & 28 = 4 AS is_insert_only,
    format('(%s %s %s)',
        (pg_identify_object(t.tableoid, coalesce(pg_partition_root(t.oid), t.oid), 0)).identity,
        g.tgtype, encode(g.tgargs, 'hex')) AS settings
FROM pg_trigger g
JOIN pg_class t ON t.oid = g.tgrelid
JOIN pg_namespace n ON n.oid = t.relnamespace
WHERE g.tgfoid >= 16384 AND t.relpersistence <> 't'
ORDER BY settings, name";

/// Rules, except the `ON SELECT` rules that define views.
const RULES: &str = "
SELECT r.rulename::text AS name, ARRAY[n.nspname, t.relname]::text[] AS path,
    format('rule %I on %I.%I', r.rulename, n.nspname, t.relname) AS label,
    pg_get_ruledef(r.oid) AS text, false AS can_modify_row, r.ev_type = '3' AS is_insert_only
FROM pg_rewrite r
JOIN pg_class t ON t.oid = r.ev_class
JOIN pg_namespace n ON n.oid = t.relnamespace
WHERE r.oid >= 16384 AND r.ev_type <> '1' AND t.relpersistence <> 't'
ORDER BY label";

/// The columns of views whose inserted values only a client can choose: they have no default, and
/// there is no second trigger that could change the row before the first sees it.
const CLIENT_COLUMNS: &str = "
SELECT ARRAY[n.nspname, c.relname]::text[] AS path, array_agg(lower(a.attname::text)) AS columns
FROM pg_class c
JOIN pg_namespace n ON n.oid = c.relnamespace
JOIN pg_attribute a ON a.attrelid = c.oid
JOIN pg_type t ON t.oid = a.atttypid
WHERE c.oid >= 16384 AND c.relkind = 'v' AND NOT a.atthasdef AND t.typdefault IS NULL
  AND c.oid NOT IN (SELECT tgrelid FROM pg_trigger WHERE tgtype & 5 = 5
      GROUP BY tgrelid HAVING count(*) > 1)
GROUP BY n.nspname, c.relname";

/// The sequences that `pg_get_serial_sequence` returns.
const SERIALS: &str = "
SELECT ARRAY[n.nspname, t.relname, a.attname]::text[] AS path,
    ARRAY[n.nspname, s.relname]::text[] AS sequence
FROM pg_depend d
JOIN pg_class t ON t.oid = d.refobjid
JOIN pg_attribute a ON a.attrelid = t.oid AND a.attnum = d.refobjsubid
JOIN pg_class s ON s.oid = d.objid
JOIN pg_namespace n ON n.oid = s.relnamespace
WHERE d.classid = 'pg_class'::regclass AND d.refclassid = 'pg_class'::regclass
  AND d.deptype IN ('a', 'i') AND s.relkind = 'S' AND s.relpersistence <> 't'";

const CASCADES: &str = "
SELECT c.conname::text AS name,
    (pg_identify_object_as_address('pg_class'::regclass, c.conrelid, unnest(c.conkey)))
        .object_names AS path,
    (pg_identify_object_as_address('pg_class'::regclass, c.confrelid, unnest(c.confkey)))
        .object_names AS referenced
FROM pg_constraint c WHERE c.confupdtype = 'c' AND c.conparentid = 0";

/// The rows of [`CLIENT_COLUMNS`].
type Views = BTreeMap<TablePath, Vec<String>>;

pub(super) async fn load(
    source: &mut Postgres,
    ancestors: &BTreeMap<TablePath, Vec<TablePath>>,
) -> Result<Schema, Error> {
    let mut schema = Schema::default();
    load_relations(source, ancestors, &mut schema).await?;
    schema.builtins.extend(get::<_, Vec<String>>(&source.row(BUILTINS).await?, "names")?);
    for row in source.rows(SERIALS).await? {
        schema.serials.push((get(&row, "path")?, get(&row, "sequence")?));
    }

    load_routines(source, &mut schema).await?;
    for row in source.rows(CASCADES).await? {
        let column = get(&row, "path")?;
        let references = get(&row, "referenced")?;
        schema.cascades.push(Cascade { name: get(&row, "name")?, column, references });
    }
    Ok(schema)
}

/// Loads the tables and views, each with the ancestors and descendants that share its rows.
async fn load_relations(
    source: &mut Postgres,
    ancestors: &BTreeMap<TablePath, Vec<TablePath>>,
    schema: &mut Schema,
) -> Result<(), Error> {
    let mut relatives = ancestors.clone();
    for (child, parents) in ancestors {
        for parent in parents {
            relatives.entry(parent.clone()).or_default().push(child.clone());
        }
    }

    for row in source.rows(RELATIONS).await? {
        let path: TablePath = get(&row, "path")?;
        schema.add_relation(Relation {
            kind: if get(&row, "is_proxy")? { RelationKind::Proxy } else { RelationKind::Table },
            columns: get(&row, "columns")?,
            relatives: relatives.remove(&path).unwrap_or_default(),
            rowid: None,
            path,
        });
    }
    Ok(())
}

/// Loads the functions with their triggers, and the rules. Harmless functions count as built in.
async fn load_routines(source: &mut Postgres, schema: &mut Schema) -> Result<(), Error> {
    let mut views = Views::new();
    for row in source.rows(CLIENT_COLUMNS).await? {
        views.insert(get(&row, "path")?, get(&row, "columns")?);
    }
    let mut triggers: BTreeMap<i64, Vec<PgRow>> = BTreeMap::new();
    for row in source.rows(TRIGGERS).await? {
        triggers.entry(get(&row, "function")?).or_default().push(row);
    }

    for row in source.rows(FUNCTIONS).await? {
        let routine =
            function(&row, &triggers.remove(&get(&row, "id")?).unwrap_or_default(), &views)?;
        if is_harmless(&row, &routine)? {
            schema.builtins.insert(routine.path[1].to_lowercase());
        } else {
            schema.routines.push(routine);
        }
    }

    for row in source.rows(RULES).await? {
        schema.routines.push(Routine {
            label: get(&row, "label")?,
            text: get(&row, "text")?,
            // The text is a whole `CREATE RULE`, whose action follows `DO`.
            starts_at: &["do"],
            triggers: vec![trigger(&row, &views)?],
            ..Routine::default()
        });
    }
    Ok(())
}

/// Returns whether the catalog alone shows that a function cannot write an ID.
fn is_harmless(row: &PgRow, routine: &Routine) -> Result<bool, Error> {
    let is_trigger: bool = get(row, "is_trigger")?;
    let is_used: bool = get(row, "is_used")?;
    let is_volatile: bool = get(row, "is_volatile")?;

    Ok(match get::<_, Option<&str>>(row, "extension")? {
        _ if get::<_, &str>(row, "language")? == "internal" => true,
        Some(extension) => TRUSTED_EXTENSIONS.contains(&extension) || !(is_volatile || is_trigger),
        // A trigger function cannot be called directly.
        None => is_trigger && !is_used && routine.triggers.is_empty(),
    })
}

/// Parses a row of [`TRIGGERS`] or [`RULES`].
fn trigger(row: &PgRow, views: &Views) -> Result<Trigger, Error> {
    let table: TablePath = get(row, "path")?;
    let is_insert_only: bool = get(row, "is_insert_only")?;
    Ok(Trigger {
        name: get(row, "name")?,
        can_modify_row: get(row, "can_modify_row")?,
        client_columns: views.get(&table).filter(|_| is_insert_only).cloned().unwrap_or_default(),
        is_insert_only,
        table,
    })
}

/// Parses a row of [`FUNCTIONS`], with the rows of [`TRIGGERS`] that run it.
fn function(row: &PgRow, trigger_rows: &[PgRow], views: &Views) -> Result<Routine, Error> {
    let mut triggers = Vec::new();
    // The settings go into the digest with which the operator accepts a routine. Each partition
    // repeats its table's trigger, so repeats are removed to keep the digest stable.
    let mut settings = vec![get::<_, &str>(row, "settings")?];
    for row in trigger_rows {
        triggers.push(trigger(row, views)?);
        settings.push(get(row, "settings")?);
    }
    settings.dedup();

    let language: &str = get(row, "language")?;
    let extension: Option<&str> = get(row, "extension")?;
    // An extension's function counts as application code if an object outside any extension depends
    // on it.
    let is_active = extension.is_none() || get(row, "is_used")?;
    // Even a read-only trigger can change the row that is being stored.
    let is_read_only = !get::<_, bool>(row, "is_volatile")?
        && READ_ONLY_LANGUAGES.contains(&language)
        && !triggers.iter().any(|trigger| trigger.can_modify_row);

    Ok(Routine {
        label: get(row, "label")?,
        path: get(row, "path")?,
        kind: match (is_active, get(row, "is_event_trigger")?) {
            (false, _) => RoutineKind::Extension,
            (true, true) => RoutineKind::Event,
            (true, false) => RoutineKind::Function,
        },
        text: get(row, "text")?,
        // If the text is a whole `CREATE FUNCTION`, the body starts at one of these keywords.
        starts_at: if get(row, "has_header")? { &["begin", "return"] } else { &[] },
        settings: settings.concat(),
        unsupported: (!matches!(language, "sql" | "plpgsql"))
            .then(|| Reason::Language.at(language)),
        is_read_only,
        has_out_parameters: get(row, "has_out_parameters")?,
        triggers,
        ..Routine::default()
    })
}
