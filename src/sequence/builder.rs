//! Options for opening a sequence.

use std::future::{Future, IntoFuture};
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use futures_util::TryFutureExt as _;
use tokio::time::Instant;

use super::Sequence;
use super::block_size::{Adaptive, BlockPolicy, Fixed, LookaheadPolicy, MAX_BLOCK_TIME};
use super::demand::MIN_LOOKAHEAD;
use super::generator::{Generator, Policy};
use super::outage_buffer::OutageBuffer;
use super::supervisor::{Successor, Supervisor, prioritize, recovering};
use crate::catalog::columns::NewSequence;
use crate::catalog::creation::Creation;
use crate::catalog::{Catalog, admission, columns, protection};
use crate::error::{Error, invalid};
use crate::protocol::Protocol;
use crate::protocol::handle::StoreHandle;
use crate::protocol::headroom::Need;
use crate::recording::MaybeRecorder;
use crate::runtime::{self, ClientRng, Entropy, OsEntropy, TIMEOUT, boxed, deadline};
use crate::store::Row;
use crate::values::{Definition, InvalidName, SequenceName};

const BLOCK_SIZES: RangeInclusive<u64> = 1..=1 << 30;
const LOOKAHEAD_RANGE: RangeInclusive<Duration> = MIN_LOOKAHEAD..=Duration::from_hours(24);

/// A builder that opens a [`Sequence`] when awaited. Created by
/// [`Client::sequence`](crate::Client::sequence).
///
/// Outside an async runtime, use [`open_blocking`](Self::open_blocking).
#[derive(Clone)]
#[must_use = "nothing is opened until it is awaited"]
pub struct SequenceBuilder {
    pub(super) store: StoreHandle,
    name: Result<SequenceName, InvalidName>,
    blocks: BlockSizing,
    prefetch: bool,
    ahead: Duration,
    timeout: Duration,
    max_jump: Option<u64>,
    not_below: Option<i64>,
    expected: Option<Definition>,
    /// Whether a missing sequence is created, by default with the default definition.
    pub(super) create: bool,
    /// The expected definition, as far as the columns of a new sequence can hold its IDs.
    limited: Option<Definition>,
    entropy: Arc<dyn Entropy>,
    tag: Option<[u8; 6]>,
    pub(super) recorder: MaybeRecorder,
    is_labeled: bool,
    pub(super) supervisor: Option<Arc<Supervisor>>,
}

#[derive(Clone)]
enum BlockSizing {
    Default,
    Fixed(u64),
    Between(RangeInclusive<u64>),
    Policy(Arc<dyn BlockPolicy>),
}

/// Returns a builder for a sequence that belongs to no client, and so does not continue after a
/// recovery.
pub fn open_sequence<N>(store: &StoreHandle, name: N) -> SequenceBuilder
where
    N: TryInto<SequenceName, Error: Into<InvalidName>>,
{
    SequenceBuilder::new(store.clone(), name.try_into().map_err(Into::into))
}

impl SequenceBuilder {
    fn new(store: StoreHandle, name: Result<SequenceName, InvalidName>) -> Self {
        Self {
            store,
            name,
            blocks: BlockSizing::Default,
            prefetch: true,
            ahead: MIN_LOOKAHEAD,
            timeout: TIMEOUT,
            max_jump: None,
            not_below: None,
            expected: None,
            create: false,
            limited: None,
            entropy: Arc::new(OsEntropy),
            tag: None,
            recorder: MaybeRecorder::default(),
            is_labeled: false,
            supervisor: None,
        }
    }

    /// Makes the sequence belong to a client, which `creates` missing sequences or not.
    pub(crate) fn supervised(self, supervisor: Option<Arc<Supervisor>>, creates: bool) -> Self {
        Self { supervisor, create: creates, ..self }
    }

    /// Runs `open`. For a client, replaces a stop that is being recovered with a retryable error.
    pub(super) async fn classified<T>(
        &self,
        open: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        self.store.creator().check()?;
        let began = Instant::now();
        let open = open.map_err(|error| error.after(began.elapsed()));

        let (Some(supervisor), Ok(name)) = (&self.supervisor, &self.name) else {
            return open.await;
        };
        supervisor.check_open(name)?;

        let (state, _) = self.store.track(name);
        open.await.map_err(|error| {
            prioritize(&self.store, name, &error);
            error.stop().and_then(|stop| recovering(&self.store, &state, stop)).unwrap_or(error)
        })
    }

