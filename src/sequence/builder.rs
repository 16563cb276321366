//! Opening a sequence: every option, with its default and its bounds.

use std::future::{Future, IntoFuture};
use std::ops::RangeInclusive;
use std::pin::Pin;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use tokio::time::Instant;

use super::Sequence;
use super::block_size::{Adaptive, BlockPolicy, Fixed, LEAST_AHEAD, Stock};
use super::generator::{Generator, Policy};
use crate::error::{Error, invalid};
use crate::protocol::{Protocol, Verify};
use crate::recording::MaybeRecorder;
use crate::runtime::{self, ClientRng, Entropy, OsEntropy, TIMEOUT, deadline};
use crate::store::{Row, StoreHandle};
use crate::values::{Definition, InvalidName, SequenceName};

const BLOCK_SIZES: RangeInclusive<u64> = 1..=1 << 30;
const AHEAD: RangeInclusive<Duration> = LEAST_AHEAD..=Duration::from_secs(24 * 3600);

/// Opens a [`Sequence`]; made by [`Sequence::open`]. Await it, or call [`open_blocking`](Self::open_blocking).
#[derive(Clone)]
#[must_use = "nothing is opened until it is awaited"]
pub struct SequenceBuilder {
    store: StoreHandle,
    name: Result<SequenceName, InvalidName>,
    blocks: Blocks,
    prefetch: bool,
    ahead: Duration,
    timeout: Duration,
    verify: Verify,
    max_jump: Option<u64>,
    not_below: Option<i64>,
    expected: Option<Definition>,
    create: bool,
    entropy: Arc<dyn Entropy>,
    tag: Option<[u8; 6]>,
    recorder: MaybeRecorder,
    is_labelled: bool,
}

/// How large blocks are.
#[derive(Clone)]
enum Blocks {
    Default,
    Fixed(u64),
    Between(RangeInclusive<u64>),
    Policy(Arc<dyn BlockPolicy>),
}

impl Sequence {
    /// Starts opening the sequence `name` in `store`; await the builder, or call one of its `open` methods.
    pub fn open<N>(store: &StoreHandle, name: N) -> SequenceBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        SequenceBuilder::new(store.clone(), name.try_into().map_err(Into::into))
    }
}

impl SequenceBuilder {
    fn new(store: StoreHandle, name: Result<SequenceName, InvalidName>) -> Self {
        Self {
            store,
            name,
            blocks: Blocks::Default,
            prefetch: true,
            ahead: LEAST_AHEAD,
            timeout: TIMEOUT,
            verify: Verify::default(),
            max_jump: None,
            not_below: None,
            expected: None,
            create: false,
            entropy: Arc::new(OsEntropy),
            tag: None,
            recorder: MaybeRecorder::default(),
            is_labelled: false,
        }
    }

    /// How many ids every reservation asks for, 1 to 2^30. By default blocks [adapt](Self::block_sizes) to demand.
    ///
    /// A restart burns up to twice as many. A reservation costs a few milliseconds and one row takes a few hundred a
    /// second, so the block is what throughput is made of.
    pub fn block_size(mut self, ids: u64) -> Self {
        self.blocks = Blocks::Fixed(ids);
        self
    }

    /// The smallest and the largest block, between 1 and 2^30 ids. The default is 100 to 2^20.
    ///
    /// Between these a block has the size of what is given in ten seconds, as [`Adaptive`] says. A process that gives
    /// over 100,000 ids a second needs a larger one.
    pub fn block_sizes(mut self, ids: RangeInclusive<u64>) -> Self {
        self.blocks = Blocks::Between(ids);
        self
    }

    /// Decides on the size of every block. The default is [`Adaptive`].
    pub fn block_policy(mut self, policy: impl BlockPolicy) -> Self {
        self.blocks = Blocks::Policy(Arc::new(policy));
        self
    }

    /// Whether the next block is reserved before a caller has to wait for it. The default is `true`.
    ///
    /// Without it, what a restart burns is at most one block.
    pub fn prefetch(mut self, ahead: bool) -> Self {
        self.prefetch = ahead;
        self
    }

