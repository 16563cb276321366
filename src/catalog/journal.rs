//! Requests to the journal, retried until the catalog's timeout.

use std::collections::BTreeMap;

use uuid::Uuid;

use super::Catalog;
use crate::error::Error;
use crate::evidence::{Entry, Journal, Kind};
use crate::store::StoreError;
use crate::values::SequenceName;

impl Catalog {
    pub(crate) async fn with_journal<'a, T, F>(
        &'a self,
        request: impl Fn(Journal<'a>) -> F,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, StoreError>> + Send + 'a,
    {
        self.retry(|until| Box::pin(request(self.store.locations().journal(until)))).await
    }

    pub(crate) async fn read_entry(
        &self,
        kind: Kind,
        name: &SequenceName,
    ) -> Result<Option<Entry>, Error> {
        self.with_journal(|journal| journal.read(kind, name)).await
    }

    pub(crate) async fn list_entries(
        &self,
        kind: Kind,
    ) -> Result<BTreeMap<SequenceName, Entry>, Error> {
        self.with_journal(|journal| journal.list(kind)).await
    }

    pub(crate) async fn set_entry(
        &self,
        kind: Kind,
        name: &SequenceName,
        is_open: bool,
        tag: Uuid,
    ) -> Result<(), Error> {
        self.with_journal(|journal| journal.set(kind, name, is_open, tag)).await.map(drop)
    }

    /// Closes every open entry of a kind that only the store keeps.
    pub(crate) async fn close_entries(&self, kind: Kind) -> Result<(), Error> {
        for (name, entry) in self.list_entries(kind).await?.iter().filter(|(_, it)| it.is_open) {
            self.set_entry(kind, name, false, entry.tag).await?;
        }
        Ok(())
    }
}
