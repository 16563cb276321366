//! Lease administration: inspect, list and break.

use tokio::time::Instant;

use super::{Catalog, to_name};
use crate::error::Error;
use crate::lease::{self, CorruptLease, LeaseInfo, Release};
use crate::runtime::{self, ClientRng};
use crate::store::LeaseRow;
use crate::values::{InvalidName, SequenceName};

impl Catalog {
    /// Returns the stored state of a lease, using one serial read.
    ///
    /// Returns `None` if the lease was never held, or was released so long ago that its row
    /// expired.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store cannot be read.
    pub async fn lease<N>(&self, name: N) -> Result<Option<LeaseInfo>, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = to_name(name)?;
        let (found, ..) = read_lease(self, &name).await?;
        Ok(found.map(|row| LeaseInfo::new(name, row)))
    }

    /// Lists up to `limit` leases that follow `after` in the store's order, including free ones.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store cannot be read.
    pub async fn leases(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Result<LeaseInfo, CorruptLease>>, Error> {
        let listed =
            self.retry(&|until| self.store.store().list_leases(after, limit, until)).await?;
        Ok(listed.into_iter().map(lease::listed).collect())
    }

    /// Forcibly releases a lease, for example because its holder hangs but keeps renewing.
    ///
    /// The holder finds out at its next renewal, within a third of the TTL. Until then two clients
    /// may hold the lease, and only the fencing token protects the resource.
    ///
    /// Returns the broken lease, or `None` if it was free or its holder changed concurrently.
    ///
    /// # Errors
    ///
    /// - [`Error::Unavailable`] or [`Error::Refused`]: nothing was changed.
    /// - [`Error::LeaseUnknown`]: the lease may have been released; call again.
    pub async fn break_lease<N>(&self, name: N) -> Result<Option<LeaseInfo>, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        break_lease(self, to_name(name)?).await
    }
}

async fn break_lease(catalog: &Catalog, name: SequenceName) -> Result<Option<LeaseInfo>, Error> {
    let (found, rng, deadline) = read_lease(catalog, &name).await?;
    let Some(held) = found.filter(|row| !row.is_free()) else { return Ok(None) };

    let store = catalog.store.clone();
    let location = catalog.store.location_arc();
    let breaking = async move {
        // The holder may keep working until its lease would have expired.
        let worked_until = held.renewed() + held.ttl();
        let freeing = lease::free(&store, &rng, &name, &held, worked_until, deadline);
        match freeing.await? {
            Release::Freed => Ok(Some(LeaseInfo::new(name, held))),
            Release::NotHeld => Ok(None),
        }
    };
    runtime::detached(location, deadline, breaking).await
}

/// Reads a lease row, and returns the RNG and deadline for a follow-up write.
async fn read_lease(
    catalog: &Catalog,
    name: &SequenceName,
) -> Result<(Option<LeaseRow>, ClientRng, Instant), Error> {
    let (rng, deadline) = catalog.begin().await?;
    let read = || catalog.store.store().read_lease(name, deadline);
    let found = catalog.store.retry_read(&rng, deadline, read).await?;
    Ok((found, rng, deadline))
}