    /// For how long ids are kept at hand, so that nobody waits while the store is away: 3 seconds, the default, to 24 hours.
    ///
    /// The next block is reserved as soon as the ids in memory last no longer than this at the pace that was measured, and
    /// lasts as long itself. So a restart burns up to what is taken in twice this time. Blocks stay within
    /// [`block_sizes`](Self::block_sizes): an hour of over 290 ids a second needs larger ones than the default.
    pub fn ahead(mut self, time: Duration) -> Self {
        self.ahead = time;
        self
    }

    /// How long a call may take, 1 ms to 1 h, opening included. The default is 10 seconds.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = timeout;
        self
    }

    /// Whether every reservation is confirmed by a read. The default is [`Verify::Always`]; with the other, ids can
    /// come twice and nobody is told.
    pub fn verify(mut self, verify: Verify) -> Self {
        self.verify = verify;
        self
    }

    /// Consents to jumps of up to `ids` ids at once, which are otherwise refused if they use up over 1,000,000
    /// ids and over a hundredth of what is left (S12). By default there is no consent.
    pub fn max_jump(mut self, ids: u64) -> Self {
        self.max_jump = Some(ids);
        self
    }

    /// Refuses to open a sequence whose row is behind `id`, which the application knows to have been given, for
    /// instance the largest in its data (S5). By default there is no such check.
    pub fn not_below(mut self, id: i64) -> Self {
        self.not_below = Some(id);
        self
    }

    /// Refuses to open a sequence that is defined otherwise (S10). By default any definition is accepted.
    pub fn expect(mut self, definition: Definition) -> Self {
        self.expected = Some(definition);
        self
    }

    /// Creates the sequence if it never existed, and otherwise [`expect`](Self::expect)s this definition. By
    /// default a sequence that does not exist is [`Error::NotFound`].
    ///
    /// A sequence that existed and has lost its row is not created anew: it is a stop (S6).
    pub fn create_if_missing(mut self, definition: Definition) -> Self {
        self.create = true;
        self.expect(definition)
    }

    /// Records what this generator does, for [`history::check`](crate::history::check()) to judge. By default
    /// nothing is recorded. A history is of one store: generators of another have a recorder of their own.
    #[cfg(feature = "history")]
    pub fn record(mut self, recorder: &crate::history::Recorder) -> Self {
        self.recorder = recorder.into();
        self
    }

    /// Labels this generator's metrics with the name of its sequence. By default they have no label, since a name may
    /// say too much, and many names make many series.
    #[cfg(feature = "metrics")]
    pub fn label_metrics(mut self) -> Self {
        self.is_labelled = true;
        self
    }

    /// Where attempt uuids come from. The default is the operating system (S2).
    #[cfg(feature = "testing")]
    pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
        self.entropy = entropy;
        self
    }

    /// The generator's tag, instead of a random one (S2).
    #[cfg(feature = "testing")]
    pub fn tag(mut self, tag: [u8; 6]) -> Self {
        self.tag = Some(tag);
        self
    }

    /// Opens the sequence, blocking this thread; for code without a runtime.
    ///
    /// # Errors
    ///
    /// As awaiting the builder.
    ///
    /// # Panics
    ///
    /// If the operating system has no thread to give.
    pub fn open_blocking(self) -> Result<Sequence, Error> {
        runtime::block_on(self.into_future())
    }

    /// Reads the sequence, creating it if asked to. Reserves nothing yet.
    async fn open(self, deadline: Instant) -> Result<Sequence, Error> {
        let began = self.recorder.now();
        let policy = self.policy()?;
        let name = self.name.clone()?;
        let rng = self.rng()?;
        self.store.check(&rng, deadline).await?;
        let mut protocol = Protocol::new(&self.store, &name, rng, self.verify);
        protocol.watermark.check()?;
        let row = self.find_or_create(&protocol, deadline).await?;
        self.accept(&name, &row)?;
        protocol.record(&self.recorder, &row, began);
        Ok(Sequence { generator: Arc::new(Generator::new(protocol, policy, &row)) })
    }

    fn policy(&self) -> Result<Policy, Error> {
        let Self { prefetch, ahead, timeout, max_jump, is_labelled, .. } = *self;
        if !AHEAD.contains(&ahead) {
            return Err(invalid(format!("{ahead:?} ahead is not between 3 s and 24 h")));
        }
        let blocks = self.blocks.policy(ahead)?;
        Ok(Policy { blocks, prefetch, ahead, timeout, max_jump, is_labelled })
    }

    fn rng(&self) -> Result<ClientRng, Error> {
        match self.tag {
            Some(tag) => Ok(ClientRng::with_tag(tag, self.entropy.clone())),
            None => ClientRng::draw(self.entropy.clone()),
        }
    }

    async fn find_or_create(&self, protocol: &Protocol, deadline: Instant) -> Result<Row, Error> {
        if let Some(row) = protocol.find(deadline).await? {
            return Ok(row);
        }
        if let Some(definition) = self.expected.filter(|_| self.create) {
            // `false` means that another client has just created it, which is as good.
            protocol.create(definition, deadline).await?;
        }
        protocol.find(deadline).await?.ok_or_else(|| protocol.not_found())
    }

    /// Whether the sequence is what the caller expects (S5, S10, S15).
    fn accept(&self, name: &SequenceName, row: &Row) -> Result<(), Error> {
        let (sequence, found) = (name.clone(), row.definition());
        if let Some(expected) = self.expected.filter(|expected| !row.satisfies(expected)) {
            return Err(Error::DefinitionMismatch { sequence, expected, found });
        }
        // S15: a caller that sets a block size expects a buffer, and this sequence has none.
        if found.is_strict() && !matches!(self.blocks, Blocks::Default) {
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

/// One for all generators that set none.
static DEFAULT: LazyLock<Arc<dyn BlockPolicy>> = LazyLock::new(|| Arc::new(Adaptive::default()));

impl Blocks {
    fn policy(&self, ahead: Duration) -> Result<Arc<dyn BlockPolicy>, Error> {
        let check = |sizes: &RangeInclusive<u64>| {
            let (least, most) = (sizes.start(), sizes.end());
            if BLOCK_SIZES.contains(least) && BLOCK_SIZES.contains(most) && least <= most {
                return Ok(());
            }
            let sizes = if least == most { least.to_string() } else { format!("{sizes:?}") };
            let message = format!("block size {sizes} is not between 1 and {}", BLOCK_SIZES.end());
            Err(invalid(message))
        };
        let Adaptive { sizes: usual, lasts } = Adaptive::default();
        let adaptive = |sizes| -> Arc<dyn BlockPolicy> {
            if ahead > lasts {
                Arc::new(Stock { sizes, lasts: ahead })
            } else {
                Arc::new(Adaptive { sizes, lasts })
            }
        };
        match self {
            Self::Default if ahead <= lasts => Ok(DEFAULT.clone()),
            Self::Default => Ok(adaptive(usual)),
            Self::Fixed(ids) => check(&(*ids..=*ids)).map(|()| Arc::new(Fixed(*ids)) as _),
            Self::Between(sizes) => {
                check(sizes)?;
                Ok(adaptive(sizes.clone()))
            }
            Self::Policy(policy) => Ok(policy.clone()),
        }
    }
}

impl IntoFuture for SequenceBuilder {
    type Output = Result<Sequence, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Reads the sequence, creating it if asked to. Two serial reads; creating costs two conditional writes and
    /// two reads that need every replica (S6). Reserves nothing yet.
    ///
    /// Its errors are those of [`Sequence::next_id`], and [`Error::NotFound`], [`Error::NotAdopted`],
    /// [`Error::DefinitionMismatch`], [`Error::Behind`], [`Error::Strict`], [`Error::InvalidOption`],
    /// [`Error::InvalidName`]: nothing was changed.
    ///
    /// Dropping the future leaves nothing half created: opening goes on in a task of its own.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async {
            let (location, deadline) = (self.store.location_arc().clone(), deadline(self.timeout)?);
            runtime::detached(&location, deadline, self.open(deadline)).await
        })
    }
}
