//! Chooses how a store is protected against lost writes (S32).

use super::{Catalog, inventory, skipping};
use crate::error::Error;
use crate::evidence::{DECLARATION_LIFETIME, Declaration};

/// Makes every client of the store obey `declaration`, and returns whether that is a change.
pub async fn declare(catalog: &Catalog, declaration: Declaration) -> Result<bool, Error> {
    let random = catalog.begin().await?.0.attempt()?;
    if matches!(declaration, Declaration::Skip { .. }) {
        catalog.retry(&|until| Box::pin(catalog.store.check_nodes(until))).await?;
    } else {
        // S25: no client skips from now on, so the IDs so far must not depend on a skip.
        skipping::enter_if_declared(catalog).await?.leave(Vec::new()).await?;
    }
    let is_new = catalog.with_journal(|journal| journal.declare(declaration, random)).await?;
    if is_new
        && !catalog.retry(&|until| catalog.store.store().list(None, 1, until)).await?.is_empty()
    {
        // Clients that are running notice the change within this time.
        tokio::time::sleep(DECLARATION_LIFETIME).await;
    }
    // S24: a crash must not lose the declaration, or the first record of the nodes.
    if let Some(ticket) = skipping::enter(catalog).await.map_err(Error::after_change)?.ticket {
        let rows = inventory::rows(catalog).all().await.map_err(Error::after_change)?;
        let names = rows.into_iter().map(|listed| listed.name).collect::<Vec<_>>();
        // A crash before the ticket was taken may have lost the declaration.
        catalog.with_journal(|journal| journal.declare(declaration, random)).await?;
        skipping::await_disk(catalog, ticket, names).await.map_err(Error::after_change)?;
    }
    Ok(is_new)
}