    /// Sets a fixed block size, from 1 to 2^30 IDs. By default, blocks [adapt](Self::block_sizes)
    /// to demand.
    ///
    /// A row supports a limited rate of reservations, so the block size determines throughput. A
    /// restart burns up to two blocks.
    pub fn block_size(mut self, ids: u64) -> Self {
        self.blocks = BlockSizing::Fixed(ids);
        self
    }

    /// Sets the minimum and maximum block size, from 1 to 2^30 IDs. By default, the minimum is
    /// 100, and demand alone limits the size.
    ///
    /// Within these limits, [`Adaptive`] sizes each block to last ten seconds.
    ///
    /// In a store that skips ahead after a crash, a block takes only a share of the IDs below the
    /// sequence's ceiling. It can then be smaller than the default minimum, but not than one that
    /// you set.
    pub fn block_sizes(mut self, ids: RangeInclusive<u64>) -> Self {
        self.blocks = BlockSizing::Between(ids);
        self
    }

    /// Sets a custom block sizing policy. Defaults to [`Adaptive`].
    pub fn block_policy(mut self, policy: impl BlockPolicy) -> Self {
        self.blocks = BlockSizing::Policy(Arc::new(policy));
        self
    }

    /// Sets whether to reserve the next block before the buffer runs out. Defaults to `true`.
    ///
    /// Without prefetching, a restart burns at most one block.
    pub fn prefetch(mut self, ahead: bool) -> Self {
        self.prefetch = ahead;
        self
    }

    /// Sets how long buffered IDs should last during a store outage, from 3 seconds (the default)
    /// to 24 hours.
    ///
    /// Choose the longest outage that the application must survive, including database maintenance.
    /// An hour suits production. A strict sequence buffers nothing, whatever this setting.
    ///
    /// # Size of the buffer
    ///
    /// Up to a minute, the generator prefetches as it is used. A short burst then leaves at most
    /// four times its size buffered, plus one minimum block.
    ///
    /// Above a minute, the generator fills its buffer in the background from the moment it is
    /// opened, unless it has a fixed or custom block size, or does not prefetch.
    ///
    /// | Sequence | Its buffer |
    /// |---|---|
    /// | In use | Enough for `time` at this generator's rate in the last minute |
    /// | Slow or unused | At least one ID for each second of `time` |
    /// | Busy in another process, or before a restart | Enough for that load for about `time / 4` |
    /// | With [`block_sizes`](Self::block_sizes) | From the minimum to twice the maximum |
    /// | With few IDs left | At most 1/1024 of the remaining IDs |
    ///
    /// So that restarts cannot use a sequence up, the buffer is also limited to 1% of the remaining
    /// IDs for each day that the generator has been open. For a 32-bit sequence, that limit rises
    /// by about 15,000 IDs per minute.
    ///
    /// [`Statistics::reserve_time`](crate::Statistics::reserve_time) shows how long the buffer
    /// lasts. If it stays shorter than `time` for ten minutes, the generator logs a warning.
    ///
    /// # Costs
    ///
    /// The buffer holds ranges, so it needs little memory, but a restart burns its IDs. It is
    /// filled to one and a half times the size that is needed. With one hour, a restart therefore
    /// burns up to 540,000 IDs at 100 IDs per second, or 5,400 IDs of an unused sequence. The IDs
    /// that two processes issue at the same moment can differ by as much.
    pub fn ahead(mut self, time: Duration) -> Self {
        self.ahead = time;
        self
    }

