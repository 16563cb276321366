//! The syntax tree of the supported SQL, and helpers shared by its parsers.

use std::sync::Arc;

use super::argument::Argument;
use super::command::Command;
use super::datum::{Kind, ParameterType};
use super::error::PgError;
use super::name::Name;
use super::token::Token;
use super::value::{Type, Value};

const MAX_PARAMETERS: usize = 1000;

#[derive(Debug, Default)]
pub(crate) enum Statement {
    /// An empty query, or only a comment.
    #[default]
    Empty,
    Command(Command),
    Query(Query),
}

/// A statement that returns rows.
#[derive(Debug)]
pub(crate) struct Query {
    pub(crate) columns: Vec<Column>,
    pub(crate) source: Source,
}

impl Query {
    /// Creates a query that returns one text value.
    pub(crate) fn constant(column: &str, value: &str) -> Self {
        let columns = vec![Column { name: column.into(), kind: Type::Text }];
        let items = vec![Expression::Constant(value.into())];
        Self { columns, source: Source::Expressions { items, series: None } }
    }
}

#[derive(Debug)]
pub(crate) struct Column {
    pub(crate) name: Box<str>,
    pub(crate) kind: Type,
}

/// A query against a system catalog table.
#[derive(Debug)]
pub(crate) struct CatalogQuery {
    pub(crate) table: Table,
    /// The table column for each result column. `None` produces NULL.
    pub(crate) fields: Vec<Option<usize>>,
    /// Filters, each a table column and the values that it may have.
    pub(crate) conditions: Vec<(usize, Vec<Argument>)>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Table {
    Sequences,
    Settings,
    Types,
    /// A join that is always empty on this server.
    Empty,
}

/// The source of a query's rows.
#[derive(Debug)]
pub(crate) enum Source {
    /// One expression per column, evaluated once or for each row of a `generate_series`.
    Expressions {
        items: Vec<Expression>,
        series: Option<[Argument; 2]>,
    },
    CatalogQuery(CatalogQuery),
}

#[derive(Debug)]
pub(crate) enum Expression {
    Next(Name),
    Current(Name),
    Last,
    Constant(Value),
    Argument(Argument),
    Database,
    User,
    Process,
}

/// A statement, and the types of its parameters.
#[derive(Debug, Default)]
pub(crate) struct Parsed {
    pub(crate) statement: Statement,
    pub(crate) parameters: Parameters,
    /// An estimate of the bytes that the statement occupies, apart from its string contents.
    pub(crate) memory: usize,
}

/// Parameter types inferred from a statement.
#[derive(Clone, Debug, Default)]
pub(crate) struct Parameters(Vec<Option<Kind>>);

impl Parameters {
    pub(crate) fn count(&self) -> usize {
        self.0.len()
    }

    /// Records that the statement has the one-based parameter `number`.
    pub(crate) fn add(&mut self, number: usize) -> Result<(), PgError> {
        if number > MAX_PARAMETERS {
            return Err(PgError::limit(format!("statement has over {MAX_PARAMETERS} parameters")));
        }
        if self.0.len() < number {
            self.0.resize(number, None);
        }
        Ok(())
    }

    /// Records a use of the zero-based parameter `index`. As in PostgreSQL, the first use decides.
    pub(crate) fn infer(&mut self, index: usize, kind: Kind) {
        if let Some(inferred) = self.0.get_mut(index) {
            inferred.get_or_insert(kind);
        }
    }

    /// Returns the types, preferring the OIDs that the client declared.
    pub(crate) fn types(&self, declared: &[u32]) -> Vec<ParameterType> {
        let types = self.0.iter().enumerate().map(|(index, inferred)| {
            let declared = declared.get(index).copied().and_then(Kind::declared);
            let kind = declared.or(*inferred).unwrap_or(Kind::Unknown);
            ParameterType { kind, is_declared: declared.is_some() }
        });
        types.collect()
    }
}

/// The statements of one query string.
pub(crate) type Statements = Arc<[Arc<Parsed>]>;

pub(crate) fn unsupported() -> PgError {
    PgError::syntax("unsupported statement")
}

/// Splits at the first `word` outside parentheses.
pub(crate) fn split<'a, 'b>(
    tokens: &'a [Token<'b>],
    word: &str,
) -> (&'a [Token<'b>], Option<&'a [Token<'b>]>) {
    let is_word = |token: &Token<'_>| matches!(token, Token::Word(found) if *found == word);
    match top_level(tokens).find(|at| is_word(&tokens[*at])) {
        Some(at) => (&tokens[..at], Some(&tokens[at + 1..])),
        None => (tokens, None),
    }
}

pub(crate) fn after<'a, 'b>(tokens: &'a [Token<'b>], word: &str) -> Option<&'a [Token<'b>]> {
    split(tokens, word).1
}

/// Splits at commas outside parentheses.
pub(crate) fn list<'a, 'b>(tokens: &'a [Token<'b>]) -> impl Iterator<Item = &'a [Token<'b>]> {
    let mut start = 0;
    let commas = top_level(tokens).filter(|at| tokens[*at] == Token::Symbol(','));
    commas
        .chain([tokens.len()])
        .map(move |end| &tokens[std::mem::replace(&mut start, end + 1)..end])
}

/// Returns the indices of the tokens outside parentheses.
pub(crate) fn top_level(tokens: &[Token<'_>]) -> impl Iterator<Item = usize> {
    let mut depth = 0_usize;
    tokens.iter().enumerate().filter_map(move |(at, token)| {
        match token {
            Token::Symbol('(') => depth += 1,
            Token::Symbol(')') => depth = depth.saturating_sub(1),
            _ => return (depth == 0).then_some(at),
        }
        None
    })
}
