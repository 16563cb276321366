//! Leased worker numbers for Snowflake-style ID generators.

use std::fmt;
use std::future::IntoFuture;
use std::ops::{Deref, RangeInclusive};
use std::pin::Pin;
#[cfg(feature = "__simulation")]
use std::sync::Arc;
use std::time::Duration;

use super::Lease;
use super::builder::{Options, Wait, options};
use crate::error::{Error, invalid};
use crate::protocol::handle::StoreHandle;
#[cfg(feature = "__simulation")]
use crate::runtime::Entropy;
use crate::values::{InvalidName, SequenceName};

const POOL_SIZES: RangeInclusive<u32> = 1..=65_536;

/// A worker number that is unique within its pool while the underlying [`Lease`] is held.
///
/// Use it with generators that build IDs from a worker number and the wall clock. Stop the
/// generator when the lease is [`lost`](Lease::lost), because another process may then acquire the
/// number.
///
/// To prevent duplicate IDs, a number is granted only once the local clock has passed every time at
/// which its last holder may have worked, even if that holder's clock was set back.
///
/// # Examples
///
/// ```no_run
/// # use lamport_seq::{StoreHandle, WorkerId};
/// # async fn serve(worker: u32) {}
/// # async fn example(store: StoreHandle) -> Result<(), lamport_seq::Error> {
/// let worker = WorkerId::acquire(&store, "orders-api", 1024).await?;
/// let number = worker.number();
/// worker.into_lease().run(async move { serve(number).await }).await?;
/// # Ok(())
/// # }
/// ```
#[derive(Debug)]
#[must_use = "dropping a worker ID releases it"]
pub struct WorkerId {
    number: u32,
    lease: Lease,
}

impl WorkerId {
    /// Returns a builder that acquires a number in `0..count` from `pool` when awaited.
    ///
    /// `count` must be from 1 to 65,536 and the same in all processes. The numbers are backed by
    /// the leases `POOL/0`, `POOL/1` and so on, which are tried from a random start.
    pub fn acquire<N>(store: &StoreHandle, pool: N, count: u32) -> WorkerIdBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let pool = pool.try_into().map_err(Into::into);
        WorkerIdBuilder { options: Options::new(store), pool, count }
    }

    /// Returns the worker number, which is less than the pool size.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// Returns the underlying lease.
    pub fn into_lease(self) -> Lease {
        self.lease
    }
}

impl Deref for WorkerId {
    type Target = Lease;

    fn deref(&self) -> &Lease {
        &self.lease
    }
}

/// A builder that acquires a [`WorkerId`] when awaited. Created by [`WorkerId::acquire`].
#[derive(Clone)]
#[must_use = "nothing is acquired until it is awaited"]
pub struct WorkerIdBuilder {
    options: Options,
    pool: Result<SequenceName, InvalidName>,
    count: u32,
}

impl WorkerIdBuilder {
    options!();

    async fn acquire(self) -> Result<WorkerId, Error> {
        let pool = self.pool?;
        pool.check_new()?;
        if !POOL_SIZES.contains(&self.count) {
            return Err(invalid(format!("pool size {} is not between 1 and 65,536", self.count)));
        }

        let name = |number| SequenceName::new(format!("{pool}/{number}"));
        let names = (0..self.count).map(name).collect::<Result<_, _>>()?;

        let (mut contender, policy) = self.options.contender().await?;
        contender.waits_for_wall_clock = true;
        let (at, lease) = contender.acquire(names, policy).await?;
        Ok(WorkerId { number: u32::try_from(at).unwrap_or(u32::MAX), lease })
    }
}

impl IntoFuture for WorkerIdBuilder {
    type Output = Result<WorkerId, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Acquires a worker number.
    ///
    /// # Errors
    ///
    /// See [`LeaseBuilder`](super::LeaseBuilder). [`Error::Held`] means that every number is in
    /// use, or was last held by a process whose clock is ahead of this machine's.
    fn into_future(self) -> Self::IntoFuture {
        Box::pin(self.acquire())
    }
}

impl fmt::Debug for WorkerIdBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("WorkerIdBuilder")
            .field("pool", &self.pool)
            .field("count", &self.count)
            .finish_non_exhaustive()
    }
}
