//! Function arguments: literals and parameters with casts, and concatenations of them.

use super::datum::{self, Datum, Input, Kind};
use super::error::PgError;
use super::statement::{Parameters, list, split, top_level, unsupported};
use super::token::Token::{self, Cast, Number, Parameter, Quoted, Symbol, Text, Word};
use super::value::Value;

/// The limit on nested parentheses and casts, which bounds the parser's stack.
const MAX_DEPTH: usize = 32;

/// A literal or a parameter, and the casts that apply to it.
#[derive(Clone, Debug)]
pub(crate) struct Argument {
    operand: Operand,
    casts: Vec<Kind>,
}

#[derive(Clone, Debug)]
enum Operand {
    Literal(Input),
    /// A zero-based parameter index.
    Parameter(usize),
}

/// What an argument stands for.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    SequenceName,
    Value,
}

impl Argument {
    fn new(operand: Operand) -> Self {
        Self { operand, casts: Vec::new() }
    }

    /// Parses an argument that is not a concatenation. A parameter without a cast gets the type
    /// `default`.
    pub(crate) fn parse(
        tokens: &[Token<'_>],
        default: Kind,
        parameters: &mut Parameters,
    ) -> Result<Self, PgError> {
        let Ok([argument]) = <[Self; 1]>::try_from(operands(tokens, 0)?) else {
            return Err(unsupported());
        };
        argument.register(default, Role::Value, parameters)?;
        Ok(argument)
    }

    /// Parses `a`, `a || b` or `concat(a, b)`, with any number of operands.
    pub(crate) fn parse_concatenation(
        tokens: &[Token<'_>],
        role: Role,
        parameters: &mut Parameters,
    ) -> Result<Vec<Self>, PgError> {
        let mut tokens = tokens;
        // A name is resolved by the rules of `regclass` in any case.
        while role == Role::SequenceName
            && let Some((inner, Kind::Regclass)) = outer_cast(tokens)?
        {
            if operands(inner, 0)?.len() == 1 {
                break;
            }
            tokens = inner;
        }

        let operands = operands(tokens, 0)?;
        for (index, operand) in operands.iter().enumerate() {
            let role = if index == 0 { role } else { Role::Value };
            operand.register(Kind::Unknown, role, parameters)?;
        }
        Ok(operands)
    }

    /// Records the type of a parameter. Only a sequence's name may be cast to `regclass`.
    fn register(
        &self,
        default: Kind,
        role: Role,
        parameters: &mut Parameters,
    ) -> Result<(), PgError> {
        if role != Role::SequenceName && self.casts.contains(&Kind::Regclass) {
            return Err(datum::unsupported("a cast to regclass outside a sequence name"));
        }
        if let Operand::Parameter(index) = self.operand {
            parameters.infer(index, self.casts.first().copied().unwrap_or(default));
        }
        Ok(())
    }

    pub(crate) fn is_literal(&self) -> bool {
        matches!(self.operand, Operand::Literal(_))
    }

    /// Applies the argument's type and casts. Returns `None` for NULL.
    pub(crate) fn evaluate(&self, parameters: &[Input]) -> Result<Option<Datum>, PgError> {
        let input = match &self.operand {
            Operand::Literal(input) => Some(input),
            Operand::Parameter(index) => parameters.get(*index),
        };
        input.map_or(Ok(None), |input| input.evaluate(&self.casts))
    }

    pub(crate) fn value(&self, parameters: &[Input]) -> Result<Value, PgError> {
        Ok(self.evaluate(parameters)?.map_or(Value::Null, Datum::into_value))
    }
}

/// Parses an expression into the operands that it concatenates. For example, `'tickets:' ||
/// $1::uuid` yields a literal, and a parameter with a cast.
fn operands(tokens: &[Token<'_>], depth: usize) -> Result<Vec<Argument>, PgError> {
    if depth > MAX_DEPTH {
        return Err(PgError::limit(format!("argument has over {MAX_DEPTH} levels of nesting")));
    }

    let parts = split_concatenation(tokens);
    if parts.len() > 1 {
        return operands_of_all(&parts, depth + 1);
    }

    if let Some((inner, kind)) = outer_cast(tokens)? {
        let mut operands = operands(inner, depth + 1)?;
        let is_negated = tokens[0] == Symbol('-');
        match &mut operands[..] {
            // PostgreSQL reads `-1::text` as `-(1::text)`, and text cannot be negated.
            [_] if is_negated && !kind.is_integer() => return Err(unsupported()),
            [only] => only.casts.push(kind),
            // A concatenation is already text, so this cast changes nothing.
            _ if matches!(kind, Kind::Text | Kind::Varchar) => {}
            _ => {
                return Err(datum::unsupported(
                    "a cast of a concatenation to a type other than text",
                ));
            }
        }
        return Ok(operands);
    }

    let operand = match tokens {
        [Symbol('('), inner @ .., Symbol(')')] => return operands(inner, depth + 1),
        [Word("concat"), Symbol('('), inner @ .., Symbol(')')] => {
            let parts: Vec<_> = list(inner).collect();
            let mut operands = operands_of_all(&parts, depth + 1)?;
            // `concat` returns text even if it has only one argument.
            if let [only] = &mut operands[..] {
                only.casts.push(Kind::Text);
            }
            return Ok(operands);
        }
        // SQL numbers its parameters from 1.
        [Parameter(number)] => Operand::Parameter(number - 1),
        [Text(text)] => Operand::Literal(Input::literal(Kind::Unknown, Some(text))),
        [Word("null")] => Operand::Literal(Input::literal(Kind::Unknown, None)),
        [Number(digits)] => integer(digits)?,
        [Symbol('-'), Number(digits)] => integer(&format!("-{digits}"))?,
        _ => return Err(unsupported()),
    };
    Ok(vec![Argument::new(operand)])
}

/// Parses several expressions, and returns all of their operands in order.
fn operands_of_all(parts: &[&[Token<'_>]], depth: usize) -> Result<Vec<Argument>, PgError> {
    let mut all = Vec::new();
    for part in parts {
        all.extend(operands(part, depth)?);
    }
    Ok(all)
}

fn integer(text: &str) -> Result<Operand, PgError> {
    let number: i64 = text.parse().map_err(|_| {
        PgError::new("22P02", format!("{} is not a 64-bit integer", datum::excerpt(text)))
            .hint("write an integer in decimal digits, or a string in single quotes")
    })?;
    Ok(Operand::Literal(Input::literal(Kind::Int8, Some(&number.to_string()))))
}

/// Splits at `||` outside parentheses.
fn split_concatenation<'a, 'b>(tokens: &'a [Token<'b>]) -> Vec<&'a [Token<'b>]> {
    let mut parts = Vec::new();
    let mut start = 0;
    for at in top_level(tokens) {
        if at >= start && tokens[at..].starts_with(&[Symbol('|'), Symbol('|')]) {
            parts.push(&tokens[start..at]);
            start = at + 2;
        }
    }
    parts.push(&tokens[start..]);
    parts
}

/// Splits `x::type`, `CAST(x AS type)` or `type 'x'` into `x` and the type.
fn outer_cast<'a, 'b>(tokens: &'a [Token<'b>]) -> Result<Option<(&'a [Token<'b>], Kind)>, PgError> {
    if split_concatenation(tokens).len() > 1 {
        return Ok(None);
    }
    let (inner, name) = match (top_level(tokens).filter(|at| tokens[*at] == Cast).last(), tokens) {
        (Some(at), _) => (&tokens[..at], &tokens[at + 1..]),
        (None, [Word("cast"), Symbol('('), inner @ .., Symbol(')')]) => {
            let (inner, name) = split(inner, "as");
            (inner, name.ok_or_else(unsupported)?)
        }
        (None, [Word(_), .., Text(_)]) => {
            let (name, inner) = tokens.split_at(tokens.len() - 1);
            (inner, name)
        }
        _ => return Ok(None),
    };
    Ok(Some((inner, type_named(name)?)))
}

fn type_named(tokens: &[Token<'_>]) -> Result<Kind, PgError> {
    let tokens = tokens.strip_prefix(&[Word("pg_catalog"), Symbol('.')]).unwrap_or(tokens);
    let words = tokens.iter().map(|token| match token {
        Word(word) => Ok(*word),
        Quoted(_) | Symbol('(' | '[' | '.') => {
            Err(datum::unsupported("a cast to an array, or to a quoted, qualified or sized type"))
        }
        _ => Err(unsupported()),
    });
    match &words.collect::<Result<Vec<_>, _>>()?[..] {
        [] => Err(unsupported()),
        words => Kind::named(&words.join(" ")),
    }
}
