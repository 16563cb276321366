//! Error replies.

use crate::ids::AllocError;

/// An error for the client. Its code is also a metric label.
#[derive(Debug, thiserror::Error)]
#[error("{code} {message}")]
pub(super) struct RedisError {
    pub(super) code: &'static str,
    message: String,
}

impl RedisError {
    /// Creates an error with the generic code `ERR`.
    pub(super) fn new(message: impl Into<String>) -> Self {
        Self::with_code("ERR", message)
    }

    pub(super) fn with_code(code: &'static str, message: impl Into<String>) -> Self {
        Self { code, message: message.into() }
    }
}

impl From<AllocError> for RedisError {
    fn from(error: AllocError) -> Self {
        Self::new(match error.hint() {
            Some(hint) => format!("{}; hint: {hint}", error.with_causes()),
            None => error.with_causes(),
        })
    }
}
