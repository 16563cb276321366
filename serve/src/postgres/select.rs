//! Parsing of `SHOW`, and of `SELECT` statements that read no table.

use super::error::PgError;
use super::name::Name;
use super::setting::{VERSION, setting};
use super::statement::{
    Argument, Column, Expression, Parameters, Query, Source, list, split, unsupported,
};
use super::token::Token::{self, Cast, Number, Parameter, Quoted, Symbol, Text, Word};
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
    let value = Expression::Argument(Argument::Value(value.into()));
    Ok(Query {
        columns: vec![Column { name: name.into(), kind: Type::Text }],
        source: Source::Expressions { items: vec![value], series: None },
    })
}

/// Parses the tokens after `SELECT`.
pub(crate) fn query(tokens: &[Token<'_>], parameters: &mut Parameters) -> Result<Query, PgError> {
    let (items, from) = split(tokens, "from");
    let (items, from) = match (items, from) {
        // `SELECT * FROM f()` is equivalent to `SELECT f()`.
        ([Symbol('*')], Some(function)) => (function, None),
        other => other,
    };
    let (mut columns, mut expressions) = (Vec::new(), Vec::new());
    for item in list(items) {
        let (item, alias) = alias(item);
        let (item, wanted) = cast(item)?;
        let (name, kind, expression) = expression(item, parameters)?;
        if wanted.is_some() && kind != Type::Int8 {
            return Err(unsupported());
        }
        let kind = wanted.unwrap_or(kind);
        columns.push(Column { name: alias.unwrap_or(name).into(), kind });
        expressions.push(expression);
    }
    let series = from.map(|from| series(from, parameters)).transpose()?;
    Ok(Query { columns, source: Source::Expressions { items: expressions, series } })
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
        "text" | "varchar" => Type::Text,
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
    let constant = |value| Expression::Argument(Argument::Value(value));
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

fn call(
    function: &str,
    arguments: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<(Type, Expression), PgError> {
    let constant = |value| Expression::Argument(Argument::Value(value));
    Ok(match (function, arguments) {
        ("nextval", name) => (Type::Int8, Expression::Next(sequence(name, parameters)?)),
        ("currval", name) => (Type::Int8, Expression::Current(sequence(name, parameters)?)),
        ("lastval", []) => (Type::Int8, Expression::Last),
        ("setval", _) => {
            return Err(PgError::new("42501", "setval is not allowed")
                .hint("use `lseq advance NAME --above ID` to move a sequence forward safely"));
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
            text(name, parameters)?;
            (Type::Text, Expression::Argument(text(value, parameters)?))
        }
        _ => {
            let message = format!("unsupported function {function}");
            return Err(PgError::syntax(message));
        }
    })
}

/// Parses a sequence name and an optional key, ignoring casts.
fn sequence(arguments: &[Token<'_>], parameters: &mut Parameters) -> Result<Name, PgError> {
    let mut arguments = list(arguments).map(|argument| concatenation(argument, parameters));
    match (arguments.next(), arguments.next(), arguments.next()) {
        (Some(sequence), key, None) => Name::new(sequence?, key.transpose()?),
        _ => Err(unsupported()),
    }
}

/// Parses `a`, `a || b`, `(a || b)` or `concat(a, b)`, with any number of operands.
fn concatenation(
    tokens: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<Vec<Argument>, PgError> {
    let mut rest = match uncast(tokens) {
        [Word("concat"), Symbol('('), operands @ .., Symbol(')')] => {
            return list(operands).map(|tokens| operand(tokens, parameters)).collect();
        }
        [Symbol('('), inner @ .., Symbol(')')] if !inner.contains(&Symbol(')')) => inner,
        _ => tokens,
    };
    let mut operands = Vec::new();
    while let Some(at) = rest.windows(2).position(|pair| pair == [Symbol('|'), Symbol('|')]) {
        operands.push(operand(&rest[..at], parameters)?);
        rest = &rest[at + 2..];
    }
    operands.push(operand(rest, parameters)?);
    Ok(operands)
}

/// Parses a string, an integer, `NULL` or a parameter.
fn operand(tokens: &[Token<'_>], parameters: &mut Parameters) -> Result<Argument, PgError> {
    let number = match uncast(tokens) {
        [Number(number)] => number.parse(),
        [Symbol('-'), Number(number)] => format!("-{number}").parse(),
        [Word("null")] => return Ok(Argument::Value(Value::Null)),
        [Symbol('('), inner @ .., Symbol(')')] => return text(inner, parameters),
        _ => return text(tokens, parameters),
    };
    Ok(Argument::Value(Value::Integer(number.map_err(|_| unsupported())?)))
}

/// Parses a string literal or a text parameter.
pub(crate) fn text(
    argument: &[Token<'_>],
    parameters: &mut Parameters,
) -> Result<Argument, PgError> {
    match uncast(argument) {
        [Text(text)] => Ok(Argument::Value((&**text).into())),
        [Parameter(number)] => parameters.add(*number, Type::Text),
        _ => Err(unsupported()),
    }
}

/// Strips trailing casts.
fn uncast<'a, 'b>(mut argument: &'a [Token<'b>]) -> &'a [Token<'b>] {
    while let [rest @ .., Cast, Word(_)] = argument {
        argument = rest;
    }
    argument
}

/// Parses `generate_series(from, to)` with an optional alias.
fn series(from: &[Token<'_>], parameters: &mut Parameters) -> Result<[Argument; 2], PgError> {
    let [Word("generate_series"), Symbol('('), rest @ ..] = from else { return Err(unsupported()) };
    let end = rest.iter().position(|token| *token == Symbol(')')).ok_or_else(unsupported)?;
    let called = &rest[end + 1..];
    let called = called.strip_prefix(&[Word("as")]).unwrap_or(called);
    let ([]
    | [Word(_) | Quoted(_)]
    | [Word(_) | Quoted(_), Symbol('('), Word(_) | Quoted(_), Symbol(')')]) = called
    else {
        return Err(unsupported());
    };
    let bounds: Vec<_> = list(&rest[..end]).collect();
    let [from, to] = bounds.as_slice() else { return Err(unsupported()) };
    Ok([bound(from, parameters)?, bound(to, parameters)?])
}

fn bound(argument: &[Token<'_>], parameters: &mut Parameters) -> Result<Argument, PgError> {
    let number = match uncast(argument) {
        [Parameter(number)] => return parameters.add(*number, Type::Int8),
        [Number(number)] => number.parse().ok(),
        [Symbol('-'), Number(number)] => format!("-{number}").parse().ok(),
        _ => return Err(unsupported()),
    };
    let number = number
        .ok_or_else(|| PgError::new("22P02", "generate_series bound is not a 64-bit integer"))?;
    Ok(Argument::Value(Value::Integer(number)))
}
