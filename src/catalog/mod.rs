//! Sequence administration: create, inspect, list, advance, widen and drop.
//!
//! A public method of [`Catalog`] converts its name, and calls a function of a submodule. These
//! functions, like those of `recovery`, reach the store through `requests.rs`.
//!
//! A drop keeps the row and flags it as `retired`. A revival returns it to service with a new
//! identity, so a sequence that was dropped at 500 continues with 501 or later. A move drops the
//! sequences in one store and revives them in another.

pub(crate) mod admission;
pub(crate) mod alter;
pub(crate) mod batch;
pub(crate) mod ceilings;
pub(crate) mod change;
pub(crate) mod clones;
pub(crate) mod columns;
pub(crate) mod creation;
pub(crate) mod disk;
pub(crate) mod dropping;
mod explain;
pub(crate) mod identity;
pub(crate) mod in_service;
mod info;
pub(crate) mod inventory;
mod keys;
mod leases;
pub(crate) mod moves;
mod notify;
mod operation;
pub(crate) mod per_key;
pub(crate) mod protection;
pub(crate) mod read;
mod requests;

use std::fmt;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use self::alter::Alteration;
pub(crate) use self::batch::Batch;
use self::batch::Slot;
use self::creation::Creation;
pub(crate) use self::dropping::{MOVED, MOVING};
pub use self::explain::{Explained, IdStatus, RecordAuthor};
pub use self::info::{Advance, Advanced, CorruptSequence, SequenceInfo};
pub(crate) use self::keys::{KeyAccess, SharedScan};
pub use self::keys::{KeyCatalog, KeyScan};
pub(crate) use self::operation::{Operation, blocked, changed};
use crate::error::Error;
use crate::protocol::Retry;
use crate::protocol::handle::StoreHandle;
use crate::recording::MaybeRecorder;
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{Entropy, OsEntropy, TIMEOUT, Tag};
use crate::store::{Listed, Row};
use crate::values::{Definition, Headroom, InvalidName, SequenceName};

