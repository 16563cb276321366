//! Sequence administration: create, inspect, list, advance, widen and drop.

mod declare;
mod dropping;
mod explain;
mod info;
mod journal;
mod keys;
mod known_names;
mod last_known;
mod leases;
mod missing;
mod operation;
mod per_key;
mod skipping;
mod unrecorded;

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use tokio::time::Instant;
use uuid::Uuid;

pub(crate) use self::dropping::{MOVED, MOVING};
pub use self::explain::{Explained, IdStatus, RecordAuthor};
pub use self::info::{Advance, Advanced, CorruptSequence, SequenceInfo};
pub use self::keys::{KeyCatalog, KeyScan};
pub(crate) use self::missing::PAGE_SIZE;
pub(crate) use self::operation::{Operation, changed};
use crate::error::Error;
use crate::evidence::Verdict;
use crate::handle::StoreHandle;
use crate::protocol::{Protocol, Verify};
use crate::recording::MaybeRecorder;
use crate::runtime::{self, ClientRng, Entropy, OsEntropy, TIMEOUT, Tag, deadline};
use crate::store::{Listed, Notice, NoticeKind, Row, StoreFuture};
use crate::values::{Definition, InvalidName, SequenceName};

/// How many listed rows are compared with their watermarks at a time.
const CONCURRENT_READS: usize = 32;

/// Administers the sequences and leases of a store.
///
/// Methods accept anything that converts to a [`SequenceName`]. A call that cannot finish within
/// the [timeout](Self::timeout) fails with [`Error::Unavailable`], [`Error::Contended`] or
/// [`Error::Unknown`].
///
/// # Cancel safety
///
/// Writes run in their own task, so dropping a future never leaves an operation half done.
///
/// # Examples
///
/// ```no_run
/// use lamport_seq::{Advance, Catalog, Definition, StoreHandle};
///
/// # async fn example(store: StoreHandle) -> Result<(), lamport_seq::Error> {
/// let catalog = Catalog::new(&store);
/// catalog.create("orders", Definition::default()).await?;
/// let advanced = catalog.advance("orders", Advance::above(5000)).await?;
/// assert_eq!(advanced.next, Some(5001));
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct Catalog {
    pub(crate) store: StoreHandle,
    pub(crate) timeout: Duration,
    pub(crate) recorder: MaybeRecorder,
    pub(crate) entropy: Arc<dyn Entropy>,
    pub(crate) notice_error: Arc<OnceLock<Error>>,
    /// The tag of an automatic recovery, which notifies followers only when it is done.
    pub(crate) automatic: Option<Tag>,
}

impl Catalog {
    /// Creates a catalog for `store`, with a timeout of 10 seconds per call.
    pub fn new(store: &StoreHandle) -> Self {
        let entropy = Arc::new(OsEntropy);
        Self {
            store: store.clone(),
            timeout: TIMEOUT,
            recorder: MaybeRecorder::default(),
            entropy,
            notice_error: Arc::default(),
            automatic: None,
        }
    }

    /// Sets the timeout of each call, from 1 ms to 1 hour.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Records advances and bound changes for [`history::check`](crate::history::check()). Off by
    /// default.
    #[cfg(feature = "history")]
    #[must_use]
    pub fn record(mut self, recorder: &crate::history::Recorder) -> Self {
        self.recorder = recorder.into();
        self
    }

