//! Reads a store's protection, and what it means for the sequences.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{Catalog, inventory};
use crate::crashes::{Durability, POLL_TIMEOUT};
use crate::error::Error;
use crate::evidence::{Declaration, Journal, WatermarkKind};
use crate::protocol::handle::{StoreHandle, StoreHandleExt as _};
use crate::protocol::obstacle::has_refused_keys;
use crate::protocol::pacing::WaitingFor;
use crate::runtime::{ClientRng, OsEntropy, boxed, deadline};
use crate::store::{Nodes, Row, StoreError, StoreErrorKind};
use crate::values::SequenceName;

/// Reads the store's protection, even if the catalog lacks the settings that it requires. Returns
/// `None` for a cluster that lacks a declaration, and so reserves nothing.
#[boxed]
pub async fn read_protection(catalog: &Catalog) -> Result<Option<Declaration>, Error> {
    let Catalog { store, timeout, .. } = catalog;
    let locations = store.locations();

    let found = locations.journal(deadline(*timeout)?).read_declarations().await;
    let location = store.location_arc().clone();
    let found = found.map_err(|error| Error::from_read_error(location, *timeout, error))?;

    let choice = found.current().unwrap_or_default().choice;
    let awaits_conversion = locations.is_unconverted(choice) && found.store.is_some();
    Ok((awaits_conversion || locations.may_reserve(found, choice)).then(|| choice.declaration()))
}

/// Returns whether the store has `skip-ahead`, but reserves nothing until `lseq init` has given its
/// sequences ceilings (S34).
#[boxed]
pub async fn needs_conversion(catalog: &Catalog) -> Result<bool, Error> {
    let current = catalog.with_journal(Journal::read_declarations).await?.current();
    Ok(catalog.store.locations().is_unconverted(current.unwrap_or_default().choice))
}

/// Fails if the store is a cluster that reserves nothing, because it lacks a declaration (S32).
#[boxed]
pub async fn check_declared(catalog: &Catalog) -> Result<(), Error> {
    catalog.with_journal(Journal::check_declared).await
}

/// Returns the name of a per-key sequence that is in service, if there is one.
#[boxed]
pub(crate) async fn first_per_key(catalog: &Catalog) -> Result<Option<SequenceName>, Error> {
    let has_keys = |row: &Row| row.is_per_key() && !row.retired;
    let rows = inventory::rows(catalog).all().await?.into_iter();
    Ok(rows
        .filter(|listed| listed.row.as_ref().is_ok_and(has_keys))
        .map(|listed| listed.name)
        .min())
}

/// Returns whether clients would refuse to reserve the numbers of keys under `protection`. Like
/// them, this judges the cluster by the nodes that respond. The store need not be initialized.
#[boxed]
pub(crate) async fn refuses_keys(
    store: &StoreHandle,
    protection: Declaration,
    timeout: Duration,
) -> Result<bool, Error> {
    if protection != Declaration::SKIP {
        return Ok(false);
    }
    Ok(Durability::of_nodes(&watch_nodes(store, timeout).await?) == Durability::Periodic)
}

/// Polls the nodes until one responds, and fails if `skip-ahead` cannot protect them. The store
/// need not be initialized.
#[boxed]
pub(crate) async fn watch_nodes(store: &StoreHandle, timeout: Duration) -> Result<Nodes, Error> {
    let end = deadline(timeout)?;
    let poll = || async move {
        let nodes = store.poll_nodes(end.min(Instant::now() + POLL_TIMEOUT)).await?;
        if !nodes.all.is_empty() && nodes.all.values().all(Option::is_none) {
            let message = "no node has reported its start time";
            return Err(StoreError::new(StoreErrorKind::NotApplied, message));
        }
        nodes.check_commit_logs().map(|()| nodes)
    };
    store.retry_read(&ClientRng::draw(Arc::new(OsEntropy))?, end, || Box::pin(poll())).await
}

/// Fails if the store is not initialized, or if its own watermarks exist but cannot be read.
/// [`read_protection`] would take such a store to have no protection.
#[boxed]
pub async fn check_own_watermarks(catalog: &Catalog) -> Result<(), Error> {
    let (_, mut failures) = catalog.store.list_watermarks(catalog.timeout).await?;
    failures.retain(|failure| failure.origin.kind == WatermarkKind::Store);
    catalog.store.check_watermark_failures(failures, catalog.timeout).await
}

/// Returns whether a crash can lose reservations. That is assumed if a node does not respond.
#[boxed]
pub async fn can_lose_reservations(catalog: &Catalog) -> bool {
    let deadline = Instant::now() + catalog.timeout;
    Durability::of(&**catalog.store.store(), deadline).await != Durability::Synced
}

/// Lists the per-key sequences whose keys clients would refuse under `protection`, by name.
#[boxed]
pub async fn with_refused_keys(
    catalog: &Catalog,
    protection: Declaration,
) -> Result<Vec<SequenceName>, Error> {
    if protection != Declaration::SKIP || !can_lose_reservations(catalog).await {
        return Ok(Vec::new());
    }

    let mut rows = inventory::rows(catalog).all().await?;
    rows.retain(|listed| listed.row.as_ref().is_ok_and(|row| has_refused_keys(row, protection)));
    let mut names: Vec<_> = rows.into_iter().map(|listed| listed.name).collect();
    names.sort();
    Ok(names)
}

/// Returns why this handle holds back the IDs of an ordinary sequence, if it does so deliberately.
pub fn waiting_for(store: &StoreHandle, name: &SequenceName) -> Option<WaitingFor> {
    let wait = store.protection().pacing()?.wait(name)?;
    (wait.end > Instant::now()).then_some(wait.cause)
}

/// Fails if the store's tables or its protection would keep a new client from reserving.
#[boxed]
pub async fn check_admission(catalog: &Catalog) -> Result<(), Error> {
    catalog.with_journal(Journal::check_admission).await
}

/// Fails unless the watermark store accepts a write, which affects no client.
#[boxed]
pub async fn send_test_heartbeat(catalog: &Catalog) -> Result<(), Error> {
    catalog.with_journal(Journal::send_test_heartbeat).await
}
