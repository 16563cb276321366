//! Chooses how a store is protected against lost writes (S32).

use super::Catalog;
use crate::error::Error;
use crate::evidence::{DECLARATION_LIFETIME, Declaration};

impl Catalog {
    /// Makes every client of the store obey `declaration`, and returns whether that is a change.
    #[doc(hidden)]
    pub async fn declare(&self, declaration: Declaration) -> Result<bool, Error> {
        let (locations, random) = (self.store.locations(), self.begin().await?.0.attempt()?);
        let is_new =
            self.retry(|until| Box::pin(locations.declare(declaration, random, until))).await?;
        if is_new && !self.retry(|until| self.store.store().list(None, 1, until)).await?.is_empty()
        {
            // Clients that are running notice the change within this time.
            tokio::time::sleep(DECLARATION_LIFETIME).await;
        }
        Ok(is_new)
    }
}
