//! Options for acquiring a lease.
//!
//! They yield a `Contender`, and a `WaitPolicy` that says how long it keeps trying.

use std::fmt;
use std::future::IntoFuture;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use super::acquire::WaitPolicy;
use super::contender::Contender;
use super::{Lease, timing};
use crate::error::{Error, invalid};
use crate::protocol::handle::StoreHandle;
use crate::runtime::{ClientRng, Entropy, OsEntropy, end_of, process};
use crate::values::{InvalidName, SequenceName};

/// The options shared by the lease and worker ID builders.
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
    Forever,
    For(Duration),
    UnlessAlive,
}

/// The maximum length of a holder description, in bytes.
const MAX_HOLDER_BYTES: usize = 255;

impl Options {
    pub(super) fn new(store: &StoreHandle) -> Self {
        Self {
            store: store.clone(),
            ttl: timing::DEFAULT_TTL,
            wait: Wait::Forever,
            holder: None,
            entropy: Arc::new(OsEntropy),
        }
    }

    /// Validates the options, checks the store and creates the contender.
    pub(super) async fn contender(self) -> Result<(Contender, WaitPolicy), Error> {
        let Self { store, ttl, wait, holder, entropy } = self;
        if !timing::TTL_RANGE.contains(&ttl) {
            return Err(invalid(format!("TTL {ttl:?} is not between 3 s and 10 min")));
        }
        let holder = holder.unwrap_or_else(this_process);
        if holder.len() > MAX_HOLDER_BYTES || holder.chars().any(char::is_control) {
            let message = "holder description exceeds 255 bytes or contains control characters";
            return Err(invalid(message));
        }

        let policy = match wait {
            Wait::Forever => WaitPolicy::Forever,
            Wait::UnlessAlive => WaitPolicy::UnlessAlive,
            Wait::For(time) => WaitPolicy::Until(end_of(time)?),
        };

        let rng = ClientRng::draw(entropy)?;
        while let Err(error) = store.check(&rng, policy.deadline()).await {
            if !policy.tolerates(&error) {
                return Err(error);
            }
        }

        // The TTL is at most 10 minutes, so it always fits.
        let ttl_ms = u32::try_from(ttl.as_millis()).unwrap_or(u32::MAX);
        // Only worker IDs must wait until this machine's clock has passed the last holder's.
        let waits_for_wall_clock = false;
        Ok((Contender { store, rng, ttl_ms, holder, waits_for_wall_clock }, policy))
    }
}

/// Returns the default holder description.
fn this_process() -> String {
    format!("{}, process {}", process::host(), std::process::id())
}

/// Defines the setters shared by the lease and worker ID builders.
macro_rules! options {
    () => {
        /// Sets the lease's time to live, from 3 seconds to 10 minutes. Defaults to 30 seconds.
        ///
        /// The TTL determines how long a crashed holder blocks other clients. It does not limit the
        /// duration of the work, because the lease is renewed every third of the TTL.
        pub fn ttl(mut self, ttl: Duration) -> Self {
            self.options.ttl = ttl;
            self
        }

        /// Waits up to `time` for a held lease, then fails with [`Error::Held`]. By default,
        /// acquisition waits until the future is dropped.
        pub fn wait(mut self, time: Duration) -> Self {
            self.options.wait = Wait::For(time);
            self
        }

        /// Fails with [`Error::Held`] if a live client holds the lease.
        ///
        /// A crash cannot be detected immediately. If the last renewal is older than half the TTL,
        /// this waits up to 1.1 times the TTL for another, and takes over the lease if none
        /// arrives.
        pub fn no_wait(mut self) -> Self {
            self.options.wait = Wait::UnlessAlive;
            self
        }

        /// Sets a human-readable description of the holder, up to 255 bytes. Defaults to the host
        /// name and process ID.
        pub fn holder(mut self, holder: impl Into<String>) -> Self {
            self.options.holder = Some(holder.into());
            self
        }

        /// Sets the source of UUIDs and jitter. Defaults to the operating system.
        #[cfg(feature = "__simulation")]
        pub fn entropy(mut self, entropy: Arc<dyn Entropy>) -> Self {
            self.options.entropy = entropy;
            self
        }
    };
}
pub(super) use options;

/// A builder that acquires a [`Lease`] when awaited. Created by [`Lease::acquire`].
#[derive(Clone)]
#[must_use = "nothing is acquired until it is awaited"]
pub struct LeaseBuilder {
    options: Options,
    name: Result<SequenceName, InvalidName>,
}

impl Lease {
    /// Returns a builder that acquires the lease `name` in `store` when awaited.
    ///
    /// Lease names follow the rules of [`SequenceName`], but have their own namespace.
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
        let (contender, policy) = self.options.contender().await?;
        Ok(contender.acquire(vec![name], policy).await?.1)
    }
}

impl IntoFuture for LeaseBuilder {
    type Output = Result<Lease, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Acquires the lease.
    ///
    /// # Errors
    ///
    /// - [`Error::Held`], or [`Error::Unavailable`] if the store does not respond within the wait
    ///   (10 seconds with `no_wait`): nothing was changed.
    /// - [`Error::LeaseUnknown`]: the lease may stay blocked for one TTL.
    /// - [`Error::Refused`]: most often the lease table is missing; `lseq init` creates it.
    ///
    /// # Cancel safety
    ///
    /// If the future is dropped while a grant is in flight, the lease is released when it arrives.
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