/// How many listed rows are compared with their watermarks at a time.
pub(crate) const CONCURRENT_READS: usize = 32;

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
    pub(crate) slot: Slot,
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
            slot: Slot::default(),
        }
    }

    /// Sets the timeout of each call, from 1 ms to 1 hour.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Records advances and bound changes for `lseq check`. Off by
    /// default.
    #[cfg(feature = "__history")]
    #[must_use]
    pub fn record(mut self, recorder: &crate::history::Recorder) -> Self {
        self.recorder = recorder.into();
        self
    }

    /// Sets the source of UUIDs. Defaults to the operating system.
    #[cfg(feature = "__simulation")]
    #[must_use]
    pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
        self.entropy = entropy;
        self
    }

    /// Creates a sequence.
    ///
    /// This takes two conditional writes, and reads that need every replica unless the store has
    /// declared a watermark store. It also reads and raises the durable watermarks.
    ///
    /// On a cluster, the sequence must not start inside the IDs of an existing table:
    ///
    /// - The catalog of a [`Client`](crate::Client) reads the columns that its configuration lists
    ///   for the sequence.
    /// - If none is listed, it reads the primary keys of the tables of the same name, unless the
    ///   definition [ignores](crate::DefinitionBuilder::ignore_table) them.
    ///
    /// That can scan whole tables, and each page has its own timeout. The definition is limited to
    /// the IDs that the columns can hold. A listed column that cannot be read needs an explicit
    /// [`start_value`](crate::DefinitionBuilder::start_value).
    ///
    /// # Errors
    ///
    /// - [`Error::AlreadyExists`] or [`Error::IdInUse`]: nothing was changed.
    /// - [`Error::Unavailable`]: if the store failed between the two writes, the sequence has a
    ///   creation record but no row. See `docs/guides/operations.md` for recovery.
    pub async fn create<N>(&self, name: N, definition: Definition) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let creation = Creation { definition, is_per_key: false, may_exist: false };
        Ok(creation.create(self, to_name(name)?).await?.into_info())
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
        let creation = Creation { definition, is_per_key: false, may_exist: true };
        Ok(creation.create(self, to_name(name)?).await?.is_new)
    }

    /// Returns the state of a sequence, even a dropped one, after comparing its row with its
    /// durable watermarks.
    ///
    /// # Errors
    ///
    /// [`Error::NotFound`], [`Error::NotAdopted`], or [`Error::Stopped`] if the sequence has lost
    /// writes, or was created but its row is missing or corrupt. `lseq recover` shows the evidence
    /// of such a sequence.
    pub async fn get<N>(&self, name: N) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        read::get(self, &to_name(name)?).await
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
        let rows = self.list_rows(after, limit).await?.into_iter();
        try_join_limited(CONCURRENT_READS, rows.map(|listed| self.compare(listed))).await
    }

    /// Compares a listed row with its watermarks.
    async fn compare(
        &self,
        Listed { name, row }: Listed,
    ) -> Result<Result<SequenceInfo, CorruptSequence>, Error> {
        let Operation { protocol, deadline, .. } = self.operation(&name).await?;
        let row = protocol.complete_listed(row, &mut Retry::until(deadline)).await?;
        SequenceInfo::listed(&protocol, row.and_then(Row::checked), deadline).await
    }

    /// Advances a sequence so that later reservations lie beyond a given ID. Never moves it back.
    ///
    /// Generators on the same store handle discard buffered IDs up to that ID. Other clients are
    /// [notified](Self::notice_error), even if the row does not move. Until they see the notice,
    /// they still issue the IDs they have buffered.
    ///
    /// With `skip-ahead`, an advance beyond the sequence's ceiling first waits for the cluster's
    /// disks, which delays no other client.
    ///
    /// # Errors
    ///
    /// - [`Error::JumpTooFar`] for an unconfirmed large jump, [`Error::InvalidOption`] for an
    ///   ID past the sequence's end, [`Error::NotFound`] or [`Error::Stopped`]: nothing was
    ///   changed. After lost writes, the advance must pass all of the sequence's watermarks.
    /// - [`Error::Unknown`]: the advance may take effect, now or later. Calling again is safe.
    pub async fn advance<N>(&self, name: N, advance: Advance) -> Result<Advanced, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        change::advance(self, &to_name(name)?, advance).await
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
        let alteration = Alteration { name: to_name(name)?, min_value, max_value, headroom: None };
        alter::alter(self, &alteration).await
    }

    /// Sets how many IDs a crash of the cluster may skip in a store with `skip-ahead`.
    ///
    /// Running clients follow the new setting. A ceiling is never lowered, so a smaller headroom
    /// takes effect only as the sequence approaches its present ceiling.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidOption`] for a per-key sequence, or if the headroom exceeds a tenth of
    ///   the remaining IDs, or both 1,000,000 and 1% of them. [`Error::NotFound`] or
    ///   [`Error::Stopped`]. Nothing was changed.
    /// - [`Error::Unknown`]: the change may take effect, now or later; call again.
    pub async fn set_headroom<N>(&self, name: N, headroom: Headroom) -> Result<(), Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = to_name(name)?;
        let headroom = Some(headroom);
        let alteration = Alteration { name, min_value: None, max_value: None, headroom };
        alter::alter(self, &alteration).await.map(drop)
    }

    /// Drops a sequence, so that further reservations fail. Its row is kept to prevent its IDs from
    /// being reissued. The drop is also kept in every watermark location, where it survives a crash
    /// or a restore of the store.
    ///
    /// Running clients are [notified](Self::notice_error) and stop. Until they see the notice, they
    /// still issue the IDs they have buffered. A sequence with lost writes is dropped too, so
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
        dropping::drop_sequence(self, &to_name(name)?).await
    }

    /// Returns the first failure of this catalog or its clones to notify
    /// running clients of an advance, a drop or a recovery.
    ///
    /// Those calls succeed regardless, because the row has changed. Repeat them to notify again.
    pub fn notice_error(&self) -> Option<&Error> {
        self.notice_error.get()
    }

    /// Creates a [`PerKeySequence`](crate::PerKeySequence). Every key follows `definition` and is
    /// strict, whether or not the definition says so.
    ///
    /// # Errors
    ///
    /// In addition to the errors of [`create`](Self::create):
    ///
    /// - [`Error::InvalidOption`] if the name contains a colon or exceeds 64 bytes.
    /// - [`Error::NotAKey`] if the name of an ordinary sequence starts with `NAME:`. If that
    ///   sequence was dropped, the creation succeeds and logs a warning: its name can never be used
    ///   as a key.
    pub async fn create_per_key<N>(
        &self,
        name: N,
        definition: Definition,
    ) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let creation = Creation { definition, is_per_key: true, may_exist: false };
        Ok(creation.create(self, to_name(name)?).await?.into_info())
    }

    /// Creates a per-key sequence unless an identical one exists. Returns whether this call created
    /// it.
    ///
    /// # Errors
    ///
    /// [`Error::NotPerKey`] or [`Error::DefinitionMismatch`] if a different sequence has the name.
    /// Otherwise see [`create_per_key`](Self::create_per_key).
    pub async fn create_per_key_if_missing<N>(
        &self,
        name: N,
        definition: Definition,
    ) -> Result<bool, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let creation = Creation { definition, is_per_key: true, may_exist: true };
        Ok(creation.create(self, to_name(name)?).await?.is_new)
    }

    /// Returns whether `name` is a per-key sequence, even one that was dropped or has lost its row.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store cannot be read.
    pub async fn is_per_key<N>(&self, name: N) -> Result<bool, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        read::is_per_key(self, &to_name(name)?).await
    }

    /// Opens a per-key sequence for administration.
    ///
    /// # Errors
    ///
    /// [`Error::NotFound`], [`Error::NotPerKey`], or [`Error::Stopped`] if it was dropped or has
    /// lost writes.
    pub async fn keys<N>(&self, name: N) -> Result<KeyCatalog, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        keys::open(self, &to_name(name)?).await
    }

    /// Like [`keys`](Self::keys), but compares nothing with the watermarks, and so also works if
    /// the sequence was dropped or has lost writes. To recover it, advance every key and then
    /// call [`KeyCatalog::restore`].
    ///
    /// # Errors
    ///
    /// [`Error::NotPerKey`] or [`Error::DefinitionMismatch`] if a different sequence has the name.
    pub async fn keys_unchecked<N>(
        &self,
        name: N,
        definition: Definition,
    ) -> Result<KeyCatalog, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        keys::open_unchecked(self, &to_name(name)?, definition).await
    }

    /// Explains what happened to the IDs between two inclusive bounds, in sequence order.
    ///
    /// The result is empty if the sequence has no IDs in that range. Records are written on a
    /// best-effort basis and timed by client clocks, so some IDs may be
    /// [unrecorded](IdStatus::Unrecorded). This method only reads.
    ///
    /// # Errors
    ///
    /// - [`Error::Refused`] if the records table is missing or unreadable, or more than 100,000
    ///   records cover the range.
    /// - [`Error::InvalidOption`] if the store does not support records, or for a per-key sequence.
    /// - [`Error::Stopped`] for IDs beyond a row that has lost writes. Recover it first.
    /// - [`Error::NotFound`] or [`Error::Unavailable`].
    pub async fn explain<N>(&self, name: N, ids: [i64; 2]) -> Result<Vec<Explained>, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        explain::explain(self, to_name(name)?, ids).await
    }

    /// Returns the sequences that have a creation record but no row, sorted by name.
    ///
    /// [`list`](Self::list) omits these sequences. Either the row was lost, or the creation was
    /// interrupted or is still in progress. Use [`Advance::recreate`] to restore one.
    ///
    /// This scans all sequences and holds their names in memory. The catalog's timeout applies to
    /// each request. The result is empty if the store does not implement
    /// [`list_creations`](crate::store::Store::list_creations).
    pub async fn list_missing(&self) -> Result<Vec<SequenceName>, Error> {
        inventory::list_missing(self).await
    }
}

impl fmt::Debug for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Catalog").field(&self.store).finish()
    }
}

pub(crate) fn to_name<N>(name: N) -> Result<SequenceName, InvalidName>
where
    N: TryInto<SequenceName, Error: Into<InvalidName>>,
{
    name.try_into().map_err(Into::into)
}
