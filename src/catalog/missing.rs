//! Detection of sequences that have lost their row (S6).

use std::collections::BTreeSet;

use super::Catalog;
use crate::error::Error;
use crate::protocol::creation_grace;
use crate::store::Listed;
use crate::values::SequenceName;

pub(crate) const PAGE_SIZE: u32 = 1000;

impl Catalog {
    /// Returns the sequences that have a creation record but no row, sorted by name.
    ///
    /// [`list`](Self::list) omits these sequences. Either the row was lost, or the creation was
    /// interrupted or is still in progress. Use [`Advance::recreate`](super::Advance::recreate) to
    /// restore one.
    ///
    /// This scans all sequences and holds their names in memory. The catalog's timeout applies to
    /// each request. The result is empty if the store does not implement
    /// [`list_creations`](crate::store::Store::list_creations).
    pub async fn list_missing(&self) -> Result<Vec<SequenceName>, Error> {
        // Creation records are scanned first, so a sequence created between the two scans is not a
        // candidate.
        let mut candidates = self.created_names().await?;
        let mut after = None;
        while !candidates.is_empty() {
            let page = self.list_rows(after.as_ref(), PAGE_SIZE).await?;
            if page.is_empty() {
                break;
            }
            for Listed { name, .. } in page {
                candidates.remove(&name);
                after = Some(name);
            }
        }
        if !candidates.is_empty() {
            // Give a concurrent creator time to insert its row.
            let (_, deadline) = self.begin().await?;
            tokio::time::sleep_until(creation_grace(deadline)).await;
        }
        // A listing is not linearizable, so confirm each candidate.
        let mut missing = Vec::new();
        for name in candidates {
            let read = |until| self.store.store().read(&name, until);
            if self.retry(read).await?.is_none() {
                missing.push(name);
            }
        }
        Ok(missing)
    }

    pub(crate) async fn created_names(&self) -> Result<BTreeSet<SequenceName>, Error> {
        let mut names = BTreeSet::new();
        let mut after = None;
        loop {
            let list = |until| self.store.store().list_creations(after.as_ref(), PAGE_SIZE, until);
            let page = self.retry(list).await?;
            let Some(end) = page.last() else { return Ok(names) };
            after = Some(end.clone());
            names.extend(page);
        }
    }
}
