//! Publishes every key that a client knows, once their sequence has lost writes (S19).
//!
//! One key suffices to stop the sequence, but its recovery needs the position of each. The client
//! knows those that it has cached, and those in its host's directory.

use std::sync::Arc;

use tokio::time::Instant;

use crate::evidence::{KeySource, Locations, WatermarkKind};
use crate::protocol::handle::{SequenceState, StoreHandle};
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{self, TIMEOUT};
use crate::store::pages::Pages;
use crate::store::{DurableWatermark, StoreError, repeat_read};
use crate::values::SequenceName;

/// How many keys are published at a time.
const CONCURRENCY: usize = 32;

/// Copies the known keys of `parent` to the store's own table, unless that is under way. This runs
/// in the background, because a large directory would delay the follower's other sequences.
pub(in crate::protocol) fn publish_keys(handle: &StoreHandle, parent: &Arc<SequenceState>) {
    if !parent.row().is_some_and(|row| row.is_per_key()) {
        return;
    }
    let Ok(running) = parent.publishing.clone().try_lock_owned() else { return };

    let locations = handle.locations().clone();
    let parent = parent.clone();
    runtime::spawn(async move {
        if let Err(error) = publish(&locations, &parent).await {
            tracing::warn!(
                target: "lamport_seq::watermarks", sequence = %parent.sequence,
                hint = "publish this host's evidence, as docs/guides/recovery.md describes",
                "cannot copy the keys that this client knows to the store: {error}"
            );
        }
        drop(running);
    });
}

async fn publish(locations: &Locations, parent: &SequenceState) -> Result<(), StoreError> {
    let deadline = || Instant::now() + TIMEOUT;
    let Some(table) = locations.own() else { return Ok(()) };
    let (identity, instances) = locations.instances_of(&parent.watermarks, deadline()).await?;
    let scope = &table.scope(&identity, Some(&parent.sequence));

    // Raising a watermark twice is harmless, so it can be repeated like a read.
    let raise = |(name, known): (SequenceName, DurableWatermark)| async move {
        let watermark = DurableWatermark::new(known.row, identity.instance);
        let until = deadline();
        repeat_read(|| table.raise(scope, &name, watermark, until), until).await
    };

    let mut cached = Vec::new();
    for key in parent.keys() {
        let known = key.row().filter(|row| !row.is_absent_key());
        let watermark = known.map(|row| DurableWatermark::new(row, identity.instance));
        cached.extend(watermark.map(|watermark| (key.sequence.clone(), watermark)));
    }
    try_join_limited(CONCURRENCY, cached.into_iter().map(raise)).await?;

    // The progress of a clone says nothing about this store (S17).
    let own = instances.related.iter().copied().filter(|it| !instances.may_be_clone(*it)).collect();
    let sources = locations.key_sources(&parent.sequence, &own, deadline()).await?;
    for KeySource { store, scope, .. } in
        sources.iter().filter(|source| source.origin.kind == WatermarkKind::Host)
    {
        let scan = |after: Option<_>| async move {
            store.scan_watermarks(scope, after.as_ref(), deadline()).await
        };
        let mut pages = Pages::new(scan, |(name, _)| name);
        while let Some(page) = pages.next().await? {
            try_join_limited(CONCURRENCY, page.into_iter().map(raise)).await?;
        }
    }
    Ok(())
}
