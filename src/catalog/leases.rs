//! What operators do with leases: look, list, break.

use tokio::time::Instant;

use super::Catalog;
use crate::error::Error;
use crate::lease::{self, CorruptLease, LeaseInfo};
use crate::runtime::{self, ClientRng};
use crate::store::LeaseRow;
use crate::values::{InvalidName, SequenceName};

impl Catalog {
    /// What the store knows of a lease. `None`: it was never held, or was freed a long time ago. One serial read.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`], [`Error::Refused`]. Nothing was changed.
    pub async fn lease<N>(&self, name: N) -> Result<Option<LeaseInfo>, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        let (found, ..) = self.read_lease(&name).await?;
        Ok(found.map(|row| LeaseInfo::new(name, row)))
    }

    /// Up to `limit` leases in the store's own order, free ones included, from the one after `after` on.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`], [`Error::Refused`]. Nothing was changed.
    pub async fn leases(
        &self,
        after: Option<&SequenceName>,
        limit: u32,
    ) -> Result<Vec<Result<LeaseInfo, CorruptLease>>, Error> {
        let (rng, deadline) = self.begin().await?;
        let list = || self.store.store().list_leases(after, limit, deadline);
        let listed = self.store.retry_read(&rng, deadline, list).await?;
        Ok(listed.into_iter().map(lease::listed).collect())
    }

    /// Frees a lease whose holder lives and hangs. The holder loses it at its next renewal, within a third of the ttl;
    /// until then two may hold it, and only the fencing token keeps them apart.
    ///
    /// Returns the lease as it was held. `None`: nobody held it, or its holder has changed meanwhile.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`], [`Error::Refused`]: nothing was changed. [`Error::LeaseUnknown`]: it may have been freed;
    /// call again.
    pub async fn break_lease<N>(&self, name: N) -> Result<Option<LeaseInfo>, Error>
    where
        N: TryInto<SequenceName, Error: Into<InvalidName>>,
    {
        let name = name.try_into().map_err(Into::into)?;
        let (found, rng, deadline) = self.read_lease(&name).await?;
        let Some(held) = found.filter(|row| !row.is_free()) else { return Ok(None) };
        let (store, location) = (self.store.clone(), self.store.location_arc());
        let breaking = async move {
            // It goes on until it notices.
            let worked_until = held.renewed() + held.ttl();
            let freeing = lease::free(&store, &rng, &name, &held, worked_until, deadline);
            let broken = freeing.await?;
            Ok(broken.then(|| LeaseInfo::new(name, held)))
        };
        runtime::detached(location, deadline, breaking).await
    }

    /// The row of a lease, and what a write needs that follows.
    async fn read_lease(
        &self,
        name: &SequenceName,
    ) -> Result<(Option<LeaseRow>, ClientRng, Instant), Error> {
        let (rng, deadline) = self.begin().await?;
        let read = || self.store.store().read_lease(name, deadline);
        let found = self.store.retry_read(&rng, deadline, read).await?;
        Ok((found, rng, deadline))
    }
}
