//! The steps around an operation of a command, such as a creation, an advance or a drop (S25, S33).
//!
//! The operation waits until the guard admits it, and remembers the era. Each later wait for the
//! disks fails if a crash has ended that era.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{Instant, sleep};

use super::guard::Guard;
use crate::catalog::disk::{log_wait, not_on_disk};
use crate::catalog::{CONCURRENT_READS, Catalog};
use crate::crashes::{Era, Losses, POLL_INTERVAL};
use crate::error::Error;
use crate::protocol::headroom::Need;
use crate::protocol::pacing::Additions;
use crate::protocol::protection::{Caller, DiskWatch, Step};
use crate::runtime::concurrent::try_join_limited;
use crate::runtime::{BoxFuture, boxed};
use crate::store::Row;
use crate::values::SequenceName;

/// How long a command works on a pass, or on the skips of other sequences. It leaves the rest to
/// the next client.
const MAX_WORK: Duration = Duration::from_secs(60);

/// An operation that began when no skip was due.
struct Admitted {
    guard: Arc<Guard>,
    catalog: Catalog,
    era: Era,
    delay: Duration,
}

/// Waits until the sequence `name`, or else every sequence, has skipped past the writes that a
/// crash may have lost. Returns `None` if the store has meanwhile got another protection.
pub(super) async fn enter(
    guard: &Arc<Guard>,
    Caller { store, entropy, timeout }: Caller<'_>,
    name: Option<&SequenceName>,
) -> Result<Option<Box<dyn DiskWatch>>, Error> {
    let began = Instant::now();
    let mut skip_began = None::<Instant>;

    loop {
        store.start_background_work(entropy);
        let error = match guard.admit(name) {
            Ok(None) => return Ok(None),
            Ok(Some(era)) => {
                // A command acts on what a quorum shows, such as the final value of a drop.
                if name.is_none() {
                    await_pass(guard).await;
                }
                let catalog = Catalog { entropy: entropy.clone(), timeout, ..Catalog::new(store) };
                let delay = skip_began.map_or(Duration::ZERO, |since| since.elapsed());
                return Ok(Some(Box::new(Admitted { guard: guard.clone(), catalog, era, delay })));
            }
            Err(error) => error,
        };

        let is_skip_due =
            |losses: Losses| losses.are_due && name.is_none_or(|name| !guard.is_released(name));
        if skip_began.is_none() && guard.losses().is_some_and(is_skip_due) {
            skip_began = Some(Instant::now());
            tracing::warn!(
                target: "lamport_seq::watermarks", wait_seconds = guard.sync_time().as_secs(),
                "the cluster may have lost writes in a restart; waiting until its sequences \
                 have skipped ahead"
            );
        }

        // A skip waits for the disks, so it gets time of its own.
        let skip_time = if skip_began.is_some() { guard.max_skip_wait() } else { Duration::ZERO };
        let limit = timeout + skip_time;
        if !error.is_transient() || began.elapsed() >= limit {
            return Err(Error::from_read_error(store.location_arc().clone(), limit, error));
        }
        guard.changed().await;
    }
}

impl DiskWatch for Admitted {
    fn delay(&self) -> Duration {
        self.delay
    }

    fn await_all(&self, names: Vec<SequenceName>) -> Step<'_, ()> {
        await_disk(&self.guard, &self.catalog, self.era, names)
    }

    fn await_room<'a>(&'a self, name: &'a SequenceName, row: Row, need: Need) -> Step<'a, ()> {
        let Self { guard, catalog, era, .. } = self;
        Box::pin(async move {
            let Some(mut renewal) = guard.renewal(*era, name, row) else { return Ok(()) };
            let additions = &mut Additions::default();
            let on_wait = || log_wait(guard.sync_time());
            let deadline = Instant::now() + catalog.timeout;

            loop {
                let Err(error) = renewal.await_room(need, additions, deadline, &on_wait).await
                else {
                    return Ok(());
                };
                if !error.is_transient() || guard.is_outdated(*era) || Instant::now() >= deadline {
                    let location = catalog.store.location_arc().clone();
                    return Err(Error::from_read_error(location, catalog.timeout, error));
                }
                sleep(POLL_INTERVAL).await;
            }
        })
    }

    fn await_other_sequences(&self) -> BoxFuture<'_, ()> {
        let guard = &self.guard;
        // The skips cannot end while the replicas of some rows do not respond.
        let can_finish = || {
            guard.losses().is_some_and(|it| it.is_complete) && guard.is_skipping_without_failure()
        };
        Box::pin(async move {
            // Until all skips are done, the start times are not recorded, and the next restart of
            // any node would count as part of the same crash.
            let end = Instant::now() + MAX_WORK;
            while can_finish() && Instant::now() < end {
                guard.changed().await;
            }
            await_pass(guard).await;
        })
    }
}

/// Waits until a pass that is due has ended and is recorded, or has failed (S38).
async fn await_pass(guard: &Guard) {
    let end = Instant::now() + MAX_WORK;
    // Nothing is recorded before the skips, which only their own callers wait for.
    let can_finish = |losses: Losses| losses.is_complete && guard.is_settled();
    while guard.is_recording() && guard.losses().is_some_and(can_finish) && Instant::now() < end {
        guard.demand.notify_one();
        guard.changed().await;
    }
}

/// Waits until the writes so far are on disk, and a ceiling ahead of each of `names` (S33).
#[boxed]
pub(super) async fn await_disk(
    guard: &Guard,
    catalog: &Catalog,
    era: Era,
    mut names: Vec<SequenceName>,
) -> Result<(), Error> {
    if catalog.store.store().ceilings().is_none() {
        names.clear();
    }

    let reads = names.into_iter().map(|name| async move {
        match catalog.retry(&|until| catalog.store.store().read(&name, until)).await {
            Err(error) if error.is_retryable() => Err(error),
            // A row that cannot be used needs no ceiling.
            row => {
                Ok(row.ok().flatten().filter(|row| row.validate().is_ok()).map(|row| (name, row)))
            }
        }
    });
    let rows = try_join_limited(CONCURRENT_READS, reads).await?;
    let rows: Vec<_> = rows.into_iter().flatten().collect();

    match guard.await_disk(era, rows).await {
        Ok(()) => Ok(()),
        Err(error) if error.is_transient() => Err(not_on_disk(catalog)),
        Err(error) => {
            let location = catalog.store.location_arc().clone();
            Err(Error::from_read_error(location, catalog.timeout, error))
        }
    }
}