    /// Sets the timeout of each call, including opening, from 1 ms to 1 hour. Defaults to 10
    /// seconds.
    ///
    /// Once a [`Client`](crate::Client) has found a database down for this long, calls that find no
    /// buffered ID wait only half a second.
    ///
    /// In a store that skips ahead after a crash, the time that a call waits for the cluster's
    /// disks does not count. Nor does the time until the cluster regards a dead replica as down.
    /// Such a wait takes about 20 seconds with Cassandra's default settings, and a call gets time
    /// for at most three.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Allows a single call to consume up to `ids` IDs.
    ///
    /// By default, a call fails with [`Error::JumpTooFar`] if it would consume more than both
    /// 1,000,000 IDs and 1% of those remaining.
    pub fn max_jump(mut self, ids: u64) -> Self {
        self.max_jump = Some(ids);
        self
    }

    /// Makes opening fail with [`Error::Behind`] if the stored value is behind `id`.
    ///
    /// Pass an ID that is known to have been issued, such as the largest in your data.
    pub fn not_below(mut self, id: i64) -> Self {
        self.not_below = Some(id);
        self
    }

    /// Makes opening fail with [`Error::DefinitionMismatch`] unless the sequence has this
    /// definition. By default, any definition is accepted.
    pub fn expect(mut self, definition: Definition) -> Self {
        self.expected = Some(definition);
        self
    }

    /// Creates the sequence if it never existed, and otherwise [expects](Self::expect) this
    /// definition. By default, opening a missing sequence fails with [`Error::NotFound`].
    ///
    /// A sequence that lost its row is never recreated: opening fails with [`Error::Stopped`].
    /// Like [`Catalog::create`], a creation first reads the application's tables, and may
    /// fail with [`Error::IdInUse`].
    pub fn create_if_missing(mut self, definition: Definition) -> Self {
        self.create = true;
        self.expect(definition)
    }

    /// Records this generator's operations for `lseq check`. Off by
    /// default. Use a separate recorder for each store.
    #[cfg(feature = "__history")]
    pub fn record(mut self, recorder: &crate::history::Recorder) -> Self {
        self.recorder = recorder.into();
        self
    }

    /// Labels this generator's metrics with the sequence name. Off by default, because names can be
    /// sensitive and have high cardinality.
    #[cfg(feature = "metrics")]
    pub fn label_metrics(mut self) -> Self {
        self.is_labeled = true;
        self
    }

