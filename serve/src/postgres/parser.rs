//! The entry point of the SQL parser.

use std::sync::Arc;

use super::error::PgError;
use super::statement::{Parameters, Parsed, Query, Statement, Statements, after, unsupported};
use super::token::{Lexer, Token};
use super::{catalog, command, select};

/// The memory charged per token or parameter, for its syntax node and its value at execution.
const BYTES_PER_ITEM: usize = 128;

/// Parses a query string. Fails if any of its statements is invalid.
pub(crate) fn parse(text: &str) -> Result<Statements, PgError> {
    let folded = text.to_ascii_lowercase();
    let mut lexer = Lexer::new(text, &folded);
    let mut statements = Vec::new();
    while let Some(tokens) = lexer.statement()? {
        if !tokens.is_empty() {
            statements.push(Arc::new(parse_statement(&tokens)?));
        }
    }
    if statements.is_empty() {
        statements.push(Arc::new(Parsed::default()));
    }
    Ok(statements.into())
}

fn parse_statement(tokens: &[Token<'_>]) -> Result<Parsed, PgError> {
    let mut parameters = Parameters::default();
    for token in tokens {
        if let Token::Parameter(number) = token {
            parameters.add(*number)?;
        }
    }

    let statement = match tokens {
        [Token::Word("select"), rest @ ..] => Statement::Query(query(rest, &mut parameters)?),
        [Token::Word("with"), rest @ ..] => {
            // Drivers use common table expressions only for catalog joins, so skip them.
            let query =
                after(rest, "select").and_then(|rest| catalog::query(rest, &mut parameters));
            Statement::Query(query.ok_or_else(unsupported)??)
        }
        [Token::Word("show"), setting @ ..] => Statement::Query(select::show(setting)?),
        _ => Statement::Command(command::parse(tokens).ok_or_else(unsupported)?),
    };

    let memory = (tokens.len() + parameters.count()) * BYTES_PER_ITEM;
    Ok(Parsed { statement, parameters, memory })
}

fn query(tokens: &[Token<'_>], parameters: &mut Parameters) -> Result<Query, PgError> {
    catalog::query(tokens, parameters).unwrap_or_else(|| select::query(tokens, parameters))
}

/// Returns the parse error of `text`, if any. Parsing also applies the casts of literal keys.
#[cfg(fuzzing)]
pub(crate) fn parse_error(text: &str) -> Option<String> {
    parse(text).err().map(|error| error.message.into())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::postgres::name::{Name, Target};
    use crate::postgres::statement::{Expression, Source};

    /// Fragments for generating random statements.
    const PIECES: &str = "select nextval currval setval set_config with show from where as and \
        in order by * = + - , ; :: . ( ) () 'orders' 'public.\"A\"' \"a\" $1 $2 1 0 text \
        regclass regtype a generate_series pg_type pg_enum typname to_regtype pg_get_keywords \
        pg_catalog information_schema sequences sequence_name begin rollback to deallocate \
        prepare discard all || concat 'tickets:' cast uuid date int '2027-03-01'";

    fn pieces() -> Vec<&'static str> {
        PIECES.split_whitespace().collect()
    }

    proptest! {
        #[test]
        fn arbitrary_statements_do_not_panic(
            pieces in prop::collection::vec(prop::sample::select(pieces()), 0..14),
        ) {
            drop(parse(&format!("select {}", pieces.join(" "))));
            drop(parse(&pieces.concat()));
        }

        #[test]
        fn quoted_names_round_trip(name in "[^\0]{1,20}") {
            let name = name.replace(char::is_control, "x");
            let quoted = format!("\"{}\"", name.replace('"', "\"\"")).replace('\'', "''");
            let parsed = parse(&format!("SELECT nextval('{quoted}')")).unwrap();
            let Statement::Query(Query { source: Source::Expressions { items, .. }, .. }) =
                &parsed[0].statement
            else {
                panic!("{parsed:?}")
            };
            let [Expression::Next(Name::Known(found))] = &items[..] else { panic!("{items:?}") };
            let (Target::Ordinary(found) | Target::Exact(found)) = &**found else {
                panic!("{found:?}")
            };
            prop_assert_eq!(&**found, name);
        }
    }
}
