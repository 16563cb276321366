//! What the catalogue of MySQL and MariaDB tells of keys and counters.

use std::collections::{BTreeMap, BTreeSet};

use super::MySql;
use super::column::Column;
use super::dialect::quoted;
use super::privileges::Privileges;
use crate::error::{Error, ErrorKind};
use crate::source::Survey;
use crate::source::connection::get;
use crate::source::triggers::{Origin, Trigger, filler, origin, undecided};
use crate::source::written::Sql;
use crate::supply::Supply;

// Each asks one view of the catalogue, which has no indexes: joined by the server, they take
// minutes. Everything is text, since the two servers give their catalogues different types.

/// Columns that count by themselves or ask a sequence object, and those of primary keys: table,
/// column, type, whether it counts, whether it is in the key, its default.
const COLUMNS: &str = "
SELECT CAST(TABLE_NAME AS CHAR), CAST(COLUMN_NAME AS CHAR), CAST(COLUMN_TYPE AS CHAR),
    CAST(EXTRA LIKE '%auto_increment%' AS CHAR), CAST(COLUMN_KEY = 'PRI' AS CHAR),
        CAST(COLUMN_DEFAULT AS CHAR)
FROM information_schema.COLUMNS
WHERE TABLE_SCHEMA = DATABASE()
  AND (EXTRA LIKE '%auto_increment%' OR COLUMN_KEY = 'PRI' OR COLUMN_DEFAULT LIKE '%nextval(%')
ORDER BY TABLE_NAME, ORDINAL_POSITION";

/// The first columns of indexes.
const INDEXED: &str = "
SELECT CAST(TABLE_NAME AS CHAR), CAST(COLUMN_NAME AS CHAR) FROM information_schema.STATISTICS
WHERE TABLE_SCHEMA = DATABASE() AND SEQ_IN_INDEX = 1 AND COLUMN_NAME IS NOT NULL";

/// Columns that refer to another table, and so take their ids from there.
const REFERRING: &str = "
SELECT CAST(TABLE_NAME AS CHAR), CAST(COLUMN_NAME AS CHAR) FROM
    information_schema.KEY_COLUMN_USAGE
WHERE TABLE_SCHEMA = DATABASE() AND REFERENCED_TABLE_NAME IS NOT NULL";

/// Tables whose engine has no transactions.
const UNSAFE: &str = "
SELECT CAST(t.TABLE_NAME AS CHAR), CAST(t.ENGINE AS CHAR) FROM information_schema.TABLES t
JOIN information_schema.ENGINES e ON e.ENGINE = t.ENGINE
WHERE t.TABLE_SCHEMA = DATABASE() AND e.TRANSACTIONS <> 'YES'";

/// What the application has a server do by itself, or when it is called: name, table, statements,
/// what it is. Functions and views are on none.
const TRIGGERS: &str = "
SELECT CAST(TRIGGER_NAME AS CHAR), CAST(EVENT_OBJECT_TABLE AS CHAR),
    CAST(COALESCE(ACTION_STATEMENT, '') AS CHAR), 'TRIGGER'
FROM information_schema.TRIGGERS WHERE TRIGGER_SCHEMA = DATABASE()
UNION ALL
SELECT CAST(ROUTINE_NAME AS CHAR), IF(ROUTINE_TYPE = 'PROCEDURE', '()', ''),
    CAST(COALESCE(ROUTINE_DEFINITION, '') AS CHAR),
    CAST(ROUTINE_TYPE AS CHAR)
FROM information_schema.ROUTINES WHERE ROUTINE_SCHEMA = DATABASE()
UNION ALL
SELECT CAST(EVENT_NAME AS CHAR), '()', CAST(COALESCE(EVENT_DEFINITION, '') AS CHAR), 'EVENT'
FROM information_schema.EVENTS WHERE EVENT_SCHEMA = DATABASE()
UNION ALL
SELECT CAST(TABLE_NAME AS CHAR), '', CAST(COALESCE(VIEW_DEFINITION, '') AS CHAR), 'VIEW'
FROM information_schema.VIEWS WHERE TABLE_SCHEMA = DATABASE()";

