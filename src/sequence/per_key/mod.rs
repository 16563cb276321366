//! [`PerKeySequence`], a bounded cache of strict generators with one for each key.

mod builder;
mod cache;

use std::fmt;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};

use tokio::time::{Instant, timeout_at};

pub use self::builder::{PerKeySequenceBuilder, open_per_key};
use self::cache::Cache;
use super::generator::{Generator, Policy};
use super::supervisor::{prioritize, recovering, reopen_parent};
use super::{Sequence, State, Statistics};
use crate::error::Error;
use crate::protocol::handle::StoreHandle;
use crate::protocol::{Parent, Protocol, escalated};
use crate::recording::MaybeRecorder;
use crate::runtime::{self, GRACE, boxed, lock};
use crate::values::{Definition, Key, SequenceName};

/// A sequence with a separate counter for each key, such as a tenant, a conversation or a day.
///
/// [Create](crate::Catalog::create_per_key) the sequence once; a [`Key`] starts at its first use. A
/// key's numbers are consecutive and ordered across all clients. Nothing is buffered, so only an
/// unknown outcome or an abandoned call leaves a gap.
///
/// Clones are cheap and share one cache, which bounds memory however many keys exist.
///
/// Keys have durable watermarks, like ordinary sequences. A lost write of one key stops the whole
/// sequence for all clients until it is recovered; see `docs/guides/recovery.md`.
///
/// `lseq` keeps a host's watermarks of keys in a SQLite file. If that file exists, a client needs
/// either the crate's `sqlite` feature or a watermark store, or else calls fail with
/// [`Error::Refused`].
///
/// # Examples
///
#[cfg_attr(feature = "testing", doc = "```")]
#[cfg_attr(not(feature = "testing"), doc = "```ignore")]
/// # #[tokio::main(flavor = "current_thread")]
/// # async fn main() -> Result<(), lamport_seq::Error> {
/// let client = lamport_seq::Client::in_memory();
/// let tickets = client.per_key("tickets").await?;
/// assert_eq!(tickets.next_id("acme").await?, 1);
/// assert_eq!(tickets.next_id("acme").await?, 2);
/// assert_eq!(tickets.next_id("globex").await?, 1);
/// # Ok(())
/// # }
/// ```
#[derive(Clone)]
pub struct PerKeySequence(Arc<Inner>);

struct Inner {
    store: StoreHandle,
    name: SequenceName,
    policy: Policy,
    recorder: MaybeRecorder,
    parent: Mutex<Arc<Parent>>,
    cache: Mutex<Cache>,
}

impl PerKeySequence {
    /// The default for [`cache_size`](PerKeySequenceBuilder::cache_size).
    pub const DEFAULT_CACHE_SIZE: usize = 10_000;

    /// Returns the next number for `key`.
    ///
    /// This takes one conditional write and one read, which concurrent callers of the key share,
    /// and one read of the sequence's own row, which all keys share. The key's durable watermarks
    /// are read before the write and raised after it. With a watermark store, one claim replaces
    /// both.
    ///
    /// # Errors
    ///
    /// See [`key`](Self::key) and [`Sequence::next_id`].
    ///
    /// # Cancel safety
    ///
    /// Dropping the future may burn one number. It never causes a duplicate.
    pub async fn next_id(&self, key: &str) -> Result<i64, Error> {
        let began = Instant::now();
        self.key(key).await?.generator.next_strict_id(began).await
    }

    /// Like [`next_id`](Self::next_id), but blocks as [`Sequence::blocking_next_id`] does.
    pub fn blocking_next_id(&self, key: &str) -> Result<i64, Error> {
        let sequence = self.clone();
        let key = key.to_owned();
        runtime::block_on(async move { sequence.next_id(&key).await })
    }

    /// Returns the strict generator of one key, for example to [reserve](Sequence::reserve) a
    /// range.
    ///
    /// Unless the key is cached, this reads its watermarks and its row, and may repair a row that
    /// has lost writes. It reserves nothing. The key stays in memory until the generator is
    /// dropped. A recovery ends that generator, so do not keep it.
    ///
    /// # Errors
    ///
    /// - [`Error::InvalidKey`], or [`Error::NotAKey`] if an ordinary sequence is named `NAME:KEY`.
    /// - [`Error::Stopped`] after a drop or lost writes. Calls succeed again once the sequence is
    ///   recovered.
    /// - [`Error::Unavailable`] or [`Error::Refused`] if the store fails.
    pub async fn key(&self, key: &str) -> Result<Sequence, Error> {
        self.0.store.creator().check()?;

        let key = Key::new(key)?;
        let parent = self.parent();
        if let Some(supervisor) = &self.0.policy.supervisor {
            supervisor.check_open(self.name())?;
        }

        self.cached_key(&parent, &key).await.map_err(|error| {
            prioritize(&self.0.store, self.name(), &error);
            self.classify(&parent, error)
        })
    }

