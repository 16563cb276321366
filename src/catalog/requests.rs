//! The requests that operations are made of. Each is retried until the catalog's timeout.

use std::collections::BTreeMap;
use std::sync::Arc;

use tokio::time::Instant;
use uuid::Uuid;

use super::{Catalog, Operation};
use crate::error::{Error, StopCause};
use crate::evidence::{Access, Entry, Journal, Kind, WatermarkKind};
use crate::protocol::Protocol;
use crate::protocol::handle::StoreHandle;
use crate::runtime::{self, ClientRng, Entropy, Tag, boxed, deadline};
use crate::store::{Listed, Notice, NoticeKind, Row, StoreError, StoreFuture};
use crate::values::SequenceName;

impl Catalog {
    /// Returns a catalog whose writes show that no operator has made them.
    pub(crate) fn automatic(store: &StoreHandle, entropy: &Arc<dyn Entropy>) -> Self {
        let automatic = Some(Tag::AUTOMATIC);
        Self { entropy: entropy.clone(), automatic, ..Self::new(store) }
    }

    #[boxed]
    pub(crate) async fn begin(&self) -> Result<(ClientRng, Instant), Error> {
        let deadline = deadline(self.timeout)?;
        let rng = ClientRng::draw(self.entropy.clone())?.retag(self.automatic);
        self.store.check(&rng, deadline).await?;
        Ok((rng, deadline))
    }

    #[boxed]
    pub(crate) async fn operation(&self, name: &SequenceName) -> Result<Operation, Error> {
        let (rng, deadline) = self.begin().await?;
        let protocol = Protocol::new(&self.store, name, rng);
        Ok(Operation { protocol, deadline, recorder: self.recorder.clone() })
    }

    /// Runs an operation on one sequence to completion, even if the caller is canceled.
    pub(crate) async fn run<
        T: Send + 'static,
        F: Future<Output = Result<T, Error>> + Send + 'static,
    >(
        &self,
        name: &SequenceName,
        work: impl FnOnce(Operation) -> F,
    ) -> Result<T, Error> {
        let began = Instant::now();
        let operation = self.operation(name).await?;
        let task =
            runtime::detached(self.store.location_arc(), operation.deadline, work(operation));
        task.await.map_err(|error| error.after(began.elapsed()))
    }

    /// Sends a request that is safe to repeat, until it succeeds or the timeout has passed.
    pub(crate) async fn retry<'a, T>(
        &'a self,
        request: &(dyn Fn(Instant) -> StoreFuture<'a, T> + Sync),
    ) -> Result<T, Error> {
        let (rng, deadline) = self.begin().await?;
        self.store.retry_read(&rng, deadline, || request(deadline)).await
    }

    /// Lists rows without comparing them, for callers that need only names and identities.
    pub(crate) async fn list_rows(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Listed>, Error> {
        self.retry(&|until| Box::pin(self.store.store().list_sequences(after, limit, until))).await
    }

    /// Reads the row and the identity in the creation record. Either may be missing.
    #[boxed]
    pub(crate) async fn read_row(
        &self,
        name: &SequenceName,
    ) -> Result<(Option<Row>, Option<Uuid>), Error> {
        self.run(name, |operation| async move {
            let (row, creation) = operation.read_and_complete().await?;
            let corrupt = |problem| operation.stopped(StopCause::Corrupt(problem));
            Ok((row.map(Row::checked).transpose().map_err(corrupt)?, creation))
        })
        .await
    }

    /// Posts a notice, which makes followers check a sequence (S20).
    #[boxed]
    pub(crate) async fn post(&self, kind: NoticeKind, name: &SequenceName) -> Result<(), Error> {
        self.retry(&|until| Notice::post(&**self.store.store(), kind, name, until)).await
    }

    /// Tells followers to check a sequence that has lost writes, if the store has notices.
    pub(crate) async fn notify_of_loss(&self, name: &SequenceName) -> Result<(), Error> {
        match self.post(NoticeKind::Rollback, name).await {
            Err(Error::Refused { .. }) => Ok(()),
            result => result,
        }
    }

    /// Makes every client refuse a sequence until an operator has recovered it (S25).
    pub(crate) async fn stop(&self, name: &SequenceName) -> Result<(), Error> {
        self.with_journal(|journal| journal.stop(name)).await?;
        self.notify_of_loss(name).await
    }

    /// Returns this catalog on a handle where the sequence has not stopped (S5), and where a
    /// directory that the operator cannot write only causes a warning.
    pub(crate) fn for_recovery(&self) -> Self {
        Self { store: self.store.for_recovery(), ..self.clone() }
    }

    /// Returns this catalog on a new handle, because a stop is permanent on the old one (S5).
    pub(crate) fn on_fresh_handle(&self) -> Self {
        Self { store: self.store.fresh(), ..self.clone() }
    }

    pub(crate) async fn with_journal<'a, T, F>(
        &'a self,
        request: impl Fn(Journal<'a>) -> F + Sync,
    ) -> Result<T, Error>
    where
        F: Future<Output = Result<T, StoreError>> + Send + 'a,
    {
        self.retry(&|until| Box::pin(request(self.store.locations().journal(until)))).await
    }

    /// Fails if the store requires a watermark store or a scope that the handle does not use.
    #[boxed]
    pub(crate) async fn check_settings(&self, access: Access) -> Result<(), Error> {
        self.with_journal(|journal| async move { journal.check_settings(access).await }).await
    }

    #[boxed]
    pub(crate) async fn read_entry(
        &self,
        kind: Kind,
        name: &SequenceName,
    ) -> Result<Option<Entry>, Error> {
        self.with_journal(|journal| journal.read(kind, name)).await
    }

    #[boxed]
    pub(crate) async fn list_entries(
        &self,
        kind: Kind,
    ) -> Result<BTreeMap<SequenceName, Entry>, Error> {
        self.with_journal(|journal| journal.list(kind, WatermarkKind::Store)).await
    }

    #[boxed]
    pub(crate) async fn set_entry(
        &self,
        kind: Kind,
        name: &SequenceName,
        is_open: bool,
        tag: Uuid,
    ) -> Result<(), Error> {
        self.with_journal(|journal| journal.set(kind, name, is_open, tag)).await.map(drop)
    }

    pub(crate) async fn open_entry(
        &self,
        kind: Kind,
        name: &SequenceName,
        tag: Uuid,
    ) -> Result<(), Error> {
        let is_open = true;
        self.set_entry(kind, name, is_open, tag).await
    }

    pub(crate) async fn close_entry(
        &self,
        kind: Kind,
        name: &SequenceName,
        tag: Uuid,
    ) -> Result<(), Error> {
        let is_open = false;
        self.set_entry(kind, name, is_open, tag).await
    }

    /// Closes every open entry of a kind that only the store keeps.
    pub(crate) async fn close_entries(&self, kind: Kind) -> Result<(), Error> {
        for (name, entry) in
            self.list_entries(kind).await?.iter().filter(|(_, entry)| entry.is_open)
        {
            self.close_entry(kind, name, entry.tag).await?;
        }
        Ok(())
    }
}
