//! Sequences that have lost their creation record (S6).

use std::collections::BTreeSet;

use super::Catalog;
use super::missing::PAGE_SIZE;
use crate::error::Error;
use crate::store::Listed;
use crate::values::SequenceName;

impl Catalog {
    /// Returns the sequences that [`list`](Self::list) omits because they have no creation record.
    ///
    /// To avoid reading every key, a store may list only the rows that have one. This finds the
    /// others by their watermarks.
    #[doc(hidden)]
    pub async fn list_omitted(&self) -> Result<Vec<SequenceName>, Error> {
        let rows = self.list_with_keys(None).await?;
        if rows.len() < PAGE_SIZE as usize && !rows.iter().any(Listed::is_key) {
            return Ok(Vec::new());
        }
        let mut omitted = Vec::new();
        for name in self.unrecorded_names().await? {
            match self.run(&name, |operation| async move { operation.read_unchecked().await }).await
            {
                Ok((Some(_), None)) => omitted.push(name),
                Ok(_) | Err(Error::IsKey { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        let mut after = None;
        while !omitted.is_empty() {
            let mut page = self.list_rows(after.as_ref(), PAGE_SIZE).await?;
            omitted.retain(|name| page.iter().all(|listed| listed.name != *name));
            let Some(last) = page.pop() else { break };
            after = Some(last.name);
        }
        Ok(omitted)
    }

    /// Returns the sequences that have lost both their row and their creation record, so that only
    /// a watermark shows that they existed.
    #[doc(hidden)]
    pub async fn list_lost(&self) -> Result<Vec<SequenceName>, Error> {
        let mut lost = Vec::new();
        for name in self.unrecorded_names().await? {
            match self.inspect(&name).await {
                Err(Error::Stopped(_)) => lost.push(name),
                Ok(_)
                | Err(Error::NotFound { .. } | Error::NotAdopted { .. } | Error::IsKey { .. }) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(lost)
    }

    /// Rewrites lost creation records from the identities in their rows, and returns their number.
    /// This reads every key. On a cluster, use `Schema::plan`, which does not reset `created_at`.
    #[doc(hidden)]
    pub async fn restore_creations(&self, dry_run: bool) -> Result<u64, Error> {
        let (mut after, mut count) = (None, 0);
        loop {
            let page = self.list_with_keys(after.as_ref()).await?;
            let Some(last) = page.last() else { return Ok(count) };
            after = Some(last.name.clone());
            // S21: keys have no creation records.
            for Listed { name, row } in page.into_iter().filter(|listed| !listed.is_key()) {
                let Some(created) = row.ok().and_then(|row| row.created) else { continue };
                let restore = self.run(name, |operation| async move {
                    let (protocol, deadline) = (&operation.protocol, operation.deadline);
                    Ok(protocol.read_creation(deadline).await?.is_none()
                        && (dry_run || protocol.write_creation(created, None, deadline).await?))
                });
                count += u64::from(restore.await?);
            }
        }
    }

    /// Returns the names that have a watermark but no creation record.
    async fn unrecorded_names(&self) -> Result<BTreeSet<SequenceName>, Error> {
        let (watermarked, failures) = self.store.list_watermarks(self.timeout).await?;
        self.store.check_watermark_failures(failures, self.timeout).await?;
        Ok(&watermarked - &self.created_names().await?)
    }

    async fn list_with_keys(&self, after: Option<&SequenceName>) -> Result<Vec<Listed>, Error> {
        let list = |until| self.store.store().list(after, PAGE_SIZE, until);
        self.retry(list).await
    }
}
