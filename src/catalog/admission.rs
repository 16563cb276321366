//! Makes every client of a store that declares skipping take part in it (S25, S32).
//!
//! After a crash, each sequence *skips* past the IDs that it may have lost. The handle's *guard*
//! watches the nodes for crashes, and *admits* an operation only if no skip is due. A command
//! *enters* before its writes to wait for that, and *leaves* afterward to wait for the disks.

use std::time::Duration;

use tokio::time::{Instant, timeout};

use super::disk::{await_sync, log_wait, not_on_disk};
use super::{CONCURRENT_READS, Catalog};
use crate::crashes::{Era, Losses};
use crate::error::Error;
use crate::evidence::Access;
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{self, boxed};
use crate::skip::checkpoint::NotOnDisk;
use crate::store::Row;
use crate::values::SequenceName;

/// How long a command works on the skips of other sequences, at least, before it reserves.
const TIME_FOR_OTHERS: Duration = Duration::from_secs(2);

/// Shows that no skip was due when an operation began.
pub(crate) struct Admission {
    catalog: Catalog,
    entered: Instant,
    /// `None` unless the store skips.
    pub(crate) era: Option<Era>,
    /// How long a skip has delayed the operation.
    pub(crate) delay: Duration,
}

/// Waits until no skip is due, if the store declares skipping. Returns how long a skip has
/// delayed the call, which does not count toward the timeout.
pub async fn await_skip(catalog: &Catalog) -> Result<Duration, Error> {
    Ok(enter(catalog).await?.delay)
}

/// Waits for the skip of a sequence that a command is about to reserve from, and briefly for the
/// others. A command that exits before they have skipped leaves them to the next client.
pub async fn await_skip_of(catalog: &Catalog, name: &SequenceName) -> Result<(), Error> {
    if catalog.store.locations().has_nodes() {
        // This also covers the checks for reading, so the declaration is read once.
        catalog.check_settings(Access::Reserve).await?;
    }

    if let Admission { era: Some(_), delay, .. } = enter_for(catalog, Some(name)).await? {
        let guard = catalog.store.guard();
        // The skips cannot end while the replicas of some rows do not respond.
        let can_finish = |losses: Losses| losses.is_complete && !guard.is_settled(&losses);
        let all = async {
            while guard.losses().is_some_and(can_finish) {
                guard.changed().await;
            }
        };
        drop(timeout(TIME_FOR_OTHERS.max(delay / 4), all).await);
    }
    Ok(())
}

/// Like [`await_skip`], for an operation that may have to wait for the disk afterward.
pub(crate) async fn enter(catalog: &Catalog) -> Result<Admission, Error> {
    enter_for(catalog, None).await
}

/// Waits until the sequence `name`, or else every sequence, has skipped past the writes that a
/// crash may have lost. Does not wait unless the store declares `skip-ahead`.
///
/// The result holds the current era, which ends at the next possible loss. With it, the caller can
/// later tell whether a crash may have undone its own writes.
#[boxed]
pub(crate) async fn enter_for(
    catalog: &Catalog,
    name: Option<&SequenceName>,
) -> Result<Admission, Error> {
    let store = &catalog.store;
    let guard = catalog.store.guard();
    let began = Instant::now();

    // Only a cluster can skip. Checking the settings reads its declaration.
    if store.locations().has_nodes() {
        catalog.check_settings(Access::Read).await?;
    }

    let mut skip_began = None::<Instant>;
    while guard.skips() {
        let error = match store.active_guard(&catalog.entropy).admit(name) {
            // The guard does not watch the nodes, so there is no era.
            Ok(None) => break,
            Ok(era) => {
                let delay = skip_began.map_or(Duration::ZERO, |since| since.elapsed());
                return Ok(Admission { era, delay, ..Admission::without_era(catalog) });
            }
            Err(error) => error,
        };

        let is_skip_due = |losses: Losses| match name {
            _ if losses.count == 0 => false,
            Some(name) => !guard.is_released(name),
            None => !guard.is_settled(&losses),
        };
        if skip_began.is_none() && guard.losses().is_some_and(is_skip_due) {
            skip_began = Some(Instant::now());
            tracing::warn!(
                target: "lamport_seq::watermarks", wait_seconds = guard.sync_time().as_secs(),
                "the cluster may have lost writes in a restart; waiting until its sequences \
                 have skipped ahead, and that is on disk"
            );
        }

        // A skip waits for the disks, so it gets time of its own.
        let skip_time = if skip_began.is_some() { 2 * guard.max_wait() } else { Duration::ZERO };
        let limit = catalog.timeout + skip_time;
        if !error.is_transient() || began.elapsed() >= limit {
            return Err(Error::from_read_error(store.location_arc().clone(), limit, error));
        }
        guard.changed().await;
    }
    Ok(Admission::without_era(catalog))
}

