//! Opens each sequence once.
//!
//! The client keeps an open sequence working after a recovery. A sequence that had stopped when the
//! server tried to open it has no generator, so the server tries again.

use std::collections::BTreeMap;
use std::sync::Arc;

use lamport_seq::__private::concurrent::join_all;
use lamport_seq::__private::{Follower, StoreHandleExt as _, boxed, lock};
use lamport_seq::{Error, KeyCatalog, PerKeySequence, Sequence, SequenceName, State, StopCause};
use tokio::time::sleep;

use super::{AllocError, Ids};

impl Ids {
    /// Returns the generator of an ordinary sequence, opening it once even under concurrent calls.
    pub(crate) async fn ordinary(&self, name: &str) -> Result<Sequence, AllocError> {
        if let Some(sequence) = self.get_open(name) {
            return Ok(sequence);
        }
        let sequence = self.allowed(name)?;
        if self.per_key.get(name).is_some() {
            return Err(Error::KeyRequired { sequence }.into());
        }
        let opening = self.open_ordinary(&sequence);
        let opened = self.open.get_or_open(name, opening);
        Ok(self.store.unless_down(self.wait, opened).await?)
    }

    #[boxed]
    async fn open_ordinary(&self, name: &SequenceName) -> Result<Sequence, Error> {
        // Never create a sequence here: one whose row was lost would reissue its IDs (S6).
        let open = self.client().await?.sequence(name);
        let mut open = open.timeout(self.wait).ahead(self.ahead).label_metrics();
        if let Some(history) = &self.history {
            open = open.record(history);
        }

        let own_sizes = self.block_sizes.get(&Some(name.clone()));
        let default_sizes = self.block_sizes.get(&None);
        let result = match (own_sizes, default_sizes) {
            (Some(own), _) => open.block_sizes(own.clone()).await,
            (None, Some(default)) => match open.clone().block_sizes(default.clone()).await {
                // The default applies only to sequences that have blocks.
                Err(Error::Strict { .. }) => open.await,
                result => result,
            },
            (None, None) => open.await,
        };

        self.update_refused(name, result.as_ref().err());
        self.identified(result).await
    }

    /// Reads the store's identity before the first ID of a sequence that was `opened`. A caller
    /// also needs it to disregard another store's report of a missing sequence.
    async fn identified<T>(&self, opened: Result<T, Error>) -> Result<T, Error> {
        let is_missing = matches!(opened, Err(Error::NotFound { .. }));
        if opened.is_ok() || (is_missing && self.identity.text().is_none()) {
            self.identity.refresh(&self.catalog()).await?;
        }
        opened
    }

    /// Like [`ordinary`](Self::ordinary), for a per-key sequence.
    pub(super) async fn per_key(&self, name: &SequenceName) -> Result<PerKeySequence, AllocError> {
        if let Some(sequence) = self.per_key.get(name.as_str()) {
            return Ok(sequence);
        }
        if self.open.get(name.as_str()).is_some() {
            return Err(Error::NotPerKey { sequence: name.clone() }.into());
        }
        let opened = self.per_key.get_or_open(name.as_str(), self.open_per_key(name));
        Ok(self.store.unless_down(self.wait, opened).await?)
    }

    #[boxed]
    async fn open_per_key(&self, name: &SequenceName) -> Result<PerKeySequence, Error> {
        let open = self.client().await?.per_key(name);
        let mut open = open.timeout(self.wait).cache_size(self.key_cache).label_metrics();
        if let Some(history) = &self.history {
            open = open.record(history);
        }
        let result = open.await;
        if self.is_served(name) {
            self.update_refused(name, result.as_ref().err());
        }
        self.identified(result).await
    }

    /// Passes the key catalog of a sequence to `call`. After a stop, repeats the call with a new
    /// catalog, because the cached one may predate a recovery.
    pub(super) async fn with_keys<T, F: Future<Output = Result<T, Error>>>(
        &self,
        sequence: &str,
        call: impl Fn(KeyCatalog) -> F,
    ) -> Result<T, Error> {
        match call(self.key_catalog(sequence).await?).await {
            Err(Error::Stopped(_)) => self.key_catalogs.forget(sequence),
            result => return result,
        }
        call(self.key_catalog(sequence).await?).await
    }

    async fn key_catalog(&self, sequence: &str) -> Result<KeyCatalog, Error> {
        self.key_catalogs.get_or_open(sequence, self.catalog().keys(sequence)).await
    }

    /// Opens a sequence of either kind ahead of any request. Returns `None` for a per-key one.
    #[boxed]
    pub(super) async fn preload(
        &self,
        name: &SequenceName,
    ) -> Result<Option<Sequence>, AllocError> {
        match self.sequence(name.as_str()).await {
            Err(AllocError::Ids(Error::KeyRequired { .. })) => {
                self.per_key(name).await.map(|_| None)
            }
            result => result.map(Some),
        }
    }

    /// Returns the sequences that could not be opened because they have stopped or are recovering.
    pub(crate) fn refused(&self) -> BTreeMap<SequenceName, State> {
        lock(&self.refused).clone()
    }

    /// Keeps trying to open the sequences in `refused`, so that their status and metrics recover
    /// without a request. Runs until the future is dropped.
    pub(crate) async fn retry_refused(self: Arc<Self>) {
        loop {
            sleep(Follower::INTERVAL).await;
            join_all(self.refused().keys().map(|name| self.preload(name))).await;
        }
    }

    /// Updates `refused` with the result of opening a sequence.
    fn update_refused(&self, name: &SequenceName, error: Option<&Error>) {
        let mut refused = lock(&self.refused);
        match error {
            Some(Error::Recovering { .. }) => refused.insert(name.clone(), State::Recovering),
            Some(Error::Stopped(stop)) if stop.cause != StopCause::Retired => {
                refused.insert(name.clone(), State::Stopped { cause: stop.clone() })
            }
            None | Some(Error::Stopped(_) | Error::NotFound { .. }) => refused.remove(name),
            Some(_) => None,
        };
    }
}
