//! Copies one watermark store to another.
//!
//! The root scope has the sequences' watermarks. Keys and journal entries have further scopes,
//! which can depend on the store instance.

use std::collections::BTreeSet;

use crate::catalog::{Catalog, inventory};
use crate::error::Error;
use crate::evidence::{Kind, WatermarkKind};
use crate::runtime::concurrent::try_join_limited;
use crate::store::watermark::key_scope::key_scope;

/// How many watermarks are copied at a time.
const CONCURRENCY: usize = 8;

/// The entries of the journal that are copied with the watermarks.
const DECISIONS: [Kind; 8] = [
    Kind::Drop,
    Kind::Departure,
    Kind::Arrival,
    Kind::Bounds,
    Kind::Margin,
    Kind::MoveLock,
    Kind::Original,
    Kind::Replacement,
];

/// Copies the watermarks and journal entries from the watermark store of `old` to that of
/// `catalog`. It does not take them from the sequences' own store, which may lose writes at any
/// time.
pub(super) async fn copy_evidence(old: &Catalog, catalog: &Catalog) -> Result<(), Error> {
    let from = old.store.locations().independent_store().expect("only a replacement copies");
    let to = catalog.store.locations().independent_store().expect("only a replacement copies");
    let identity =
        catalog.retry(&|until| Box::pin(catalog.store.locations().identity(until))).await?;
    let decision_scopes = |instance| {
        let identity = identity.with_instance(instance);
        DECISIONS.map(|kind| kind.scope(WatermarkKind::Independent, &identity))
    };

    // Copy the watermarks of the sequences first. They name the store instances, from which the
    // scopes of the journal entries and of the keys follow. Read each sequence by name, because a
    // recreated one has several watermarks, of which a scan may return only one.
    let root = &identity.scope;
    let names = catalog.retry(&|until| from.list_watermarks(root, until)).await?;
    let jobs = names.iter().map(|name| async move {
        let watermarks = catalog.retry(&|until| from.read_watermarks(root, name, until)).await?;
        for &found in &watermarks {
            catalog.retry(&|until| to.raise_watermark(root, name, found, until)).await?;
        }
        Ok::<_, Error>(watermarks)
    });
    let copied = try_join_limited(CONCURRENCY, jobs.collect::<Vec<_>>()).await?;

    let mut scopes = BTreeSet::from(decision_scopes(identity.instance));
    for (name, watermarks) in names.iter().zip(copied) {
        for found in watermarks {
            scopes.extend(decision_scopes(found.instance));
            scopes.insert(found.row.is_per_key().then(|| key_scope(root, found.instance, name)));
        }
    }

    // Copy those scopes in full. Journal entries are stored as watermarks too.
    for scope in scopes.iter().flatten() {
        let mut pages = inventory::watermarks(catalog, from, scope);
        while let Some(page) = pages.next().await? {
            let raise = |(name, found)| async move {
                catalog.retry(&|until| to.raise_watermark(scope, &name, found, until)).await
            };
            try_join_limited(CONCURRENCY, page.into_iter().map(raise)).await?;
        }
    }
    Ok(())
}
