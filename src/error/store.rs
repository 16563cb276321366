//! Errors reported by a store.

use std::sync::Arc;

/// An error from a store. Its [kind](Self::kind) says whether a write may have been applied.
// Shared, so that the many results and futures that can hold one stay small and simple to drop.
#[derive(Clone, Debug, thiserror::Error)]
#[error(transparent)]
pub struct StoreError(Arc<Details>);

#[derive(Clone, Debug, thiserror::Error)]
#[error("{message}")]
struct Details {
    kind: StoreErrorKind,
    message: String,
    hint: Option<String>,
    source: Option<Arc<dyn std::error::Error + Send + Sync>>,
    /// What has failed, if it was not the store.
    place: Option<Place>,
    /// Whether the store has failed its check only because it has lost rows.
    is_data_loss: bool,
    /// Whether a quorum has responded, but lacks writes that another replica may have (S37).
    awaits_replica: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    Directory,
    IndependentStore,
    #[cfg(feature = "cassandra")]
    Runtime,
}

/// The category of a [`StoreError`], which determines what the caller may assume.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum StoreErrorKind {
    /// A transient failure. The write was not applied and never will be.
    NotApplied,
    /// The write may have been applied, or may be applied later. For a read, this is a
    /// transient failure.
    Unknown,
    /// A permanent failure, such as a missing privilege or table, an unsupported version or a wrong
    /// password. Nothing was changed.
    Refused,
    /// The stored row is invalid. Nothing was changed.
    Corrupt,
    /// The underlying storage was removed or replaced. This stops the sequence.
    Gone,
}

impl StoreError {
    /// Creates an error. `message` should not repeat the text of its [source](Self::with_source).
    pub fn new(kind: StoreErrorKind, message: impl Into<String>) -> Self {
        Self(Arc::new(Details {
            kind,
            message: message.into(),
            hint: None,
            source: None,
            place: None,
            is_data_loss: false,
            awaits_replica: false,
        }))
    }

    fn details_mut(&mut self) -> &mut Details {
        Arc::make_mut(&mut self.0)
    }

    /// Adds advice on resolving the error.
    #[must_use]
    pub fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.details_mut().hint = Some(hint.into());
        self
    }

    /// Adds the error that caused this one.
    #[must_use]
    pub fn with_source(
        mut self,
        source: impl Into<Box<dyn std::error::Error + Send + Sync>>,
    ) -> Self {
        self.details_mut().source = Some(Arc::from(source.into()));
        self
    }

    /// Prefixes the message with `context` and replaces the kind.
    pub(crate) fn context(mut self, kind: StoreErrorKind, context: &str) -> Self {
        let details = self.details_mut();
        details.kind = kind;
        details.message = format!("{context}: {}", details.message);
        self
    }

    /// Attributes the error to a watermark directory rather than to the store.
    pub(crate) fn in_directory(mut self) -> Self {
        self.details_mut().place = Some(Place::Directory);
        self
    }

    /// Attributes the error to the watermark store.
    pub(crate) fn in_independent_store(mut self) -> Self {
        self.details_mut().place.get_or_insert(Place::IndependentStore);
        self
    }

    pub(crate) fn is_in_independent_store(&self) -> bool {
        self.0.place == Some(Place::IndependentStore)
    }

    /// Attributes the error to the runtime on which the driver runs.
    #[cfg(feature = "cassandra")]
    pub(crate) fn in_runtime(mut self) -> Self {
        self.details_mut().place = Some(Place::Runtime);
        self
    }

    /// Marks the failed check of a store that has lost rows, but is otherwise ready for use.
    #[cfg(feature = "cassandra")]
    pub(crate) fn after_data_loss(mut self) -> Self {
        self.details_mut().is_data_loss = true;
        self
    }

    pub(crate) fn is_data_loss(&self) -> bool {
        self.0.is_data_loss
    }

    /// Marks a failed search for one row's missing writes. Other rows may well be usable.
    pub(crate) fn awaiting_replica(mut self) -> Self {
        self.details_mut().awaits_replica = true;
        self
    }

    pub(crate) fn awaits_replica(&self) -> bool {
        self.0.awaits_replica
    }

    /// Names what has failed, if it was not the store.
    pub(crate) fn place(&self) -> Option<&'static str> {
        self.0.place.map(|place| match place {
            Place::Directory => "the watermark directory",
            Place::IndependentStore => "the watermark store",
            #[cfg(feature = "cassandra")]
            Place::Runtime => "the Tokio runtime of the driver",
        })
    }

    /// Like [`place`](Self::place), but only for a watermark location.
    pub(crate) fn watermark_place(&self) -> Option<&'static str> {
        let is_location = matches!(self.0.place?, Place::Directory | Place::IndependentStore);
        self.place().filter(|_| is_location)
    }

    /// Returns whether a watermark directory failed, so that other hosts may be unaffected.
    pub fn is_in_directory(&self) -> bool {
        self.0.place == Some(Place::Directory)
    }

    /// Returns the error's category.
    pub fn kind(&self) -> StoreErrorKind {
        self.0.kind
    }

    /// Returns whether a retry may succeed.
    pub(crate) fn is_transient(&self) -> bool {
        matches!(self.0.kind, StoreErrorKind::NotApplied | StoreErrorKind::Unknown)
    }

    /// Returns the store's advice on resolving the error, if any.
    pub fn hint(&self) -> Option<&str> {
        self.0.hint.as_deref()
    }
}
