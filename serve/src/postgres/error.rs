//! PostgreSQL error responses and their SQLSTATE codes.

use std::borrow::Cow;
use std::io;

use crate::ids::{AllocError, ErrorKind};
use crate::memory::OutOfMemory;

const QUOTING_HINT: &str =
    ". Double-quote names that contain uppercase letters, as in nextval('\"Orders\"')";

/// An error response.
#[derive(Clone, Debug)]
pub(crate) struct PgError {
    pub(crate) code: &'static str,
    pub(crate) message: Cow<'static, str>,
    pub(crate) hint: Option<Cow<'static, str>>,
}

impl PgError {
    pub(crate) fn new(code: &'static str, message: impl Into<Cow<'static, str>>) -> Self {
        Self { code, message: message.into(), hint: None }
    }

    pub(crate) fn hint(mut self, hint: impl Into<Cow<'static, str>>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Returns the error for unsupported SQL. Avoids 0A000, which makes pools close the connection.
    pub(crate) fn syntax(message: impl Into<Cow<'static, str>>) -> Self {
        Self::new("42601", message).hint(
            "this server has no tables; it supports SELECT nextval('name') and nextval('name', \
             'key'), optionally FROM generate_series(1, n), currval, lastval, \
             information_schema.sequences, and the setup queries of drivers and pools",
        )
    }

    /// Returns a `program_limit_exceeded` error.
    pub(crate) fn limit(message: impl Into<Cow<'static, str>>) -> Self {
        Self::new("54000", message)
    }

    /// Returns a `protocol_violation` error.
    pub(crate) fn protocol(message: impl Into<Cow<'static, str>>) -> Self {
        Self::new("08P01", message)
    }

    /// Returns a `query_canceled` error.
    pub(crate) fn canceled() -> Self {
        Self::new("57014", "canceling statement due to user request")
    }

    /// Returns an `undefined_table` error with PostgreSQL's exact wording, which ORMs match on.
    pub(crate) fn no_relation(name: &str) -> Self {
        Self::new("42P01", format!("relation \"{name}\" does not exist"))
    }

    /// Converts a failed allocation from the sequence `name`.
    pub(crate) fn from_allocation(name: &str, error: &AllocError) -> Self {
        let code = match error.kind() {
            ErrorKind::NotFound => {
                let mut hint = error.hint().unwrap_or_else(|| error.to_string());
                if let AllocError::Missing { similar: Some(similar), .. } = error
                    && similar.as_str().contains(|c: char| c.is_ascii_uppercase())
                {
                    hint.push_str(QUOTING_HINT);
                }
                return Self::no_relation(name).hint(hint);
            }
            ErrorKind::Key => "22023",
            ErrorKind::Count => "54000",
            ErrorKind::Exhausted => "2200H",
            // Not 08xxx or 57Pxx: a pool would drop every connection in an outage.
            ErrorKind::Unavailable => "53000",
            ErrorKind::Stopped => "XX001",
        };
        Self { code, message: error.with_causes().into(), hint: error.hint().map(Cow::Owned) }
    }
}

impl From<OutOfMemory> for PgError {
    fn from(error: OutOfMemory) -> Self {
        Self::new("53200", error.to_string())
    }
}

/// A failed request: an error to send to the client, or a broken connection.
#[derive(Debug)]
pub(crate) enum RequestError {
    PgError(Box<PgError>),
    Connection(io::Error),
}

impl From<PgError> for RequestError {
    fn from(error: PgError) -> Self {
        Self::PgError(Box::new(error))
    }
}

impl From<RequestError> for io::Error {
    /// Converts an error that closes the connection without a response.
    fn from(error: RequestError) -> Self {
        match error {
            RequestError::PgError(error) => Self::new(io::ErrorKind::InvalidData, error.message),
            RequestError::Connection(error) => error,
        }
    }
}

impl From<io::Error> for RequestError {
    fn from(error: io::Error) -> Self {
        Self::Connection(error)
    }
}
