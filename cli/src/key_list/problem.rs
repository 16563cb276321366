//! The reason to refuse a list, or to warn about it.

use std::fmt::Display;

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
}

impl From<String> for Problem {
    fn from(message: String) -> Self {
        Self { message, hint: FORMAT_HINT.to_owned() }
    }
}
