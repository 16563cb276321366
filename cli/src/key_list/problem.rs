//! The reason to refuse a list, or to warn about it.

use std::fmt::Display;

use lamport_seq::__private::text::table::TableError;

const FORMAT_HINT: &str = "each line needs a key and the last ID issued for it, such as acme,41; \
    see docs/guides/import.md";

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Problem {
    /// The line and the cause.
    pub(super) message: String,
    /// How to settle it.
    pub(super) hint: String,
}

impl Problem {
    pub(super) fn new(line: usize, cause: impl Display, hint: impl Into<String>) -> Self {
        Self { message: format!("line {line}: {cause}"), hint: hint.into() }
    }

    /// Creates a problem whose hint describes the expected format.
    pub(super) fn malformed(cause: impl Display) -> Self {
        Self { message: cause.to_string(), hint: FORMAT_HINT.to_owned() }
    }
}

impl From<TableError> for Problem {
    fn from(error: TableError) -> Self {
        Self::malformed(error)
    }
}
