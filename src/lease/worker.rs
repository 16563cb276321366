//! Numbers for generators of ids that need one each, as Snowflake's do.

use std::fmt;
use std::future::IntoFuture;
use std::ops::{Deref, RangeInclusive};
use std::pin::Pin;
#[cfg(feature = "testing")]
use std::sync::Arc;
use std::time::Duration;

use super::Lease;
use super::builder::{Options, Wait, options};
use crate::error::{Error, invalid};
#[cfg(feature = "testing")]
use crate::runtime::Entropy;
use crate::store::StoreHandle;
use crate::values::{InvalidName, SequenceName};

/// How many numbers a pool can have.
const COUNTS: RangeInclusive<u32> = 1..=65_536;

/// A number that no other process of its pool has, for as long as the [`Lease`] behind it is held.
///
/// It is for generators that put a worker's number and the time of day into every id. Stop the generator when the lease
/// is [`lost`](Lease::lost): from then on another process may have the number.
///
/// A number is given only when this machine's clock has passed all times that its last holder may have worked at, also if
/// that one's clock was set back. Otherwise the two could give the same ids.
///
/// # Example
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
#[must_use = "dropping it gives the number back"]
pub struct WorkerId {
    number: u32,
    lease: Lease,
}

impl WorkerId {
    /// Starts acquiring one of the numbers 0 to `count - 1` of `pool`; await the builder. `count` is 1 to 65,536, the same
    /// in all processes. The numbers are the leases `POOL/0`, `POOL/1` and so on, tried from a random one on.
    pub fn acquire<N>(store: &StoreHandle, pool: N, count: u32) -> WorkerIdBuilder
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let pool = pool.try_into().map_err(Into::into);
        WorkerIdBuilder { options: Options::new(store), pool, count }
    }

    /// The number: 0 or more, and less than the pool's count.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// The lease behind the number.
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

/// Acquires a [`WorkerId`]; made by [`WorkerId::acquire`]. Await it.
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
        if !COUNTS.contains(&self.count) {
            return Err(invalid(format!("pool size {} is not between 1 and 65,536", self.count)));
        }
        let name = |number| SequenceName::new(format!("{pool}/{number}"));
        let names = (0..self.count).map(name).collect::<Result<_, _>>()?;
        let (mut contender, patience) = self.options.contender().await?;
        contender.goes_by_clock = true;
        let (at, lease) = contender.acquire(names, patience).await?;
        Ok(WorkerId { number: u32::try_from(at).unwrap_or(u32::MAX), lease })
    }
}

impl IntoFuture for WorkerIdBuilder {
    type Output = Result<WorkerId, Error>;
    type IntoFuture = Pin<Box<dyn Future<Output = Self::Output> + Send>>;

    /// Acquires a number. Its errors are those of a [`LeaseBuilder`](super::LeaseBuilder); [`Error::Held`] means that all
    /// numbers are taken, or were by holders whose clocks are ahead of this machine's.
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
