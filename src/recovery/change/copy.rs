//! Copies one watermark store to another.

use std::collections::BTreeSet;

use crate::catalog::{Catalog, inventory};
use crate::error::Error;
use crate::evidence::{Kind, WatermarkKind};
use crate::runtime::concurrent::try_join_limited;
use crate::store::watermark::key_scope::key_scope;

/// How many watermarks are copied at a time.
const CONCURRENCY: usize = 8;

/// Copies watermarks and decisions directly, because the store may lose writes at any time.
pub(super) async fn copy_evidence(old: &Catalog, catalog: &Catalog) -> Result<(), Error> {
    let [from, to] = [old, catalog].map(|it| it.store.locations().independent_store());
    let (from, to) = from.zip(to).expect("only a replacement copies");
    let identity =
        catalog.retry(&|until| Box::pin(catalog.store.locations().identity(until))).await?;
    let decisions = |instance| {
        let kinds = [
            Kind::Drop,
            Kind::Departure,
            Kind::Arrival,
            Kind::Bounds,
            Kind::Margin,
            Kind::MoveLock,
            Kind::Original,
            Kind::Replacement,
        ];
        kinds.map(|it| it.scope(WatermarkKind::Independent, &identity.with_instance(instance)))
    };
    let (root, mut scopes) = (&identity.scope, BTreeSet::from(decisions(identity.instance)));
    // A scan may return only one lineage of a sequence.
    for name in &catalog.retry(&|until| from.list_watermarks(root, until)).await? {
        for found in catalog.retry(&|until| from.read_watermarks(root, name, until)).await? {
            catalog.retry(&|until| to.raise_watermark(root, name, found, until)).await?;
            scopes.extend(decisions(found.instance));
            scopes.insert(found.row.is_per_key().then(|| key_scope(root, found.instance, name)));
        }
    }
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
