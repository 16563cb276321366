//! Parsing of `SHOW`, and of `SELECT` statements that read no table.

use lamport_seq::__private::Suggestion;

use super::argument::{Argument, Role};
use super::datum::Kind;
use super::error::PgError;
use super::name::Name;
use super::setting::{VERSION, setting};
use super::statement::{Column, Expression, Parameters, Query, Source, list, split, unsupported};
use super::token::Token::{self, Cast, Number, Quoted, Symbol, Text, Word};
use super::value::{Type, Value};

/// Parses the tokens after `SHOW`.
pub(crate) fn show(tokens: &[Token<'_>]) -> Result<Query, PgError> {
    let name = match tokens {
        [Word("transaction"), Word("isolation"), Word("level")] => "transaction_isolation",
        [Word("time"), Word("zone")] => "timezone",
        [Word(name)] => name,
        _ => return Err(unsupported()),
    };
    let Some((name, value)) = setting(name) else {
        return Err(PgError::new(
            "42704",
            format!("unrecognized configuration parameter \"{name}\""),
        ));
    };
    Ok(Query::constant(name, value))
}

/// Parses the tokens after `SELECT`.
pub(crate) fn query(tokens: &[Token<'_>], parameters: &mut Parameters) -> Result<Query, PgError> {
    let (items, from) = split(tokens, "from");
    let (items, from) = match (items, from) {
        // `SELECT * FROM f()` is equivalent to `SELECT f()`.
        ([Symbol('*')], Some(function)) => (function, None),
        other => other,
    };

    // The only other supported `FROM` clause is `generate_series`. Parse it first, because in
    // PostgreSQL it decides a parameter's type before the select list does. Its error is returned
    // last, so that an error in the select list takes precedence.
    let series = from.map(|from| series(from, parameters)).transpose();

    let mut columns = Vec::new();
    let mut expressions = Vec::new();
    for item in list(items) {
        let (item, alias) = alias(item);
        let (item, cast_to) = cast(item)?;
        let (name, kind, expression) = expression(item, parameters)?;
        // Casts are supported only on `bigint` values, such as IDs.
        if cast_to.is_some() && kind != Type::Int8 {
            return Err(unsupported());
        }
        let kind = cast_to.unwrap_or(kind);
        columns.push(Column { name: alias.unwrap_or(name).into(), kind });
        expressions.push(expression);
    }

    Ok(Query { columns, source: Source::Expressions { items: expressions, series: series? } })
}

/// Splits a select item into its expression and optional alias.
pub(crate) fn alias<'a, 'b>(item: &'a [Token<'b>]) -> (&'a [Token<'b>], Option<&'a str>) {
    match item {
        [item @ .., Word("as"), Word(name)] => (item, Some(name)),
        [item @ .., Word("as"), Quoted(name)] => (item, Some(name)),
        [item @ .., Word(name)] if is_complete(item) => (item, Some(name)),
        [item @ .., Quoted(name)] if is_complete(item) => (item, Some(name)),
        _ => (item, None),
    }
}

/// Returns whether `item` is a complete expression, so that a following name must be an alias.
fn is_complete(item: &[Token<'_>]) -> bool {
    matches!(item, [.., Symbol(')') | Number(_) | Text(_)])
}

/// Splits a select item into its expression and optional cast.
fn cast<'a, 'b>(item: &'a [Token<'b>]) -> Result<(&'a [Token<'b>], Option<Type>), PgError> {
    let [item @ .., Cast, Word(kind)] = item else { return Ok((item, None)) };
    let kind = match *kind {
        "bigint" | "int8" => Type::Int8,
        "int" | "integer" | "int4" => Type::Int4,
        "text" => Type::Text,
        "varchar" => Type::Varchar,
        _ => return Err(unsupported()),
    };
    Ok((item, Some(kind)))
}

/// Parses an expression, and returns it with its default column name and type.
fn expression<'a>(
    item: &'a [Token<'_>],
    parameters: &mut Parameters,
) -> Result<(&'a str, Type, Expression), PgError> {
    let item = item.strip_prefix(&[Word("pg_catalog"), Symbol('.')]).unwrap_or(item);
    let constant = Expression::Constant;
    Ok(match item {
        [Word(function), Symbol('('), arguments @ .., Symbol(')')] => {
            let (kind, expression) = call(function, arguments, parameters)?;
            (function, kind, expression)
        }
        [Word(name @ "current_catalog")] => (name, Type::Name, Expression::Database),
        [Word(name @ ("current_user" | "session_user" | "user"))] => {
            (name, Type::Name, Expression::User)
        }
        [Word(name @ "current_schema")] => (name, Type::Name, constant("public".into())),
        [Text(text)] => ("?column?", Type::Text, constant((&**text).into())),
        [Number(number)] => ("?column?", Type::Int4, constant(int4_sum(number, "0")?)),
        [Number(one), Symbol('+'), Number(other)] => {
            ("?column?", Type::Int4, constant(int4_sum(one, other)?))
        }
        _ => return Err(unsupported()),
    })
}

