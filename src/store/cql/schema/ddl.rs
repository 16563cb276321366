//! DDL statements: the files in `cql/` with this store's keyspace and prefix substituted.

use std::collections::BTreeMap;
use std::fmt;
use std::str::FromStr;

use super::layout::COUNTERS;
use crate::error::{Error, invalid};
use crate::store::cql::tables::{Tables, quoted};

const TABLES: &str = include_str!("../../../../cql/tables.cql");
const MAX_REPLICATION_FACTOR: u32 = 99;

/// The replication factor for a new keyspace.
///
/// Parsed from `3` for three replicas in every datacenter, or from `dc1=3,dc2=3`.
///
/// ```
/// use lamport_seq::store::cql::Replication;
///
/// let replication: Replication = "dc1=3,dc2=3".parse()?;
/// assert_eq!(replication.to_string(), "dc1=3,dc2=3");
/// # Ok::<(), lamport_seq::Error>(())
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Replication {
    /// The same number of replicas in every datacenter.
    Everywhere(u32),
    /// The number of replicas in each listed datacenter. Other datacenters have none.
    PerDatacenter(BTreeMap<String, u32>),
}

impl FromStr for Replication {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        if !text.contains('=') {
            return factor(text, text).map(Self::Everywhere);
        }

        let mut datacenters = BTreeMap::new();
        for pair in text.split(',') {
            let (name, replicas) = pair.split_once('=').unwrap_or((pair, ""));
            let replicas = factor(replicas, text)?;
            let is_repeated = datacenters.insert(name.to_owned(), replicas).is_some();
            if name.is_empty() || is_repeated {
                return Err(malformed(text));
            }
        }
        Ok(Self::PerDatacenter(datacenters))
    }
}

fn factor(number: &str, whole: &str) -> Result<u32, Error> {
    match number.parse() {
        Ok(replicas @ 1..=MAX_REPLICATION_FACTOR) => Ok(replicas),
        _ => Err(malformed(whole)),
    }
}

fn malformed(text: &str) -> Error {
    invalid(format!(
        "invalid replication `{}`; expected a replication factor such as 3, or one per datacenter \
         such as dc1=3,dc2=3,dc3=3",
        text.escape_debug()
    ))
}

impl fmt::Display for Replication {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Everywhere(replicas) => write!(f, "{replicas}"),
            Self::PerDatacenter(datacenters) => {
                let pairs = datacenters.iter().map(|(name, count)| format!("{name}={count}"));
                f.write_str(&pairs.collect::<Vec<_>>().join(","))
            }
        }
    }
}

/// Returns the `CREATE KEYSPACE` statement.
pub(super) fn keyspace(
    tables: &Tables,
    replicas: &BTreeMap<String, u32>,
    without_tablets: bool,
) -> String {
    let replicas = replicas.iter();
    let replicas =
        replicas.map(|(name, count)| format!(", '{}': {count}", name.replace('\'', "''")));
    let replicas = replicas.collect::<String>();
    let name = quoted(&tables.keyspace);
    // ScyllaDB supports lightweight transactions on tablets only since 2025.4.
    let option = if without_tablets { "\n    AND tablets = {'enabled': false}" } else { "" };

    format!(
        "CREATE KEYSPACE IF NOT EXISTS {name}\n    \
         WITH replication = {{'class': 'NetworkTopologyStrategy'{replicas}}}\n    \
         AND durable_writes = true{option}"
    )
}

/// Returns the `CREATE TABLE` statement for `table`, with additional `options`.
pub(super) fn table(tables: &Tables, table: &str, options: &[String]) -> Option<String> {
    let begin = format!("CREATE TABLE IF NOT EXISTS lseq.{table} ");
    let statement = statements(TABLES).find(|text| text.starts_with(&begin))?;
    let statement = statement.replace(&format!("lseq.{table}"), &tables.cql(table));
    Some([&[statement], options].concat().join("\n    AND "))
}

/// Returns the statement that adds the missing columns to an adopted table.
pub(super) fn adopt(tables: &Tables, missing: &[&str]) -> String {
    let mut lines = Vec::new();
    for (name, column_type) in COUNTERS.columns {
        if missing.contains(name) {
            lines.push(format!("    {name} {column_type}"));
        }
    }

    let columns = lines.join(",\n");
    let table = tables.cql(Tables::COUNTERS);
    format!("ALTER TABLE {table} ADD (\n{columns}\n)")
}

