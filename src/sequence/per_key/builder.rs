//! Options for opening a per-key sequence.

use std::future::{Future, IntoFuture};
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use super::cache::Cache;
use super::{Inner, PerKeySequence, check_key_database};
use crate::catalog::protection;
use crate::error::{Error, invalid};
use crate::protocol::Parent;
use crate::protocol::handle::StoreHandle;
use crate::runtime::{self, deadline};
use crate::sequence::{SequenceBuilder, open_sequence};
use crate::values::{Definition, InvalidName, SequenceName};

/// A builder that opens a [`PerKeySequence`] when awaited. Created by
/// [`Client::per_key`](crate::Client::per_key).
#[derive(Clone)]
#[must_use = "nothing is opened until it is awaited"]
pub struct PerKeySequenceBuilder {
    options: SequenceBuilder,
    cache_size: usize,
}

/// Like [`open_sequence`], for a per-key sequence.
pub fn open_per_key<N>(store: &StoreHandle, name: N) -> PerKeySequenceBuilder
where
    N: TryInto<SequenceName, Error: Into<InvalidName>>,
{
    PerKeySequenceBuilder::new(open_sequence(store, name))
}

impl PerKeySequenceBuilder {
    pub(crate) fn new(options: SequenceBuilder) -> Self {
        Self { options, cache_size: PerKeySequence::DEFAULT_CACHE_SIZE }
    }

    /// Sets how many keys stay in memory, at least 1. Keys in use are kept even beyond this limit.
    ///
    /// A cached key saves one serial read.
    pub fn cache_size(self, keys: usize) -> Self {
        Self { cache_size: keys, ..self }
    }

    /// Sets the timeout of each call. See [`SequenceBuilder::timeout`].
    pub fn timeout(self, timeout: Duration) -> Self {
        Self { options: self.options.timeout(timeout), ..self }
    }

    /// Allows a single call to consume up to `ids` numbers. See [`SequenceBuilder::max_jump`].
    pub fn max_jump(self, ids: u64) -> Self {
        Self { options: self.options.max_jump(ids), ..self }
    }

    /// Records each key as a strict sequence named `NAME:KEY`. See [`SequenceBuilder::record`].
    #[cfg(feature = "__history")]
    pub fn record(self, recorder: &crate::history::Recorder) -> Self {
        Self { options: self.options.record(recorder), ..self }
    }

    /// Labels metrics with the sequence name. Keys never appear in metrics.
    #[cfg(feature = "metrics")]
    pub fn label_metrics(self) -> Self {
        Self { options: self.options.label_metrics(), ..self }
    }

    /// Sets the source of attempt UUIDs. Defaults to the operating system.
    #[cfg(feature = "__simulation")]
    pub fn entropy(self, entropy: Arc<dyn runtime::Entropy>) -> Self {
        Self { options: self.options.entropy(entropy), ..self }
    }

    /// Opens the sequence, blocking the current thread. Does not need an async runtime.
    pub fn open_blocking(self) -> Result<PerKeySequence, Error> {
        runtime::block_on(self.into_future())
    }

    /// Validates the options, creates the sequence if that was requested, and opens its parent row,
    /// which holds the definition. Each key is opened when it is first used.
    async fn open(&self) -> Result<PerKeySequence, Error> {
        let options = &self.options;
        let cache_size = self.cache_size;
        if cache_size == 0 {
            return Err(invalid("the key cache must hold at least 1 key"));
        }

        let policy = options.policy()?;
        let deadline = deadline(policy.timeout)?;
        let protocol = options.protocol(deadline).await?;
        let catalog = options.catalog();
        protection::check_declared(&catalog).await?;
        check_key_database(&protocol, deadline).await?;

        if options.create {
            match catalog.create_per_key(protocol.name(), Definition::default()).await {
                Ok(_) | Err(Error::AlreadyExists { .. }) => {}
                Err(error) => return Err(error),
            }
        }

        let opening = Parent::open(protocol, deadline);
        let parent = runtime::detached(options.store.location_arc(), deadline, opening).await?;

        Ok(PerKeySequence(Arc::new(Inner {
            store: options.store.clone(),
            name: parent.protocol.name().clone(),
            policy,
            recorder: options.recorder.clone(),
            parent: Mutex::new(Arc::new(parent)),
            cache: Mutex::new(Cache::new(cache_size)),
        })))
    }
}

impl IntoFuture for PerKeySequenceBuilder {
    type Output = Result<PerKeySequence, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Opens the sequence with two serial reads, and reads its durable watermarks.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidName`] or [`Error::InvalidOption`] for invalid arguments.
    /// - [`Error::NotFound`], [`Error::NotPerKey`] or [`Error::Stopped`] if it is unusable.
    /// - [`Error::Unavailable`] or [`Error::Refused`] if the store fails.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(async move { self.options.classified(self.open()).await })
    }
}
