//! SQL values and types, with their text and binary encodings.

use std::io::Write as _;
use std::sync::Arc;

use uuid::Uuid;

use super::error::PgError;

/// The result types that this server produces.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Type {
    Bool,
    Char,
    Name,
    Int8,
    Int4,
    Text,
    Oid,
    Varchar,
    Void,
}

impl Type {
    pub(crate) fn oid(self) -> u32 {
        match self {
            Self::Bool => 16,
            Self::Char => 18,
            Self::Name => 19,
            Self::Int8 => 20,
            Self::Int4 => 23,
            Self::Text => 25,
            Self::Oid => 26,
            Self::Varchar => 1043,
            Self::Void => 2278,
        }
    }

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

/// One field of a row, or one parameter.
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

    /// Decodes a parameter of type `oid`, where 0 means unspecified.
    pub(crate) fn read(bytes: Option<&[u8]>, oid: u32, format: Format) -> Result<Self, PgError> {
        let Some(bytes) = bytes else { return Ok(Self::Null) };
        let number = match (format, oid) {
            // String types have the same encoding in both formats.
            (Format::Text, _) | (_, 0 | 19 | 25 | 705 | 1043) => {
                let text = std::str::from_utf8(bytes).map(Self::from);
                return text.map_err(|_| PgError::new("22021", "parameter is not valid UTF-8"));
            }
            (_, 20) => bytes.try_into().map(i64::from_be_bytes).ok(),
            (_, 23) => bytes.try_into().map(|bytes| i32::from_be_bytes(bytes).into()).ok(),
            (_, 21) => bytes.try_into().map(|bytes| i16::from_be_bytes(bytes).into()).ok(),
            (_, 2950) => match Uuid::from_slice(bytes) {
                Ok(uuid) => return Ok(uuid.to_string().as_str().into()),
                Err(_) => None,
            },
            _ => None,
        };
        number.map(Self::Integer).ok_or_else(|| {
            PgError::new("22P03", format!("cannot decode a binary parameter of type {oid}"))
                .hint("send it as text, or in binary as text, int2, int4, int8 or uuid")
        })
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn binary_uuid_is_read_in_its_canonical_form() {
        let read = |bytes: &[u8]| Value::read(Some(bytes), 2950, Format::Binary);
        assert_eq!(read(&[0xAB; 16]).unwrap(), "abababab-abab-abab-abab-abababababab".into());
        assert_eq!(read(&[0xAB; 15]).unwrap_err().code, "22P03");
    }
}
