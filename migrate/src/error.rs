//! Errors that abort a migration step, and problems that affect a single sequence.

use std::fmt;

/// An error that aborted a migration step.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub struct Error {
    kind: ErrorKind,
    message: String,
    hint: Option<String>,
    source: Option<Box<dyn std::error::Error + Send + Sync>>,
    is_busy: bool,
}

/// The category of an [`Error`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum ErrorKind {
    /// A URL, option or plan is invalid. No request was sent.
    Invalid,
    /// The current state does not allow the operation. The message says what to fix.
    Refused,
    /// The source or the store did not respond. The step can be retried.
    Unavailable,
}

impl Error {
    /// Returns the category of this error.
    pub fn kind(&self) -> ErrorKind {
        self.kind
    }

    /// Returns advice on how to resolve the error.
    pub fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }

    /// Formats the error and its cause on one line.
    pub fn in_one_line(&self) -> String {
        match &self.source {
            Some(source) => format!("{}: {source}", self.message),
            None => self.message.clone(),
        }
    }

    pub(crate) fn new(kind: ErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), hint: None, source: None, is_busy: false }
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

    /// Reports that a lock was not granted and nothing was changed, so the attempt can be repeated.
    pub(crate) fn busy() -> Self {
        let message = "the statement timed out, possibly waiting for a lock: end the blocking \
            transaction, or increase --timeout";
        Self { is_busy: true, ..Self::refused(message) }
    }

    pub(crate) fn is_busy(&self) -> bool {
        self.is_busy
    }

    /// Converts a failure that affects the whole store.
    pub(crate) fn from_store(error: &lamport_seq::Error) -> Self {
        let kind = if error.is_retryable() { ErrorKind::Unavailable } else { ErrorKind::Refused };
        Self { hint: error.hint(), ..Self::new(kind, with_cause(error)) }
    }

    /// Reports that the error interrupted a step after it had made the changes in `progress`.
    pub(crate) fn after(&self, progress: &str) -> Self {
        let message = format!("{progress}; run this step again to finish it");
        Self::new(self.kind, message).with_source(self.in_one_line())
    }

    /// Prefixes the message with the affected columns or shard.
    pub(crate) fn about(mut self, what: impl fmt::Display) -> Self {
        self.message = format!("{what}: {}", self.message);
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

/// Why a step cannot plan or process one entry, and what to do about it. The step reports it,
/// usually as a [`Problem`], and continues with the other entries.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{0}")]
pub(crate) struct EntryError(pub(crate) String);

impl From<Error> for EntryError {
    fn from(error: Error) -> Self {
        Self(error.in_one_line())
    }
}

impl<T: Into<String>> From<T> for EntryError {
    fn from(message: T) -> Self {
        Self(message.into())
    }
}

/// What is wrong with the text of a plan or a routine. The caller adds its name.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub(crate) struct ParseError(pub(crate) String);

impl<T: Into<String>> From<T> for ParseError {
    fn from(message: T) -> Self {
        Self(message.into())
    }
}

/// A failure that affects one sequence or column without aborting the step.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Problem {
    /// The name of the affected sequence, column or counter.
    pub what: String,
    /// A description of the failure and how to fix it.
    pub problem: String,
    /// Whether a write has an unknown outcome. Running the step again resolves it.
    pub is_unknown: bool,
}

impl Problem {
    pub(crate) fn new(what: &dyn fmt::Display, problem: impl Into<EntryError>) -> Self {
        Self { what: what.to_string(), problem: problem.into().0, is_unknown: false }
    }

    pub(crate) fn from_store(what: &dyn fmt::Display, error: &lamport_seq::Error) -> Self {
        Self { is_unknown: error.is_unknown(), ..Self::new(what, with_hint(error)) }
    }
}

/// Formats an error of the store, followed by its cause and its hint.
pub(crate) fn with_hint(error: &lamport_seq::Error) -> String {
    let hint = error.hint().map_or_default(|hint| format!("; {hint}"));
    with_cause(error) + &hint
}

fn with_cause(error: &dyn std::error::Error) -> String {
    error.source().map_or_else(|| error.to_string(), |cause| format!("{error}: {cause}"))
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.what, self.problem)
    }
}
