//! The heartbeat, which shows whether a reservation would succeed. It also notices that the store
//! or its declared independent store has lost writes, even if no client uses what was lost (S31).

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout};

use super::reconcile;
use crate::catalog::Catalog;
use crate::error::Error;
use crate::evidence::{Access, Heartbeat, Journal, MIN_RESTART, Method};
use crate::handle::StoreHandle;
use crate::runtime::{self, ClientRng, Entropy, boxed};
use crate::store::StoreError;
use crate::values::SequenceName;

pub(super) const INTERVAL: Duration = Duration::from_secs(1);

/// A heartbeat that takes longer may have waited for a failover.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The databases are compared this often even if nothing suggests a loss.
const MAX_PAUSE: Duration = Duration::from_secs(24 * 3600);

/// Each server picks two of this many entries, so that it rarely hides a loss from another.
const ENTRIES: usize = 1000;

/// Sends the heartbeats of one store handle.
pub(super) struct Monitor<'a> {
    store: &'a StoreHandle,
    /// Notified after the first heartbeat, and whenever a database may have lost writes.
    is_due: &'a Notify,
    /// The number of the latest heartbeat's entry.
    number: usize,
    previous: Option<Heartbeat>,
    repairs: u64,
}

impl<'a> Monitor<'a> {
    pub(super) fn new(
        store: &'a StoreHandle,
        entropy: Arc<dyn Entropy>,
        is_due: &'a Notify,
    ) -> Self {
        let number = ClientRng::draw(entropy).map_or(0, |rng| rng.below(ENTRIES));
        Self { store, is_due, number, previous: None, repairs: 0 }
    }

    /// Sends a heartbeat, and makes its result the handle's health.
    #[boxed]
    pub(super) async fn beat(&mut self) {
        // After a failure, allow for a database that is only slow.
        let timeout = if self.store.outage().is_some() { runtime::TIMEOUT } else { TIMEOUT };
        let began = Instant::now();
        let result = self.send(began + timeout).await;
        self.store.set_health(began, result);
    }

    async fn send(&mut self, deadline: Instant) -> Result<(), StoreError> {
        // After a failure there is no previous heartbeat, so the next one counts as a loss.
        let (store, previous) = (self.store, self.previous.take());
        let journal = store.locations().journal(deadline);
        let claims = || store.guard().due_method() == Some(Method::Claims);
        // This also returns the declaration to a store that has lost it.
        journal.check_settings(if claims() { Access::Reserve } else { Access::Read }).await?;
        if !claims() {
            return Ok(());
        }
        self.number ^= 1;
        let name = &SequenceName::new(self.number.to_string()).expect("a number is a valid name");
        let (heartbeat, is_intact) = match journal.send_heartbeat(name, previous).await {
            // Reservations do not need the store's own table of watermarks, but they need its rows.
            Err(error) if !error.is_transient() && error.watermark_place().is_none() => {
                store.store().read_quorum(name, deadline).await?;
                return journal.send_test_heartbeat().await;
            }
            sent => sent?,
        };
        let repairs = store.auto_recoveries().iter().map(|it| it.count).sum();
        if !is_intact || repairs != self.repairs {
            self.is_due.notify_one();
        }
        (self.previous, self.repairs) = (Some(heartbeat), repairs);
        Ok(())
    }
}

/// [Reconciles](reconcile::reconcile) the two databases whenever that `is_due`. Runs until the
/// future is dropped.
pub(super) async fn keep_reconciled(catalog: &Catalog, is_due: &Notify) {
    loop {
        drop(timeout(MAX_PAUSE, is_due.notified()).await);
        // S29: a reservation that overlaps a loss is claimed by then, or checks its row again.
        // S35: no client claims in a former server any longer.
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
}

/// Fails if the store's tables or its protection would keep a new client from reserving.
#[boxed]
pub async fn check_admission(catalog: &Catalog) -> Result<(), Error> {
    catalog.with_journal(Journal::check_admission).await
}

/// Fails unless the independent store accepts a write, which affects no client.
#[boxed]
pub async fn send_test_heartbeat(catalog: &Catalog) -> Result<(), Error> {
    catalog.with_journal(Journal::send_test_heartbeat).await
}
