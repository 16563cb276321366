//! Acquiring a lease: every option, with its default and its bounds.

use std::fmt;
use std::future::IntoFuture;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use super::acquire::Patience;
use super::contender::Contender;
use super::{Lease, timing};
use crate::error::{Error, invalid};
use crate::runtime::{ClientRng, Entropy, OsEntropy, end_of, process};
use crate::store::StoreHandle;
use crate::values::{InvalidName, SequenceName};

/// How a lease is wanted.
#[derive(Clone)]
pub(super) struct Options {
    pub(super) store: StoreHandle,
    pub(super) ttl: Duration,
    pub(super) wait: Wait,
    pub(super) holder: Option<String>,
    pub(super) entropy: Arc<dyn Entropy>,
}

#[derive(Clone, Copy)]
pub(super) enum Wait {
    Endless,
    For(Duration),
    UnlessAlive,
}

/// The longest text that says who holds a lease, in bytes.
const MAX_HOLDER: usize = 255;

impl Options {
    pub(super) fn new(store: &StoreHandle) -> Self {
        Self {
            store: store.clone(),
            ttl: timing::TTL,
            wait: Wait::Endless,
            holder: None,
            entropy: Arc::new(OsEntropy),
        }
    }

    /// Checks the options, and then the store.
    pub(super) async fn contender(self) -> Result<(Contender, Patience), Error> {
        let Self { store, ttl, wait, holder, entropy } = self;
        if !timing::TTLS.contains(&ttl) {
            return Err(invalid(format!("TTL {ttl:?} is not between 3 s and 10 min")));
        }
        let holder = holder.unwrap_or_else(this_process);
        if holder.len() > MAX_HOLDER || holder.chars().any(char::is_control) {
            let what = "holder description exceeds 255 bytes or contains control characters";
            return Err(invalid(what));
        }
        let patience = match wait {
            Wait::Endless => Patience::Endless,
            Wait::UnlessAlive => Patience::UnlessAlive,
            Wait::For(time) => Patience::Until(end_of(time)?),
        };
        let rng = ClientRng::draw(entropy)?;
        while let Err(error) = store.check(&rng, patience.deadline()).await {
            if !patience.outlasts(&error) {
                return Err(error);
            }
        }
        let ttl_ms = u32::try_from(ttl.as_millis()).unwrap_or(u32::MAX);
        let goes_by_clock = false;
        Ok((Contender { store, rng, ttl_ms, holder, goes_by_clock }, patience))
    }
}

/// Who this is, for people.
fn this_process() -> String {
    format!("{}, process {}", process::host(), std::process::id())
}

/// The options that a lease has wherever it is acquired.
macro_rules! options {
    () => {
        /// For how long a renewal holds the lease, 3 s to 10 min. The default is 30 s.
        ///
        /// So long a crash of the holder blocks the others. It says nothing of how long the work takes: the lease is
        /// renewed every third of it.
        pub fn ttl(mut self, ttl: Duration) -> Self {
            self.options.ttl = ttl;
            self
        }

        /// Waits up to `time` if another client holds the lease, and then fails with [`Error::Held`]. The default is to
        /// wait until the future is dropped.
        pub fn wait(mut self, time: Duration) -> Self {
            self.options.wait = Wait::For(time);
            self
        }

        /// Fails with [`Error::Held`] if another client holds the lease and lives.
        ///
        /// A holder that has crashed is not seen at once. If its last renewal is older than half its ttl, this waits for a
        /// sign of life: up to a ttl and a tenth. Then the lease is this client's.
        pub fn no_wait(mut self) -> Self {
            self.options.wait = Wait::UnlessAlive;
            self
        }

        /// Who this is, for people: up to 255 bytes. The default names this host and this process.
        pub fn holder(mut self, holder: impl Into<String>) -> Self {
            self.options.holder = Some(holder.into());
            self
        }

        /// Where uuids and jitter come from. The default is the operating system (S2).
        #[cfg(feature = "testing")]
        pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
            self.options.entropy = entropy;
            self
        }
    };
}
pub(super) use options;

/// Acquires a [`Lease`]; made by [`Lease::acquire`]. Await it.
#[derive(Clone)]
#[must_use = "nothing is acquired until it is awaited"]
pub struct LeaseBuilder {
    options: Options,
    name: Result<SequenceName, InvalidName>,
}

impl Lease {
    /// Starts acquiring the lease `name` in `store`; await the builder. Names obey the rules of [`SequenceName`]. A lease
    /// and a sequence of one name have nothing to do with each other.
    pub fn acquire<N>(store: &StoreHandle, name: N) -> LeaseBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        LeaseBuilder { options: Options::new(store), name: name.try_into().map_err(Into::into) }
    }
}

impl LeaseBuilder {
    options!();

    async fn acquire(self) -> Result<Lease, Error> {
        let name = self.name?;
        name.check_new()?;
        let (contender, patience) = self.options.contender().await?;
        Ok(contender.acquire(vec![name], patience).await?.1)
    }
}

impl IntoFuture for LeaseBuilder {
    type Output = Result<Lease, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Acquires the lease.
    ///
    /// Its errors are [`Error::Held`], and [`Error::Unavailable`] if the store does not answer within 10 s or the wait:
    /// nothing was changed. [`Error::LeaseUnknown`]: nobody may hold the lease for a ttl. [`Error::Refused`]: above all,
    /// there is no table for leases yet; `lseq init` makes it.
    ///
    /// Dropping the future gives up. A lease that is on its way is released when it comes.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.acquire())
    }
}

impl fmt::Debug for LeaseBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LeaseBuilder")
            .field("store", &self.options.store)
            .field("name", &self.name)
            .field("ttl", &self.options.ttl)
            .finish_non_exhaustive()
    }
}
