//! Single-line descriptions of driver and server errors.

use std::fmt;

use scylla::errors::DbError;

/// An error source reduced to text, which keeps driver types out of the public API.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub(super) struct Cause(String);

impl Cause {
    pub(super) fn of(error: impl fmt::Display) -> Self {
        let text = error.to_string();
        Self(text.split_whitespace().collect::<Vec<_>>().join(" "))
    }

    /// Combines the server's message with the details of its error code.
    pub(super) fn from_server(error: &DbError, reason: &str) -> Self {
        match error {
            // These codes add nothing to the message.
            DbError::Invalid
            | DbError::SyntaxError
            | DbError::Unauthorized
            | DbError::AuthenticationError
            | DbError::ConfigError
                if !reason.is_empty() =>
            {
                Self::of(reason)
            }
            _ if reason.is_empty() => Self::of(error),
            _ => Self::of(format_args!("{error}: {reason}")),
        }
    }
}

/// Returns whether the server could not check credentials or privileges because the `system_auth`
/// replicas are unavailable.
///
/// The protocol has no code for this, so the message is matched. Cassandra 3.0 and later use the
/// first prefix. ScyllaDB reports the failed read itself, as does older Cassandra after an
/// exception name.
pub(super) fn is_auth_unavailable(error: &DbError, reason: &str) -> bool {
    const PREFIXES: [&str; 4] = [
        "unable to perform auth",
        "cannot achieve consistency level",
        "operation timed out",
        "operation failed",
    ];

    let reason = reason.rsplit("Exception: ").next().unwrap_or(reason).to_ascii_lowercase();
    matches!(error, DbError::Unauthorized | DbError::AuthenticationError)
        && PREFIXES.iter().any(|prefix| reason.starts_with(prefix))
}

pub(super) const AUTH_UNAVAILABLE_HINT: &str = "check that enough replicas of `system_auth`, which \
    stores roles and privileges, are up; it needs 3 replicas, like the sequences";
