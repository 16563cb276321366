//! Per-key sequences, and the resolution of combined names such as `tickets:acme`.
//!
//! The name of an ordinary sequence may contain a colon too.

use std::sync::PoisonError;

use lamport_seq::__private::boxed;
use lamport_seq::{Error, Key, PerKeySequence, Sequence, SequenceInfo, SequenceName, StopCause};
use tokio::sync::SemaphorePermit;

use super::{AllocError, ErrorKind, Ids};

/// More than the requests in progress, so that only shutdown exhausts the permits.
pub(super) const WRITE_PERMITS: u32 = 1 << 20;

/// What a PostgreSQL name such as `tickets:Acme` refers to.
pub(crate) enum Meaning {
    /// A key, spelled as the client wrote it.
    Key,
    /// An ordinary sequence or a view, named by the rules for identifiers.
    Ordinary,
}

impl Ids {
    /// Returns the generator of a key. It cannot be evicted, so hold it only for one request.
    #[boxed]
    pub(crate) async fn key(&self, sequence: &str, key: &str) -> Result<Sequence, AllocError> {
        Ok(self.parent(sequence, key).await?.key(key).await?)
    }

    /// Reads the stored state of a key without allocating an ID.
    #[boxed]
    pub(crate) async fn lookup_key(
        &self,
        sequence: &str,
        key: &str,
    ) -> Result<SequenceInfo, AllocError> {
        let parent = self.parent(sequence, key).await?;
        super::check_position(parent.name(), parent.state())?;
        let found = self.with_keys(sequence, |keys| async move { keys.get(key).await }).await;
        found?.ok_or_else(|| AllocError::UnusedKey {
            sequence: parent.name().clone(),
            key: key.to_owned(),
            definition: parent.definition(),
        })
    }

    /// Resolves a name such as `tickets:acme`, which is either an ordinary sequence or a key of the
    /// sequence `prefix`. The futures `ordinary` and `key` each try one of these meanings.
    ///
    /// Both meanings use the same row in the store (S21), so at most one future succeeds. The
    /// likelier one runs first, only to save a read. The other runs if the first error leaves that
    /// meaning possible.
    pub(super) async fn ordinary_or_key<T>(
        &self,
        prefix: &str,
        ordinary: impl Future<Output = Result<T, AllocError>>,
        key: impl Future<Output = Result<T, AllocError>>,
    ) -> Result<T, AllocError> {
        let is_probably_key = self.per_key.get(prefix).is_some();
        let key_error;
        let ordinary_error;
        if is_probably_key {
            key_error = match key.await {
                Err(error) if error.may_be_ordinary() => error,
                result => return result,
            };
            ordinary_error = match ordinary.await {
                Err(error) if error.may_be_key() => error,
                result => return result,
            };
        } else {
            ordinary_error = match ordinary.await {
                Err(error) if error.may_be_key() => error,
                result => return result,
            };
            key_error = match key.await {
                Err(error) => error,
                result => return result,
            };
        }

        // Both have failed, so report the error for what the client must have meant.
        let is_ordinary =
            key_error.has_no_keys() || matches!(key_error, AllocError::Ids(Error::NotAKey { .. }));
        Err(if is_ordinary { ordinary_error } else { key_error })
    }

    /// Decides what a PostgreSQL name such as `tickets:Acme` refers to.
    ///
    /// It means `key`, exactly as written, if `prefix` is a per-key sequence. Otherwise it means
    /// the ordinary sequence `folded`, which is the name after PostgreSQL's identifier rules, such
    /// as lowercasing. `folded` is `None` if those rules reject the name.
    pub(crate) async fn meaning(
        &self,
        prefix: &str,
        key: &str,
        folded: Option<&str>,
    ) -> Result<Meaning, AllocError> {
        // Avoid reading the store for a name that an earlier call found to be ordinary.
        let is_known =
            |name| self.folded_names.read().unwrap_or_else(PoisonError::into_inner).contains(name);
        if folded.is_some_and(is_known) && self.per_key.get(prefix).is_none() {
            return Ok(Meaning::Ordinary);
        }

        // A per-key sequence that is in service decides the matter. If it is dropped or missing,
        // look for the ordinary sequence, and use `fallback` if that does not exist either.
        let fallback = match self.parent(prefix, key).await {
            Ok(parent) if super::is_dropped(&parent.state()) => Meaning::Key,
            Ok(_) => return Ok(Meaning::Key),
            Err(AllocError::Ids(Error::Stopped(stop))) if stop.cause == StopCause::Retired => {
                Meaning::Key
            }
            Err(error) if error.has_no_keys() => Meaning::Ordinary,
            Err(error) => return Err(error),
        };

        let Some(folded) = folded else { return Ok(fallback) };
        match self.ordinary(folded).await {
            Ok(_) | Err(AllocError::View { .. }) => {
                let mut names = self.folded_names.write().unwrap_or_else(PoisonError::into_inner);
                names.insert(folded.into());
                Ok(Meaning::Ordinary)
            }
            Err(error) if error.may_be_key() => Ok(fallback),
            Err(error) => Err(error),
        }
    }

    /// Returns whether `name` is an open per-key sequence that has not been dropped.
    pub(crate) fn serves_keys(&self, name: &str) -> bool {
        self.per_key.get(name).is_some_and(|parent| !super::is_dropped(&parent.state()))
    }

    /// Opens the sequence that a key belongs to. `--only` may list either of them.
    async fn parent(&self, sequence: &str, key: &str) -> Result<PerKeySequence, AllocError> {
        let is_key = |name: &SequenceName| Key::split(name.as_str()) == Some((sequence, key));
        let name = match self.allowed(sequence) {
            Err(AllocError::NotServed(name)) if self.only.iter().any(is_key) => name,
            Err(AllocError::View { name, .. }) => {
                return Err(Error::NotPerKey { sequence: name }.into());
            }
            allowed => allowed?,
        };
        self.per_key(&name).await
    }

    /// Admits an allocation. For a key, shutdown waits until the returned permit is dropped.
    pub(crate) fn admit(
        &self,
        sequence: &Sequence,
    ) -> Result<Option<SemaphorePermit<'_>>, AllocError> {
        let permit = sequence.is_key().then(|| self.key_writes.try_acquire());
        permit.transpose().map_err(|_| AllocError::ShuttingDown)
    }

    /// Refuses further allocations from keys, and waits for those in progress.
    pub(crate) async fn finish_key_writes(&self) {
        if let Ok(permits) = self.key_writes.acquire_many(WRITE_PERMITS).await {
            permits.forget();
        }
    }
}

impl AllocError {
    /// Returns whether a name that failed as an ordinary sequence may still be a key.
    fn may_be_key(&self) -> bool {
        self.kind() == ErrorKind::NotFound
    }

    /// Returns whether a name that failed as a key may still be an ordinary sequence.
    fn may_be_ordinary(&self) -> bool {
        matches!(
            self,
            Self::NotServed(_)
                | Self::Ids(
                    Error::NotAKey { .. }
                        | Error::InvalidKey(_)
                        | Error::Stopped(_)
                        | Error::Recovering { .. }
                )
        )
    }

    /// Returns whether a key failed because this server has no such per-key sequence.
    fn has_no_keys(&self) -> bool {
        matches!(
            self,
            Self::NotServed(_)
                | Self::Ids(
                    Error::NotFound { .. }
                        | Error::NotPerKey { .. }
                        | Error::NotAdopted { .. }
                        | Error::InvalidName(_)
                )
        )
    }
}