    /// Sets the source of attempt UUIDs. Defaults to the operating system.
    #[cfg(feature = "__simulation")]
    pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
        self.entropy = entropy;
        self
    }

    /// Sets the tag that prefixes this generator's attempt UUIDs. Random by default.
    #[cfg(feature = "__simulation")]
    pub fn tag(mut self, tag: [u8; 6]) -> Self {
        self.tag = Some(tag);
        self
    }

    /// Opens the sequence, blocking the current thread. Does not need an async runtime.
    ///
    /// # Errors
    ///
    /// See [`into_future`](IntoFuture::into_future).
    ///
    /// # Panics
    ///
    /// Panics if the library's background thread cannot be started.
    pub fn open_blocking(self) -> Result<Sequence, Error> {
        runtime::block_on(self.into_future())
    }

    async fn open(&self) -> Result<Sequence, Error> {
        let (Ok(name), Some(definition)) = (&self.name, self.expected) else {
            return self.try_open().await;
        };
        if !columns::needs_check(&self.store, name, definition) {
            return self.try_open().await;
        }

        // Reading the columns can outlast the timeout, so it happens between two attempts.
        let catalog = self.catalog();
        let mut opened = Self { create: false, ..self.clone() }.try_open().await;
        if self.create && matches!(opened, Err(Error::NotFound { .. })) {
            let creation = Creation { definition, is_per_key: false, may_exist: true };
            let limited = Some(creation.check_columns(&catalog, name).await?);
            opened = Self { limited, ..self.clone() }.try_open().await;
        }

        // The columns may have limited the sequence at its creation.
        if let Err(Error::DefinitionMismatch { found, .. }) = opened
            && found == columns::limit(&catalog, &NewSequence::new(name, definition, false)).await?
        {
            return Self { limited: Some(found), ..self.clone() }.try_open().await;
        }
        opened
    }

    pub(super) fn catalog(&self) -> Catalog {
        Catalog { entropy: self.entropy.clone(), ..Catalog::new(&self.store) }.timeout(self.timeout)
    }

    #[boxed]
    async fn try_open(&self) -> Result<Sequence, Error> {
        let deadline = deadline(self.timeout)?;

        let catalog = self.catalog();
        protection::check_declared(&catalog).await?;

        // Until a skip is done, the row may be behind its watermarks (S25).
        let admission = admission::enter_for(&catalog, self.name.as_ref().ok()).await?;

        let deadline = deadline + admission.delay();
        let location = self.store.location_arc();
        let generator = runtime::detached(location, deadline, self.clone().start(deadline)).await?;

        // A new sequence has no ceiling yet, for which its first call would have to wait (S33).
        let row = generator.known_row();
        if self.create && row.timestamp.value == row.definition().initial_value() {
            let wait = admission.await_room(generator.protocol.name(), Need::default());
            wait.await.map_err(Error::after_change)?;
        }

        if let Some(supervisor) = &self.supervisor {
            supervisor.add(&generator)?;
        }
        generator.keep_outage_buffer();
        Ok(Sequence { generator })
    }

    async fn start(self, deadline: Instant) -> Result<Arc<Generator>, Error> {
        let began = self.recorder.now();
        let policy = self.policy()?;
        let mut protocol = self.protocol(deadline).await?;
        protocol.state.check()?;

        let row = protocol.start_with(self.find_or_create(&protocol, deadline), deadline).await?;
        self.check_expectations(protocol.name(), &row)?;
        protocol.start_history(&self.recorder, &row, began);

        let mut generator = Generator::new(protocol, policy, &row);
        if !generator.is_strict()
            && let Some(sizes) = self.outage_buffer_sizes()
        {
            generator.outage_buffer = Some(Box::new(OutageBuffer::new(self.ahead, sizes)));
        }
        if self.supervisor.is_some() {
            generator.successor = Some(Box::new(Successor::new(Self { create: false, ..self })));
        }
        Ok(Arc::new(generator))
    }

    /// Validates the name and the store, and returns a protocol for them.
    pub(super) async fn protocol(&self, deadline: Instant) -> Result<Protocol, Error> {
        let name = self.name.clone()?;
        let rng = self.rng()?;
        self.store.check(&rng, deadline).await?;
        Ok(Protocol::new(&self.store, &name, rng))
    }

    pub(super) fn policy(&self) -> Result<Policy, Error> {
        let Self { prefetch, ahead, timeout, max_jump, is_labeled, .. } = *self;
        check_ahead(ahead)?;

        // The background task covers the rest of a long lookahead.
        let ahead = if self.outage_buffer_sizes().is_some() { MAX_BLOCK_TIME } else { ahead };
        let blocks = self.blocks.policy(ahead)?;
        let supervisor = self.supervisor.clone();

        Ok(Policy {
            blocks,
            min_block: self.blocks.limits().map(|sizes| *sizes.start()),
            prefetch,
            ahead,
            timeout,
            max_jump,
            is_labeled,
            supervisor,
        })
    }

    /// Returns the block sizes of the outage buffer, if the options ask for one.
    fn outage_buffer_sizes(&self) -> Option<RangeInclusive<u64>> {
        self.blocks.limits().filter(|_| self.prefetch && self.ahead > MAX_BLOCK_TIME)
    }

    fn rng(&self) -> Result<ClientRng, Error> {
        match self.tag {
            Some(tag) => Ok(ClientRng::with_tag(tag, self.entropy.clone())),
            None => ClientRng::draw(self.entropy.clone()),
        }
    }

    async fn find_or_create(&self, protocol: &Protocol, deadline: Instant) -> Result<Row, Error> {
        if let Some(row) = protocol.find_checked(deadline).await? {
            return Ok(row);
        }
        if self.create {
            let definition = self.limited.or(self.expected).unwrap_or_default();
            // It does not matter whether this client or a concurrent one creates the sequence.
            protocol.create(protocol.new_row(definition)?, deadline).await?;
        }
        protocol.find_checked(deadline).await?.ok_or_else(|| protocol.not_found())
    }

    /// Checks the row against the caller's expectations (S5, S10, S15).
    fn check_expectations(&self, name: &SequenceName, row: &Row) -> Result<(), Error> {
        let sequence = name.clone();
        let found = row.definition();
        if row.is_per_key() {
            return Err(Error::KeyRequired { sequence });
        }
        if let Some(expected) = self.expected
            && !row.satisfies(&expected)
            && self.limited != Some(found)
        {
            return Err(Error::DefinitionMismatch { sequence, expected, found });
        }

        // S15: a caller that sets a block size expects a buffer, and this sequence has none.
        if found.is_strict() && !matches!(self.blocks, BlockSizing::Default) {
            return Err(Error::Strict { sequence });
        }

        let value = row.timestamp.value;
        match self.not_below {
            Some(id) if found.is_beyond(id, value) => {
                Err(Error::Behind { sequence, value, not_below: id })
            }
            _ => Ok(()),
        }
    }
}

