//! Finds every sequence that may need recovery.

use std::collections::BTreeSet;

use uuid::Uuid;

use super::source::Unreadable;
use crate::catalog::{Batch, Catalog, inventory};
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

/// Lists all sequences, including lost ones. The catalog's timeout applies to each request.
pub async fn read_inventory(catalog: &Catalog) -> Result<Inventory, Error> {
    let (names, failures) = catalog.store.list_watermarks(catalog.timeout).await?;
    let unreadable = failures.into_iter().map(Unreadable::from).collect();
    let mut inventory = Inventory { names, unreadable, ..Inventory::default() };
    inventory.names.extend(inventory::created_names(catalog).await?);

    let rows = inventory::rows(catalog).all().await?;
    inventory.names.extend(rows.iter().map(|listed| listed.name.clone()));

    // An unreachable location would cost one timeout per sequence.
    if !inventory.unreadable.iter().any(|source| source.error.is_transient()) {
        let instances = Batch::new(catalog).try_run(rows, read_instances).await?;
        inventory.instances.extend(instances.into_iter().flatten());
    }

    remove_keys(catalog, &mut inventory.names).await?;
    Ok(inventory)
}

/// Returns the store instances that the watermarks of a listed sequence name.
async fn read_instances(catalog: Catalog, listed: Listed) -> Result<Vec<Uuid>, Error> {
    let Some(row) = listed.row.ok().filter(|row| row.created.is_some()) else {
        return Ok(Vec::new());
    };
    let report = catalog.store.read_watermarks(&listed.name, catalog.timeout).await?;
    Ok(report.applicable(Some(&row)).map(|found| found.watermark.instance).collect())
}

/// Removes the names that are keys. A creator that lost a race with a key's first use
/// leaves a creation record under the key's name.
async fn remove_keys(catalog: &Catalog, names: &mut BTreeSet<SequenceName>) -> Result<(), Error> {
    let with_colon = names.iter().filter(|name| Key::split(name.as_str()).is_some()).cloned();
    let keys = Batch::new(catalog).try_run(with_colon, |catalog, name| async move {
        match catalog.read_row(&name).await {
            Err(Error::IsKey { .. }) => Ok(Some(name)),
            Err(error) if error.is_retryable() => Err(error),
            _ => Ok(None),
        }
    });
    for key in keys.await?.iter().flatten() {
        names.remove(key);
    }
    Ok(())
}