    /// For a client, replaces a stop that is being recovered with a retryable error.
    fn classify(&self, parent: &Arc<Parent>, error: Error) -> Error {
        let Some(stop) = error.stop() else { return error };
        if self.0.policy.supervisor.is_none() {
            return error;
        }

        // A parent that cannot be replaced stays stopped.
        let state = &parent.protocol.state;
        if state.is_superseded() && Arc::ptr_eq(parent, &self.parent()) {
            return error;
        }
        recovering(&self.0.store, state, stop).unwrap_or(error)
    }

    async fn cached_key(&self, parent: &Arc<Parent>, key: &Key) -> Result<Sequence, Error> {
        parent.protocol.state.check()?;
        let slot = lock(&self.0.cache).get(key, |generator| is_current(generator, parent));

        let waited = self.0.store.limit_timeout(self.0.policy.timeout);
        let deadline = Instant::now() + waited;
        // Another process can create the file at any time, so a cached key needs this check too.
        check_key_database(&parent.protocol, deadline).await?;

        let opening =
            slot.generator.get_or_try_init(|| self.open_key(parent, key, slot.floor, deadline));
        // S13: the caller that is opening this key may no longer be polled.
        let Ok(generator) = timeout_at(deadline + GRACE, opening).await else {
            return Err(Error::TimedOut { sequence: self.name().clone(), waited, source: None });
        };
        Ok(Sequence { generator: generator?.clone() })
    }

    /// Returns the sequence's name.
    pub fn name(&self) -> &SequenceName {
        &self.0.name
    }

    /// Returns the definition that every key follows, as of the last read.
    pub fn definition(&self) -> Definition {
        self.parent().definition()
    }

    /// Returns the sequence's health, for use in readiness probes. Performs no I/O.
    pub fn state(&self) -> State {
        if self.0.store.creator().is_ancestor() {
            return State::Closed;
        }

        let parent = self.parent();
        if let Err(cause) = parent.protocol.state.check() {
            let is_recovering = self.classify(&parent, cause.clone().into()).is_retryable();
            return if is_recovering { State::Recovering } else { State::Stopped { cause } };
        }
        match parent.protocol.degradation() {
            Some((since, cause)) => State::Degraded { since: since.into_std(), cause },
            None => State::Ready,
        }
    }

    /// Returns the totals of all keys, including evicted ones. Performs no I/O.
    pub fn statistics(&self) -> Statistics {
        lock(&self.0.cache).statistics()
    }

    /// Returns the number of keys in memory.
    pub fn cached_keys(&self) -> usize {
        lock(&self.0.cache).len()
    }

    /// Returns the parent, replacing a stopped one that a follower has found recovered (S20).
    fn parent(&self) -> Arc<Parent> {
        let mut parent = lock(&self.0.parent);
        if let Some(recovered) = reopen_parent(&self.0.store, &parent) {
            *parent = recovered;
        }
        parent.clone()
    }

    #[boxed]
    async fn open_key(
        &self,
        parent: &Arc<Parent>,
        key: &Key,
        floor: Option<i64>,
        deadline: Instant,
    ) -> Result<Arc<Generator>, Error> {
        let began = self.0.recorder.now();
        let mut protocol = Protocol::for_key(parent, key)?;
        let row = protocol.open_key(deadline).await?;
        protocol.start_history(&self.0.recorder, &row, began);

        let generator = Generator::new(protocol, self.0.policy.clone(), &row);
        // S23: a recovery may have missed numbers that this client remembers.
        if let Some(floor) = floor {
            generator.observe(floor.into(), began)?;
        }
        Ok(Arc::new(generator))
    }
}

/// Fails if this build would have to ignore evidence of lost writes, because it lacks SQLite.
async fn check_key_database(parent: &Protocol, deadline: Instant) -> Result<(), Error> {
    if cfg!(feature = "sqlite") {
        return Ok(());
    }

    let Protocol { handle, rng, .. } = parent;
    let check = || Box::pin(handle.locations().check_no_key_database(deadline)) as _;
    handle.retry_read::<()>(rng, deadline, check).await
}

/// Returns `false` if a cached generator must be replaced: it predates a recovery, was closed, or
/// failed because of a row that must be read again.
fn is_current(generator: &Generator, parent: &Arc<Parent>) -> bool {
    let Protocol { parent: own, state, is_name_taken, .. } = &generator.protocol;
    own.as_ref().is_some_and(|own| Arc::ptr_eq(own, parent))
        && !generator.is_closed()
        && !is_name_taken.load(Ordering::Relaxed)
        && state.check().err().is_none_or(|stop| escalated(&stop).is_some())
}

impl fmt::Debug for PerKeySequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PerKeySequence").field("name", self.name()).finish_non_exhaustive()
    }
}