pub(crate) fn check_ahead(ahead: Duration) -> Result<(), Error> {
    if LOOKAHEAD_RANGE.contains(&ahead) {
        return Ok(());
    }
    Err(invalid(format!("lookahead {ahead:?} is not between 3 s and 24 h")))
}

fn check_block_sizes(sizes: &RangeInclusive<u64>) -> Result<(), Error> {
    let min = sizes.start();
    let max = sizes.end();
    if BLOCK_SIZES.contains(min) && BLOCK_SIZES.contains(max) && min <= max {
        return Ok(());
    }

    let sizes = if min == max { min.to_string() } else { format!("{sizes:?}") };
    Err(invalid(format!("block size {sizes} is not between 1 and {}", BLOCK_SIZES.end())))
}

/// The default policy, shared to save an allocation per generator.
static DEFAULT_POLICY: LazyLock<Arc<dyn BlockPolicy>> =
    LazyLock::new(|| Arc::new(Adaptive::default()));

impl BlockSizing {
    /// Returns the sizes that the application allows, unless it chooses each size itself.
    fn limits(&self) -> Option<RangeInclusive<u64>> {
        match self {
            Self::Default => Some(BLOCK_SIZES),
            Self::Between(sizes) => Some(sizes.clone()),
            Self::Fixed(_) | Self::Policy(_) => None,
        }
    }

    fn policy(&self, ahead: Duration) -> Result<Arc<dyn BlockPolicy>, Error> {
        let Adaptive { sizes: default_sizes, lasts } = Adaptive::default();
        let adaptive = |sizes| -> Arc<dyn BlockPolicy> {
            let policy = Adaptive { sizes, lasts: lasts.max(ahead) };
            if ahead > lasts { Arc::new(LookaheadPolicy(policy)) } else { Arc::new(policy) }
        };
        match self {
            Self::Default if ahead <= lasts => Ok(DEFAULT_POLICY.clone()),
            Self::Default => Ok(adaptive(default_sizes)),
            Self::Fixed(ids) => {
                check_block_sizes(&(*ids..=*ids))?;
                Ok(Arc::new(Fixed(*ids)))
            }
            Self::Between(sizes) => {
                check_block_sizes(sizes)?;
                Ok(adaptive(sizes.clone()))
            }
            Self::Policy(policy) => Ok(policy.clone()),
        }
    }
}

impl IntoFuture for SequenceBuilder {
    type Output = Result<Sequence, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Opens the sequence, creating it if requested. This does not wait for any IDs.
    ///
    /// Opening takes two quorum reads, and reads the durable watermarks. Creating adds two
    /// conditional writes and two reads that need every replica, and raises the watermarks.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidName`] or [`Error::InvalidOption`] for invalid arguments.
    /// - [`Error::NotFound`], [`Error::NotAdopted`] or [`Error::Stopped`] if the sequence is
    ///   unusable.
    /// - [`Error::KeyRequired`] or [`Error::IsKey`] if the name belongs to a
    ///   [`PerKeySequence`](crate::PerKeySequence).
    /// - [`Error::DefinitionMismatch`], [`Error::Behind`] or [`Error::Strict`] if it conflicts with
    ///   the options.
    /// - [`Error::Unavailable`], [`Error::Refused`] or [`Error::Unknown`] if the store fails.
    ///
    /// # Cancel safety
    ///
    /// Opening runs in its own task, so dropping the future never leaves a sequence half created.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.classified(self.open()).await })
    }
}