/// Splits a CQL file into statements, without comments and semicolons.
fn statements(file: &str) -> impl Iterator<Item = String> {
    let lines = file.lines().filter(|line| !line.starts_with("--"));
    let text = lines.collect::<Vec<_>>().join("\n");
    let statements: Vec<_> = text.split(';').map(|part| part.trim().to_owned()).collect();
    statements.into_iter().filter(|statement| !statement.is_empty())
}

#[cfg(test)]
mod tests {
    use super::super::layout::{SEQUENCE_TABLES, all};
    use super::*;
    use crate::store::cql::statements::Action;

    fn only(file: &str) -> String {
        let all: Vec<_> = statements(file).collect();
        assert_eq!(all.len(), 1);
        all[0].clone()
    }

    #[test]
    fn generated_statements_match_the_cql_files() {
        let lseq = Tables::new("lseq", "");
        let three = BTreeMap::from([("datacenter1".to_owned(), 3)]);
        assert_eq!(
            keyspace(&lseq, &three, false),
            only(include_str!("../../../../cql/keyspace.cql"))
        );
        let missing: Vec<_> =
            SEQUENCE_TABLES[0].columns[3..].iter().map(|(name, _)| *name).collect();
        assert_eq!(adopt(&lseq, &missing), only(include_str!("../../../../cql/adopt.cql")));
        let mut file = statements(TABLES);
        for expected in all() {
            assert_eq!(table(&lseq, expected.table, &[]), file.next());
        }
        assert_eq!(file.next().unwrap(), Action::WriteFormat.text(&lseq));
        assert_eq!(file.next(), None);
    }

    #[test]
    fn cql_files_have_the_expected_columns() {
        for expected in all() {
            let statement = table(&Tables::new("shop", "x_"), expected.table, &[]).unwrap();
            let name = format!("shop.x_{}", expected.table);
            assert!(statement.contains(&name), "{statement}");
            for (column, column_type) in expected.columns {
                assert!(statement.contains(&format!("    {column} {column_type}")), "{statement}");
            }
            let expires = expected.table == Tables::RESERVATIONS;
            assert_eq!(statement.contains("default_time_to_live = 0"), !expires, "{statement}");
        }
    }

    #[test]
    fn optional_tables_have_the_columns_that_statements_use() {
        let watermarks = "scope text, name text, lineage text, position bigint, watermark text";
        let reservations = "name text, day date, last bigint, attempt uuid, kind text, \
            first bigint, before_value bigint, before_attempt uuid, given bigint, client text, \
            at timestamp";
        for (name, columns) in [
            (Tables::WATERMARKS, watermarks),
            (Tables::NOTICES, "kind text, name text, id uuid"),
            (Tables::RESERVATIONS, reservations),
        ] {
            let statement = table(&Tables::new("shop", ""), name, &[]).unwrap();
            for column in columns.split(", ") {
                assert!(statement.contains(&format!("    {column}")), "{statement}");
            }
        }
    }

    #[test]
    fn scylladb_gets_a_keyspace_without_tablets() {
        let one = BTreeMap::from([("dc'1".to_owned(), 1)]);
        let statement = keyspace(&Tables::new("Shop", ""), &one, true);
        assert!(statement.contains("\"Shop\"") && statement.contains("'dc''1': 1"), "{statement}");
        assert!(statement.ends_with("AND tablets = {'enabled': false}"), "{statement}");
    }

    #[test]
    fn parses_valid_replication_and_rejects_invalid() {
        let of = |text: &str| text.parse::<Replication>();
        assert_eq!(of("3").unwrap(), Replication::Everywhere(3));
        let two = BTreeMap::from([("a".to_owned(), 3), ("b".to_owned(), 2)]);
        assert_eq!(of("a=3,b=2").unwrap(), Replication::PerDatacenter(two));
        for bad in ["", "0", "-1", "100", "x", "a=", "=3", "a=3,", "a=3,a=3", "a=0", "3,a=3"] {
            assert!(of(bad).unwrap_err().to_string().contains("dc1=3,dc2=3"), "{bad}");
        }
    }
}
