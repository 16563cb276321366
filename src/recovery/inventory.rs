//! Finds every sequence that may need recovery.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::source::Unreadable;
use crate::catalog::{Catalog, inventory};
use crate::error::Error;
use crate::protocol::handle::StoreHandleExt as _;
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

pub(super) async fn read(catalog: &Catalog) -> Result<Inventory, Error> {
    let (names, failures) = catalog.store.list_watermarks(catalog.timeout).await?;
    let unreadable = failures.into_iter().map(Unreadable::from).collect();
    let mut inventory = Inventory { names, unreadable, ..Inventory::default() };
    inventory.names.extend(inventory::created_names(catalog).await?);

    let mut pages = inventory::rows(catalog);
    while let Some(page) = pages.next().await? {
        for Listed { name, row } in page {
            let row = row.ok();
            // An unreachable location would cost one timeout per sequence.
            let is_reachable =
                !inventory.unreadable.iter().any(|source| source.error.is_transient());
            if row.is_some_and(|row| row.created.is_some()) && is_reachable {
                let report = catalog.store.read_watermarks(&name, catalog.timeout).await?;
                let own = report.applicable(row.as_ref());
                inventory.instances.extend(own.map(|found| found.watermark.instance));
            }
            inventory.names.insert(name);
        }
    }

    remove_keys(catalog, &mut inventory.names).await?;
    Ok(inventory)
}

/// Removes the names that are keys. A creator that lost a race with a key's first use
/// leaves a creation record under the key's name.
async fn remove_keys(catalog: &Catalog, names: &mut BTreeSet<SequenceName>) -> Result<(), Error> {
    for name in names.clone().iter().filter(|name| Key::split(name.as_str()).is_some()) {
        match catalog.read_row(name).await {
            Err(Error::IsKey { .. }) => {
                names.remove(name);
            }
            Err(error) if error.is_retryable() => return Err(error),
            _ => {}
        }
    }
    Ok(())
}
