//! Reads the state of one sequence or key.

use std::sync::Arc;

use futures_util::future::select_ok;
use tokio::time::{Instant, timeout_at};

use super::{Catalog, SequenceInfo};
use crate::error::Error;
use crate::evidence::WatermarkState;
use crate::protocol::handle::{OUTAGE_TIMEOUT, StoreHandleExt as _};
use crate::protocol::{IfDown, Parent, Protocol, escalated};
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::{Key, SequenceName};

#[boxed]
pub(super) async fn get(catalog: &Catalog, name: &SequenceName) -> Result<SequenceInfo, Error> {
    catalog
        .run(name, |operation| async move {
            let mut read = operation.info(IfDown::Wait).await;
            let may_have_lost_writes = match &read {
                Ok((_, stop)) => stop.is_some(),
                Err(error) => matches!(error, Error::Stopped(_) | Error::NotAdopted { .. }),
            };
            if may_have_lost_writes
                && operation.protocol.repair(operation.deadline).await?.is_some()
            {
                read = operation.info(IfDown::Wait).await;
            }

            let (info, stop) = read?;
            stop.map_or(Ok(info), |stop| Err(stop.into()))
        })
        .await
}

/// Like [`get`](Catalog::get), but reports lost writes in [`SequenceInfo::rollback`], and does not
/// wait for a replica that may still have them.
pub async fn inspect(catalog: &Catalog, name: &SequenceName) -> Result<SequenceInfo, Error> {
    catalog
        .run(name, |operation| async move { Ok(operation.info(IfDown::Continue).await?.0) })
        .await
}

/// Like [`inspect`], for one key. An unused key is in its initial state.
pub async fn inspect_key(
    catalog: &Catalog,
    name: &SequenceName,
    key: Key,
) -> Result<SequenceInfo, Error> {
    catalog
        .run(name, |operation| async move {
            let (parent, _) = operation.info(IfDown::Continue).await?;
            if !parent.per_key {
                return Err(Error::NotPerKey { sequence: parent.name });
            }

            let unchecked = Arc::new(Parent::unchecked(operation.protocol, parent.definition));
            let position =
                Protocol::for_key(&unchecked, &key)?.position(operation.deadline).await?;
            let rollback = position.stop.as_deref().and_then(escalated).or(parent.rollback);
            let timestamp = position.row.map_or(parent.timestamp, |row| row.timestamp);
            Ok(SequenceInfo { timestamp, rollback, per_key: false, ..parent })
        })
        .await
}

#[boxed]
pub(super) async fn is_per_key(catalog: &Catalog, name: &SequenceName) -> Result<bool, Error> {
    let read = catalog.run(name, |operation| async move {
        operation.protocol.read_creation(operation.deadline).await
    });
    if let Some(identity) = read.await? {
        return Ok(Row::is_per_key_identity(identity));
    }

    let watermarks = catalog.store.read_watermarks(name, catalog.timeout).await?;
    Ok(watermarks.applicable(None).any(|found| found.watermark.row.is_per_key()))
}

/// Returns the furthest position of a sequence or key that is known to this handle or to the
/// first database that responds. Other clients may have reserved IDs beyond it.
///
/// Returns `None` unless the sequence is in service on this handle.
pub async fn last_known(
    catalog: &Catalog,
    name: &SequenceName,
    key: Option<&Key>,
) -> Option<SequenceInfo> {
    let state = catalog.store.tracked(name)?;
    let row = state.furthest_row()?;

    // Start from what the handle remembers. For a key, that is only the parent row, so the key
    // counts as unused until a database shows otherwise.
    let (name, watermarks, known) = match key {
        None => (name.clone(), state.watermarks.clone(), row),
        Some(key) => {
            let name = key.row_name(name).ok().filter(|_| row.is_per_key())?;
            let watermarks = WatermarkState::new(name.clone(), Some(state.watermarks.clone()));
            (name, watermarks, Row::absent_key(row.definition()))
        }
    };

    // Ask both the store and the watermark store, because either may be unavailable.
    let deadline = Instant::now() + OUTAGE_TIMEOUT;
    let reads = select_ok([
        catalog.store.store().read_quorum(&name, deadline),
        Box::pin(catalog.store.locations().independent_row(&watermarks, deadline)),
    ]);
    let found = match timeout_at(deadline, reads).await {
        Ok(Ok((row, _slower_read))) => row,
        _ => None,
    };

    // The sequence is out of service if it was dropped or recreated, or has stopped on this handle.
    let is_replaced = found.is_some_and(|row| row.retired || row.created != known.created);
    if is_replaced || state.check().is_err() {
        return None;
    }

    let is_further =
        |row: &Row| known.definition().is_beyond(row.timestamp.value, known.timestamp.value);
    Some(SequenceInfo::new(name.clone(), &found.filter(is_further).unwrap_or(known)))
}