/// Tables with a period of the application's, which only MariaDB has: a change to a part of it
/// makes new rows.
const PERIODS: &str = "
SELECT CAST(TABLE_NAME AS CHAR), '' FROM information_schema.PERIODS
WHERE TABLE_SCHEMA = DATABASE() AND PERIOD <> 'SYSTEM_TIME'";

/// Sequence objects, which only MariaDB has.
const SEQUENCES: &str = "
SELECT CAST(TABLE_NAME AS CHAR), '' FROM information_schema.TABLES
WHERE TABLE_SCHEMA = DATABASE() AND TABLE_TYPE = 'SEQUENCE'";

/// The SQLSTATE for a user who may see single tables only, whether the one that he names is there
/// or not.
const DENIED: &str = "42000";

pub(super) async fn survey(source: &mut MySql) -> Result<Survey, Error> {
    let mut survey = Survey::default();
    let columns = source.rows(COLUMNS).await?;
    let columns = columns.iter().map(Column::new).collect::<Result<Vec<_>, _>>()?;
    let privileges = privileges(source).await?;
    check_triggers(source, &privileges, &columns)?;
    let mut sees_routines = privileges.can_see_routines(&source.database);
    let indexed = pairs(source, INDEXED).await?;
    let referring = pairs(source, REFERRING).await?;
    source.engines = pairs(source, UNSAFE).await?.into_iter().collect();
    (source.triggers, source.fences, source.sequences) = Default::default();
    for row in source.rows(TRIGGERS).await? {
        let (name, on): (String, String) = (get(&row, 0)?, get(&row, 1)?);
        if name.starts_with("lseq_") {
            source.fences.push((name, on));
        } else {
            let (kind, text): (&str, String) = (get(&row, 3)?, get(&row, 2)?);
            // As the server shows a procedure of another user.
            sees_routines &= !text.is_empty() || kind == "VIEW";
            let text = as_written(source, kind, &name, text).await?;
            source.triggers.push(Trigger::new(name, &on, &text, Sql::MySql));
        }
    }
    // MySQL does not have this view, nor do older releases of MariaDB.
    let periods = match pairs(source, PERIODS).await {
        Err(error) if error.kind() == ErrorKind::Refused => BTreeSet::new(),
        periods => periods?,
    };
    let database = source.database.clone();
    for column in &columns {
        if let Some(sequence) = column.sequence() {
            let path = (column.table.clone(), column.name.clone());
            source.sequences.insert(path, sequence.to_owned());
        }
    }
    let mut shared: BTreeMap<&str, usize> = BTreeMap::new();
    for column in &columns {
        let in_key = columns.iter().filter(|other| other.is_key && other.table == column.table);
        let is_whole_key = column.is_key && in_key.count() == 1;
        let path = (column.table.clone(), column.name.clone());
        let is_filled = (is_whole_key || column.asks(None)) && !referring.contains(&path);
        if column.is_counted || is_filled {
            let engine = source.engines.get(&column.table).map(String::as_str);
            let index = survey.found.len();
            let origin = origin(&source.triggers, &column.table, &[&column.name]);
            match origin {
                Origin::Copied(trigger) | Origin::Brought(trigger) if column.is_counted => {
                    survey.unclear.push((column.supply(&database), undecided(&trigger.name)));
                }
                Origin::Archived(_) | Origin::Copied(_) => {
                    survey.borrowed.push(column.supply(&database));
                    continue;
                }
                _ => {}
            }
            let filler = filler(&source.triggers, &column.table, &[&column.name]);
            survey
                .filled
                .extend(filler.map(|trigger| (column.supply(&database), trigger.to_owned())));
            let is_split = periods.contains(&(column.table.clone(), String::new()));
            let split = "a change to a part of a period makes new rows with new ids";
            let maker = match origin {
                Origin::Made(trigger) => Some(format!(
                    "the trigger {trigger} may set its ids, and change those that rows bring"
                )),
                _ => is_split.then(|| split.to_owned()),
            };
            column.add(&mut survey, &database, indexed.contains(&path), engine, maker);
            let Some(sequences) = column.sequences().filter(|_| survey.found.len() > index) else {
                continue;
            };
            let first = *shared.entry(sequences).or_insert(index);
            if first < index
                && let Some(found) = survey.found.pop()
            {
                survey.found[first].join(found);
            }
        } else if is_whole_key && column.holds_numbers() {
            survey.borrowed.push(column.supply(&database));
        }
    }
    for (sequence, _) in pairs(source, SEQUENCES).await? {
        // Where a default asks it, the table is fenced.
        if !columns.iter().any(|column| column.asks(Some(&sequence))) {
            let problem = "is a sequence object that no column's default asks: if an application \
                takes ids from it for a key, write `fence = \"table\"` into the line of that key; \
                then name it in `ignored`";
            let counter = Some([database.clone(), sequence]);
            survey.unclear.push((Supply { counter, columns: Vec::new() }, problem.to_owned()));
        }
    }
    survey.hidden = hidden(source, sees_routines, privileges.can_see_events(&database)).await?;
    Ok(survey)
}

