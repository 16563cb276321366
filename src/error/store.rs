//! What a store says when something went wrong.

use std::sync::Arc;

/// What went wrong in a store, and above all whether anything may have been written.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
pub struct StoreError {
    kind: StoreErrorKind,
    message: String,
    hint: Option<String>,
    source: Option<Arc<dyn std::error::Error + Send + Sync>>,
}

/// The classes of [`StoreError`]: what a caller may conclude.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum StoreErrorKind {
    /// Certainly not applied, now or later; trying again may help. Nothing was changed.
    NotApplied,
    /// A write may have been applied, or may be applied later (S3). Of a read: no answer, try again.
    Unknown,
    /// Refused for good: no rights, no such table, wrong version, wrong password. Nothing was changed.
    Refused,
    /// What is stored is not a sequence's row (S9). Nothing was changed.
    Corrupt,
    /// The place where sequences are stored has gone or is another one now (S16): a stop.
    Gone,
}

impl StoreError {
    /// An error of this kind; `message` says what happened, without the cause's own words.
    pub fn new(kind: StoreErrorKind, message: impl Into<String>) -> Self {
        Self { kind, message: message.into(), hint: None, source: None }
    }

    /// Adds what to do about it.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Adds the error that caused this one.
    #[must_use]
    pub fn with_source(
        mut self,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        self.source = Some(Arc::from(source.into()));
        self
    }

    /// What a caller may conclude.
    pub fn kind(&self) -> StoreErrorKind {
        self.kind
    }

    /// Whether trying again may help.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self.kind, StoreErrorKind::NotApplied | StoreErrorKind::Unknown)
    }

    /// What to do about it, where the store knows.
    pub fn hint(&self) -> Option<&str> {
        self.hint.as_deref()
    }
}
