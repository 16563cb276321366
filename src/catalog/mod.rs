//! What operators do with sequences: create, look, list, advance, widen, drop.

mod call;
mod explain;
mod info;
mod leases;
mod missing;

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use self::call::Call;
pub use self::explain::{Explained, IdStatus, RecordAuthor};
pub use self::info::{Advance, Advanced, CorruptSequence, SequenceInfo};
use crate::error::Error;
use crate::protocol::{Protocol, Verify};
use crate::recording::MaybeRecorder;
use crate::runtime::{self, ClientRng, Entropy, OsEntropy, TIMEOUT, deadline};
use crate::store::{Listed, Row, StoreHandle};
use crate::values::{Definition, InvalidName, SequenceName};

/// The sequences of a store, for operators and for set-up code.
///
/// All methods take anything that can be a [`SequenceName`]. Each is bounded by the catalog's timeout, and ends
/// with [`Error::Unavailable`], [`Error::Contended`] or [`Error::Unknown`] at the latest then; the variants say
/// what changed. A future that is dropped does not end its work half way: it goes on in a task of its own.
#[derive(Clone)]
pub struct Catalog {
    store: StoreHandle,
    timeout: Duration,
    recorder: MaybeRecorder,
    entropy: Arc<dyn Entropy>,
}

impl Catalog {
    /// The catalog of `store`, with a timeout of 10 seconds a call.
    pub fn new(store: &StoreHandle) -> Self {
        let entropy = Arc::new(OsEntropy);
        Self { store: store.clone(), timeout: TIMEOUT, recorder: MaybeRecorder::default(), entropy }
    }

    /// How long a call may take, 1 ms to 1 h.
    #[must_use]
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Records what advances and alters do, for [`history::check`](crate::history::check()) to judge. By default
    /// nothing is recorded.
    #[cfg(feature = "history")]
    #[must_use]
    pub fn record(mut self, recorder: &crate::history::Recorder) -> Self {
        self.recorder = recorder.into();
        self
    }

    /// Where uuids come from. The default is the operating system (S2).
    #[cfg(feature = "testing")]
    #[must_use]
    pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
        self.entropy = entropy;
        self
    }

    /// Creates a sequence. Two conditional writes, and reads that need every replica (S6).
    ///
    /// # Errors
    ///
    /// [`Error::AlreadyExists`]: nothing was changed. [`Error::Unavailable`]: nothing was changed, but a sequence
    /// that was announced and has no row if it says so at the second write; see docs/operations.md.
    pub async fn create<N>(&self, name: N, definition: Definition) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.carry_out(name, |call| async move {
            match call.create(definition).await? {
                (row, true) => Ok(SequenceInfo::new(call.protocol.name().clone(), &row)),
                (_, false) => Err(call.exists()),
            }
        })
        .await
    }

    /// Creates a sequence unless one of the same definition is there. Whether this call created it.
    ///
    /// # Errors
    ///
    /// [`Error::DefinitionMismatch`] if another one is there. Otherwise as [`create`](Self::create).
    pub async fn create_if_missing<N>(&self, name: N, definition: Definition) -> Result<bool, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.carry_out(name, |call| async move {
            let (row, is_new) = call.create(definition).await?;
            if is_new || row.satisfies(&definition) {
                return Ok(is_new);
            }
            let (sequence, found) = (call.protocol.name().clone(), row.definition());
            Err(Error::DefinitionMismatch { sequence, expected: definition, found })
        })
        .await
    }

    /// What the store knows of a sequence, dropped ones included. Two serial reads.
    ///
    /// # Errors
    ///
    /// [`Error::NotFound`], [`Error::NotAdopted`]; [`Error::Stopped`] if it was created and its row is missing or
    /// corrupt. Nothing was changed.
    pub async fn get<N>(&self, name: N) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.carry_out(name, |call| async move { call.info().await }).await
    }

    /// Up to `limit` sequences in the store's own order, from the one after `after` on; all the rest is found by
    /// calling again with the last name of the page. Rows that can't be read are listed with what is wrong.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`], [`Error::Refused`]. Nothing was changed.
    pub async fn list(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Result<SequenceInfo, CorruptSequence>>, Error> {
        let (rng, deadline) = self.begin().await?;
        let list = || self.store.store().list(after, limit, deadline);
        let listed = self.store.retry_read(&rng, deadline, list).await?;
        let info = |Listed { name, row }| match row.and_then(Row::checked) {
            Ok(row) => Ok(SequenceInfo::new(name, &row)),
            Err(problem) => Err(CorruptSequence { name, problem }),
        };
        Ok(listed.into_iter().map(info).collect())
    }

    /// Moves a sequence on, so that every id reserved after it lies beyond the given one. Only ever forward.
    ///
    /// Generators that are opened through the same handle give no lower id any more. Others give what they have
    /// buffered first.
    ///
    /// # Errors
    ///
    /// [`Error::JumpTooFar`] without consent (S12), [`Error::InvalidOption`] beyond the sequence's end,
    /// [`Error::NotFound`], [`Error::Stopped`]: nothing was changed. [`Error::Unknown`]: it may have been moved, now
    /// or later, which is harmless; call again.
    pub async fn advance<N>(&self, name: N, advance: Advance) -> Result<Advanced, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.carry_out(name, |mut call| async move {
            if let Some(definition) = advance.recreate
                && let Some(recreated) = call.recreate(advance, definition).await?
            {
                return Ok(recreated);
            }
            let row = call.existing().await?;
            call.record(&row);
            call.advance(advance).await
        })
        .await
    }

    /// Widens a sequence's bounds; `None` leaves one as it is. The definition after it.
    ///
    /// Restart clients that expect the old definition.
    ///
    /// # Errors
    ///
    /// [`Error::NotWider`], [`Error::InvalidDefinition`], [`Error::NotFound`], [`Error::Stopped`]: nothing was
    /// changed. [`Error::Unknown`]: it may have been widened, now or later; call again.
    pub async fn alter<N>(
        &self,
        name: N,
        min_value: Option<i64>,
        max_value: Option<i64>,
    ) -> Result<Definition, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.carry_out(name, |call| async move { call.alter(min_value, max_value).await }).await
    }

    /// Drops a sequence: it refuses everything from now on. Its row stays, so that no id can come again (S6).
    ///
    /// # Errors
    ///
    /// [`Error::NotFound`], [`Error::Stopped`] (also if it was dropped before): nothing was changed.
    /// [`Error::Unknown`]: it may have been dropped, now or later; call again.
    pub async fn drop<N>(&self, name: N) -> Result<SequenceInfo, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        self.carry_out(name, |call| async move { call.retire().await }).await
    }

    /// Carries out a call about one sequence, to its end even if its caller has gone.
    async fn carry_out<N, T, F>(&self, name: N, work: impl FnOnce(Call) -> F) -> Result<T, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
        T: Send + 'static,
        F: Future<Output = Result<T, Error>> + Send + 'static,
    {
        let name = name.try_into().map_err(Into::into)?;
        let (rng, deadline) = self.begin().await?;
        let protocol = Protocol::new(&self.store, &name, rng, Verify::Always);
        let call = Call { protocol, deadline, recorder: self.recorder.clone() };
        runtime::detached(self.store.location_arc(), deadline, work(call)).await
    }

    async fn begin(&self) -> Result<(ClientRng, Instant), Error> {
        let deadline = deadline(self.timeout)?;
        let rng = ClientRng::draw(self.entropy.clone())?;
        self.store.check(&rng, deadline).await?;
        Ok((rng, deadline))
    }
}

impl fmt::Debug for Catalog {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Catalog").field(&self.store).finish()
    }
}
