//! Chooses how a store is protected against lost writes (S32).

use super::{Catalog, PAGE_SIZE};
use crate::error::Error;
use crate::evidence::{DECLARATION_LIFETIME, Declaration};
use crate::store::Listed;

impl Catalog {
    /// Makes every client of the store obey `declaration`, and returns whether that is a change.
    #[doc(hidden)]
    pub async fn declare(&self, declaration: Declaration) -> Result<bool, Error> {
        let (locations, random) = (self.store.locations(), self.begin().await?.0.attempt()?);
        if matches!(declaration, Declaration::Skip { .. }) {
            self.retry(|until| Box::pin(self.store.check_nodes(until))).await?;
        } else {
            // S25: no client skips from now on, so the IDs so far must not depend on a skip.
            self.leave(self.enter_if_declared().await?, Vec::new()).await?;
        }
        let is_new =
            self.retry(|until| Box::pin(locations.declare(declaration, random, until))).await?;
        if is_new && !self.retry(|until| self.store.store().list(None, 1, until)).await?.is_empty()
        {
            // Clients that are running notice the change within this time.
            tokio::time::sleep(DECLARATION_LIFETIME).await;
        }
        // S24: a crash must not lose the declaration, or the first record of the nodes.
        if let Some((ticket, _)) = self.enter().await.map_err(Error::after_change)? {
            let rows = self.all_rows().await.map_err(Error::after_change)?;
            let names = rows.into_iter().map(|listed| listed.name).collect::<Vec<_>>();
            // A crash before the ticket was taken may have lost the declaration.
            self.retry(|until| Box::pin(locations.declare(declaration, random, until))).await?;
            self.await_disk(ticket, names).await.map_err(Error::after_change)?;
        }
        Ok(is_new)
    }

    pub(crate) async fn all_rows(&self) -> Result<Vec<Listed>, Error> {
        let mut rows = Vec::<Listed>::new();
        loop {
            let page = self.list_rows(rows.last().map(|it| &it.name), PAGE_SIZE).await?;
            if page.is_empty() {
                return Ok(rows);
            }
            rows.extend(page);
        }
    }
}
