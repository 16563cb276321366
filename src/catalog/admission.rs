//! Lets the store's protection take part in a command's operation (S25, S32, S36).
//!
//! An operation enters before its writes, to wait for any recovery that is due after a crash. It
//! leaves afterward, to wait until its own writes would survive the next one.

use std::time::Duration;

use tokio::time::Instant;

use super::Catalog;
use super::disk::{await_sync, log_wait, not_on_disk};
use super::protection::read_protection;
use crate::error::Error;
use crate::evidence::{Access, Declaration};
use crate::protocol::headroom::Need;
use crate::protocol::protection::{Caller, DiskWatch};
use crate::runtime::boxed;
use crate::store::Row;
use crate::values::SequenceName;

/// Shows that no recovery was due when an operation began.
pub(crate) struct Admission {
    catalog: Catalog,
    entered: Instant,
    watch: Option<Box<dyn DiskWatch>>,
}

/// Waits until no skip is due. Returns how long one has delayed the call, which does not count
/// toward the timeout.
pub async fn await_skip(catalog: &Catalog) -> Result<Duration, Error> {
    Ok(enter(catalog).await?.delay())
}

/// Waits for the skip of a sequence that a command is about to reserve from, and for those of
/// the others, because no further client may run before the next restart.
pub async fn await_skip_of(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    if catalog.store.locations().has_nodes() {
        // This also covers the checks for reading, so the declaration is read once.
        catalog.check_settings(Access::Reserve).await?;
    }
    if let Some(watch) = enter_for(catalog, Some(name)).await?.watch {
        watch.await_other_sequences().await;
    }
    Ok(())
}

/// Like [`await_skip`], for an operation that may have to wait for the disk afterward.
pub(crate) async fn enter(catalog: &Catalog) -> Result<Admission, Error> {
    enter_for(catalog, None).await
}

/// Waits until the sequence `name`, or else every sequence, is past the writes that a crash may
/// have lost.
#[boxed]
pub(crate) async fn enter_for(
    catalog: &Catalog,
    name: Option<&SequenceName>,
) -> Result<Admission, Error> {
    let Catalog { store, entropy, timeout, .. } = catalog;

    // Only a cluster can crash unnoticed. Checking the settings reads its declaration.
    if store.locations().has_nodes() {
        catalog.check_settings(Access::Read).await?;
    }
    if store.locations().needs_conversion() {
        // No skip can run yet. This waits for a conversion in progress, or says how to begin one.
        catalog.check_settings(Access::Reserve).await?;
    }

    let caller = Caller { store, entropy, timeout: *timeout };
    Ok(Admission::new(catalog, store.protection().enter(caller, name).await?))
}

/// Like [`enter`], for an operation that works without a registered watermark store, and in a store
/// that has yet to be converted.
pub(crate) async fn enter_if_declared(catalog: &Catalog) -> Result<Admission, Error> {
    let store = &catalog.store;
    let can_skip =
        || store.protection().crash_recovery().is_some() && !store.locations().needs_conversion();
    match enter(catalog).await {
        Err(Error::Refused { .. }) if !can_skip() => Ok(Admission::new(catalog, None)),
        entered => entered,
    }
}

/// Waits until all replicas of a name can say whether they have it, or are known to be down (S42).
/// The wait does not count toward the timeout.
#[boxed]
pub(super) async fn await_replicas(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    let Some(recovery) = catalog.store.protection().crash_recovery() else { return Ok(()) };
    recovery.await_replicas(&catalog.operation(name).await?.protocol).await
}

impl Admission {
    fn new(catalog: &Catalog, watch: Option<Box<dyn DiskWatch>>) -> Self {
        Self { catalog: catalog.clone(), entered: Instant::now(), watch }
    }

    /// Returns whether the protection follows the operation's writes to the disks.
    pub(crate) fn is_watched(&self) -> bool {
        self.watch.is_some()
    }

    /// Returns how long a recovery has delayed the operation.
    pub(crate) fn delay(&self) -> Duration {
        self.watch.as_ref().map_or(Duration::ZERO, |watch| watch.delay())
    }

    /// S36: waits until the changes since [`enter`] would survive a crash. The sequences `names`
    /// then have a ceiling on disk too, so that their clients need not wait again (S33).
    pub(crate) async fn leave(&self, names: Vec<SequenceName>) -> Result<(), Error> {
        self.catalog.slot.release();
        let protection = self.catalog.store.protection();
        if let Some(watch) = &self.watch {
            let waits_for_sync = !protection.max_wait().is_zero();
            if waits_for_sync {
                log_wait(protection.sync_time());
            }
            watch.await_all(names).await.map_err(Error::after_change)?;
            if waits_for_sync {
                return Ok(());
            }
        }

        // A second database has committed every decision. Nodes that sync each transaction at once
        // may still delay other writes.
        if protection.has_complete_evidence() {
            return Ok(());
        }
        await_sync(&self.catalog, self.entered).await
    }

    /// Like [`leave`](Self::leave), but does not wait if the protection is `off`. A crash can then
    /// undo any write, including the creation of the sequence.
    pub(super) async fn leave_unless_off(&self, names: Vec<SequenceName>) -> Result<(), Error> {
        if self.is_off().await { Ok(()) } else { self.leave(names).await }
    }

    /// Returns whether an operator has chosen `off`, and has not changed that before this call. A
    /// later change waits for the disks itself.
    async fn is_off(&self) -> bool {
        let locations = self.catalog.store.locations();
        locations.has_nodes()
            && locations.declaration() == Declaration::Off
            && matches!(read_protection(&self.catalog).await, Ok(Some(Declaration::Off)))
    }

    /// Reads the row of a sequence, does what [`DiskWatch::await_room`] does, and returns the row.
    /// Returns `None` if the writes are not watched.
    #[boxed]
    pub(crate) async fn await_room(
        &self,
        name: &SequenceName,
        need: Need,
    ) -> Result<Option<Row>, Error> {
        let Self { catalog, watch: Some(watch), .. } = self else { return Ok(None) };
        catalog.slot.release();

        // A crash before the operation has entered may have lost a new row.
        let row = catalog.retry(&|until| catalog.store.store().read(name, until)).await?;
        let row = row.ok_or_else(|| not_on_disk(catalog))?;
        watch.await_room(name, row, need).await?;
        Ok(Some(row))
    }
}
