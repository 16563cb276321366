//! Notices that the store or its declared independent store has lost writes, even if no client
//! uses what was lost (S31).

use std::time::Duration;

use futures_util::future::join;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};
use uuid::Uuid;

use super::reconcile;
use crate::catalog::Catalog;
use crate::evidence::{Access, Entry, Kind, MIN_RESTART};
use crate::runtime::ClientRng;
use crate::store::StoreError;
use crate::values::SequenceName;

const INTERVAL: Duration = Duration::from_secs(1);

/// A heartbeat that takes longer may have waited for a failover.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The databases are compared this often even if nothing suggests a loss.
const MAX_PAUSE: Duration = Duration::from_secs(24 * 3600);

/// Each server picks two of this many entries, so that it rarely hides a loss from another.
const ENTRIES: usize = 1000;

/// [Reconciles](reconcile::reconcile) the two databases at the start, and whenever either may have
/// lost writes. Runs until the future is dropped.
pub(crate) async fn keep_reconciled(catalog: &Catalog) {
    let is_due = Notify::new();
    let work = async {
        loop {
            drop(timeout(MAX_PAUSE, is_due.notified()).await);
            // S29: a reservation that overlaps a loss is claimed by then, or checks its row again.
            sleep(MIN_RESTART).await;
            let began = Instant::now();
            match reconcile::reconcile(catalog, &mut |_| ()).await {
                Ok(refilled) if refilled.is_empty() => {}
                Ok(refilled) => tracing::warn!(
                    sequences = refilled.len(),
                    "the independent store was behind, and was refilled from the store"
                ),
                Err(error) => {
                    tracing::warn!(%error, hint = error.hint(), "cannot compare the store with its independent store; this will be retried");
                    is_due.notify_one();
                }
            }
            // An overloaded database misses heartbeats, and must not get even more work.
            sleep(began.elapsed()).await;
        }
    };
    join(work, send_heartbeats(catalog, &is_due)).await;
}

async fn send_heartbeats(catalog: &Catalog, is_due: &Notify) {
    let first = ClientRng::draw(catalog.entropy.clone()).map_or(0, |rng| rng.below(ENTRIES));
    let names = [first, first ^ 1]
        .map(|number| SequenceName::new(number.to_string()).expect("a number is a valid name"));
    let (mut previous, mut repairs) = (None, 0);
    for name in names.iter().cycle() {
        // After a failure there is no previous heartbeat, so the next one counts as a loss.
        if let Ok(Some((entry, is_intact))) = send_heartbeat(catalog, name, previous.take()).await {
            let total: u64 = catalog.store.auto_recoveries().iter().map(|it| it.count).sum();
            if !is_intact || total != repairs {
                is_due.notify_one();
            }
            (previous, repairs) = (Some((name, entry)), total);
        }
        sleep(INTERVAL).await;
    }
}

/// Writes a heartbeat, and then checks that both databases still have the `previous` one. In
/// this order, every restore falls between the write and the check of some heartbeat.
async fn send_heartbeat(
    catalog: &Catalog,
    name: &SequenceName,
    previous: Option<(&SequenceName, Entry)>,
) -> Result<Option<(Entry, bool)>, StoreError> {
    let locations = catalog.store.locations();
    let journal = locations.journal(Instant::now() + TIMEOUT);
    // This also returns the declaration to a store that has lost it.
    journal.check_settings(Access::Reserve).await?;
    if !locations.claims() {
        return Ok(None);
    }
    let entry = journal.set(Kind::Heartbeat, name, false, Uuid::nil()).await?;
    let Some((name, previous)) = previous else { return Ok(Some((entry, false))) };
    Ok(Some((entry, journal.has_kept(Kind::Heartbeat, name, previous).await?)))
}
