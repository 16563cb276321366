//! Notices, which tell running clients to check a sequence again (S20).

use tokio::time::Instant;
use uuid::Uuid;

use super::{Store, StoreError, StoreFuture, refused};
use crate::runtime::{Entropy as _, OsEntropy, boxed};
use crate::values::SequenceName;

/// Storage for the notices that each [`Client`](crate::Client) polls.
///
/// A store keeps one notice per sequence and kind, and one store-wide token that changes with every
/// notice. Reads must reflect all completed posts, and every call must complete by its deadline or
/// shortly after.
pub trait Notices: Send + Sync {
    /// Replaces the sequence's notice of the same kind, and *then* sets the token to the notice's
    /// ID. Either write may lose only to a concurrent one, regardless of the clients' clocks.
    fn post_notice<'a>(&'a self, notice: &'a Notice, deadline: Instant) -> StoreFuture<'a, ()>;

    /// Reads the token, which is `None` before the first notice.
    fn latest_notice(&self, deadline: Instant) -> StoreFuture<'_, Option<Uuid>>;

    /// Lists all notices in any order.
    fn list_notices(&self, deadline: Instant) -> StoreFuture<'_, Vec<Notice>>;
}

/// A request to check a sequence again. Nothing is lost when a later notice replaces it.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Notice {
    /// The reason for the notice.
    pub kind: NoticeKind,
    /// The sequence to check.
    pub sequence: SequenceName,
    /// A random ID that distinguishes this notice from the one it replaces.
    pub id: Uuid,
}

/// The reason for a [`Notice`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub enum NoticeKind {
    /// An operator advanced, dropped or recovered the sequence.
    Change,
    /// A client detected a rollback, or a recovery asks whether there was one.
    Rollback,
}

impl NoticeKind {
    pub(crate) const ALL: [Self; 2] = [Self::Change, Self::Rollback];

    /// The value of the `kind` column in the row that holds the token.
    #[cfg(any(feature = "cassandra", feature = "sqlite"))]
    pub(crate) const TOKEN: &str = "latest";

    /// Returns `change` or `rollback`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Change => "change",
            Self::Rollback => "rollback",
        }
    }
}

impl Notice {
    /// Builds a notice from its stored columns. Returns `None` for an unknown kind or an invalid
    /// name, which a store should skip.
    pub fn from_columns(kind: &str, sequence: &str, id: Uuid) -> Option<Self> {
        let kind = NoticeKind::ALL.into_iter().find(|known| known.as_str() == kind)?;
        Some(Self { kind, sequence: sequence.parse().ok()?, id })
    }

    pub(crate) fn new(kind: NoticeKind, sequence: &SequenceName) -> Result<Self, StoreError> {
        let mut id = [0; 16];
        OsEntropy.fill(&mut id).map_err(refused)?;
        let id = uuid::Builder::from_random_bytes(id).into_uuid();
        Ok(Self { kind, sequence: sequence.clone(), id })
    }

    /// Lets followers keep buffered IDs: after a change, those beyond the sequence's floor in the
    /// journal, and otherwise all of them.
    pub(crate) fn sparing_buffers(self) -> Self {
        Self { id: Uuid::new_v8(self.id.into_bytes()), ..self }
    }

    pub(crate) fn spares_buffers(&self) -> bool {
        self.id.get_version() == Some(uuid::Version::Custom)
    }

    /// Asks followers to check a sequence and to publish any loss. Unlike a change, this never lets
    /// a stopped follower resume.
    #[boxed]
    pub(crate) async fn request_evidence(
        store: &dyn Store,
        sequence: &SequenceName,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let request = Self::new(NoticeKind::Rollback, sequence)?.sparing_buffers();
        notices_of(store)?.post_notice(&request, deadline).await
    }

    /// Posts a new notice. Repeating the call is safe.
    #[boxed]
    pub(crate) async fn post(
        store: &dyn Store,
        kind: NoticeKind,
        sequence: &SequenceName,
        deadline: Instant,
    ) -> Result<(), StoreError> {
        notices_of(store)?.post_notice(&Self::new(kind, sequence)?, deadline).await
    }
}

/// Returns a store's notices, or an error if it does not support them.
pub(crate) fn notices_of(store: &dyn Store) -> Result<&dyn Notices, StoreError> {
    store.notices().ok_or_else(|| {
        refused("this store does not support notices")
            .with_hint("implement `notices` for the store")
    })
}
