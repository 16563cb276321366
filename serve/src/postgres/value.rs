//! SQL values and types, with their text and binary encodings.

use std::io::Write as _;
use std::sync::Arc;

/// The result types that this server produces, with their OIDs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    Bool = 16,
    Char = 18,
    Name = 19,
    Int8 = 20,
    Int4 = 23,
    Text = 25,
    Oid = 26,
    Varchar = 1043,
    Void = 2278,
}

impl Type {
    /// Returns the size in bytes, or -1 for variable-length types.
    pub(crate) fn length(self) -> i16 {
        match self {
            Self::Bool | Self::Char => 1,
            Self::Name => 64,
            Self::Int8 => 8,
            Self::Int4 | Self::Oid | Self::Void => 4,
            Self::Text | Self::Varchar => -1,
        }
    }
}

/// The wire encoding of a value.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Format {
    #[default]
    Text,
    Binary,
}

/// One field of a row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Value {
    Null,
    Bool(bool),
    Integer(i64),
    Text(Arc<str>),
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.into())
    }
}

impl Value {
    /// Encodes the value as `kind`, without a length prefix.
    pub(crate) fn write(&self, kind: Type, format: Format, output: &mut Vec<u8>) {
        match (self, format) {
            (Self::Null, _) => {}
            (Self::Text(text), _) => output.extend_from_slice(text.as_bytes()),
            (Self::Bool(yes), Format::Text) => output.push(if *yes { b't' } else { b'f' }),
            (Self::Bool(yes), Format::Binary) => output.push(u8::from(*yes)),
            (Self::Integer(number), Format::Binary) if kind == Type::Int8 => {
                output.extend(number.to_be_bytes());
            }
            (Self::Integer(number), Format::Binary) if matches!(kind, Type::Int4 | Type::Oid) => {
                // The executor has already rejected values that do not fit.
                output.extend_from_slice(&number.to_be_bytes()[4..]);
            }
            // Writing to memory does not fail.
            (Self::Integer(number), _) => drop(write!(output, "{number}")),
        }
    }

    /// Returns the value as an integer, parsing text if necessary.
    pub(crate) fn integer(&self) -> Option<i64> {
        match self {
            Self::Integer(number) => Some(*number),
            Self::Text(text) => text.trim().parse().ok(),
            Self::Null | Self::Bool(_) => None,
        }
    }
}