/// What may be missing, since the user may not see it.
async fn hidden(
    source: &mut MySql,
    sees_routines: bool,
    sees_events: bool,
) -> Result<Vec<String>, Error> {
    let (mut hidden, database) = (Vec::new(), quoted(&source.database));
    let unknown = format!("SELECT 1 FROM {database}.`lseq: no such table`");
    if source.connection.refusal(unknown).await?.as_deref() == Some(DENIED) {
        hidden.push(format!(
            "the user may not read the whole database, so tables may be missing here: GRANT \
             SELECT, TRIGGER ON {database}.* to it, or name the tables that this is about with \
             --table"
        ));
    }
    let routines = if source.is_mariadb { "SELECT ON mysql.proc" } else { "SHOW_ROUTINE ON *.*" };
    let events = format!("EVENT ON {database}.*");
    for (is_seen, what, privilege) in
        [(sees_routines, "procedures and functions", routines), (sees_events, "events", &events)]
    {
        if !is_seen {
            hidden.push(format!(
                "the user may not see what the {what} of {database} do, so one that makes ids may \
                 be missing here: GRANT {privilege} to it, or name the tables whose ids none of \
                 them makes with --table"
            ));
        }
    }
    Ok(hidden)
}

/// What a trigger, a routine or an event does, word for word: the catalogue leaves out what keeps
/// the texts and names in it from ending.
async fn as_written(
    source: &mut MySql,
    kind: &str,
    name: &str,
    found: String,
) -> Result<String, Error> {
    let begin = found.split(['\'', '"', '`']).next().unwrap_or_default();
    if kind == "VIEW" || begin == found {
        return Ok(found);
    }
    let show = format!("SHOW CREATE {kind} {}.{}", quoted(&source.database), quoted(name));
    let row = source.connection.row(show).await?;
    // An event has its time zone before its text.
    let text = if kind == "EVENT" { 3 } else { 2 };
    let (mode, mut whole): (String, String) = (get(&row, 1)?, get(&row, text)?);
    if mode.contains("NO_BACKSLASH_ESCAPES") {
        whole = whole.replace('\\', "");
    }
    Ok(whole.split_off(whole.find(begin).unwrap_or(0)))
}

async fn privileges(source: &mut MySql) -> Result<Privileges, Error> {
    let grants = source.connection.rows("SHOW GRANTS".to_owned()).await?;
    let grants = grants.iter().map(|row| get(row, 0)).collect::<Result<Vec<String>, _>>()?;
    Ok(Privileges::new(grants.iter().map(String::as_str)))
}

/// A fence that can't be seen would be taken for none.
fn check_triggers(
    source: &MySql,
    privileges: &Privileges,
    columns: &[Column],
) -> Result<(), Error> {
    let is_hidden =
        |column: &&Column| !privileges.can_see_triggers(&source.database, &column.table);
    let Some(Column { table, .. }) = columns.iter().find(is_hidden) else { return Ok(()) };
    let message = format!("the user may not see the triggers of {table}, so a fence may be hidden");
    Err(Error::refused(message).with_hint(format!(
        "nothing was changed: GRANT SELECT, TRIGGER ON {}.* to it; docs/migration.md has the \
         rights that each step needs",
        quoted(&source.database)
    )))
}

async fn pairs(source: &mut MySql, sql: &str) -> Result<BTreeSet<(String, String)>, Error> {
    source.rows(sql).await?.iter().map(|row| Ok((get(row, 0)?, get(row, 1)?))).collect()
}
