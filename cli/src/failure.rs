//! Errors raised by the CLI itself. Library errors are propagated unchanged.

use std::error::Error;

use crate::exit::Exit;

/// An error with an exit code and an optional hint.
#[derive(Debug, thiserror::Error)]
#[error("{message}")]
pub(crate) struct Failure {
    pub(crate) exit: Exit,
    message: String,
    pub(crate) hint: Option<String>,
    source: Option<Box<dyn Error + Send + Sync>>,
}

impl Failure {
    /// Creates an error for invalid arguments, environment or configuration.
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        Self::new(Exit::Usage, message)
    }

    /// Creates an error for a valid request that was refused or failed permanently.
    pub(crate) fn refused(message: impl Into<String>) -> Self {
        Self::new(Exit::Refused, message)
    }

    pub(crate) fn new(exit: Exit, message: impl Into<String>) -> Self {
        let message = message.into();
        Self { exit, message, hint: None, source: None }
    }

    pub(crate) fn hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    pub(crate) fn source(mut self, source: impl Into<Box<dyn Error + Send + Sync>>) -> Self {
        self.source = Some(source.into());
        self
    }
}

/// Converts an error about a setting.
impl From<lamport_seq::Error> for Failure {
    fn from(error: lamport_seq::Error) -> Self {
        let mut failure = Self { hint: error.hint(), ..Self::usage(error.to_string()) };
        if let lamport_seq::Error::InvalidSetting { source: Some(source), .. } = error {
            failure = failure.source(source);
        }
        failure
    }
}
