//! Protocol-independent allocation errors.

use std::error::Error as _;

use lamport_seq::__private::Suggestion;
use lamport_seq::store::StoreError;
use lamport_seq::{Definition, Error, SequenceName};

/// A failed allocation or lookup. No ID was issued.
#[derive(Clone, Debug, thiserror::Error)]
pub(crate) enum AllocError {
    /// The requested count is invalid.
    #[error("{0}")]
    Count(String),
    #[error("this server does not serve `{0}`: it is not listed in `--only`")]
    NotServed(SequenceName),
    /// A missing or unserved name that was compared with the names that this server can serve.
    #[error("{error}")]
    Missing { error: Box<AllocError>, hint: String, similar: Option<SequenceName> },
    /// A Redis or HTTP client requested a block view, and would mistake the result for one ID.
    #[error("`{name}` is a view of `{sequence}`, for PostgreSQL clients only; use `{sequence}`")]
    View { name: SequenceName, sequence: SequenceName },
    /// A view has the name of a sequence, whose clients would receive duplicate IDs.
    #[error("`{name}` is a sequence and cannot also be a view of `{sequence}`; rename the view")]
    NameTaken { name: SequenceName, sequence: SequenceName },
    #[error("`{name}` is a key of `{parent}` and cannot also be a view; rename the view")]
    ViewIsKey { name: SequenceName, parent: SequenceName },
    /// A lookup found no row for a key, whose first ID will be the start of `definition`.
    #[error("key `{key}` of `{sequence}` has not been used")]
    UnusedKey { sequence: SequenceName, key: String, definition: Definition },
    #[error("the server is shutting down and allocated nothing; reconnect and retry")]
    ShuttingDown,
    #[error("too many clients are listing sequences; retry, or filter by name")]
    Busy,
    #[error("too many sequences are being created, so this one was not; retry")]
    TooManyCreations,
    /// This server's watermark directory failed. Another server may still work.
    #[error("{error}: {cause}")]
    Directory { error: Box<Error>, cause: Box<StoreError> },
    #[error(transparent)]
    Ids(Error),
}

impl From<Error> for AllocError {
    fn from(error: Error) -> Self {
        match &error {
            Error::Refused { source, .. } | Error::Unknown { source, .. }
                if source.is_in_directory() =>
            {
                Self::Directory { cause: Box::new(source.clone()), error: Box::new(error) }
            }
            _ => Self::Ids(error),
        }
    }
}

/// The error categories that each protocol maps to its own codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ErrorKind {
    /// The sequence does not exist or is not served.
    NotFound,
    /// The request is for zero or too many IDs.
    Count,
    /// The key is invalid or missing, or the sequence has no keys.
    Key,
    /// Fewer IDs remain than were requested.
    Exhausted,
    /// A temporary failure, such as a store outage with no IDs buffered. A retry may succeed.
    Unavailable,
    /// An operator must act: the sequence has stopped, the store rejects requests, or the server is
    /// misconfigured.
    Stopped,
}

impl AllocError {
    /// Returns the category of this error, which each protocol maps to its own error code.
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Count(_) | Self::Ids(Error::JumpTooFar { .. }) => ErrorKind::Count,
            Self::NotServed(_)
            | Self::Missing { .. }
            | Self::View { .. }
            | Self::UnusedKey { .. }
            | Self::Ids(Error::InvalidName(_) | Error::NotFound { .. } | Error::IsKey { .. }) => {
                ErrorKind::NotFound
            }
            Self::Ids(
                Error::InvalidKey(_)
                | Error::KeyRequired { .. }
                | Error::NotPerKey { .. }
                | Error::NotAKey { .. },
            ) => ErrorKind::Key,
            Self::Ids(error) if error.is_exhausted() => ErrorKind::Exhausted,
            Self::Ids(error) if error.is_retryable() || error.is_unknown() => {
                ErrorKind::Unavailable
            }
            Self::Busy | Self::TooManyCreations | Self::ShuttingDown | Self::Directory { .. } => {
                ErrorKind::Unavailable
            }
            // Every remaining error needs an operator, so a retry would not help.
            Self::NameTaken { .. } | Self::ViewIsKey { .. } | Self::Ids(_) => ErrorKind::Stopped,
        }
    }

    /// Formats the error and its causes, which name the database that has failed, on one line.
    pub(crate) fn with_causes(&self) -> String {
        let causes = std::iter::successors(self.source(), |&cause| cause.source());
        causes.fold(self.to_string(), |text, cause| format!("{text}: {cause}"))
    }

    /// Returns whether the sequence itself has stopped or was dropped (S5).
    pub(crate) fn is_stop(&self) -> bool {
        matches!(self, Self::Ids(Error::Stopped(_)))
    }

    /// Returns the suggested fix, if there is one.
    pub(crate) fn hint(&self) -> Option<String> {
        let error = match self {
            Self::Missing { hint, .. } => return Some(hint.clone()),
            Self::Ids(Error::Recovering { .. }) => {
                return Some("try again; if this lasts, read the server's log".to_owned());
            }
            Self::Directory { error, .. } => error,
            Self::Ids(error) => error,
            _ => return None,
        };
        let is_unavailable = self.kind() == ErrorKind::Unavailable;
        error.hint().or_else(|| {
            is_unavailable
                .then(|| format!("try again, or run {} to diagnose the store", Suggestion::Doctor))
        })
    }
}
