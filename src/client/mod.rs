//! [`Client`], the entry point: a connection together with its settings and its background work.

pub(crate) mod background;
mod builder;
pub(crate) mod connect;
pub(crate) mod settings;

use std::fmt;
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures_util::future::join;
use tokio::runtime::Handle;
use tokio::time::Instant;

pub use self::builder::ClientBuilder;
use crate::catalog::Catalog;
use crate::client::background::recover_if_declared;
use crate::error::{Error, StoreError};
use crate::evidence::Declaration;
use crate::protocol::Follower;
use crate::protocol::handle::{StoreHandle, StoreHandleExt as _};
use crate::runtime::{self, ClientRng, Entropy};
use crate::sequence::{
    MIN_LOOKAHEAD, PerKeySequenceBuilder, SequenceBuilder, Supervisor, open_sequence,
};
use crate::values::{InvalidName, SequenceName};

/// How long a shutdown waits for the records of burned IDs to be written.
const FLUSH_TIMEOUT: Duration = Duration::from_secs(2);
/// How many sequences are closed at a time. A store handle queues at most 256 records.
const CLOSE_BATCH: usize = 100;

/// A connection to a store, from which an application opens its sequences. Cheap to clone.
///
/// A client has the settings and the defaults of the `lseq` command, and takes part in the
/// protection that `lseq init` has chosen for the store. In the background, it applies an
/// operator's changes and recovers from lost writes, as `lseq serve` does. That work ends at
/// [`shutdown`](Self::shutdown), or when the client and all of its sequences have been dropped. If
/// it panics, it is restarted, and the sequences are [degraded](crate::State::Degraded) for a
/// minute.
///
/// Create one client for each process. In a process that has inherited a client through `fork`,
/// calls fail with [`Error::Forked`].
///
/// # Examples
///
/// ```no_run
/// # async fn example() -> Result<(), lamport_seq::Error> {
/// let client = lamport_seq::Client::from_env().await?;
/// let orders = client.sequence("orders").await?;
/// println!("{}", orders.next_id().await?);
/// client.shutdown().await;
/// # Ok(())
/// # }
/// ```
///
/// Code without an async runtime uses the blocking methods:
///
/// ```no_run
/// let client = lamport_seq::Client::from_env().connect_blocking()?;
/// let id = client.sequence("orders").open_blocking()?.blocking_next_id()?;
/// let number = client.per_key("invoices").open_blocking()?.blocking_next_id("acme")?;
/// client.blocking_shutdown();
/// # Ok::<_, lamport_seq::Error>(())
/// ```
#[derive(Clone)]
pub struct Client {
    store: StoreHandle,
    /// `None` if a stop is final, and a shutdown closes no sequence.
    supervisor: Option<Arc<Supervisor>>,
    timeout: Duration,
    ahead: Duration,
    /// Whether opening a missing sequence creates it.
    creates: bool,
}

impl Client {
    /// Returns a client with an empty store in memory, for unit tests. It creates each sequence
    /// when that is first opened. Requires the `testing` feature.
    ///
    /// ```
    /// # #[tokio::main(flavor = "current_thread")]
    /// # async fn main() -> Result<(), lamport_seq::Error> {
    /// let orders = lamport_seq::Client::in_memory().sequence("orders").await?;
    /// assert_eq!(orders.next_id().await?, 1);
    /// # Ok(())
    /// # }
    /// ```
    #[cfg(feature = "testing")]
    pub fn in_memory() -> Self {
        // Nothing else can change this store, so the client needs no background work.
        let store = StoreHandle::new(crate::store::memory::MemoryStore::new());
        let supervisor = Some(Supervisor::new(None).0);
        Self { supervisor, creates: true, ..without_background_work(store, runtime::TIMEOUT) }
    }

