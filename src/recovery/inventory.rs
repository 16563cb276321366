//! Finds every sequence that may need recovery.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::source::Unreadable;
use crate::catalog::Catalog;
use crate::catalog::PAGE_SIZE;
use crate::error::Error;
use crate::store::Listed;
use crate::values::{Key, SequenceName};

/// The sequences known to a store or to its watermark locations.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Inventory {
    /// Every name with a row, a creation record or a watermark, except for keys.
    pub names: BTreeSet<SequenceName>,
    /// The store instances that have held one of the current sequences. After a restore into new
    /// tables, these include the instance that was backed up.
    pub instances: BTreeSet<Uuid>,
    /// The watermark locations that could not be listed, so `names` may be incomplete.
    pub unreadable: Vec<Unreadable>,
}

impl Catalog {
    /// Lists all sequences, including lost ones. The catalog's timeout applies to each request.
    ///
    /// # Errors
    ///
    /// [`Error::Unavailable`] or [`Error::Refused`] if the store cannot be read.
    #[doc(hidden)]
    pub async fn inventory(&self) -> Result<Inventory, Error> {
        let (names, failures) = self.store.list_watermarks(self.timeout).await?;
        let unreadable = failures.into_iter().map(Unreadable::from).collect();
        let mut inventory = Inventory { names, unreadable, ..Inventory::default() };
        inventory.names.extend(self.created_names().await?);
        let mut after = None;
        loop {
            let page = self.list_rows(after.as_ref(), PAGE_SIZE).await?;
            if page.is_empty() {
                self.remove_keys(&mut inventory.names).await?;
                return Ok(inventory);
            }
            for Listed { name, row } in page {
                let row = row.ok();
                // An unreachable location would cost one timeout per sequence.
                let is_reachable = !inventory.unreadable.iter().any(|u| u.error.is_transient());
                if row.is_some_and(|row| row.created.is_some()) && is_reachable {
                    let report = self.store.read_watermarks(&name, self.timeout).await?;
                    let own = report.applicable(row.as_ref());
                    inventory.instances.extend(own.map(|found| found.watermark.instance));
                }
                inventory.names.insert(name.clone());
                after = Some(name);
            }
        }
    }

    /// Removes the names that are keys. A creator that lost a race with a key's first use
    /// leaves a creation record under the key's name.
    async fn remove_keys(&self, names: &mut BTreeSet<SequenceName>) -> Result<(), Error> {
        for name in names.clone().iter().filter(|name| Key::split(name.as_str()).is_some()) {
            match self.read_row(name).await {
                Err(Error::IsKey { .. }) => {
                    names.remove(name);
                }
                Err(error) if error.is_retryable() => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}
