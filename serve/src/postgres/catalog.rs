//! Emulation of the system catalog tables that drivers and ORMs read.

use lamport_seq::SequenceInfo;

use super::argument::Argument;
use super::datum::Input;
use super::error::PgError;
use super::select::{alias, text};
use super::setting;
use super::statement::{
    CatalogQuery, Column, Parameters, Query, Source, Table, after, list, split, top_level,
    unsupported,
};
use super::token::Token::{self, Parameter, Symbol, Text, Word};
use super::value::{Type, Value};
use crate::options::View;

const SEQUENCES: [(&str, Type); 12] = [
    ("sequence_catalog", Type::Name),
    ("sequence_schema", Type::Name),
    ("sequence_name", Type::Name),
    ("data_type", Type::Varchar),
    ("numeric_precision", Type::Int4),
    ("numeric_precision_radix", Type::Int4),
    ("numeric_scale", Type::Int4),
    ("start_value", Type::Varchar),
    ("minimum_value", Type::Varchar),
    ("maximum_value", Type::Varchar),
    ("increment", Type::Varchar),
    ("cycle_option", Type::Varchar),
];

const SETTINGS: [(&str, Type); 2] = [("name", Type::Text), ("setting", Type::Text)];

const TYPES: [(&str, Type); 9] = [
    ("oid", Type::Oid),
    ("typname", Type::Name),
    ("typarray", Type::Oid),
    ("typtype", Type::Char),
    ("typdelim", Type::Char),
    ("typelem", Type::Oid),
    ("typbasetype", Type::Oid),
    ("typnotnull", Type::Bool),
    ("nspname", Type::Name),
];

/// The base types that drivers look up: OID, name and array type OID.
const BASE_TYPES: [(i64, &str, i64); 20] = [
    (16, "bool", 1000),
    (17, "bytea", 1001),
    (18, "char", 1002),
    (19, "name", 1003),
    (20, "int8", 1016),
    (21, "int2", 1005),
    (23, "int4", 1007),
    (25, "text", 1009),
    (26, "oid", 1028),
    (114, "json", 199),
    (700, "float4", 1021),
    (701, "float8", 1022),
    (1042, "bpchar", 1014),
    (1043, "varchar", 1015),
    (1082, "date", 1182),
    (1114, "timestamp", 1115),
    (1184, "timestamptz", 1185),
    (1700, "numeric", 1231),
    (2205, "regclass", 2210),
    (2950, "uuid", 2951),
];

impl Table {
    fn columns(self) -> &'static [(&'static str, Type)] {
        match self {
            Self::Sequences => &SEQUENCES,
            Self::Settings => &SETTINGS,
            Self::Types | Self::Empty => &TYPES,
        }
    }

    fn column(self, name: &str) -> Option<usize> {
        self.columns().iter().position(|(known, _)| *known == name)
    }
}

