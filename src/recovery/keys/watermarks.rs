//! Streams the watermarks of a sequence's keys from every location.
//!
//! A location keeps them separately for each instance that the store has had. Each such group is
//! read as a source of its own.

use super::Progress;
use super::values::KeyValues;
use crate::catalog::{Catalog, inventory};
use crate::error::Error;
use crate::evidence::{KeySource, WatermarkKind};
use crate::recovery::evidence::same_direction;
use crate::recovery::{Evidence, Source, Unreadable};
use crate::runtime::boxed;
use crate::store::{StoreError, StoreErrorKind};
use crate::values::{Key, SequenceName};

/// Adds the keys' watermarks to `values`, and notes in `evidence` what each location held.
#[boxed]
pub(in crate::recovery) async fn read_key_watermarks(
    catalog: &Catalog,
    evidence: &mut Evidence,
    values: &mut KeyValues,
    on_progress: &mut Progress<'_>,
) -> Result<(), Error> {
    // After a restore into new tables, the keys also have watermarks under earlier store instances.
    // The parent row's watermarks name those instances.
    let related = evidence.applicable.iter().map(|found| found.watermark.instance);
    let instances = related.chain([evidence.watermarks.instance]).collect();
    let locations = catalog.store.locations();
    if !cfg!(feature = "sqlite") {
        catalog.retry(&|until| Box::pin(locations.check_no_key_database(until))).await?;
    }

    let name = &evidence.name;
    let sources = |until| Box::pin(locations.key_sources(name, &instances, until)) as _;
    let mut sources: Vec<KeySource> = catalog.retry(&sources).await?;

    // The watermark store is read last, or a concurrent reservation could seem to have bypassed it.
    sources.sort_by_key(|source| source.origin.kind == WatermarkKind::Independent);
    for source in sources {
        let origin = Source::Watermark(source.origin.clone());
        // Leave out a location that has already failed, so that it is reported once.
        if evidence.unreadable.iter().any(|unreadable| unreadable.source == origin) {
            continue;
        }

        match read_source(catalog, &source, &evidence.name, values, on_progress).await? {
            // A location can have a source for each instance, but gets a single total.
            Ok(count) => match evidence.key_watermarks.last_mut() {
                Some((last, total)) if *last == source.origin => *total += count,
                _ => evidence.key_watermarks.push((source.origin, count)),
            },
            Err(error) => evidence.unreadable.push(Unreadable { source: origin, error }),
        }
    }
    Ok(())
}

/// Adds the watermarks of the keys of `parent` from one source to `values`, and returns their
/// number.
///
/// The inner error means that the source is unreadable or corrupt, which a plan can report. The
/// outer error means that `values` could not store a key.
async fn read_source(
    catalog: &Catalog,
    KeySource { store, scope, origin }: &KeySource,
    parent: &SequenceName,
    values: &mut KeyValues,
    on_progress: &mut Progress<'_>,
) -> Result<Result<u64, StoreError>, Error> {
    let mut pages = inventory::watermarks(catalog, &**store, scope);
    let mut count = 0;
    loop {
        let page = match pages.next().await {
            Ok(Some(page)) => page,
            Ok(None) => return Ok(Ok(count)),
            Err(
                Error::Refused { source, .. } | Error::Unavailable { source: Some(source), .. },
            ) => {
                return Ok(Err(source));
            }
            Err(error) => {
                return Ok(Err(StoreError::new(StoreErrorKind::NotApplied, error.to_string())));
            }
        };

        for (name, watermark) in page {
            let key = name.key_of(parent).and_then(|key| Key::new(key).ok());
            let is_comparable = same_direction(&watermark.row.definition(), &values.definition);
            let Some(key) = key.filter(|_| is_comparable) else {
                let message = format!("the watermark of `{name}` describes another sequence");
                return Ok(Err(StoreError::new(StoreErrorKind::Corrupt, message)));
            };

            let is_independent = origin.kind == WatermarkKind::Independent;
            values.add_watermark(&key, &watermark.row, is_independent)?;
            count += 1;
        }

        // No key is done yet; only their total grows.
        on_progress(0, values.total());
    }
}