/// Adds two integer literals, failing if the sum does not fit in `int4`.
fn int4_sum(one: &str, other: &str) -> Result<Value, PgError> {
    let sum = one
        .parse::<i32>()
        .ok()
        .zip(other.parse().ok())
        .and_then(|(one, other)| one.checked_add(other));
    sum.map(|sum| Value::Integer(sum.into())).ok_or_else(unsupported)
}

/// Parses a function call in a select list, and returns its result type and its expression.
///
/// Besides the sequence functions, this supports those that drivers and connection pools call.
fn call(
    function: &str,
    arguments: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<(Type, Expression), PgError> {
    let constant = Expression::Constant;
    Ok(match (function, arguments) {
        ("nextval", name) => (Type::Int8, Expression::Next(sequence(name, parameters)?)),
        ("currval", name) => (Type::Int8, Expression::Current(sequence(name, parameters)?)),
        ("lastval", []) => (Type::Int8, Expression::Last),
        ("setval", _) => {
            return Err(PgError::new("42501", "setval is not allowed").hint(format!(
                "use {} to move a sequence forward safely",
                Suggestion::Advance("NAME")
            )));
        }
        ("version", []) => (Type::Text, constant(format!("PostgreSQL {VERSION}").as_str().into())),
        ("current_schema", []) => (Type::Name, constant("public".into())),
        ("current_database", []) => (Type::Name, Expression::Database),
        ("pg_backend_pid", []) => (Type::Int4, Expression::Process),
        ("pg_is_in_recovery", []) => (Type::Bool, constant(Value::Bool(false))),
        ("pg_advisory_unlock_all", []) => (Type::Void, constant("".into())),
        ("set_config", arguments) => {
            let arguments: Vec<_> = list(arguments).collect();
            let [name, value, _] = arguments.as_slice() else { return Err(unsupported()) };
            // The setting is ignored, and the call only returns its value. The name is parsed
            // anyway, because it may be a parameter, which needs a type.
            text(name, parameters)?;
            (Type::Text, Expression::Argument(text(value, parameters)?))
        }
        _ => {
            let message = format!("unsupported function {function}");
            return Err(PgError::syntax(message));
        }
    })
}

/// Parses a sequence name and an optional key.
fn sequence(arguments: &[Token<'_>], parameters: &mut Parameters) -> Result<Name, PgError> {
    let mut arguments = list(arguments).enumerate().map(|(index, argument)| {
        let role = if index == 0 { Role::SequenceName } else { Role::Value };
        Argument::parse_concatenation(argument, role, parameters)
    });
    match (arguments.next(), arguments.next(), arguments.next()) {
        (Some(sequence), key, None) => Name::new(sequence?, key.transpose()?),
        _ => Err(unsupported()),
    }
}

/// Parses an argument whose parameter is text unless it has a cast.
pub(crate) fn text(
    argument: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<Argument, PgError> {
    Argument::parse(argument, Kind::Text, parameters)
}

/// Parses `generate_series(from, to)` with an optional alias.
fn series(from: &[Token<'_>], parameters: &mut Parameters) -> Result<[Argument; 2], PgError> {
    let [Word("generate_series"), Symbol('('), rest @ ..] = from else { return Err(unsupported()) };
    let end = closing_parenthesis(rest).ok_or_else(unsupported)?;
    if !is_optional_table_alias(&rest[end + 1..]) {
        return Err(unsupported());
    }

    let bounds: Vec<_> = list(&rest[..end]).collect();
    let [from, to] = bounds.as_slice() else { return Err(unsupported()) };
    Ok([bound(from, parameters)?, bound(to, parameters)?])
}

/// Returns the index of the token that closes a parenthesis opened just before `tokens`.
fn closing_parenthesis(tokens: &[Token<'_>]) -> Option<usize> {
    let mut depth = 1_usize;
    tokens.iter().position(|token| {
        match token {
            Symbol('(') => depth += 1,
            Symbol(')') => depth -= 1,
            _ => {}
        }
        depth == 0
    })
}

/// Returns whether `tokens` are empty, or are `[AS] name` or `[AS] name(column)`.
fn is_optional_table_alias(tokens: &[Token<'_>]) -> bool {
    let alias = tokens.strip_prefix(&[Word("as")]).unwrap_or(tokens);
    matches!(
        alias,
        [] | [Word(_) | Quoted(_)]
            | [Word(_) | Quoted(_), Symbol('('), Word(_) | Quoted(_), Symbol(')')]
    )
}

fn bound(argument: &[Token<'_>], parameters: &mut Parameters) -> Result<Argument, PgError> {
    match argument {
        [Text(_)] => Err(unsupported()),
        _ => Argument::parse(argument, Kind::Int8, parameters),
    }
}