    /// Sets the source of UUIDs. Defaults to the operating system.
    #[cfg(feature = "testing")]
    #[must_use]
    pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
        self.entropy = entropy;
        self
    }

    /// Creates a sequence.
    ///
    /// This takes two conditional writes, and reads that need every replica unless the store has
    /// declared an independent store. It also reads and raises the durable watermarks.
    ///
    /// # Errors
    ///
    /// - [`Error::AlreadyExists`]: nothing was changed.
    /// - [`Error::Unavailable`]: if the store failed between the two writes, the sequence has a
    ///   creation record but no row. See `docs/guides/operations.md` for recovery.
    pub async fn create<N>(&self, name: N, definition: Definition) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let create = self.run(name, |operation| async move {
            match operation.create(operation.protocol.new_row(definition)?).await? {
                (row, true) => Ok(SequenceInfo::new(operation.protocol.name().clone(), &row)),
                (_, false) => Err(operation.exists()),
            }
        });
        let info = create.await?;
        self.cover(self.enter().await.map_err(Error::after_change)?, &info.name)
            .await
            .map(|()| info)
    }

    /// Creates a sequence unless an identical one exists. Returns whether this call created it.
    ///
    /// # Errors
    ///
    /// [`Error::DefinitionMismatch`] if the sequence exists with a different definition. Otherwise
    /// see [`create`](Self::create).
    pub async fn create_if_missing<N>(&self, name: N, definition: Definition) -> Result<bool, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        let create = self.run(&name, |operation| async move {
            let (row, is_new) = operation.create(operation.protocol.new_row(definition)?).await?;
            operation.check_ordinary(row.created)?;
            if is_new || row.satisfies(&definition) {
                return Ok(is_new);
            }
            let (sequence, found) = (operation.protocol.name().clone(), row.definition());
            Err(Error::DefinitionMismatch { sequence, expected: definition, found })
        });
        let is_new = create.await?;
        let entered = self.enter_for(Some(&name)).await.map_err(Error::after_change)?;
        self.cover(entered, &name).await.map(|()| is_new)
    }

    /// Returns the state of a sequence, even a dropped one, after comparing its row with its
    /// durable watermarks.
    ///
    /// # Errors
    ///
    /// [`Error::NotFound`], [`Error::NotAdopted`], or [`Error::Stopped`] if the sequence was rolled
    /// back, or was created but its row is missing or corrupt. [`evidence`](Self::evidence) reads
    /// such a sequence.
    pub async fn get<N>(&self, name: N) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.run(name, |operation| async move {
            let mut read = operation.info().await;
            let is_lost = matches!(
                read,
                Ok((_, Some(_))) | Err(Error::Stopped(_) | Error::NotAdopted { .. })
            );
            if is_lost && operation.protocol.repair(operation.deadline).await?.is_some() {
                read = operation.info().await;
            }
            let (info, stop) = read?;
            stop.map_or(Ok(info), |stop| Err(stop.into()))
        })
        .await
    }

    /// Like [`get`](Self::get), but reports a rollback in [`SequenceInfo::rollback`].
    #[doc(hidden)]
    pub async fn inspect(&self, name: &SequenceName) -> Result<SequenceInfo, Error> {
        self.run(name, |operation| async move { Ok(operation.info().await?.0) }).await
    }

    /// Lists up to `limit` sequences that follow `after` in the store's order.
    ///
    /// Pass the last name of one page to get the next. Invalid rows appear as [`CorruptSequence`],
    /// and every other row is [compared with its watermarks](SequenceInfo::rollback). Keys are
    /// listed by [`KeyCatalog::scan`] instead.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store or a watermark location cannot be
    /// read.
    pub async fn list(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Result<SequenceInfo, CorruptSequence>>, Error> {
        let compare = |Listed { name, row }| async move {
            let (rng, deadline) = self.begin().await?;
            let protocol = Protocol::new(&self.store, &name, rng, Verify::Always);
            SequenceInfo::listed(&protocol, row.and_then(Row::checked), deadline).await
        };
        let rows = stream::iter(self.list_rows(after, limit).await?);
        rows.map(compare).buffered(CONCURRENT_READS).try_collect().await
    }

    /// Lists rows without comparing them, for callers that need only names and identities.
    pub(crate) async fn list_rows(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Listed>, Error> {
        self.retry(|until| Box::pin(self.store.store().list_sequences(after, limit, until))).await
    }

    /// Advances a sequence so that later reservations lie beyond a given ID. Never moves it back.
    ///
    /// Generators on the same store handle discard buffered IDs up to that ID. Those with a
    /// [`Follower`](crate::Follower) are [notified](Self::notice_error), even if the row does not
    /// move. All others still issue the IDs they have buffered.
    ///
    /// # Errors
    ///
    /// - [`Error::JumpTooFar`] for an unconfirmed large jump, [`Error::InvalidOption`] for an
    ///   ID past the sequence's end, [`Error::NotFound`] or [`Error::Stopped`]: nothing was
    ///   changed. A rolled-back sequence is refused unless the advance passes all its watermarks.
    /// - [`Error::Unknown`]: the advance may take effect, now or later. Calling again is safe.
    pub async fn advance<N>(&self, name: N, advance: Advance) -> Result<Advanced, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let (catalog, name) = (self.clone(), name.try_into().map_err(Into::into)?);
        let entered =
            if advance.is_recovery || advance.dry_run { None } else { self.enter().await? };
        let run = self.run(&name, |mut operation| async move {
            if !advance.is_recovery {
                catalog.prepare_advance(&operation, advance).await?;
            }
            let advanced = if let Some(definition) = advance.recreate
                && let Some(recreated) = operation.recreate(advance, definition).await?
            {
                recreated
            } else {
                let row = operation.existing().await?;
                operation.check_ordinary(row.created)?;
                operation.start_history(&row);
                operation.advance(advance).await?
            };
            if !advance.dry_run {
                catalog.notify(&operation.protocol, operation.deadline).await;
            }
            Ok(advanced)
        });
        let advanced = run.await?;
        self.cover(entered, &name).await.map(|()| advanced)
    }

    /// Fails unless clients would accept the sequence after `advance`. Repeats a drop that the row
    /// has lost, so that a recreation gives the sequence a new identity.
    async fn prepare_advance(&self, operation: &Operation, advance: Advance) -> Result<(), Error> {
        let (protocol, name) = (&operation.protocol, operation.protocol.name());
        let position = if advance.dry_run {
            protocol.position(operation.deadline).await?
        } else {
            protocol.repaired_position(operation.deadline).await?
        };
        operation.check_passes_evidence(&position, advance)?;
        let verdict = position.evidence.verdict(position.row.as_ref());
        if advance.recreate.is_none() || !matches!(verdict, Verdict::Dropped(_) | Verdict::DropLost)
        {
            return Ok(());
        }
        if let Some(entry) = self.read_move(name, &position.evidence.decisions).await? {
            let reason = if entry.is_open { MOVING } else { MOVED }.to_owned();
            return Err(Error::RecoveryBlocked { sequence: name.clone(), reason });
        }
        if verdict == Verdict::DropLost && !advance.dry_run {
            self.repeat_drop(name, true).await?;
        }
        Ok(())
    }

    /// Widens a sequence's bounds and returns the new definition. `None` keeps the current bound.
    ///
    /// Restart clients that expect the old definition.
    ///
    /// # Errors
    ///
    /// - [`Error::NotWider`], [`Error::InvalidDefinition`], [`Error::NotFound`] or
    ///   [`Error::Stopped`]: nothing was changed.
    /// - [`Error::Unknown`]: the change may take effect, now or later; call again.
    pub async fn alter<N>(
        &self,
        name: N,
        min_value: Option<i64>,
        max_value: Option<i64>,
    ) -> Result<Definition, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        let entered = self.enter_if_declared().await?;
        let alter =
            |operation: Operation| async move { operation.alter(min_value, max_value).await };
        let definition = self.run(name, alter).await?;
        self.leave(entered, Vec::new()).await.map(|()| definition)
    }

    /// Drops a sequence, so that further reservations fail. Its row is kept to prevent its IDs from
    /// being reissued. The drop is also kept in every watermark location, where it survives a crash
    /// or a restore of the store.
    ///
    /// Generators with a [`Follower`](crate::Follower) are [notified](Self::notice_error) and stop.
    /// All others still issue the IDs they have buffered. A rolled-back sequence is dropped too, so
    /// check [`SequenceInfo::rollback`] before relying on the returned value.
    ///
    /// # Errors
    ///
    /// - [`Error::NotFound`], or [`Error::Stopped`] (also if already dropped): nothing was changed.
    /// - [`Error::Unknown`]: the drop may take effect, now or later; call again.
    pub async fn drop<N>(&self, name: N) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let (catalog, name) = (self.clone(), name.try_into().map_err(Into::into)?);
        // S25: the final value must cover the IDs that a crash has lost.
        let entered = self.enter().await?;
        let retire = |operation| async move { catalog.retire(&operation, Uuid::nil()).await };
        let dropped = self.run(name, retire).await;
        // An earlier drop may have been interrupted while it waited.
        if dropped.as_ref().err().is_none_or(Error::is_dropped) {
            self.leave(entered, Vec::new()).await?;
        }
        dropped
    }

    /// Returns the first failure of this catalog or its clones to notify
    /// [followers](crate::Follower) of an advance, a drop or a recovery.
    ///
    /// Those calls succeed regardless, because the row has changed. Repeat them to notify again.
    pub fn notice_error(&self) -> Option<&Error> {
        self.notice_error.get()
    }

    /// Tells followers that an operation has changed its sequence (S20).
    async fn notify(&self, protocol: &Protocol, deadline: Instant) {
        if self.automatic.is_some() {
            return;
        }
        let (store, name) = (&*protocol.store, protocol.name());
        let post = || Box::pin(Notice::post(store, NoticeKind::Change, name, deadline)) as _;
        if let Err(error) = self.store.retry_read(&protocol.rng, deadline, post).await {
            self.notice_error.get_or_init(|| error);
        }
    }

    /// Runs an operation on one sequence to completion, even if the caller is canceled.
    pub(crate) async fn run<N, T, F>(
        &self,
        name: N,
        work: impl FnOnce(Operation) -> F,
    ) -> Result<T, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
        T: Send + 'static,
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let name = name.try_into().map_err(Into::into)?;
        let (rng, deadline) = self.begin().await?;
        let protocol = Protocol::new(&self.store, &name, rng, Verify::Always);
        let operation = Operation { protocol, deadline, recorder: self.recorder.clone() };
        runtime::detached(self.store.location_arc(), deadline, work(operation)).await
    }

    /// Sends a request that is safe to repeat, until it succeeds or the timeout has passed.
    pub(crate) async fn retry<'a, T>(
        &'a self,
        request: impl Fn(Instant) -> StoreFuture<'a, T>,
    ) -> Result<T, Error> {
        let (rng, deadline) = self.begin().await?;
        self.store.retry_read(&rng, deadline, || request(deadline)).await
    }

    /// Posts a notice, which makes followers check a sequence (S20).
    pub(crate) async fn post(&self, kind: NoticeKind, name: &SequenceName) -> Result<(), Error> {
        self.retry(|until| Box::pin(Notice::post(&**self.store.store(), kind, name, until))).await
    }

    /// Returns this catalog on a handle where the sequence has not stopped (S5), and where a
    /// directory that the operator cannot write only causes a warning.
    pub(crate) fn for_recovery(&self) -> Self {
        Self { store: self.store.for_recovery(), ..self.clone() }
    }

    pub(crate) async fn begin(&self) -> Result<(ClientRng, Instant), Error> {
        let deadline = deadline(self.timeout)?;
        let rng = ClientRng::draw(self.entropy.clone())?.retag(self.automatic);
        self.store.check(&rng, deadline).await?;
        Ok((rng, deadline))
    }
}

impl fmt::Debug for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Catalog").field(&self.store).finish()
    }
}