    /// Returns a builder that opens the sequence `name` when awaited.
    ///
    /// Open each sequence once and clone it, because every call returns a generator with a buffer
    /// of its own. The sequence and its clones continue after a recovery. While an automatic one is
    /// in progress, calls fail with [`Error::Recovering`], which is retryable.
    pub fn sequence<N>(&self, name: N) -> SequenceBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        open_sequence(&self.store, name)
            .timeout(self.timeout)
            .ahead(self.ahead)
            .supervised(self.supervisor.clone(), self.creates)
    }

    /// Like [`sequence`](Self::sequence), but opens a [`PerKeySequence`](crate::PerKeySequence).
    pub fn per_key<N>(&self, name: N) -> PerKeySequenceBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        PerKeySequenceBuilder::new(self.sequence(name))
    }

    /// Returns a catalog, which creates, inspects and changes the store's sequences.
    pub fn catalog(&self) -> Catalog {
        Catalog::new(&self.store).timeout(self.timeout)
    }

    /// Returns the store handle, for [leases](crate::Lease), recoveries and migrations.
    pub fn store(&self) -> &StoreHandle {
        &self.store
    }

    /// Closes all sequences of this client and its clones, ends the background work, and waits up
    /// to 2 seconds for the last records and watermarks to be written.
    ///
    /// Call this after the last request. Without it, IDs are still unique, but `lseq explain`
    /// cannot account for those that were buffered.
    pub async fn shutdown(&self) {
        // The sequences and the queued records of an inherited client belong to the parent process.
        if self.store.creator().is_ancestor() {
            return;
        }

        let end = Instant::now() + FLUSH_TIMEOUT;
        let flush = || self.store.flush_records(end.saturating_duration_since(Instant::now()));

        let sequences = self.supervisor.as_deref().map_or_default(Supervisor::shut_down);
        for batch in sequences.chunks(CLOSE_BATCH) {
            flush().await;
            for sequence in batch {
                let burned = sequence.buffered();
                sequence.close();
                tracing::info!(sequence = %sequence.name(), burned, "burned unused IDs");
            }
        }
        flush().await;
    }

    /// Like [`shutdown`](Self::shutdown), but blocks the current thread.
    pub fn blocking_shutdown(&self) {
        let client = self.clone();
        runtime::block_on(async move { client.shutdown().await });
    }

    /// Checks that this client can take part in the store's protection, and starts the background
    /// work on the current runtime. Reservations run on `runtime`, or else on their caller's.
    pub(crate) async fn start(
        store: StoreHandle,
        timeout: Duration,
        runtime: Option<Handle>,
        entropy: Arc<dyn Entropy>,
    ) -> Result<Self, Error> {
        let rng = ClientRng::draw(entropy.clone())?;
        let deadline = runtime::deadline(timeout)?;
        store.check(&rng, deadline).await?;
        let check = || Box::pin(check_protection(&store, deadline)) as _;
        store.retry_read::<()>(&rng, deadline, check).await?;

        let follower = recover_if_declared(Follower::with_entropy(&store, entropy).await);
        let (supervisor, ended) = Supervisor::new(runtime);
        let work = background_work(follower, Arc::downgrade(&supervisor));
        store.tasks().spawn_until("client", ended, Box::pin(work));

        Ok(Self { supervisor: Some(supervisor), ..without_background_work(store, timeout) })
    }
}

/// Follows the operator's changes, and reopens the sequences that have been recovered.
async fn background_work(follower: Follower, supervisor: Weak<Supervisor>) {
    let store = follower.store.clone();
    let reopen = |_| Supervisor::run(supervisor.clone(), store.clone());
    join(follower.run(), store.tasks().supervise("sequence reopening", reopen)).await;
}

/// Returns a client for a short-lived process, without sending a request. Each operation checks the
/// store by itself, and a sequence that has stopped stays stopped.
pub fn without_background_work(store: StoreHandle, timeout: Duration) -> Client {
    Client { store, supervisor: None, timeout, ahead: MIN_LOOKAHEAD, creates: false }
}

/// Fails if the store needs a watermark store that the client lacks, or nodes that it cannot watch.
async fn check_protection(store: &StoreHandle, deadline: Instant) -> Result<(), StoreError> {
    store.check_independent_store(deadline).await?;
    if matches!(store.declaration(), Declaration::Skip { .. }) {
        store.poll_nodes(deadline).await?;
    }
    Ok(())
}

impl fmt::Debug for Client {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Client").field(&self.store.location()).finish()
    }
}
