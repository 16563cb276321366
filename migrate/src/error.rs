//! Why a step refuses, and what to do about it.

use std::fmt;

use crate::supply::Supply;

/// An error of a migration: what happened, what was changed, and what to do next.
#[derive(Debug)]
pub struct Error {
    kind: ErrorKind,
    message: String,
    hint: Option<String>,
    source: Option<Box<dyn std::error::Error + Send + Sync>>,
}

/// What a caller can do about an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// An address, an option or a plan is wrong. Nothing was sent.
    Invalid,
    /// It can't be done as things stand. The message says what has to change first.
    Refused,
    /// The source or the store does not answer. Try again.
    Unavailable,
}

impl Error {
    /// Which kind it is.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// What to do about it.
    pub fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    /// The error and its cause, for a list of many.
    pub fn in_one_line(&self) -> String {
        match &self.source {
            Some(source) => format!("{}: {source}", self.message),
            None => self.message.clone(),
        }
    }

    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), hint: None, source: None }
    }

    pub(crate) fn invalid(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Invalid, message)
    }

    pub(crate) fn refused(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Refused, message)
    }

    pub(crate) fn unavailable(message: impl Into<String>) -> Self {
        Self::new(ErrorKind::Unavailable, message)
    }

    /// The same, and which columns it is about.
    pub(crate) fn about(mut self, supply: &Supply) -> Self {
        self.message = format!("{supply}: {}", self.message);
        self
    }

    pub(crate) fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    pub(crate) fn with_source(
        mut self,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        self.source = Some(source.into());
        self
    }
}

/// Something that a step could not do, or found to be wrong.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The sequence, or what takes ids in the source.
    pub what: String,
    /// What is wrong, and what to do about it.
    pub problem: String,
    /// Whether a write was sent whose outcome is not known: running the step again finds out.
    pub is_unknown: bool,
}

impl Problem {
    pub(crate) fn new(what: &dyn fmt::Display, problem: impl Into<String>) -> Self {
        Self { what: what.to_string(), problem: problem.into(), is_unknown: false }
    }

    /// What the store says of a sequence.
    pub(crate) fn from_store(what: &dyn fmt::Display, error: &lamport_seq::Error) -> Self {
        let hint = error.hint().map(|hint| format!("; {hint}")).unwrap_or_default();
        let is_unknown = error.is_unknown();
        Self { is_unknown, ..Self::new(what, format!("{error}{hint}")) }
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.problem)
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

impl std::error::Error for Error {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        let source: &(dyn std::error::Error + 'static) = self.source.as_deref()?;
        Some(source)
    }
}