/// Parses the tokens after `SELECT`. Returns `None` if they do not query a catalog table.
pub(crate) fn query(
    tokens: &[Token<'_>],
    parameters: &mut Parameters,
) -> Option<Result<Query, PgError>> {
    let (items, from) = split(tokens, "from");
    let from = from?;
    let has = |name| from.contains(&Word(name));
    if has("pg_get_keywords") {
        // Hibernate fails to start unless this returns a row.
        return Some(Ok(Query::constant("string_agg", "select")));
    }

    let table = match from {
        [Word("information_schema"), Symbol('.'), Word("sequences"), ..] => Table::Sequences,
        [Word("pg_catalog"), Symbol('.'), Word("pg_settings"), ..] => Table::Settings,
        // This server has no composite or enum types.
        _ if has("pg_type") && (has("pg_attribute") || has("pg_enum")) => Table::Empty,
        _ if has("pg_type") => Table::Types,
        _ => return None,
    };
    Some(table_query(table, items, from, parameters))
}

fn table_query(
    table: Table,
    items: &[Token<'_>],
    from: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<Query, PgError> {
    let conditions = match table {
        Table::Sequences | Table::Settings => strict_conditions(table, from, parameters)?,
        Table::Types | Table::Empty => type_name_filter(from, parameters)?,
    };

    let (columns, fields) = if items == [Symbol('*')] {
        let all = table.columns().iter();
        let columns = all.map(|(name, kind)| Column { name: (*name).into(), kind: *kind });
        (columns.collect(), (0..table.columns().len()).map(Some).collect())
    } else {
        let items: Vec<_> =
            list(items).map(|item| column(table, item)).collect::<Result<_, _>>()?;
        items.into_iter().unzip()
    };

    let catalog = CatalogQuery { table, fields, conditions };
    Ok(Query { columns, source: Source::CatalogQuery(catalog) })
}

/// Resolves a select item to a result column and its index in the table.
fn column(table: Table, item: &[Token<'_>]) -> Result<(Column, Option<usize>), PgError> {
    let (item, alias) = alias(item);
    let name = match item {
        // Casting a `regtype` to text yields the type name.
        [.., Word("regtype"), Token::Cast, Word("text")] => "typname",
        [Word(_), Symbol('.'), Word(name)] | [Word(name)] => name,
        _ => "",
    };
    let field = table.column(name);
    if field.is_none() && matches!(table, Table::Sequences | Table::Settings) {
        return Err(unsupported());
    }
    let kind = field.map_or(Type::Text, |field| table.columns()[field].1);
    let name = alias.unwrap_or(if name.is_empty() { "?column?" } else { name });
    Ok((Column { name: name.into(), kind }, field))
}

/// Parses a `WHERE` clause of equality tests. Other conditions are rejected, since ignoring them
/// would return wrong rows.
fn strict_conditions(
    table: Table,
    from: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<Vec<(usize, Vec<Argument>)>, PgError> {
    let [_schema, _dot, _table, rest @ ..] = from else { return Err(unsupported()) };
    // Rows are already sorted by name.
    let order = [Word("order"), Word("by"), Word("sequence_name")];
    let rest = rest.strip_suffix(&order).unwrap_or(rest);
    let mut rest = match rest {
        [] => None,
        [Word("where"), rest @ ..] => Some(rest),
        _ => return Err(unsupported()),
    };

    let mut conditions = Vec::new();
    while let Some(tokens) = rest {
        let condition;
        (condition, rest) = split(tokens, "and");
        let [Word(column), Symbol('='), value @ ..] = condition else { return Err(unsupported()) };
        let column = table.column(column).ok_or_else(unsupported)?;
        conditions.push((column, vec![text(value, parameters)?]));
    }
    Ok(conditions)
}

/// Extracts the type name filter of a `pg_type` query. Other conditions are ignored: drivers use
/// them to select kinds of types that this server does not have.
///
/// Returns at most one filter: the index of the `typname` column, and the names that it may have.
fn type_name_filter(
    from: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<Vec<(usize, Vec<Argument>)>, PgError> {
    let Some(condition) = after(from, "where") else { return Ok(Vec::new()) };

    let mut names = Vec::new();
    for at in top_level(condition) {
        match &condition[at..] {
            [Word("typname"), Symbol('='), name @ (Text(_) | Parameter(_)), ..]
            | [Word("to_regtype"), Symbol('('), name, Symbol(')'), ..] => {
                names.push(text(std::slice::from_ref(name), parameters)?);
            }
            [Word("typname"), Word("in"), Symbol('('), rest @ ..] => {
                let end = rest.iter().position(|token| *token == Symbol(')')).unwrap_or(rest.len());
                for name in list(&rest[..end]) {
                    names.push(text(name, parameters)?);
                }
            }
            _ => {}
        }
    }

    match Table::Types.column("typname") {
        Some(column) if !names.is_empty() => Ok(vec![(column, names)]),
        _ => Ok(Vec::new()),
    }
}

/// The conditions of a catalog query, with their arguments evaluated.
pub(crate) struct Filter {
    table: Table,
    conditions: Vec<(usize, Vec<Value>)>,
}

impl Filter {
    /// Returns the value that `sequence_name` must equal, if the query has such a condition.
    pub(crate) fn sequence_name(&self) -> Option<&Value> {
        let name = self.table.column("sequence_name")?;
        self.conditions.iter().find(|(column, _)| *column == name)?.1.first()
    }

    /// Returns whether a table row satisfies the `WHERE` clause.
    pub(crate) fn matches(&self, row: &[Value]) -> bool {
        self.conditions.iter().all(|(column, values)| values.contains(&row[*column]))
    }
}

impl CatalogQuery {
    pub(crate) fn filter(&self, parameters: &[Input]) -> Result<Filter, PgError> {
        let mut conditions = Vec::new();
        for (column, arguments) in &self.conditions {
            let values = arguments.iter().map(|argument| argument.value(parameters));
            conditions.push((*column, values.collect::<Result<_, _>>()?));
        }
        Ok(Filter { table: self.table, conditions })
    }

    /// Selects the result columns from a table row.
    pub(crate) fn project(&self, row: &[Value]) -> Vec<Value> {
        self.fields.iter().map(|field| field.map_or(Value::Null, |at| row[at].clone())).collect()
    }
}

/// Returns the rows of `pg_settings`.
pub(crate) fn settings() -> impl Iterator<Item = Vec<Value>> {
    setting::all().map(|(name, value)| vec![name.into(), value.into()])
}

/// Returns the rows of `pg_type`.
pub(crate) fn types() -> impl Iterator<Item = Vec<Value>> {
    BASE_TYPES.into_iter().map(|(oid, name, array)| {
        vec![
            Value::Integer(oid),
            name.into(),
            Value::Integer(array),
            "b".into(),
            ",".into(),
            Value::Integer(0),
            Value::Integer(0),
            Value::Bool(false),
            "pg_catalog".into(),
        ]
    })
}

/// Returns the catalog row of a sequence or view. A view's increment is scaled by its block size.
pub(crate) fn sequence(database: &str, info: &SequenceInfo, view: Option<&View>) -> Vec<Value> {
    let definition = info.definition;
    let (name, block) = view.map_or((&info.name, 1), |view| (&view.name, view.block));
    let increment = i128::from(definition.increment_by()) * i128::from(block);
    let number = |number: i64| number.to_string().as_str().into();

    vec![
        database.into(),
        "public".into(),
        name.as_str().into(),
        "bigint".into(),
        Value::Integer(64),
        Value::Integer(2),
        Value::Integer(0),
        number(definition.start_value()),
        number(definition.min_value()),
        number(definition.max_value()),
        increment.to_string().as_str().into(),
        "NO".into(),
    ]
}