/// Like [`enter`], for an operation that works without a registered watermark store.
pub(crate) async fn enter_if_declared(catalog: &Catalog) -> Result<Admission, Error> {
    match enter(catalog).await {
        Err(Error::Refused { .. }) if !catalog.store.guard().skips() => {
            Ok(Admission::without_era(catalog))
        }
        entered => entered,
    }
}

impl Admission {
    fn without_era(catalog: &Catalog) -> Self {
        Self { catalog: catalog.clone(), entered: Instant::now(), era: None, delay: Duration::ZERO }
    }

    /// S36: waits until the changes since [`enter`] would survive a crash. If the store skips, the
    /// clients of `names` then need not wait again (S33).
    pub(crate) async fn leave(&self, names: Vec<SequenceName>) -> Result<(), Error> {
        let era = self.era.filter(|_| !self.catalog.store.guard().max_wait().is_zero());
        match era {
            Some(era) => {
                log_wait(self.catalog.store.guard().sync_time());
                await_disk(&self.catalog, era, names).await.map_err(Error::after_change)
            }
            // The watermark store has committed every decision.
            None if self.catalog.store.locations().claims() => Ok(()),
            None => await_sync(&self.catalog, self.entered).await,
        }
    }

    /// S33: waits until a skip would find the sequence, and pass the value that it has now. Returns
    /// that row, unless the store does not skip.
    #[boxed]
    pub(super) async fn cover(&self, name: &SequenceName) -> Result<Option<Row>, Error> {
        let Some(era) = self.era else { return Ok(None) };
        let catalog = &self.catalog;
        let row = catalog.retry(&|until| catalog.store.store().read(name, until)).await;
        let row = row.map_err(Error::after_change)?.ok_or_else(|| not_on_disk(catalog))?;

        self.await_creation(name, row).await?;
        let guard = catalog.store.guard();
        guard.cover(era, name, &row).await.map_err(|NotOnDisk| not_on_disk(catalog))?;
        if guard.is_outdated(era) { Err(not_on_disk(catalog)) } else { Ok(Some(row)) }
    }

    /// S33: waits until the creation or revival of `row` is on disk. The wait has a task of its
    /// own, so that callers with a shorter timeout do not start it over forever.
    pub(crate) async fn await_creation(&self, name: &SequenceName, row: Row) -> Result<(), Error> {
        let Some(era) = self.era else { return Ok(()) };
        let catalog = &self.catalog;

        let owned = catalog.clone();
        let name = name.clone();
        let deadline = Instant::now() + catalog.timeout + catalog.store.guard().max_wait();
        let wait = async move {
            let awaited = owned.store.guard().await_creation(era, &name, &row).await;
            awaited.map_err(|NotOnDisk| not_on_disk(&owned))
        };
        runtime::detached(catalog.store.location_arc(), deadline, wait).await
    }
}

/// Waits until the writes so far are on disk, and records that for these sequences (S33).
#[boxed]
pub(crate) async fn await_disk(
    catalog: &Catalog,
    era: Era,
    mut names: Vec<SequenceName>,
) -> Result<(), Error> {
    let guard = catalog.store.guard();
    if guard.max_wait().is_zero() {
        names.clear();
    }

    let reads = names.into_iter().map(|name| async move {
        match catalog.retry(&|until| catalog.store.store().read(&name, until)).await {
            Err(error) if error.is_retryable() => Err(error),
            // A row that cannot be used needs no checkpoint.
            row => Ok(row.ok().flatten().map(|row| (name, row))),
        }
    });
    let rows = try_join_limited(CONCURRENT_READS, reads).await?;
    let rows: Vec<_> = rows.into_iter().flatten().collect();

    guard.await_disk(era, &rows).await.map_err(|NotOnDisk| not_on_disk(catalog))
}
